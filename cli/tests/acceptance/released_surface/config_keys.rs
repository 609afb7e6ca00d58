//! Configuration keys. A key's type is the set of sample values that `witan start` accepts for it, in the file and in
//! the environment.

use super::facts::{self, Facts};
use super::witan;
use crate::harness::command::finish;
use crate::harness::network::runtime;
use std::collections::BTreeSet;
use std::path::Path;

const FILE: &str = "config.json";
/// Sample values, as TOML. Append only.
const SAMPLES: &str = r#"true 0 4294967295 9223372036854775807 "text" "off" "auto" "all" "500ms" "10s" "2m" "1h"
    "127.0.0.1:27001" "[::1]:27001" "error" "warn" "info" "debug" "trace" "human" "json" [] [1,2] ["a","b"]
    ["0x5866666666666666666666666666666666666666666666666666666666666666@localhost:27000"]
    "on" "snapshot" "blocks" "30d" "localhost:27001" "http://127.0.0.1:4318" ["10.0.0.0/8","::1"]"#;
/// An unknown section, so that the node reports the problems of its configuration and never starts.
const UNKNOWN: &str = "no_such_section";

#[test]
fn released_config_keys_accept_their_values() {
    runtime().block_on(async {
        let folder = tempfile::tempdir().unwrap();
        let keys = keys(folder.path()).await;
        let mut facts = Facts::default();
        for sample in SAMPLES.split_whitespace() {
            let file: String = keys.iter().map(|key| format!("{key} = {sample}\n")).collect();
            for key in accepted(folder.path(), &keys, &file, &[]).await {
                facts.add(key, format!("accepts {sample}"));
            }
            let list = sample.strip_prefix('[').and_then(|list| list.strip_suffix(']'));
            let text = list.unwrap_or(sample).replace('"', "");
            let names = keys.iter().map(|key| format!("WITAN_{}", key.replace('.', "__").to_uppercase()));
            let names: BTreeSet<String> = names.collect();
            let variables: Vec<_> = names.iter().map(|name| (name.as_str(), text.as_str())).collect();
            for name in accepted(folder.path(), &names, "", &variables).await {
                facts.add(name, format!("accepts {text:?}"));
            }
        }
        facts.check_or_record(FILE);
    });
}

/// Makes a home. Returns the keys in its configuration file and those of every release.
async fn keys(folder: &Path) -> BTreeSet<String> {
    let genesis = facts::workspace().join("cli/src/commands/verify/vectors/genesis.json");
    let mut init = witan(folder);
    init.args(["init", "--json", "--plain", "--follower", "--home", "home", "--chain"]).arg(genesis);
    finish(init.spawn().unwrap()).await.json();
    let (mut keys, mut section) = (BTreeSet::new(), "");
    let written = std::fs::read_to_string(folder.join("home/config.toml")).unwrap();
    for line in written.lines().filter(|line| !line.starts_with('#')) {
        if let Some(name) = line.strip_prefix('[') {
            section = name.trim_end_matches(']');
        } else if let Some((name, _)) = line.split_once(" = ") {
            keys.insert(format!("{section}.{name}"));
        }
    }
    for release in facts::releases() {
        keys.extend(Facts::read(&release.join(FILE)).0.into_keys().filter(|key| key.contains('.')));
    }
    keys
}

/// Those of `names` about which the node does not complain.
async fn accepted<'a>(
    folder: &Path,
    names: &'a BTreeSet<String>,
    file: &str,
    variables: &[(&str, &str)],
) -> Vec<&'a String> {
    std::fs::write(folder.join("home/config.toml"), format!("{file}[{UNKNOWN}]\n")).unwrap();
    let mut start = witan(folder);
    start.args(["start", "--home", "home"]).envs(variables.iter().copied());
    let said = finish(start.spawn().unwrap()).await;
    assert!(said.stderr.contains(UNKNOWN), "the node did not read its configuration: {said:?}");
    let words: BTreeSet<&str> =
        said.stderr.split(|letter: char| !letter.is_alphanumeric() && !"_.".contains(letter)).collect();
    // An unknown section is reported once, without its keys.
    let section = |name: &str| name.split_once('.').map(|(section, _)| format!("`{section}`"));
    let is_refused =
        |name: &str| words.contains(name) || section(name).is_some_and(|it| said.stderr.contains(&it));
    names.iter().filter(|name| !is_refused(name)).collect()
}
