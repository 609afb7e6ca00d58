use super::*;
use crate::command_line::Cli;
use clap::CommandFactory as _;
use std::os::unix::ffi::OsStringExt as _;

fn of_line(line: &str) -> Vec<String> {
    let words = std::iter::once("witan").chain(line.split(' '));
    flags(&Cli::command(), &Cli::parser().try_get_matches_from(words).unwrap())
}

fn of_variable(name: &str, value: impl Into<OsString>) -> Vec<String> {
    variables(&Cli::command(), [(name.into(), value.into())])
}

#[test]
fn an_unused_flag_gets_a_warning_with_the_flag_that_was_meant() {
    let listen = "--rpc has no effect on `witan start`: did you mean --rpc-listen?";
    for (line, warning) in [
        ("start --rpc 127.0.0.1:9001", listen),
        ("--rpc 127.0.0.1:9001 start", listen),
        ("init --dir node", "--dir has no effect on `witan init`: did you mean --home?"),
        ("testnet logs --rpc-token file", "--rpc-token has no effect on `witan testnet logs`"),
        ("testnet run file --name two", "--name has no effect on `witan testnet run`"),
        ("testnet fault heal --dry-run", "--dry-run has no effect on `witan testnet fault heal`"),
        ("state watch --at 5", "--at has no effect on `witan state watch`"),
        ("chain --group 2 config", "--group has no effect on `witan chain config`"),
        ("verify proof --genesis file --name two", "--name has no effect together with --genesis"),
    ] {
        assert_eq!(of_line(line), [warning], "{line}");
    }
}

#[test]
fn a_flag_that_is_used_gets_no_warning() {
    for line in [
        "start --rpc-listen 127.0.0.1:9001 --json",
        "testnet load --rpc-token file --name two",
        "tx put a b --wait sealed --from 1 --rpc http://127.0.0.1:1",
        "verify proof --name two",
        "bench --dir nets",
    ] {
        assert_eq!(of_line(line), [""; 0], "{line}");
    }
}

#[test]
fn the_table_of_unused_flags_names_existing_commands_and_flags() {
    let mut root = Cli::command();
    root.build();
    for (paths, flags) in UNUSED_FLAGS.iter().chain(REFUSED_FLAGS) {
        for path in *paths {
            let command =
                path.split(' ').fold(&root, |parent, word| parent.find_subcommand(word).expect(path));
            for flag in *flags {
                let mut longs = command.get_arguments().filter_map(clap::Arg::get_long);
                assert!(longs.any(|long| is_listed(&[flag], long)), "{path} --{flag}");
            }
        }
    }
}

#[test]
fn a_misspelt_variable_gets_a_warning_with_the_right_name_and_without_its_value() {
    for (name, meant) in [
        ("WITAN_RPC_LISTEN", "WITAN_RPC__LISTEN"),
        ("witan_rpc__listen", "WITAN_RPC__LISTEN"),
        ("WITAN_RPC__LISEN", "WITAN_RPC__LISTEN"),
        ("WITAN_PEERS", "WITAN_P2P__PEERS"),
        ("witan_home", "WITAN_HOME"),
        ("WITAN_KEY_PASWORD_FILE", "WITAN_KEY_PASSWORD_FILE"),
    ] {
        let warning = format!("unknown environment variable {name}: did you mean {meant}?");
        assert_eq!(of_variable(name, "secret"), [warning]);
    }
    assert_eq!(of_variable("WITAN_QUITE_UNLIKE", "1"), ["unknown environment variable WITAN_QUITE_UNLIKE"]);
}

#[test]
fn a_setting_that_is_not_unicode_gets_a_warning() {
    let latin1 = || OsString::from_vec(b"caf\xe9".to_vec());
    let warning = "WITAN_NODE__NAME is ignored: its value is not valid UTF-8";
    assert_eq!(of_variable("WITAN_NODE__NAME", latin1()), [warning]);
    assert_eq!(of_variable("WITAN_HOME", latin1()), [""; 0], "a path may have any bytes");
}

#[test]
fn known_empty_and_foreign_variables_get_no_warning() {
    for name in ["WITAN_RPC", "WITAN_HOME", "WITAN_RPC__LISTEN", "WITAN_WS", "WITAN_TEST_SAMPLE", "OTHER"] {
        assert_eq!(of_variable(name, "1"), [""; 0], "{name}");
    }
    for name in ["WITAN_LOCK_JOB_0A1B", "WITAN_LOCK_RELAY", "WITAN_LOCK_TOKEN_TEXT"] {
        assert_eq!(of_variable(name, "1"), [""; 0], "{name}");
    }
    assert_eq!(of_variable("WITAN_RPC_LISTEN", ""), [""; 0]);
}

#[test]
fn an_overridden_setting_gets_a_warning() {
    let line = "witan start --set rpc.listen=a:1 --rpc-listen b:2 --set node.name=a --set node.name=b";
    let warnings = Cli::read(line.split(' ').map(OsString::from)).unwrap().warnings;
    for warning in [
        "--set rpc.listen has no effect: --rpc-listen overrides it",
        "--set node.name has no effect: a later --set overrides it",
    ] {
        assert_eq!(warnings.iter().filter(|given| *given == warning).count(), 1, "{warnings:?}");
    }
}
