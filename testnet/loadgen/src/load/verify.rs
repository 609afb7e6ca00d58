//! Verification after a load that acknowledged transactions are still committed, preferably on
//! another node than the one that acknowledged them.

use futures::StreamExt as _;
use futures::stream;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use witan_checks::check::acknowledged::Acknowledged;
use witan_checks::workload::Reach;
use witan_rpc::TransactionState;
use witan_types::TxId;

/// The maximum number of concurrent lookups.
const CONCURRENCY: usize = 64;
/// The number of times that a lagging node is polled.
const POLLS: usize = 20;
/// The delay between polls.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The timeout of one lookup.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Counts of acknowledged transactions that could not be confirmed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Missing {
    /// Transactions that no responsive node reports as committed.
    pub(super) lost: u64,
    /// Transactions for which no node responded.
    pub(super) unchecked: u64,
    /// Transactions whose blocks are pruned.
    pub(super) pruned: u64,
}

/// The result of looking up one transaction.
enum Found {
    Here,
    Nowhere,
    Pruned,
    NoResponse,
}

/// Looks up each transaction on a node that did not acknowledge it, then on all nodes if that one
/// does not confirm it in time. `clients` must be assigned round-robin to `nodes` nodes.
pub(super) async fn verify_acknowledged<R: Reach>(
    clients: &[R],
    nodes: usize,
    acknowledged: &[(Acknowledged, usize)],
    pause: Duration,
    notify: &mut dyn FnMut(u64, u64),
) -> Missing {
    let lookups =
        stream::iter(acknowledged).map(|(entry, told_by)| find(clients, nodes, (*entry, *told_by), pause));
    let mut lookups = lookups.buffer_unordered(CONCURRENCY);
    let (mut verified, mut missing) = (0, Missing::default());
    while let Some(found) = lookups.next().await {
        verified += 1;
        match found {
            Found::Here => {}
            Found::Pruned => missing.pruned += 1,
            Found::Nowhere => missing.lost += 1,
            Found::NoResponse => missing.unchecked += 1,
        }
        if verified % 100 == 0 {
            notify(verified, missing.lost);
        }
    }
    notify(verified, missing.lost);
    missing
}

async fn find<R: Reach>(
    clients: &[R],
    nodes: usize,
    (entry, told_by): (Acknowledged, usize),
    pause: Duration,
) -> Found {
    // Clients are assigned round-robin, so the next client belongs to the next node.
    let other = told_by.wrapping_add(1).checked_rem(nodes.max(1)).unwrap_or(0);
    for poll in 0..POLLS {
        if poll > 0 {
            sleep(pause).await;
        }
        let Some(client) = clients.get(other) else { break };
        match is_committed(client, entry.id).await {
            Some(true) => return Found::Here,
            Some(false) if has_pruned(client, entry).await => break,
            Some(false) => {}
            // Do not keep polling an unresponsive node.
            None => break,
        }
    }
    let mut found = Found::NoResponse;
    for client in clients.get(..nodes).unwrap_or(clients) {
        match is_committed(client, entry.id).await {
            Some(true) => return Found::Here,
            Some(false) if has_pruned(client, entry).await => found = Found::Pruned,
            Some(false) if !matches!(found, Found::Pruned) => found = Found::Nowhere,
            Some(false) | None => {}
        }
    }
    found
}

async fn has_pruned<R: Reach>(client: &R, entry: Acknowledged) -> bool {
    timeout(RESPONSE_TIMEOUT, client.has_pruned(entry.group, entry.height)).await.unwrap_or(false)
}

/// Whether the node reports the transaction as committed; `None` if it does not respond.
async fn is_committed<R: Reach>(client: &R, id: TxId) -> Option<bool> {
    let status = timeout(RESPONSE_TIMEOUT, Reach::transaction(client, id)).await.ok()?.ok()?;
    Some(status.status == TransactionState::Committed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use witan_rpc::{ClientError, TxStatusView, ValueView, Wait};
    use witan_types::{GroupId, Hash};

    /// A fake node that knows transactions by the first byte of their ids; `None` makes it
    /// unresponsive.
    struct Knows(Option<BTreeSet<u8>>);

    impl Reach for Knows {
        async fn submit(&self, _: Vec<u8>, _: Wait, _: Duration) -> Result<TxStatusView, ClientError> {
            panic!("nothing is submitted")
        }

        async fn transaction(&self, id: TxId) -> Result<TxStatusView, ClientError> {
            let gone = ClientError::Transport { url: "n0".into(), why: "gone".into() };
            let known = self.0.as_ref().ok_or(gone)?.contains(&id.0.0[0]);
            let status = if known { TransactionState::Committed } else { TransactionState::Unknown };
            Ok(TxStatusView::outside_blocks(id, status))
        }

        async fn strict_read(&self, _: &[Vec<u8>]) -> Result<Vec<Option<ValueView>>, ClientError> {
            panic!("nothing is read")
        }

        async fn has_pruned(&self, _: GroupId, height: u64) -> bool {
            height < 1
        }
    }

    #[tokio::test]
    async fn a_transaction_is_lost_only_if_no_node_confirms_it() {
        let nodes = [[1, 2, 3].into(), [1].into(), [1, 2].into()].map(|known| Knows(Some(known)));
        let acknowledge =
            |id: u8, by| (Acknowledged { id: TxId(Hash([id; 32])), group: GroupId(1), height: 1 }, by);
        // Known to: all nodes; all but the next node; only the acknowledging node; no node.
        let acknowledged = [acknowledge(1, 0), acknowledge(2, 0), acknowledge(3, 0), acknowledge(4, 2)];
        let mut seen = (0, 0);
        let mut notify = |verified, lost| seen = (verified, lost);
        let missing =
            verify_acknowledged(&nodes, 3, &acknowledged, Duration::from_millis(1), &mut notify).await;
        assert_eq!((missing, seen), (Missing { lost: 1, unchecked: 0, pruned: 0 }, (4, 1)));

        let old = [(Acknowledged { height: 0, ..acknowledge(4, 0).0 }, 0)];
        let missing = verify_acknowledged(&nodes, 3, &old, Duration::from_millis(1), &mut |_, _| ()).await;
        assert_eq!(missing, Missing { pruned: 1, ..Missing::default() });

        let gone = [Knows(None), Knows(None), Knows(None)];
        let missing =
            verify_acknowledged(&gone, 3, &acknowledged, Duration::from_millis(1), &mut |_, _| ()).await;
        assert_eq!(
            missing,
            Missing { lost: 0, unchecked: 4, pruned: 0 },
            "who does not answer has lost nothing"
        );
    }
}
