//! Selection of the keys that approve a change, and submission of their approvals.

use super::{Options, Plan};
use crate::context::Context;
use crate::error::CliError;
use crate::support::clock::unix_ms;
use crate::support::nodes::{Node, Nodes};
use crate::support::remote::failed;
use crate::support::{signing, submitting};
use std::time::Duration;
use witan_node::home::Home;
use witan_node::keys::{self, Access, PasswordSource};
use witan_rpc::{Client, MembershipView, TransactionState, Wait};
use witan_testnet::local::Network;
use witan_types::{Account, Action, Change, Hash, Height, Op, SecretKey, Transaction, Wire as _};

/// The usual lifetime of an approval's transaction.
const EXPIRY_MS: u64 = 60_000;
/// The time after its expiry for which a transaction is awaited.
const GRACE: Duration = Duration::from_secs(5);

/// The state of a change after this command's approvals.
pub(super) enum Approval {
    /// It has this many approvals, and needs more.
    Pending(usize),
    /// It is part of the root group's state at this height.
    Enacted(Height),
}

/// Returns the key of `--from`, or else as many keys of a local network as a change needs.
///
/// # Errors
/// If a key is missing or may not approve changes.
pub(crate) fn signers(
    nodes: &Nodes,
    view: &MembershipView,
    options: &Options,
    context: &Context,
) -> Result<Vec<SecretKey>, CliError> {
    let may_approve = |key: &SecretKey| view.authority.accounts.contains(&Account(key.public()));
    if let Some(from) = &options.from {
        let key = signing::find(from, &options.password, context)?;
        return if may_approve(&key) {
            Ok(vec![key])
        } else {
            Err(CliError::failed(format!(
                "{} may not approve changes: sign with an operator's key, or with a validator key if there are no \
                 operators. `{}` lists the operators",
                Account(key.public()),
                context.command("chain config")
            )))
        };
    }
    let needed = usize::from(view.authority.threshold);
    let keys: Vec<SecretKey> =
        nodes.local.iter().flat_map(local_keys).filter(may_approve).take(needed).collect();
    if keys.len() < needed {
        return Err(CliError::Usage(format!(
            "pass an operator's key with --from KEY; approvals required: {needed}"
        )));
    }
    Ok(keys)
}

/// The keys of a local network's development accounts, and then those of its validators.
fn local_keys(network: &Network) -> impl Iterator<Item = SecretKey> {
    let description = network.description();
    let accounts = description.accounts.iter().filter_map(|account| account.secret.parse::<Hash>().ok());
    let homes = description.nodes.iter().map(|node| Home::new(node.key_home()));
    let paths = homes.flat_map(|home| [home.validator_key_path(), home.next_validator_key_path()]);
    let load = |path: std::path::PathBuf| {
        let access = Access::from_environment().ok()?;
        keys::inspect(&path, access).ok().filter(|(_, is_encrypted)| !is_encrypted)?;
        keys::load_with(&path, &PasswordSource::choose(None), access).ok()
    };
    accounts.map(|seed| SecretKey::from_seed(seed.0)).chain(paths.filter_map(load))
}

/// Signs and submits one approval, and waits for its seal.
///
/// # Errors
/// If it does not commit.
pub(crate) async fn send(
    client: &Client,
    change: &Change,
    key: &SecretKey,
    context: &Context,
) -> Result<(), CliError> {
    let genesis = client.genesis().await.map_err(failed)?;
    let expiry_ms = genesis.genesis.parameters.lifetime_ms(EXPIRY_MS);
    let transaction = Transaction {
        chain: genesis.chain,
        signer: Account(key.public()),
        salt: rand::random(),
        expires_at_ms: unix_ms().saturating_add(expiry_ms),
        checks: Vec::new(),
        ops: vec![Op::Approve { change: change.clone() }],
    };
    transaction.check_form().map_err(CliError::failed)?;
    let timeout = Duration::from_millis(expiry_ms) + GRACE;
    let status = submitting::submit(client, &transaction.sign(key), Wait::Sealed, timeout, context).await?;
    match status.status {
        TransactionState::Committed => Ok(()),
        _ => Err(CliError::failed(format!(
            "the approval failed: {}",
            crate::support::outcome::describe(&status, false)
        ))),
    }
}

/// Submits approvals one at a time, until the change is enacted.
pub(super) async fn submit(
    node: &Node,
    plan: &Plan,
    keys: &[SecretKey],
    context: &Context,
) -> Result<Approval, CliError> {
    let (client, change) = (&node.client, plan.change());
    let mut approvals = 0;
    for key in keys {
        send(client, &change, key, context).await?;
        let configuration = client.configuration().await.map_err(failed)?;
        match configuration.pending_actions().find(|approval| approval.hash == change.hash()) {
            Some(pending) => approvals = pending.operators.len(),
            None => return enacted(node, plan).await,
        }
    }
    Ok(Approval::Pending(approvals))
}

/// Confirms that a change that is no longer pending was enacted, and not displaced by another.
async fn enacted(node: &Node, plan: &Plan) -> Result<Approval, CliError> {
    let view = node.client.membership().await.map_err(failed)?;
    // A shard without slots leaves the roster within a few blocks.
    let is_drain = matches!(plan.action, Action::DrainShard { .. });
    if view.version >= plan.version && (is_drain || view.roster.0 == plan.roster.encode()) {
        return Ok(Approval::Enacted(view.at.height));
    }
    Err(CliError::failed(
        "another change was approved at the same time: review the network, and run this command again",
    ))
}
