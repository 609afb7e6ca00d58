//! The conservation check: the balances of all groups sum to the supply issued at genesis.
//!
//! A scan lists the accounts, but is not an atomic snapshot across groups. If the accounts fit in
//! one strict read, that read gives a snapshot even under load. Otherwise, or if writes are
//! disabled, the scan counts only if the network was quiescent before and after it.

use super::evidence::Evidence;
use super::report::{Finding, Verdict};
use super::{LiveNode, Network, Source};
use crate::Promise;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use witan_rpc::methods::MAX_KEYS;
use witan_rpc::{ClientError, RpcError, ValueView};
use witan_types::{GroupId, Height, Key};

/// The maximum number of attempts to get a consistent snapshot.
const MAX_ATTEMPTS: usize = 6;
/// The timeout of a strict read.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// The sum of all balances, and the method used to read it.
struct Total {
    sum: u128,
    accounts: usize,
    how: &'static str,
}

pub(super) async fn check<S: Source>(network: &mut Network<'_, S>, strict: bool) -> Finding {
    let mut finding = Finding::of(Promise::Conservation);
    let issued: u128 =
        network.genesis.balances.iter().fold(0, |sum, entry| sum.saturating_add(entry.balance));
    let (mut read, mut accounts) = (Vec::new(), 0);
    for index in 0..network.live_nodes.len() {
        let total = match total(network, index, strict, issued).await {
            Ok(total) => total,
            Err(why) => {
                finding.add_gap(why);
                continue;
            }
        };
        let Some(live) = network.live_nodes.get(index) else { continue };
        accounts = total.accounts.max(accounts);
        read.push(format!("{} ({})", live.name(), total.how));
        if total.sum != issued {
            finding.add_violation(Evidence::Balance {
                node: live.name().to_owned(),
                total: total.sum.to_string(),
                issued: issued.to_string(),
                accounts: total.accounts,
                how: total.how.to_owned(),
            });
        }
    }
    if read.is_empty() {
        finding.verdict = Verdict::NotJudged;
        finding.covered = "no node returned a consistent snapshot of all balances".into();
    } else {
        let is = if finding.violations == 0 { "sum to" } else { "do not sum to" };
        finding.covered =
            format!("{accounts} balances {is} the genesis supply of {issued}, read from {}", read.join(", "));
    }
    finding
}

/// Returns the total balance according to one node, or the reason why it is unavailable.
async fn total<S: Source>(
    network: &mut Network<'_, S>,
    index: usize,
    strict: bool,
    issued: u128,
) -> Result<Total, String> {
    let missing = || "unknown node".to_owned();
    if strict {
        let live = network.live_nodes.get(index).ok_or_else(missing)?;
        let read = strict_total(live, issued, network.waits.look).await;
        if let Err(ClientError::Rpc(RpcError::NotHosted { .. })) = &read {
            return genesis_total(network, live, issued).await;
        }
        if let Some(total) = read.map_err(|error| refuse(live, &error))? {
            return Ok(total);
        }
    }
    for _ in 0..MAX_ATTEMPTS {
        network.refresh().await;
        let before = idle_heights(network).await;
        let live = network.live_nodes.get(index).ok_or_else(missing)?;
        let balances = live.source.balances().await.map_err(|error| refuse(live, &error))?;
        if !balances.complete {
            return Err(format!("{}: too many accounts to scan", live.name()));
        }
        network.refresh().await;
        if before.is_some() && before == idle_heights(network).await {
            let sum = balances.items.iter().fold(0_u128, |sum, (_, balance)| sum.saturating_add(*balance));
            return Ok(Total { sum, accounts: balances.items.len(), how: "scan while idle" });
        }
        sleep(network.waits.look).await;
    }
    let name = network.live_nodes.get(index).ok_or_else(missing)?.name();
    Err(format!("{name}: the network was busy, so a scan is not a consistent snapshot"))
}

/// Sums the genesis accounts, as a fallback for a node that does not host every group and so cannot
/// list all accounts. A sum below the supply is inconclusive, since other accounts may hold the
/// rest.
async fn genesis_total<S: Source>(
    network: &Network<'_, S>,
    live: &LiveNode<'_, S>,
    issued: u128,
) -> Result<Total, String> {
    let accounts = network.genesis.balances.iter();
    let keys: Vec<Vec<u8>> = accounts.map(|entry| Key::balance_of(&entry.account).0).take(MAX_KEYS).collect();
    let values = timeout(READ_TIMEOUT, live.source.strict_read(&keys)).await;
    let Ok(Ok(values)) = values else {
        return Err(format!("{}: a strict read of the genesis accounts failed", live.name()));
    };
    let sum = sum_of(&values);
    if sum < issued {
        let why = "and this node cannot list the other accounts because it does not host every group";
        return Err(format!("{}: the genesis accounts hold {sum} of {issued}, {why}", live.name()));
    }
    Ok(Total { sum, accounts: keys.len(), how: "strict read of the genesis accounts" })
}

fn sum_of(values: &[Option<ValueView>]) -> u128 {
    let balance = |value: &Option<ValueView>| match value {
        Some(ValueView::Balance(balance)) => *balance,
        _ => 0,
    };
    values.iter().map(balance).fold(0, u128::saturating_add)
}

fn refuse<S: Source>(live: &LiveNode<'_, S>, error: &ClientError) -> String {
    match error.rpc() {
        Some(RpcError::NotHosted { group, .. }) => {
            format!("{}: cannot list all accounts because it does not host group {group}", live.name())
        }
        _ => format!("{}: {error}", live.name()),
    }
}

/// Reads all balances in one strict read. Returns `None` if there are too many accounts or every
/// attempt fails.
async fn strict_total<S: Source>(
    live: &LiveNode<'_, S>,
    issued: u128,
    pause: Duration,
) -> Result<Option<Total>, ClientError> {
    let mut before = live.source.balances().await?;
    for _ in 0..MAX_ATTEMPTS {
        if !before.complete || before.items.len() > MAX_KEYS {
            return Ok(None);
        }
        let keys: Vec<Vec<u8>> = before.items.iter().map(|(key, _)| key.clone()).collect();
        let Ok(Ok(values)) = timeout(READ_TIMEOUT, live.source.strict_read(&keys)).await else {
            sleep(pause).await;
            continue;
        };
        let sum = sum_of(&values);
        let after = live.source.balances().await?;
        // An account created since the scan could explain a shortfall, so retry if the key set
        // changed.
        let same = after.items.iter().map(|(key, _)| key).eq(keys.iter());
        if sum == issued || same {
            return Ok(Some(Total { sum, accounts: keys.len(), how: "strict read" }));
        }
        before = after;
    }
    Ok(None)
}

/// Returns each group's height if the network is quiescent: hosts agree on the height and no key is
/// locked.
async fn idle_heights<S: Source>(network: &Network<'_, S>) -> Option<Vec<(GroupId, Height)>> {
    let mut stand = Vec::new();
    for group in network.groups() {
        let hosts = network.hosts(group);
        let mut heights = hosts.iter().filter_map(|host| host.group(group)).map(|status| status.height);
        let first = heights.next()?;
        if heights.any(|height| height != first) {
            return None;
        }
        for host in hosts {
            if !host.source.locks(group).await.ok()?.is_empty() {
                return None;
            }
        }
        stand.push((group, first));
    }
    Some(stand)
}
