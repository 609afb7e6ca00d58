//! Help layout: groups the commands in `witan --help`, and hides inherited flags from commands that do not use them.

use super::ignored;
use clap::{Arg, Command};
use std::fmt::Write as _;

/// The headings of `witan --help`, each with its commands.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Read and write data", &["tx", "state", "lock", "contract", "import", "export"]),
    (
        "Inspect and change a network",
        &["status", "peers", "chain", "validator", "shard", "explain", "verify"],
    ),
    (
        "Run a node",
        &["init", "genesis", "config", "start", "signer", "doctor", "keys", "token", "db", "snapshot"],
    ),
    ("Test and measure", &["dev", "testnet", "sim", "bench"]),
    ("Set up your shell", &["completions", "man"]),
];
/// The display order of the first inherited flag: after a command's own flags, and before `--help`.
const FIRST_INHERITED: usize = 500;

/// Lays out the help of `root` and all its subcommands. The parser accepts the same command lines as before.
pub(super) fn arrange(root: Command) -> Command {
    let template = root_template(&root);
    inherit_flags(root, "", &[]).help_template(template)
}

/// Returns the help template of the root command. clap has only one heading for subcommands, so the list is written here.
fn root_template(root: &Command) -> String {
    let (header, literal) = (root.get_styles().get_header(), root.get_styles().get_literal());
    let width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut template = String::from("{about-with-newline}\n{usage-heading} {usage}\n\n");
    for (heading, names) in GROUPS {
        writeln!(template, "{header}{heading}:{header:#}").ok();
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            let (name, about) = (command.get_name(), command.get_about().cloned().unwrap_or_default());
            writeln!(template, "  {literal}{name:width$}{literal:#}  {about}").ok();
        }
        template.push('\n');
    }
    // Only `{all-args}` prints the headings of flags. On the root itself it would list the commands again.
    let flags = Command::new("witan").version(env!("CARGO_PKG_VERSION")).args(root.get_arguments());
    let flags = flags.help_template("{all-args}").render_help().ansi().to_string();
    template + flags.trim_end() + "{after-help}"
}

/// Copies global flags into the command at `path` and its subcommands, hidden wherever they are not used.
/// clap would copy them itself, but with the same visibility everywhere; it skips those that a command already has.
fn inherit_flags(mut command: Command, path: &str, inherited: &[Arg]) -> Command {
    let mut globals: Vec<Arg> = command.get_arguments().filter(|arg| arg.is_global_set()).cloned().collect();
    for (order, arg) in (FIRST_INHERITED..).zip(inherited) {
        if command.get_arguments().all(|own| own.get_id() != arg.get_id()) {
            let is_unused = arg.get_long().is_some_and(|flag| !ignored::is_used(path, flag));
            command = command.arg(arg.clone().hide(is_unused || arg.is_hide_set()).display_order(order));
            globals.push(arg.clone());
        }
    }
    command.mut_subcommands(|child| {
        let path = format!("{path} {}", child.get_name());
        inherit_flags(child, path.trim_start(), &globals)
    })
}

#[cfg(test)]
mod tests;
