//! `witan validator rejoin`: a validator that lost its signing records asks for a new epoch.

use crate::context::Context;
use crate::error::CliError;
use crate::support::maintenance::HomeArg;
use crate::support::nodes::Nodes;
use crate::support::{governance, text};
use serde_json::json;
use std::io::ErrorKind;
use std::time::{Duration, Instant};
use witan_node::home::Home;
use witan_rpc::{MembershipView, Standing};
use witan_testnet::local::Network;
use witan_types::action::ACTIONS_PROTOCOL;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const NOTE_INTERVAL: Duration = Duration::from_secs(5);

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    #[command(flatten)]
    home: HomeArg,
    /// Time to wait for the vote
    #[arg(long, default_value = "5m", value_parser = text::duration, value_name = "TIME")]
    timeout: Duration,
}

pub(super) async fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let home = args.home.home();
    if !home.has_validator_key() {
        return Err(CliError::failed(format!(
            "{} does not exist: pass the validator's home with --home, and restore its keys from the backup",
            home.validator_key_path().display()
        )));
    }
    let (started, mut noted) = (Instant::now(), Instant::now());
    let may_wait = || started.elapsed() < args.timeout;
    let Some(mut view) = request(&home, may_wait).await? else { return defer(&home, context) };
    let has_signer = !home.validator_key_path().exists();
    while let Some(obstacle) = obstacle(&view) {
        let obstacle = obstacle + if has_signer { " (its signer must be running)" } else { "" };
        if needs_upgrade(&view) {
            let network = local_network(&home)
                .ok_or_else(|| governance::needs_upgrade(&view, "witan chain upgrade --from KEY"))?;
            governance::upgrade(&Nodes::of_local(network, context)?, ACTIONS_PROTOCOL, args.timeout, context)
                .await?;
        }
        if !may_wait() {
            return Err(CliError::failed(format!(
                "the validator does not vote after {} s: {obstacle}; run `witan explain`",
                args.timeout.as_secs()
            )));
        }
        if noted.elapsed() >= NOTE_INTERVAL {
            noted = Instant::now();
            context.output.note(&format!("Still waiting: {obstacle}."));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        view = request(&home, may_wait)
            .await?
            .ok_or_else(|| CliError::failed("the node has stopped: see its log"))?;
    }
    context.output.result(&json!({ "voting": true, "membership": view }), || {
        "The validator votes in all of its groups.".into()
    });
    Ok(())
}

/// Asks the node to rejoin, which is idempotent. Returns `None` if it is not running.
async fn request(home: &Home, may_wait: impl Fn() -> bool) -> Result<Option<MembershipView>, CliError> {
    let response = loop {
        match witan_rpc::call_admin(&home.admin_socket(), "admin_rejoin", json!({})).await {
            // After a lost disk, the node is often installing a snapshot.
            Err(error) if error.kind() == ErrorKind::ResourceBusy && may_wait() => {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            response => break response,
        }
    };
    match response {
        Ok(view) => serde_json::from_value(view).map(Some).map_err(CliError::failed),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::ConnectionRefused) => Ok(None),
        Err(error) => Err(CliError::failed(format!("{}: {error}", home.admin_socket().display()))),
    }
}

/// Leaves the request for the node's next start.
fn defer(home: &Home, context: &Context) -> Result<(), CliError> {
    let path = home.rejoin_request_path();
    let mut folder = std::fs::DirBuilder::new();
    std::os::unix::fs::DirBuilderExt::mode(&mut folder, 0o700);
    (folder.recursive(true).create(home.data_path()))
        .and_then(|()| std::fs::write(&path, ""))
        .map_err(|error| CliError::failed(format!("cannot write {}: {error}", path.display())))?;
    context.output.result(&json!({ "voting": false, "requested": path }), || {
        "The node is not running. It asks for its vote back when it starts.".into()
    });
    Ok(())
}

/// Whether the node has caught up with a network whose protocol version has no rejoin.
fn needs_upgrade(view: &MembershipView) -> bool {
    let root = view.groups.first().and_then(|root| root.hosted.as_ref());
    let is_lost = view.groups.iter().filter_map(|group| group.hosted.as_ref());
    let is_lost = is_lost.map(|it| it.standing).any(|it| matches!(it, Standing::Lost | Standing::Rejoining));
    view.protocol < ACTIONS_PROTOCOL && is_lost && root.is_some_and(|root| root.is_current)
}

fn obstacle(view: &MembershipView) -> Option<String> {
    let Some(own) = view.validators.iter().find(|entry| entry.validator.node == view.node_id) else {
        return Some("the node's ledger does not list it as a validator".into());
    };
    view.groups.iter().filter(|group| own.groups.is_empty() || own.groups.contains(&group.group)).find_map(
        |group| {
            let hosted = group.hosted.as_ref();
            let reason = match hosted.map(|it| (it.standing, it.has_quorum)) {
                Some((Standing::Voting, _)) => return None,
                Some((_, false)) => {
                    "has no quorum without it (if the other members are lost too, use `witan chain recover`)"
                }
                Some((Standing::Lost | Standing::Rejoining, _)) => "has not granted the request",
                _ => "is catching up",
            };
            Some(format!("group {} {reason}", group.group))
        },
    )
}

/// The local network to which a home belongs.
fn local_network(home: &Home) -> Option<Network> {
    let root = std::fs::canonicalize(home.root()).ok()?;
    let folder = root.parent()?;
    Network::open(folder.parent()?, folder.file_name()?.to_str()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    #[tokio::test]
    async fn a_request_outlasts_the_installation_of_a_snapshot() {
        let folder = tempfile::tempdir().unwrap();
        let home = Home::new(folder.path());
        std::fs::create_dir_all(home.data_path()).unwrap();
        let listener = tokio::net::UnixListener::bind(home.admin_socket()).unwrap();
        tokio::spawn(async move {
            for (message, retryable) in [("installing", true), ("installing", true), ("final", false)] {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.read_u8().await.unwrap();
                let body =
                    json!({"error": {"message": message, "data": {"retryable": retryable}}}).to_string();
                let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
                stream.write_all(response.as_bytes()).await.unwrap();
                stream.read_to_end(&mut Vec::new()).await.unwrap();
            }
        });
        for (may_wait, expected) in [(false, "installing"), (true, "final")] {
            let error = request(&home, || may_wait).await.unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
