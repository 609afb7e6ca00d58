//! The bank workload: clients transfer amounts between accounts on all shards, a few of them hot.
//! Every snapshot of the balances must have the same total.

use super::submit::{Fate, Patience, look_up, see_through};
use crate::{millis, sign, unix_ms};
use rand::RngExt;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::PoisonError;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use witan_rpc::{Client, ClientError, TransactionState, ValueView};
use witan_types::{Account, ChainId, GroupId, Key, Op, SecretKey, SignedTransaction};

/// The time that a client keeps retrying after its transaction expires.
const GRACE: Duration = Duration::from_secs(5);
/// The interval between snapshots through each node.
const SNAPSHOT_EVERY: Duration = Duration::from_secs(1);
/// The timeout of a snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(6);
/// The maximum amount of a transfer.
const MAX_AMOUNT: u128 = 100;

/// The parameters of a bank run.
#[derive(Clone, Debug)]
pub struct BankPlan {
    /// The number of concurrent clients, each with one transfer in flight.
    pub clients: usize,
    /// The number of hot accounts. Half of all transfers draw their sender from these alone.
    pub hot: usize,
    /// The percentage of cross-shard transfers.
    pub across: u32,
    /// The duration of the run.
    pub window: Duration,
    /// The lifetime of each transfer.
    pub lifetime: Duration,
}

/// The result of one strict read of all accounts.
#[derive(Clone, Copy, Debug)]
pub struct Snapshot {
    /// The time from the start of the run until the response.
    pub at: Duration,
    /// The sum of the balances.
    pub total: u128,
}

/// The results of a bank run.
#[derive(Clone, Debug, Default)]
pub struct BankReport {
    /// The number of committed transfers.
    pub committed: usize,
    /// The number of committed cross-shard transfers.
    pub across: usize,
    /// The number of transfers that failed for insufficient balance.
    pub failed: usize,
    /// The number of aborted transfers, by reason.
    pub aborted: BTreeMap<String, usize>,
    /// The number of expired transfers.
    pub expired: usize,
    /// The number of transfers with an unknown outcome.
    pub unknown: usize,
    /// The number of transfers rejected at submission.
    pub refused: usize,
    /// The successful snapshots.
    pub snapshots: Vec<Snapshot>,
    /// The number of failed snapshots, by reason.
    pub failed_snapshots: BTreeMap<String, usize>,
    /// The accounts whose final balance does not match the committed transfers, as (account,
    /// expected, found).
    pub wrong: Vec<(Account, u128, u128)>,
    /// The number of times that a node failed to confirm an acknowledged transfer.
    pub lost: usize,
}

impl BankReport {
    /// Returns the total number of transfers, whatever their outcome.
    pub fn transfers(&self) -> usize {
        let aborted: usize = self.aborted.values().sum();
        self.committed + self.failed + aborted + self.expired + self.unknown + self.refused
    }

    /// Returns the fraction of transfers that were executed (committed or failed), between 0 and 1.
    pub fn executed(&self) -> f64 {
        #[expect(clippy::cast_precision_loss, reason = "a share of counts far below 2^52")]
        let share = (self.committed + self.failed) as f64 / self.transfers().max(1) as f64;
        share
    }

    /// Returns the start and length of the longest interval within `window` without a successful
    /// snapshot.
    pub fn longest_blindness(&self, window: Duration) -> (Duration, Duration) {
        let times = self.snapshots.iter().map(|snapshot| snapshot.at.min(window));
        let mut ends: Vec<Duration> = times.chain([window]).collect();
        ends.sort_unstable();
        let begins = std::iter::once(Duration::ZERO).chain(ends.clone());
        let gaps = begins.zip(ends).map(|(begin, end)| (begin, end.saturating_sub(begin)));
        gaps.max_by_key(|(_, length)| *length).unwrap_or((Duration::ZERO, window))
    }
}

/// A bank account, with its signing key and shard.
#[derive(Clone, Debug)]
struct Holder {
    key: SecretKey,
    account: Account,
    home: GroupId,
}

/// A bank workload attached to a network.
#[derive(Debug)]
pub struct Bank {
    clients: Vec<Client>,
    chain: ChainId,
    holders: Vec<Holder>,
    opening: u128,
    /// Each submitted transfer and its outcome.
    ledger: Mutex<Vec<(SignedTransaction, Fate)>>,
    snapshots: Mutex<(Vec<Snapshot>, BTreeMap<String, usize>)>,
}

impl Bank {
    /// Creates a bank over these accounts, which must have equal balances and no other users. The
    /// first ones are the hot accounts.
    ///
    /// # Errors
    /// Fails if `clients` is empty or its first node does not respond.
    pub async fn open(clients: Vec<Client>, keys: Vec<SecretKey>) -> Result<Bank, ClientError> {
        let first = clients.first().ok_or_else(no_nodes)?;
        let chain = first.genesis().await?.chain;
        let (mut holders, mut opening) = (Vec::new(), 0);
        for key in keys {
            let account = Account(key.public());
            let home = first.shard_of(&Key::balance_of(&account).0).await?.group;
            opening = first.account(account, witan_rpc::At::Latest).await?.balance;
            holders.push(Holder { key, account, home });
        }
        Ok(Bank { clients, chain, holders, opening, ledger: Mutex::default(), snapshots: Mutex::default() })
    }

    /// Returns the expected sum of all balances.
    pub fn total(&self) -> u128 {
        self.opening.saturating_mul(self.holders.len() as u128)
    }

    /// Runs the workload for the planned duration and waits for outstanding transfers.
    pub async fn play(&self, plan: &BankPlan) {
        let start = Instant::now();
        let end = start + plan.window;
        let clients = (0..plan.clients).map(|number| self.transfer_until(plan, number, end));
        let snapshots = self.clients.iter().map(|client| self.snapshot_until(client, start, end));
        futures::join!(futures::future::join_all(clients), futures::future::join_all(snapshots));
    }

    async fn transfer_until(&self, plan: &BankPlan, number: usize, end: Instant) {
        while Instant::now() < end {
            let Some(signed) = self.draw(plan) else { return };
            let first = rand::rng().random_range(0..self.clients.len().max(1)).wrapping_add(number);
            let patience = Patience { first, until: Instant::now() + plan.lifetime + GRACE };
            let fate = see_through(&self.clients, &signed, patience).await.fate;
            self.ledger.lock().unwrap_or_else(PoisonError::into_inner).push((signed, fate));
        }
    }

    /// Generates a random transfer, within a shard or across two.
    fn draw(&self, plan: &BankPlan) -> Option<SignedTransaction> {
        let mut rng = rand::rng();
        let hot = plan.hot.clamp(1, self.holders.len());
        let reach = if rng.random_bool(0.5) { hot } else { self.holders.len() };
        let from = self.holders.get(rng.random_range(0..reach))?;
        let across = rng.random_ratio(plan.across.min(100), 100);
        let fits = |holder: &&Holder| (holder.home != from.home) == across && holder.account != from.account;
        let others: Vec<&Holder> = self.holders.iter().filter(fits).collect();
        let to = others.get(rng.random_range(0..others.len().max(1)))?;
        let ops = vec![Op::Transfer { to: to.account, amount: rng.random_range(1..=MAX_AMOUNT) }];
        Some(sign(self.chain, &from.key, rng.random(), unix_ms() + millis(plan.lifetime), ops))
    }

    async fn snapshot_until(&self, client: &Client, start: Instant, end: Instant) {
        while Instant::now() < end {
            let result = match timeout(SNAPSHOT_TIMEOUT, self.snapshot(client)).await {
                Ok(result) => result.map_err(|error| reason_of(&error)),
                Err(_) => Err("timeout".to_owned()),
            };
            self.record_snapshot(start.elapsed(), result);
            sleep(SNAPSHOT_EVERY).await;
        }
    }

    fn record_snapshot(&self, at: Duration, total: Result<u128, String>) {
        let mut snapshots = self.snapshots.lock().unwrap_or_else(PoisonError::into_inner);
        match total {
            Ok(total) => snapshots.0.push(Snapshot { at, total }),
            Err(reason) => *snapshots.1.entry(reason).or_default() += 1,
        }
    }

    /// Returns the sum of all balances from one strict read.
    async fn snapshot(&self, client: &Client) -> Result<u128, ClientError> {
        self.balances(client).await.map(|balances| balances.iter().sum())
    }

    async fn balances(&self, client: &Client) -> Result<Vec<u128>, ClientError> {
        let keys: Vec<Vec<u8>> =
            self.holders.iter().map(|holder| Key::balance_of(&holder.account).0).collect();
        let read = client.strict_states(&keys).await?;
        let balance = |value: Option<ValueView>| match value {
            Some(ValueView::Balance(balance)) => balance,
            _ => 0,
        };
        Ok(read.items.into_iter().map(|item| balance(item.value)).collect())
    }

    /// Audits the run: every node must confirm each acknowledged transfer, and each balance must
    /// match the committed transfers. Call this after all nodes have recovered.
    pub async fn close(&self) -> BankReport {
        let mut report = BankReport::default();
        let transfers = std::mem::take(&mut *self.ledger.lock().unwrap_or_else(PoisonError::into_inner));
        let mut expected: BTreeMap<Account, i128> = BTreeMap::new();
        for (signed, fate) in &transfers {
            let fate = self.resolve(signed, fate, &mut report).await;
            self.count(signed, &fate, &mut report, &mut expected);
        }
        (report.snapshots, report.failed_snapshots) =
            self.snapshots.lock().unwrap_or_else(PoisonError::into_inner).clone();
        self.compare(&expected, &mut report).await;
        report
    }

    /// Returns a transfer's outcome, looking it up if the client did not learn it. An acknowledged
    /// commit is verified on every node.
    async fn resolve(&self, signed: &SignedTransaction, fate: &Fate, report: &mut BankReport) -> Fate {
        if let Fate::Ended(told) = fate {
            if told.status == TransactionState::Committed {
                for client in &self.clients {
                    let status = client.transaction(signed.id()).await.map(|now| now.status);
                    report.lost += usize::from(!matches!(status, Ok(TransactionState::Committed)));
                }
            }
            return fate.clone();
        }
        look_up(&self.clients, signed.id())
            .await
            .map_or_else(|| fate.clone(), |(_, now)| Fate::Ended(Box::new(now)))
    }

    fn count(
        &self,
        signed: &SignedTransaction,
        fate: &Fate,
        report: &mut BankReport,
        expected: &mut BTreeMap<Account, i128>,
    ) {
        let status = match fate {
            Fate::Ended(status) => status,
            Fate::Refused { .. } => return report.refused += 1,
            Fate::Unknown => return report.unknown += 1,
        };
        match status.status {
            TransactionState::Committed => {
                report.committed += 1;
                report.across += usize::from(!status.phases.is_empty());
                for op in &signed.transaction.ops {
                    if let Op::Transfer { to, amount } = op {
                        let amount = i128::try_from(*amount).unwrap_or(0);
                        *expected.entry(signed.transaction.signer).or_default() -= amount;
                        *expected.entry(*to).or_default() += amount;
                    }
                }
            }
            TransactionState::Failed => report.failed += 1,
            TransactionState::Aborted => {
                let reason = status.result.as_ref().and_then(|result| result.reason.clone());
                *report.aborted.entry(reason.unwrap_or_default()).or_default() += 1;
            }
            TransactionState::Expired => report.expired += 1,
            TransactionState::Unknown | TransactionState::Accepted | TransactionState::Pending => {
                report.unknown += 1;
            }
        }
    }

    async fn compare(&self, expected: &BTreeMap<Account, i128>, report: &mut BankReport) {
        let Some(first) = self.clients.first() else { return };
        let found = self.balances(first).await.unwrap_or_default();
        for (index, holder) in self.holders.iter().enumerate() {
            let moved = expected.get(&holder.account).copied().unwrap_or(0);
            let expected = self.opening.saturating_add_signed(moved);
            let found = found.get(index).copied().unwrap_or(0);
            if found != expected {
                report.wrong.push((holder.account, expected, found));
            }
        }
    }
}

/// Returns a short label for a failed snapshot.
fn reason_of(error: &ClientError) -> String {
    match error {
        ClientError::Rpc(error) => error.reason().into(),
        ClientError::Transport { .. } => "no connection".into(),
        other => other.to_string(),
    }
}

fn no_nodes() -> ClientError {
    ClientError::Transport { url: String::new(), why: "no nodes were specified".into() }
}
