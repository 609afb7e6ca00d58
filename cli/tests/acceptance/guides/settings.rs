//! Generates docs/settings.md from the node's settings. `WITAN_WRITE_DOCS=1` writes it anew.

use super::page::repository;
use witan_node::config::{Config, SettingInfo};

const HEAD: &str = "\
# Settings

Every key of a node's `config.toml`, with its default. A test generates this page from `node/src/config/settings.rs`; do
not edit it. [Configuration](configuration.md) explains how to set and check them. The environment variable of
`rpc.listen` is `WITAN_RPC__LISTEN`, and so on. `witan config explain KEY` prints one entry.
";

fn section(info: &SettingInfo) -> &str {
    info.key.split('.').next().unwrap()
}

fn reference() -> String {
    let mut page = HEAD.to_owned();
    for settings in Config::default().settings().chunk_by(|one, next| section(one) == section(next)) {
        page += &format!("\n## {}\n\n| Key | Default | Meaning |\n|---|---|---|\n", section(&settings[0]));
        for SettingInfo { key, default, description, .. } in settings {
            page += &format!("| `{key}` | `{default}` | {} |\n", description.replace('|', "\\|"));
        }
    }
    page
}

#[test]
fn the_reference_of_settings_is_up_to_date() {
    let path = repository().join("docs/settings.md");
    if std::env::var_os("WITAN_WRITE_DOCS").is_some() {
        std::fs::write(&path, reference()).unwrap();
    }
    assert!(std::fs::read_to_string(path).unwrap() == reference(), "run this test with WITAN_WRITE_DOCS=1");
}
