//! Warnings about flags and environment variables that have no effect. Scripts may pass them, so they are no errors.
//! No warning shows a value, which may be a secret.

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use std::ffi::OsString;
use witan_node::config::{ENVIRONMENT_PREFIX, is_setting_variable, similar_variable};

/// The flags that select a node or connect to it. A trailing `*` matches any ending.
const RPC: &str = "rpc*";
/// The flags with which `witan tx` builds and submits a transaction.
const SUBMITTING: &[&str] = &["check", "commit", "expires", "wait", "dry-run"];

/// Commands, subcommands included, with the inherited flags that they do not use.
const UNUSED_FLAGS: &[(&[&str], &[&str])] = &[
    (&["start", "init", "keys", "db", "snapshot", "sim", "completions", "man"], &[RPC, "dir", "name"]),
    (&["genesis", "config", "doctor", "token"], &[RPC, "dir", "name"]),
    (&["contract new", "contract check"], &[RPC, "dir", "name"]),
    (&["verify", "bench", "contract encode"], &[RPC]),
    (&["bench", "testnet run", "testnet list"], &["name"]),
    (&["export"], &["rpc-*"]),
    // These refuse `--rpc` itself.
    (&["dev", "testnet"], &["rpc-ca"]),
    (&["testnet keys", "testnet list", "testnet logs", "testnet run", "testnet saved"], &["rpc-token"]),
    (&["testnet fault heal", "testnet fault list", "testnet fault resume"], &["for", "dry-run"]),
    (&["tx watch", "tx list", "tx show"], SUBMITTING),
    (&["tx status"], &["from", "check", "commit", "expires", "dry-run"]),
    (&["tx watch", "tx show"], &["from"]),
    (&["tx watch", "tx list", "tx show", "tx status"], &["password-file"]),
    (&["tx approve", "tx force"], &["commit"]),
    (&["tx list", "state account"], &["hex"]),
    (&["state watch"], &["at"]),
    (&["chain config", "chain evidence", "chain upgrade", "chain signers", "chain followers"], &["group"]),
    (&["chain acl", "chain repair"], &["group"]),
    (&["tx delete-prefix"], &["expires", "wait"]),
    (&["validator rejoin"], &["rpc", "rpc-ca", "dir", "name"]),
];
/// Commands, subcommands included, with the inherited flags that they reject with an error.
const REFUSED_FLAGS: &[(&[&str], &[&str])] =
    &[(&["dev", "testnet"], &["rpc"]), (&["state history"], &["at"]), (&["tx force"], &["check"])];
/// The subcommands that use every flag, unlike their parent.
const USE_ALL_FLAGS: [&str; 2] = ["testnet load", "testnet check"];
/// Pairs of flags of a command: the first makes the second unnecessary.
const OVERRIDDEN_FLAGS: [(&str, &str, &[&str]); 8] = [
    ("dev", "temporary", &["dir"]),
    ("testnet up", "temporary", &["dir"]),
    ("chain recover", "all", &["group"]),
    ("import", "dry-run", &["rpc", "rpc-ca", "rpc-token"]),
    ("verify", "genesis", &["dir", "name"]),
    ("verify", "checkpoint", &["dir", "name"]),
    ("tx", "dry-run", &["wait"]),
    ("contract", "dry-run", &["wait"]),
];
/// Commands with an unused flag, and the option that its user probably wants.
const ALTERNATIVES: [(&str, &str, &str); 10] = [
    ("init", "name", "--set node.name=NAME"),
    ("bench", "rpc", "`witan testnet load`"),
    ("snapshot create", "rpc", "--home"),
    ("start", "rpc", "--rpc-listen"),
    ("start", "rpc-token", "--set rpc.auth=FILE"),
    ("start", "name", "--set node.name=NAME"),
    ("start", "dir", "--home"),
    ("init", "dir", "--home"),
    ("keys list", "dir", "--home"),
    ("keys new", "dir", "--out"),
];
/// Variables that `witan testnet env` and `witan lock` export for other programs, without the prefix.
const EXPORTED_VARIABLES: [&str; 10] = [
    "ACCOUNT",
    "CHAIN",
    "GENESIS",
    "LOCK_JOB_*",
    "LOCK_KEY",
    "LOCK_RELAY",
    "LOCK_TOKEN",
    "LOCK_TOKEN_TEXT",
    "SECRET",
    "WS",
];
/// Variables of this project's scripts and tests, without the prefix.
const DEVELOPMENT_VARIABLES: [&str; 11] = [
    "BANK_SECONDS",
    "BINARY",
    "FUZZ_*",
    "MODEL_SOAK",
    "PICTURES",
    "SCREENSHOTS",
    "SOAK_*",
    "SURFACE_*",
    "TESTNET",
    "TEST_*",
    "WRITE_*",
];

fn is_listed(patterns: &[&str], name: &str) -> bool {
    patterns
        .iter()
        .any(|pattern| pattern.strip_suffix('*').map_or(*pattern == name, |start| name.starts_with(start)))
}

/// Whether `path`, such as `testnet up`, is `command` or one of its subcommands.
fn is_below(path: &str, command: &str) -> bool {
    path.strip_prefix(command).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
}

fn is_in_table(table: &[(&[&str], &[&str])], path: &str, flag: &str) -> bool {
    let covers = |commands: &[&str]| commands.iter().any(|command| is_below(path, command));
    !covers(&USE_ALL_FLAGS)
        && table.iter().any(|(commands, flags)| covers(commands) && is_listed(flags, flag))
}

/// Whether the command at `path` uses an inherited flag, rather than ignoring or rejecting it.
pub(super) fn is_used(path: &str, flag: &str) -> bool {
    !is_in_table(UNUSED_FLAGS, path, flag) && !is_in_table(REFUSED_FLAGS, path, flag)
}

/// Returns a warning for each flag on the command line that the chosen command does not use.
pub(super) fn flags(root: &Command, matches: &ArgMatches) -> Vec<String> {
    let (path, typed) = typed_flags(root, matches);
    let is_typed = |flag: &str| typed.iter().any(|arg| arg.get_long() == Some(flag));
    let warning = |flag: &str| {
        if is_in_table(UNUSED_FLAGS, &path, flag) {
            let alternative =
                ALTERNATIVES.iter().find(|(command, unused, _)| *command == path && *unused == flag);
            let hint = alternative.map(|(.., meant)| format!(": did you mean {meant}?")).unwrap_or_default();
            return Some(format!("--{flag} has no effect on `witan {path}`{hint}"));
        }
        let (_, other, _) = OVERRIDDEN_FLAGS.iter().find(|(command, other, flags)| {
            is_below(&path, command) && is_typed(other) && flags.contains(&flag)
        })?;
        Some(format!("--{flag} has no effect together with --{other}"))
    };
    // A command's own flags, such as `--rpc-listen`, are always used.
    typed.iter().filter(|arg| arg.is_global_set()).filter_map(|arg| warning(arg.get_long()?)).collect()
}

/// Returns the words of the chosen command, and the flags on the command line.
pub(super) fn typed_flags<'a>(mut command: &'a Command, mut matches: &ArgMatches) -> (String, Vec<&'a Arg>) {
    let (mut words, mut typed) = (Vec::new(), Vec::new());
    loop {
        let is_typed =
            |arg: &&Arg| matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine);
        typed.extend(command.get_arguments().filter(is_typed));
        let chosen =
            matches.subcommand().and_then(|(name, matches)| Some((command.find_subcommand(name)?, matches)));
        let Some(chosen) = chosen else { return (words.join(" "), typed) };
        (command, matches) = chosen;
        words.push(command.get_name());
    }
}

/// Returns a warning for each variable that looks like one of Witan's, and that nothing reads.
pub(super) fn variables(
    root: &Command,
    environment: impl IntoIterator<Item = (OsString, OsString)>,
) -> Vec<String> {
    let known = flag_variables(root);
    let warning = |(name, value): (OsString, OsString)| {
        let name = name.to_string_lossy();
        // An empty variable counts as unset.
        if value.is_empty() || !name.to_ascii_uppercase().starts_with(ENVIRONMENT_PREFIX) {
            return None;
        }
        if is_setting_variable(&name) {
            return value
                .to_str()
                .is_none()
                .then(|| format!("{name} is ignored: its value is not valid UTF-8"));
        }
        let is_for_others =
            |rest| is_listed(&EXPORTED_VARIABLES, rest) || is_listed(&DEVELOPMENT_VARIABLES, rest);
        if known.iter().any(|known| *known == name)
            || name.strip_prefix(ENVIRONMENT_PREFIX).is_some_and(is_for_others)
        {
            return None;
        }
        let hint = similar_variable(&name, &known).map(|meant| format!(": did you mean {meant}?"));
        Some(format!("unknown environment variable {}{}", name.escape_debug(), hint.unwrap_or_default()))
    };
    environment.into_iter().filter_map(warning).collect()
}

/// Returns the variables of the flags of a command and of all its subcommands.
fn flag_variables(command: &Command) -> Vec<String> {
    let own = command.get_arguments().filter_map(|arg| Some(arg.get_env()?.to_string_lossy().into_owned()));
    own.chain(command.get_subcommands().flat_map(flag_variables)).collect()
}

#[cfg(test)]
mod tests;
