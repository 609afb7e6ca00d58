use super::*;
use proptest::prelude::*;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;

const PASSWORD: &str = "correct horse battery";

fn folder() -> tempfile::TempDir {
    tempfile::tempdir().unwrap()
}

fn password_file(folder: &tempfile::TempDir, text: impl AsRef<[u8]>) -> PasswordSource {
    let path = folder.path().join("password");
    std::fs::write(&path, text).unwrap();
    PasswordSource::File(path)
}

/// A password source that always fails, for keys that must not need one.
fn no_password() -> PasswordSource {
    PasswordSource::File(PathBuf::from("/nonexistent/password"))
}

fn why(result: Result<SecretKey, NodeError>) -> String {
    result.unwrap_err().to_string()
}

#[test]
fn a_plain_key_loads_without_a_password() {
    let folder = folder();
    let path = folder.path().join("node.key");
    let secret = generate();
    write_plain(&path, &secret).unwrap();
    assert_eq!(load(&path, &no_password()).unwrap().seed(), secret.seed());
    assert_eq!(read_public(&path).unwrap(), secret.public());
    assert!(!is_encrypted(&path).unwrap());
}

#[test]
fn an_encrypted_key_opens_only_with_its_password_and_hides_its_seed() {
    let folder = folder();
    let path = folder.path().join("validator.key");
    let secret = generate();
    write_encrypted(&path, &secret, &Password::new(PASSWORD)).unwrap();
    assert!(!std::fs::read_to_string(&path).unwrap().contains(&hex::encode(secret.seed())));
    assert!(is_encrypted(&path).unwrap());
    assert_eq!(read_public(&path).unwrap(), secret.public());
    let right = password_file(&folder, format!("{PASSWORD}\nthe second line is no part of it\n"));
    assert_eq!(load(&path, &right).unwrap().seed(), secret.seed());
    let wrong = password_file(&folder, "incorrect horse battery");
    assert!(why(load(&path, &wrong)).contains("the password is wrong"));
}

#[test]
fn an_encrypted_key_with_a_mismatched_public_key_does_not_open() {
    let folder = folder();
    let path = folder.path().join("validator.key");
    let secret = generate();
    write_encrypted(&path, &secret, &Password::new(PASSWORD)).unwrap();
    let swapped = std::fs::read_to_string(&path).unwrap().replace(&shown(&secret), &shown(&generate()));
    std::fs::write(&path, swapped).unwrap();
    let source = password_file(&folder, PASSWORD);
    assert!(why(load(&path, &source)).contains("the file was modified"));
}

#[test]
fn a_plain_seed_with_a_mismatched_public_key_is_rejected() {
    let folder = folder();
    let path = folder.path().join("node.key");
    let secret = generate();
    write_plain(&path, &secret).unwrap();
    let swapped = std::fs::read_to_string(&path).unwrap().replace(&shown(&secret), &shown(&generate()));
    std::fs::write(&path, swapped).unwrap();
    assert!(why(load(&path, &no_password())).contains("its seed belongs to"));
}

#[test]
fn a_key_file_is_accessible_only_to_its_owner() {
    let folder = folder();
    let path = folder.path().join("node.key");
    write_plain(&path, &generate()).unwrap();
    assert_eq!(std::fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
    let text = why(load(&path, &no_password()));
    assert!(text.contains("mode 0644") && text.contains("chmod 600"), "{text}");
}

#[test]
fn an_existing_key_is_never_overwritten() {
    let folder = folder();
    let path = folder.path().join("node.key");
    let first = generate();
    write_plain(&path, &first).unwrap();
    assert!(matches!(write_plain(&path, &generate()), Err(NodeError::Exists { .. })));
    assert_eq!(read_public(&path).unwrap(), first.public());
}

#[test]
fn excessive_kdf_parameters_are_rejected_before_key_derivation() {
    let folder = folder();
    let path = folder.path().join("validator.key");
    write_encrypted(&path, &generate(), &Password::new(PASSWORD)).unwrap();
    let text = std::fs::read_to_string(&path).unwrap();
    let greedy =
        text.replace(&format!("\"memory_kib\": {}", STRETCH.memory_kib), "\"memory_kib\": 4000000000");
    assert_ne!(text, greedy);
    std::fs::write(&path, greedy).unwrap();
    let source = password_file(&folder, PASSWORD);
    assert!(why(load(&path, &source)).contains("exceed the limit of"));
}

#[test]
fn a_corrupt_key_file_is_rejected_without_quoting_secrets() {
    let folder = folder();
    let path = folder.path().join("node.key");
    write_plain(&path, &generate()).unwrap();
    std::fs::write(&path, r#"{"scheme":"ed25519","public":"0x00","sed":"0xdeadbeef"}"#).unwrap();
    let text = why(load(&path, &no_password()));
    assert!(text.contains("line 1") && !text.contains("deadbeef"), "{text}");
}

#[test]
fn new_passwords_have_a_minimum_length_and_all_have_a_maximum() {
    let folder = folder();
    assert!(password_file(&folder, "1234567\n").ask_new().is_err());
    assert!(password_file(&folder, "12345678\n").ask_new().is_ok());
    let endless = password_file(&folder, "a".repeat(5000));
    assert!(endless.ask(Path::new("k")).is_err());
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

#[test]
fn group_read_permission_needs_an_opt_in_and_wider_permissions_are_rejected() {
    let folder = folder();
    let path = folder.path().join("node.key");
    write_plain(&path, &generate()).unwrap();
    let load = |mode, access| {
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).unwrap();
        load_with(&path, &no_password(), access)
    };
    assert!(why(load(0o440, Access::Owner)).contains("allow_group_readable_keys"));
    assert!(load(0o440, Access::GroupReadable).is_ok() && load(0o640, Access::GroupReadable).is_ok());
    for mode in [0o444, 0o460, 0o404, 0o602] {
        let text = why(load(mode, Access::GroupReadable));
        assert!(text.contains("chmod 600") && !text.contains("allow"), "{text}");
    }
}

#[test]
fn key_and_password_files_may_be_saved_by_any_editor() {
    let folder = folder();
    let (path, secret) = (folder.path().join("node.key"), generate());
    write_plain(&path, &secret).unwrap();
    let text = std::fs::read_to_string(&path).unwrap().replace('\n', "\r\n");
    std::fs::write(&path, utf16(&format!("\u{feff}{text}"))).unwrap();
    assert_eq!(load(&path, &no_password()).unwrap().seed(), secret.seed());
    // One byte of U+010D in UTF-16 is a carriage return.
    let password = "pass\u{10d}word";
    let marked = format!("\u{feff}{password}\r\n");
    for bytes in [utf16(&marked), marked.into_bytes(), [password.as_bytes(), b"\n\xff"].concat()] {
        assert_eq!(password_file(&folder, bytes).ask_new().unwrap().as_bytes(), password.as_bytes());
    }
}

#[test]
fn a_key_that_was_encrypted_with_the_undecoded_first_line_still_opens() {
    for line in ["\u{feff}password", "p\0a\0s\0s\0w\0o\0r\0d\0", "%PDF-password"] {
        let folder = folder();
        let (path, secret) = (folder.path().join("node.key"), generate());
        write_encrypted(&path, &secret, &Password::new(line)).unwrap();
        assert_eq!(load(&path, &password_file(&folder, line)).unwrap().seed(), secret.seed());
    }
}

#[test]
fn key_file_errors_give_the_cause_without_quoting_the_file() {
    let folder = folder();
    let path = folder.path().join("node.key");
    write_plain(&path, &generate()).unwrap();
    for (file, cause) in [
        (r#"{"scheme":"ed25519","public":"0x","hunter2":1}"#, "column 35: unknown field"),
        (r#"{"scheme":"ed25519","public":"0x","encrypted":"hunter2"}"#, "wrong type"),
        (r#"{"scheme":"ed25519","public":"0x","seed":"hunter2","seed":""}"#, "duplicate field"),
        (r#"{"scheme":"hunter2","public":"0x"}"#, "scheme is unknown"),
        (r#"{"scheme":"ed25519","public":"hunter2"}"#, "64 hex digits"),
        ("hunter2", "invalid JSON"),
    ] {
        std::fs::write(&path, file).unwrap();
        let text = why(load(&path, &no_password()));
        assert!(text.contains(cause) && !text.contains("hunter2"), "{text}");
    }
}

proptest! {
    #[test]
    fn any_seed_round_trips_through_a_plain_file(seed: [u8; 32]) {
        let folder = folder();
        let path = folder.path().join("node.key");
        write_plain(&path, &SecretKey::from_seed(seed)).unwrap();
        prop_assert_eq!(load(&path, &no_password()).unwrap().seed(), seed);
    }

    #[test]
    fn no_key_file_content_causes_a_panic(text in "\\PC{0,200}") {
        let folder = folder();
        let path = folder.path().join("node.key");
        write_plain(&path, &generate()).unwrap();
        std::fs::write(&path, text).unwrap();
        prop_assert!(load(&path, &no_password()).is_err());
    }
}
