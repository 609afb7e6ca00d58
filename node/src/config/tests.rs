use super::*;
use proptest::prelude::*;
use std::time::Duration;

const NODE: &str = "0x00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";

/// Loads a file with this text, under this environment and these flags.
fn load(text: &str, environment: &[(&str, &str)], flags: &[(&str, &str)]) -> Result<Config, String> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("config.toml");
    std::fs::write(&path, text).unwrap();
    let mut overrides = Overrides::default();
    flags.iter().for_each(|(key, value)| overrides.set(*key, *value));
    let environment = environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Config::load_from(Some(&path), environment, &overrides).map_err(|error| error.to_string())
}

fn refusal(text: &str) -> String {
    load(text, &[], &[]).unwrap_err()
}

#[test]
fn an_empty_or_missing_file_yields_the_defaults() {
    assert_eq!(load("", &[], &[]).unwrap(), Config::default());
    assert_eq!(Config::load_from(None, [], &Overrides::default()).unwrap(), Config::default());
}

#[test]
fn the_rendered_defaults_list_every_key_and_round_trip() {
    let text = Config::default().render();
    let table: toml::Table = text.parse().unwrap();
    for (section, names) in settings::KEYS {
        for name in *names {
            assert!(table[*section].as_table().unwrap().contains_key(*name), "{section}.{name}");
        }
    }
    assert_eq!(load(&text, &[], &[]).unwrap(), Config::default());
}

#[test]
fn a_configuration_with_every_value_type_round_trips() {
    let mut config = Config::default();
    config.node.name = "with \"quotes\" and = signs".into();
    config.p2p.peers = vec![
        format!("{NODE}@198.51.100.1:27000").parse().unwrap(),
        format!("{}@[2001:db8::1]:1", NODE.replace("00", "01")).parse().unwrap(),
    ];
    config.rpc.hosts = vec!["node.example".into()];
    config.rpc.limit_loopback = true;
    config.rpc.auth = Optional(Some("rpc.token".into()));
    config.metrics.listen = Optional(None);
    config.log.level = LogLevel::Debug;
    config.log.format = LogFormat::Json;
    config.node.shutdown_timeout = Duration::from_millis(1500);
    assert_eq!(load(&config.render(), &[], &[]).unwrap(), config);
}

#[test]
fn precedence_is_flag_then_environment_then_file_then_default() {
    let file = "[rpc]\nlisten = \"127.0.0.1:1111\"\n";
    let variable = [("WITAN_RPC__LISTEN", "127.0.0.1:2222")];
    let flag = [("rpc.listen", "127.0.0.1:3333")];
    let port = |config: Result<Config, String>| config.unwrap().rpc.listen.port();
    assert_eq!(port(load("", &[], &[])), 27001);
    assert_eq!(port(load(file, &[], &[])), 1111);
    assert_eq!(port(load(file, &variable, &[])), 2222);
    assert_eq!(port(load(file, &variable, &flag)), 3333);
}

#[test]
fn an_unknown_key_is_reported_with_its_file_and_a_suggestion() {
    let text = refusal("[rpc]\nlisen = \"127.0.0.1:1\"\n");
    assert!(text.contains("`rpc.lisen` in ") && text.contains("config.toml"), "{text}");
    assert!(text.ends_with("did you mean `listen`?"), "{text}");
}

#[test]
fn suggestions_for_an_unknown_key_include_other_sections() {
    assert!(refusal("[rpc]\npeers = []\n").contains("did you mean `p2p.peers`?"));
    assert!(refusal("[rcp]\n").contains("did you mean `[rpc]`?"));
    assert!(refusal("max_per_signer = 1\n").contains("did you mean `mempool.max_per_signer`?"));
    assert!(refusal("[quite_unlike]\n").contains("sections are node, p2p, rpc"));
}

#[test]
fn suggestions_for_an_unknown_variable_or_flag_use_its_syntax() {
    let text = load("", &[("WITAN_RPC__LISEN", "x")], &[]).unwrap_err();
    assert!(
        text.contains("`WITAN_RPC__LISEN` in the environment: did you mean `WITAN_RPC__LISTEN`?"),
        "{text}"
    );
    let text = load("", &[], &[("rpc.lisen", "x")]).unwrap_err();
    assert!(text.contains("the command line: did you mean `rpc.listen`?"), "{text}");
}

#[test]
fn unrelated_environment_variables_are_ignored() {
    let environment = [("WITAN_RPC", "http://x"), ("WITAN_KEY_PASSWORD_FILE", "y"), ("OTHER__THING", "z")];
    assert_eq!(load("", &environment, &[]).unwrap(), Config::default());
}

#[test]
fn all_problems_are_reported_at_once() {
    let text = refusal(
        "[rpc]\nlisten = 7\nmax_batch = -1\n[log]\nlevel = \"loud\"\n[node]\nshutdown_timeout = \"5 parsecs\"\n",
    );
    assert!(text.starts_with("the configuration has 4 problems:"), "{text}");
    for expected in ["an address and a port", "a whole number", "one of error, warn", "\"500ms\""] {
        assert!(text.contains(expected), "{expected} in {text}");
    }
}

#[test]
fn all_conflicting_values_are_reported() {
    let text = refusal(
        "[rpc]\nlisten = \"127.0.0.1:5\"\nmax_batch = 0\n[p2p]\nlisten = \"0.0.0.0:5\"\n[node]\nname = \"\"\n",
    );
    assert!(text.contains("another listener uses that port"), "{text}");
    assert!(text.contains("`rpc.max_batch`") && text.contains("`node.name`"), "{text}");
}

#[test]
fn a_peer_without_identity_host_or_port_is_refused() {
    for peer in
        ["127.0.0.1:1", "0x12@h:1", &format!("{NODE}@:1"), &format!("{NODE}@h:0"), &format!("{NODE}@a b:1")]
    {
        let text = refusal(&format!("[p2p]\npeers = [\"{peer}\"]\n"));
        assert!(text.contains("a peer such as"), "{peer}: {text}");
    }
    let twice = refusal(&format!("[p2p]\npeers = [\"{NODE}@a:1\", \"{NODE}@b:1\"]\n"));
    assert!(twice.contains("twice"), "{twice}");
}

#[test]
fn text_sources_parse_lists_numbers_and_off() {
    let flags = [
        ("p2p.peers", &*format!("{NODE}@localhost:9")),
        ("rpc.max_batch", "1_0"),
        ("metrics.listen", "off"),
        ("rpc.hosts", "a.example, b.example"),
    ];
    let config = load("", &[], &flags).unwrap();
    assert_eq!(config.p2p.peers[0].host, "localhost");
    assert_eq!((config.rpc.max_batch, config.metrics.listen), (10, Optional(None)));
    assert_eq!(config.rpc.hosts, ["a.example", "b.example"]);
}

#[test]
fn invalid_toml_is_reported_with_file_and_line() {
    let text = refusal("[rpc\n");
    assert!(text.contains("config.toml is not valid TOML") && text.contains("line 1"), "{text}");
}

#[test]
fn syntax_errors_unknown_keys_wrong_values_and_ranges_have_positions() {
    let text = refusal("[rpc]\nlisen = 1\n  max_calls = true\nmax_batch = 0\n");
    for part in
        ["3 problems", "(line 2, column 1): did", "(line 3, column 3) is true", "(line 4, column 1) must"]
    {
        assert!(text.contains(part), "{part} in {text}");
    }
    let text = refusal("[node]\nname = \u{201c}a\u{201d}\nnam = 1\n[log]\nlevel = 'info'\nlevel = 'warn'\n");
    for part in ["3 problems", "line 2, column 8", "typographic", "`node.nam`", "line 6, column 1: duplicate"]
    {
        assert!(text.contains(part), "{part} in {text}");
    }
}

#[test]
fn a_file_may_be_utf16_with_any_line_endings() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let bytes: Vec<u8> =
        "\u{feff}[node]\rname = 'caf\u{e9}'\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(&file, bytes).unwrap();
    assert_eq!(
        Config::load_from(Some(file.path()), [], &Overrides::default()).unwrap().node.name,
        "caf\u{e9}"
    );
}

#[test]
fn oversized_and_deeply_nested_files_are_rejected() {
    let endless = Config::load_from(Some(Path::new("/dev/zero")), [], &Overrides::default()).unwrap_err();
    assert!(endless.to_string().contains("above the limit"), "{endless}");
    let dotted = ["a"; 70].join(".");
    for text in [
        format!("[rpc]\nhosts = {}", "[".repeat(100_000)),
        format!("{} = 1", ["a"; 10_000].join(".")),
        format!("[rpc]\nhosts = {}1{}", format!("{{{dotted} = ").repeat(70), "}".repeat(70)),
    ] {
        let error = refusal(&text);
        assert!(error.contains("nested deeper than the limit"), "{error}");
    }
}

#[test]
fn a_listen_address_may_name_a_host_but_not_a_mistyped_address() {
    let flags = [("p2p.listen", "localhost:1"), ("metrics.listen", "localhost:3")];
    let config = load("[rpc]\nlisten = 'localhost:2'", &[], &flags).unwrap();
    let listens = [config.p2p.listen, config.rpc.listen, config.metrics.listen.0.unwrap()];
    assert_eq!(listens.map(|address| address.to_string()), ["127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"]);
    for address in ["127.1:80", "010.0.0.1:80", "0x7f.1:80", "localhost", "http://localhost:80", ":80"] {
        let error = load("", &[], &[("rpc.listen", address)]).unwrap_err();
        assert!(error.contains("an address and a port"), "{address}: {error}");
    }
}

#[test]
fn an_invalid_variable_is_refused_without_its_value() {
    let error = load("", &[("WITAN_RPC__MAX_BATCH", "hunter2")], &[]).unwrap_err();
    assert!(error.contains("WITAN_RPC__MAX_BATCH") && !error.contains("hunter2"), "{error}");
}

proptest! {
    #[test]
    fn every_duration_round_trips(ms in 0_u64..10_000_000_000) {
        let duration = Duration::from_millis(ms);
        let shown = duration.show();
        prop_assert_eq!(Duration::read_text(shown.trim_matches('"')), Ok(duration));
    }

    #[test]
    fn every_string_round_trips(text in "\\PC{0,40}") {
        let table: toml::Table = format!("text = {}", text.show()).parse().unwrap();
        prop_assert_eq!(String::read(&table["text"]), Ok(text));
    }

    #[test]
    fn no_file_content_causes_a_panic(text in "\\PC{0,100}") {
        prop_assert!(load(&text, &[], &[]).is_ok() || !refusal(&text).is_empty());
    }
}

#[test]
fn the_tracing_endpoint_is_a_plain_http_url() {
    assert_eq!(HttpUrl::read_text("http://localhost:4318").unwrap().as_str(), "http://localhost:4318/");
    for url in
        ["localhost:4318", "https://a", "http://user@a", "http://:secret@a", "http://a/?key=1", "http://"]
    {
        assert!(HttpUrl::read_text(url).is_err(), "{url}");
    }
}
