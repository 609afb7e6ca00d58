use super::*;
use crate::config::Config;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use witan_rpc::server::{Grant, Scope, Token};

const SECRET: &str = "a-secret-of-many-characters";

fn home() -> (tempfile::TempDir, Home) {
    let folder = tempfile::tempdir().unwrap();
    let home = Home::new(folder.path());
    std::fs::create_dir(home.data_path()).unwrap();
    (folder, home)
}

fn write(path: &Path, text: &str) {
    std::fs::write(path, text).unwrap();
    std::fs::set_permissions(path, Permissions::from_mode(0o600)).unwrap();
}

fn list(prefix: &[u8]) -> TokenList {
    let (mut list, secret) = (TokenList::default(), Token::parse(SECRET).unwrap());
    list.push(NamedToken::new("shop", &secret, [Scope::Read].into(), Some(&[prefix.to_vec()])));
    list
}

#[test]
fn a_file_keeps_any_prefix_and_no_secret() {
    let (_folder, home) = home();
    for prefix in [b"shop/".as_slice(), b"0x61", b"\xff\x00", b" \r\n"] {
        let text = list(prefix).render().unwrap();
        assert!(!text.contains(SECRET));
        write(&home.tokens_path(), &format!("\u{feff}{}", text.replace('\n', "\r\n")));
        let grants: Vec<_> = TokenList::read(&home).unwrap().unwrap().grants().collect();
        let grant = Grant::new([Scope::Read], Some(vec![prefix.to_vec()]));
        assert_eq!(grants, [(Token::parse(SECRET).unwrap().digest(), grant)]);
    }
}

#[test]
fn a_stored_file_keeps_granting_its_secret() {
    let (_folder, home) = home();
    let hash = "0x4ca3c99929ee0db2c6c145a866ad3f27d58cfe3a169fcf824a77a5fac50fbf05";
    let token = r#""name": "shop", "scopes": ["read", "submit"], "prefixes": ["shop/"], "encoding": "utf8""#;
    write(&home.tokens_path(), &format!(r#"{{"tokens": [{{"hash": "{hash}", {token}}}]}}"#));
    let grants: Vec<_> = TokenList::read(&home).unwrap().unwrap().grants().collect();
    let grant = Grant::new([Scope::Read, Scope::Submit], Some(vec![b"shop/".to_vec()]));
    assert_eq!(grants, [(Token::parse(SECRET).unwrap().digest(), grant)]);
}

#[test]
fn a_slip_in_the_file_is_an_error_and_never_a_wider_grant() {
    let (_folder, home) = home();
    let entry = serde_json::to_string(&list(b"a/").tokens()[0]).unwrap();
    let hash = Token::parse(SECRET).unwrap().digest().to_string();
    for (entries, expected) in [
        (entry.replace(r#""prefixes":["a/"],"#, ""), "prefixes"),
        (entry.replace("prefixes", "prefix"), "unknown field"),
        (entry.replace(r#""a/""#, ""), "at least one prefix"),
        (entry.replace("a/", ""), "1 to 256 bytes"),
        (entry.replace("read", "write"), "submit"),
        (entry.replace(&hash, SECRET), "64 hex digits"),
        (format!("{entry},{entry}"), "already exists"),
        (format!("{entry},{}", entry.replace("shop", "copy")), "same secret"),
    ] {
        write(&home.tokens_path(), &format!("{{\"tokens\": [{entries}]}}"));
        let error = TokenList::read(&home).unwrap_err().to_string();
        assert!(
            error.contains(expected) && error.contains("tokens.json") && !error.contains(SECRET),
            "{error}"
        );
    }
}

#[test]
fn only_an_absent_file_leaves_a_node_open() {
    let ((_folder, home), rpc) = (home(), Config::default().rpc);
    assert!(!check(&home, &rpc).unwrap());
    std::os::unix::fs::symlink("mounted.json", home.tokens_path()).unwrap();
    assert!(check(&home, &rpc).is_err());
    write(&home.tokens_path(), &TokenList::default().render().unwrap());
    assert!(check(&home, &rpc).unwrap());
    std::fs::set_permissions(home.tokens_path(), Permissions::from_mode(0o664)).unwrap();
    assert!(check(&home, &rpc).unwrap_err().to_string().contains("chmod 600"));
}

#[test]
fn a_reload_keeps_the_last_valid_list_and_never_opens_the_node() {
    let ((_folder, home), valid) = (home(), list(b"a/"));
    let files = TokenFiles::open(&home, &Config::default().rpc).unwrap();
    let is_in_force = |list: &TokenList| !files.tokens().set_named(list.grants());
    write(&home.tokens_path(), "{");
    assert!(files.reload_named().is_err() && is_in_force(&TokenList::default()));
    write(&home.tokens_path(), &valid.render().unwrap());
    assert_eq!(files.reload_named().unwrap(), ["shop"]);
    write(&home.tokens_path(), "");
    assert!(files.reload_named().is_err() && is_in_force(&valid));
    std::fs::remove_file(home.tokens_path()).unwrap();
    assert!(files.reload_named().unwrap().is_empty() && is_in_force(&TokenList::default()));
}

#[test]
fn a_node_that_has_lost_its_list_starts_closed_until_its_marker_is_deleted() {
    let ((_folder, home), rpc) = (home(), Config::default().rpc);
    let starts_closed = || !TokenFiles::open(&home, &rpc).unwrap().tokens().set_named([]);
    write(&home.tokens_path(), &list(b"a/").render().unwrap());
    TokenFiles::open(&home, &rpc).unwrap();
    std::fs::remove_file(home.tokens_path()).unwrap();
    assert!(starts_closed() && check(&home, &rpc).unwrap() && is_list_missing(&home));
    std::fs::remove_file(home.data_path().join(MARKER)).unwrap();
    assert!(!starts_closed() && !check(&home, &rpc).unwrap() && !is_list_missing(&home));
}
