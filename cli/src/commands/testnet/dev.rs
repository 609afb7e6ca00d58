//! `witan dev`: `witan testnet up` with the defaults that a developer wants.

use super::{What, up};
use crate::context::Context;
use crate::error::CliError;
use crate::output::Shade;
use witan_testnet::local::{Network, command, shell_quoted};

/// Projects hard-code the accounts of this seed, so it never changes.
pub(super) const SEED: u64 = 0;
/// The first account of [`SEED`].
const FIRST_ACCOUNT: &str = "witan1cvn0xr7xh8lrcp6uulfd224ydvq3z346cn69v8wr660gw9lx3mqslhvzuc";

const EXAMPLE: &str = "\
Example:
  witan dev                Run four validators until Ctrl-C
  witan dev -d             Run them in the background, until `witan testnet down`
  witan dev --reset -s 2   Start over, with two shards and the same accounts
  witan dev --set log.level=debug

This is `witan testnet up` with --protocol latest and --seed 0, and all `witan testnet` commands work on its network.
Everybody knows the keys of that seed: never use them elsewhere.";

/// Start a local network with every feature, and the same accounts every time
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
#[command(mut_arg("protocol", |arg| arg.help("Protocol version: a number, or latest [default: latest]")))]
#[command(mut_arg("seed", |arg| arg.help("Derive all keys from this seed [default: 0]")))]
pub(crate) struct Args {
    #[command(flatten)]
    up: up::Args,
}

/// Creates or resumes the network.
///
/// # Errors
/// As `witan testnet up`.
pub(crate) async fn run(Args { mut up }: Args, context: &Context) -> Result<(), CliError> {
    up.is_dev = true;
    super::run(super::Args { what: What::Up(up) }, context).await
}

/// Notes that a resumed network was created with other keys.
pub(super) fn note_other_accounts(network: &Network, context: &Context) {
    if network.description().accounts.first().is_some_and(|first| first.address != FIRST_ACCOUNT) {
        context.output.note(
            "this network was created with other accounts than the usual ones; --reset deletes it and starts over",
        );
    }
}

/// The lines that write and read a first key, and that stop a detached network.
pub(super) fn next_steps(network: &Network, is_detached: bool, context: &Context) -> String {
    // The binary need not be on the PATH.
    let program = std::env::args_os().next().map_or("witan".into(), |it| shell_quoted(&it.to_string_lossy()));
    // Variables such as those of `witan testnet env` could send a command without flags to another network.
    let is_redirected =
        ["WITAN_RPC", "WITAN_DIR", "WITAN_NAME"].iter().any(|it| std::env::var_os(it).is_some());
    let line = |words: &str| match is_redirected {
        true => {
            let dir = shell_quoted(&context.dir().to_string_lossy());
            format!("{program} {words} --dir {dir} --name {}", context.name())
        }
        false => command(network.folder(), words).replacen("witan", &program, 1),
    };
    let heading = |text: &str| context.output.shade(Shade::Bold, text.to_owned());
    let mut text = String::new();
    if !network.description().accounts.is_empty() {
        let place = if is_detached { "" } else { ", from a second terminal in the same directory" };
        let (put, get) = (line("tx put greeting hello"), line("state get greeting"));
        text += &format!("\n\n{}\n  {put} && {get}", heading(&format!("Write and read a key{place}:")));
    }
    if is_detached {
        text += &format!("\n\n{}\n  {}", heading("Stop the network:"), line("testnet down"));
    }
    text
}
