use super::*;
use crate::command_line::Cli;
use std::ffi::OsString;
use witan_testnet::sim::Attack;

const CONNECTION_FLAGS: [&str; 5] = ["--rpc", "--rpc-token", "--rpc-ca", "--dir", "--name"];

fn read(line: &str) -> Result<Cli, clap::Error> {
    Cli::read(["witan"].into_iter().chain(line.split_whitespace()).map(OsString::from))
}

fn help(line: &str) -> String {
    read(line).unwrap_err().to_string()
}

/// Returns the first word of each line under a heading.
fn section<'a>(help: &'a str, heading: &str) -> Vec<&'a str> {
    let lines = help.lines().skip_while(|line| line.strip_suffix(':') != Some(heading)).skip(1);
    lines.take_while(|line| !line.is_empty()).filter_map(|line| line.split_whitespace().next()).collect()
}

#[test]
fn every_visible_command_is_in_exactly_one_group() {
    let root = Cli::parser();
    let visible = root.get_subcommands().filter(|command| !command.is_hide_set());
    let mut visible: Vec<&str> = visible.map(Command::get_name).collect();
    let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
    visible.sort_unstable();
    grouped.sort_unstable();
    assert_eq!(grouped, visible);
}

#[test]
fn the_root_help_introduces_witan_and_lists_commands_by_group() {
    for line in ["--help", "-h", "help", ""] {
        let help = help(line);
        assert!(help.starts_with("Witan is a Byzantine fault-tolerant"), "{help}");
        for (heading, names) in GROUPS {
            assert_eq!(section(&help, heading), names, "{help}");
        }
        assert_eq!(section(&help, "Connection options"), CONNECTION_FLAGS, "{help}");
        assert!(!help.contains("Commands:") && help.contains("Example:"), "{help}");
    }
}

#[test]
fn help_shows_only_the_connection_flags_that_a_command_uses() {
    let local = &["--dir", "--name"][..];
    for (path, flags) in [
        ("state get", &CONNECTION_FLAGS[..]),
        ("testnet load", &CONNECTION_FLAGS),
        ("testnet logs", local),
        ("testnet fault kill", &["--rpc-token", "--dir", "--name"]),
        ("verify", local),
        ("bench", &["--dir"]),
        ("start", &[]),
        ("keys new", &[]),
    ] {
        for line in [format!("{path} --help"), format!("help {path}")] {
            let help = help(&line);
            assert_eq!(section(&help, "Connection options"), flags, "{help}");
            assert_eq!(help.contains("--rpc <URL>"), flags.contains(&"--rpc"), "{help}");
        }
    }
}

#[test]
fn other_inherited_flags_are_hidden_where_they_are_unused() {
    assert!(help("tx put --help").contains("--expires"));
    assert!(!help("tx list --help").contains("--expires"));
}

#[test]
fn a_hidden_flag_is_still_accepted_before_and_after_the_command() {
    for line in ["keys list --name two", "--name two keys list", "keys --name two list"] {
        let cli = read(line).unwrap();
        assert_eq!(cli.global.name, "two");
        let warnings = cli.warnings.iter().filter(|warning| warning.starts_with("--name has no effect"));
        assert_eq!(warnings.count(), 1, "{line}");
    }
}

#[test]
fn every_command_and_argument_has_a_description() {
    let mut commands = vec![Cli::parser()];
    while let Some(command) = commands.pop() {
        assert!(command.get_about().is_some(), "{command}");
        for arg in command.get_arguments() {
            assert!(arg.get_help().is_some(), "{command} {}", arg.get_id());
        }
        commands.extend(command.get_subcommands().cloned());
    }
}

#[test]
fn help_names_every_attack_that_a_command_accepts() {
    let (simulated, injected) = (help("sim run --help"), help("testnet fault byzantine --help"));
    for name in Attack::ALL.map(|attack| attack.to_string()) {
        assert!(simulated.contains(&name), "{name}");
        let is_accepted = read(&format!("testnet fault byzantine n1 {name}")).is_ok();
        assert_eq!(section(&injected, "Behaviours").contains(&name.as_str()), is_accepted, "{name}");
    }
}
