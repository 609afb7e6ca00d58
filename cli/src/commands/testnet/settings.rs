//! Checks the settings of `witan testnet up --set` before a network is touched.

use crate::error::CliError;
use crate::support::config;
use std::fs::File;
use witan_types::genesis::Parameters;

/// The settings that differ from node to node, with the option that changes them.
const PER_NODE: [(&str, Option<&str>); 7] = [
    ("node.name", None),
    ("p2p.listen", Some("--port-base")),
    ("p2p.advertise", None),
    ("p2p.peers", None),
    ("rpc.listen", Some("--port-base")),
    ("metrics.listen", Some("--port-base")),
    ("signer.address", Some("--signers")),
];
/// The settings that name a file. Each node would look for a relative one in its own home.
const FILES: [&str; 3] = ["rpc.auth", "rpc.tls", "rpc.tls_key"];
/// The parameters that `witan testnet up` has an option for.
const PARAMETER_OPTIONS: [(&str, &str); 2] =
    [("blockTimeMs", "--block-time"), ("maxTxLifetimeMs", "--max-tx-lifetime")];

/// Checks that all nodes can have these settings, and makes the paths of files absolute.
///
/// # Errors
/// If one is invalid, names a missing file, differs from node to node, or is a parameter of the chain.
pub(super) fn resolve(settings: &mut [(String, String)]) -> Result<(), CliError> {
    if let Some(why) = settings.iter().find_map(|(key, _)| refusal(key)) {
        return Err(CliError::Usage(why));
    }
    for (key, value) in settings.iter_mut().filter(|(key, value)| FILES.contains(&&**key) && value != "off") {
        let failed = |error| CliError::Usage(format!("--set {key}: can't read the file: {error}"));
        File::open(&*value).map_err(failed)?;
        *value = std::path::absolute(&*value).map_err(failed)?.to_string_lossy().into_owned();
    }
    if settings.is_empty() {
        return Ok(());
    }
    config::edited("", settings).map(drop).map_err(|error| CliError::Usage(error.to_string()))
}

fn refusal(key: &str) -> Option<String> {
    if let Some((_, option)) = PER_NODE.iter().find(|(name, _)| *name == key) {
        let option = option.map(|option| format!("use {option}, or ")).unwrap_or_default();
        return Some(format!(
            "--set {key}: each node needs its own value; {option}change one node with `witan config set --home DIR`"
        ));
    }
    let parameters = serde_json::json!(Parameters::default());
    let plain = |name: &str| name.replace(['_', '-'], "").to_ascii_lowercase();
    let wanted = plain(key.strip_prefix("parameters.").unwrap_or(key));
    let name = parameters.as_object()?.keys().find(|name| plain(name) == wanted)?;
    let remedy = match PARAMETER_OPTIONS.iter().find(|(parameter, _)| parameter == name) {
        Some((_, option)) => format!("use {option}"),
        None => format!(
            "start the network, and run `witan tx approve --set {name}=VALUE` once with --from 0 and once with --from 1"
        ),
    };
    Some(format!("--set {key}: this is a parameter of the chain, not a setting of a node; {remedy}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_relative_to_the_working_directory() {
        let mut settings = [("rpc.auth".into(), "Cargo.toml".into()), ("rpc.tls".into(), "off".into())];
        resolve(&mut settings).unwrap();
        let expected = std::env::current_dir().unwrap().join("Cargo.toml");
        assert_eq!(settings.map(|(_, value)| value), [expected.to_str().unwrap(), "off"]);
    }

    #[test]
    fn a_key_that_is_no_common_setting_gets_its_remedy() {
        let checked = |key: &str, value: &str| resolve(&mut [(key.into(), value.into())]);
        checked("storage.keep_for", "30d").unwrap();
        for (key, value, remedy) in [
            ("rpc.max_bach", "5", "max_batch"),
            ("rpc.max_batch", "many", "whole number"),
            ("rpc.auth", "missing.token", "can't read the file"),
            ("rpc.listen", "127.0.0.1:1", "--port-base"),
            ("blockTimeMs", "5", "--block-time"),
            ("idle_interval_ms", "5", "witan tx approve --set idleIntervalMs=VALUE"),
        ] {
            let error = checked(key, value).unwrap_err();
            assert!(error.exit_code() == 2 && error.to_string().contains(remedy), "{error}");
        }
    }
}
