//! Leads from a command in the wrong place, such as `witan put`, to the right one.

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};
use std::ffi::OsString;

/// The words of other key-value tools, and those with an obvious meaning among several.
const HABITS: [(&[&str], &str); 9] = [
    (&["put", "set", "write"], "tx put"),
    (&["get", "read"], "state get"),
    (&["del", "rm"], "tx delete"),
    (&["watch"], "state watch"),
    (&["ls", "list", "range"], "state scan"),
    (&["txn"], "tx send"),
    (&["balance"], "state account"),
    (&["lease"], "lock"),
    (&["member", "members"], "validator list"),
];

/// Adds the commands that an unknown subcommand may mean to its error.
pub(super) fn commands(root: &Command, line: &[OsString], mut error: clap::Error) -> clap::Error {
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return error };
    let takes_value = |flag: &OsString| {
        let is_named = |arg: &&Arg| arg.get_long().is_some_and(|long| *flag == *format!("--{long}"));
        root.get_arguments().find(is_named).is_some_and(|arg| arg.get_action().takes_values())
    };
    let words = line.iter().zip(line.iter().skip(1)).filter(|(flag, _)| !takes_value(flag));
    let before = words.map(|(_, typed)| typed).take_while(|typed| **typed != **word);
    let typed_parent = before.filter_map(|typed| root.find_subcommand(typed)).map(Command::get_name).next();
    let habit = HABITS.iter().find(|(words, _)| words.contains(&word.as_str()));
    let parents = root.get_subcommands().filter(|parent| parent.find_subcommand(word).is_some());
    let meant: Vec<String> = match (typed_parent, habit) {
        (Some("testnet"), _) if word == "restore" => vec!["`witan testnet revert`".into()],
        (None | Some("tx" | "state"), Some((_, command))) => vec![format!("`witan {command}`")],
        (None, None) => parents.map(|parent| format!("`witan {} {word}`", parent.get_name())).collect(),
        // Under another command, the word is not about keys.
        _ => Vec::new(),
    };
    if error.kind() == ErrorKind::InvalidSubcommand && !meant.is_empty() {
        let tip = StyledStr::from(format!("did you mean {}?", meant.join(" or ")));
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip]));
    }
    error
}

#[cfg(test)]
mod tests {
    use super::HABITS;
    use crate::command_line::Cli;

    fn error(line: &str) -> String {
        Cli::read(line.split(' ').map(Into::into)).unwrap_err().render().to_string()
    }

    #[test]
    fn a_command_in_the_wrong_place_names_the_right_one() {
        for (line, meant) in [
            ("witan put a b", "`witan tx put`?"),
            ("witan get a", "`witan state get`?"),
            ("witan state put a b", "`witan tx put`?"),
            ("witan testnet restore a", "`witan testnet revert`?"),
            ("witan --name testnet put a b", "`witan tx put`?"),
            ("witan up", "`witan testnet up`?"),
            ("witan deploy a.wasm", "`witan contract deploy`?"),
        ] {
            assert!(error(line).contains(meant), "{}", error(line));
        }
        for line in ["witan nonsense", "witan keys rm", "witan token ls", "witan chain acl rm"] {
            assert!(!error(line).contains("did you mean"), "{line}");
        }
    }

    #[test]
    fn every_habit_leads_to_a_command() {
        let root = Cli::parser();
        for (_, path) in HABITS {
            assert!(
                path.split(' ').try_fold(&root, |command, name| command.find_subcommand(name)).is_some(),
                "{path}"
            );
        }
    }
}
