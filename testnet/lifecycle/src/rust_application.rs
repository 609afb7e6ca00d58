//! The application on the Rust client.

mod payments;

use crate::protocol::{
    Change, Counter, Entry, Failure, Reply, ReplyLine, Request, RequestLine, Status, Version,
};
use crate::{Fallible, bank};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::error::Error;
use std::path::Path;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::sync::{Mutex, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout_at};
use witan_ledger::{PortableEpoch, PortableStateProof, TransactionOutcome};
use witan_light::{VerifiedEntry, Verifier};
use witan_proofs::{OnlineVerifier, ProofError};
use witan_rpc::encoding::{read_hex, write_hex};
use witan_rpc::server::ScanRange;
use witan_rpc::subscriptions::SubscribeChanges;
use witan_rpc::{
    At, Client, ClientError, Following, Lease, Order, ScanItem, Since, StateNews, TxStatusView, ValueView,
    WriteError, Writer,
};
use witan_types::{Hash, SecretKey, SignedTransaction, Wire as _};

const TIMEOUT: Duration = Duration::from_secs(5);
/// Small, so that a scan has several pages.
const SCAN_PAGE: u32 = 5;

struct State {
    key: SecretKey,
    verifier: Mutex<OnlineVerifier>,
    clients: RefCell<BTreeMap<String, Client>>,
    /// Dropping the sender stops the task that renews the lease.
    lease: RefCell<Option<(oneshot::Sender<()>, JoinHandle<Lease>)>>,
    subscriptions: RefCell<BTreeMap<String, Following<SubscribeChanges>>>,
}

pub(crate) async fn serve(genesis: &Path, secret: Hash) -> Fallible {
    let verifier = Verifier::new(&serde_json::from_slice(&std::fs::read(genesis)?)?)?;
    let state = State {
        key: SecretKey::from_seed(secret.0),
        verifier: OnlineVerifier::new(verifier).into(),
        clients: RefCell::default(),
        lease: RefCell::default(),
        subscriptions: RefCell::default(),
    };
    let (mut lines, mut calls) = (BufReader::new(tokio::io::stdin()).lines(), FuturesUnordered::new());
    loop {
        tokio::select! {
            line = lines.next_line() => match line? {
                Some(line) => calls.push(state.reply(serde_json::from_str(&line)?)),
                None => return Ok(()),
            },
            Some(reply) = calls.next() => println!("{}", serde_json::to_string(&reply)?),
        }
    }
}

impl State {
    async fn reply(&self, RequestLine { id, nodes, request }: RequestLine) -> ReplyLine {
        let reply = self.handle(&nodes, request).await.unwrap_or_else(|error| match error.downcast_ref() {
            None | Some(ProofError::Client(_)) => Reply::Error(failure(&*error)),
            Some(ProofError::Invalid(invalid)) => Reply::Invalid { reason: format!("{invalid:?}") },
            Some(other) => Reply::Invalid { reason: other.to_string() },
        });
        ReplyLine { id, reply }
    }

    async fn handle(&self, urls: &[String], request: Request) -> Fallible<Reply> {
        let nodes: Vec<Client> = urls.iter().map(|url| self.client(url)).collect::<Fallible<_>>()?;
        let node = nodes.first().ok_or("no node")?;
        let writer = || Writer::connect(nodes.clone(), self.key.clone());
        match request {
            Request::Write { plan } => written(writer().await?.send(plan.checks(), plan.ops()).await),
            Request::Transfer { transfer: it } => written(writer().await?.send(it.checks(), it.ops()).await),
            Request::Submit { signed, wait, .. } => {
                match node.submit(&SignedTransaction::decode(&read_hex(&signed.tx)?)?, wait, TIMEOUT).await {
                    Err(error) if error.rpc().is_some_and(|it| it.rules_out_commit()) => {
                        Ok(rejection(&error))
                    }
                    result => outcome(&result?),
                }
            }
            Request::Status { tx_id, .. } => outcome(&node.transaction(tx_id.parse()?).await?),
            Request::Read { keys, strict } => {
                let read = if strict {
                    node.strict_states(&keys).await
                } else {
                    node.states(&keys, At::Latest).await
                };
                Ok(Reply::Entries { entries: read?.items.iter().map(scanned).collect() })
            }
            Request::ReadCounters { round } => read_counters(node, round).await,
            Request::ScanCounters { round, limit, reverse } => {
                scan_counters(node, round, limit, reverse).await
            }
            Request::Pay { tokens, input, .. } => payments::pay(&writer().await?, &tokens, &input).await,
            Request::QueryBalance { token, input, .. } => payments::query(node, &token, &input).await,
            Request::ReadBalances { keys, .. } => payments::read(node, &keys).await,
            Request::ScanBalances { tokens } => payments::scan(node, &tokens).await,
            Request::Trust { checkpoint } => self.trust(checkpoint).await,
            Request::Prove { key } => {
                let proof = node.state(key.as_bytes(), At::Sealed, true).await?.proof.ok_or("no proof")?;
                Ok(proved(self.verifier.lock().await.verify_state(node, &proof, key.as_bytes()).await?))
            }
            Request::ProveOutcome { tx_id, .. } => self.prove_outcome(node, &tx_id).await,
            Request::Verify { proof, epoch_proof, checkpoint, .. } => {
                verify(&proof, &epoch_proof, checkpoint)
            }
            Request::Lock { key, ttl_ms, wait_ms } => {
                let (ttl, stop) = (Duration::from_millis(ttl_ms), sleep(Duration::from_millis(wait_ms)));
                let lease = writer().await?.lock_until(key.as_bytes(), b"rust", ttl, stop).await?;
                Ok(self.keep(lease.ok_or("timed out")?))
            }
            Request::Hold { wait_ms } => {
                sleep(Duration::from_millis(wait_ms)).await;
                Ok(Reply::Held {
                    held: self.lease.borrow().as_ref().is_some_and(|(_, task)| !task.is_finished()),
                })
            }
            Request::Release => {
                let (stop, task) = self.lease.take().ok_or("no lease")?;
                drop(stop);
                Ok(Reply::Held { held: task.await?.release().await? })
            }
            Request::Scan { prefix } => scan(node, prefix).await,
            Request::Follow { prefix, open, positions, wait_ms } => {
                let kept = self.subscriptions.borrow_mut().remove(&prefix).filter(|_| !open);
                let mut subscription = match kept {
                    Some(kept) => kept,
                    None => subscribe(node, &prefix, positions).await?,
                };
                let reply = collect(&mut subscription, Duration::from_millis(wait_ms)).await;
                self.subscriptions.borrow_mut().insert(prefix, subscription);
                reply
            }
        }
    }

    async fn trust(&self, checkpoint: Value) -> Fallible<Reply> {
        *self.verifier.lock().await = OnlineVerifier::from_checkpoint(&serde_json::from_value(checkpoint)?)?;
        Ok(Reply::Done)
    }

    async fn prove_outcome(&self, node: &Client, tx_id: &str) -> Fallible<Reply> {
        let id = tx_id.parse()?;
        let proof = node.proved_transaction(id).await?.proof.ok_or("no proof")?;
        let status = match self.verifier.lock().await.verify_outcome(node, &proof, id).await?.receipt.outcome
        {
            TransactionOutcome::Applied { .. } => Status::Committed,
            _ => Status::Failed,
        };
        Ok(Reply::Outcome { status, reason: None, reads: Vec::new() })
    }

    fn client(&self, url: &str) -> Fallible<Client> {
        if let Some(client) = self.clients.borrow().get(url) {
            return Ok(client.clone());
        }
        let client = Client::with_timeout(url, TIMEOUT * 2)?;
        self.clients.borrow_mut().insert(url.into(), client.clone());
        Ok(client)
    }

    fn keep(&self, mut lease: Lease) -> Reply {
        let reply = Reply::Lease { token: Version(lease.token()), text: lease.token_text() };
        let (stop, stopped) = oneshot::channel();
        let task = tokio::task::spawn_local(async move {
            tokio::select! {
                () = lease.keep_alive() => {}
                _ = stopped => {}
            }
            lease
        });
        self.lease.replace(Some((stop, task)));
        reply
    }
}

async fn read_counters(node: &Client, round: u64) -> Fallible<Reply> {
    let read = node.strict_states(&bank::keys(round)).await?;
    Ok(Reply::Counters { counters: read.items.iter().map(counter).collect(), shards: read.heights.len() })
}

async fn scan_counters(node: &Client, round: u64, limit: u32, reverse: bool) -> Fallible<Reply> {
    let range = ScanRange::prefix(bank::prefix(round).into_bytes());
    let order = if reverse { Order::Desc } else { Order::Asc };
    let (mut counters, mut cursor) = (Vec::new(), None);
    loop {
        let page = node.scan_consistently((&range, order), limit, cursor).await?;
        counters.extend(page.items.iter().map(counter));
        cursor = page.next_cursor;
        // A scan that repeats keys might never end, and the judge rejects it anyway.
        if cursor.is_none() || counters.len() > bank::keys(round).len() {
            let shards = page.positions.iter().filter(|it| it.height > 0).count();
            return Ok(Reply::Counters { counters, shards });
        }
    }
}

async fn scan(node: &Client, prefix: String) -> Fallible<Reply> {
    let (range, mut entries, mut cursor) = (ScanRange::prefix(prefix.into_bytes()), Vec::new(), None);
    loop {
        let page = node.scan_consistently((&range, Order::Asc), SCAN_PAGE, cursor).await?;
        entries.extend(page.items.iter().map(|item| Entry {
            version: Some(Version(item.version)).filter(|_| !item.provisional),
            ..scanned(item)
        }));
        cursor = page.next_cursor;
        if cursor.is_none() {
            return Ok(Reply::Scanned { entries, positions: serde_json::to_value(page.positions)? });
        }
    }
}

fn verify(proof: &str, epoch_proof: &str, checkpoint: Value) -> Fallible<Reply> {
    let mut verifier =
        OnlineVerifier::from_checkpoint(&serde_json::from_value(checkpoint)?)?.verifier().clone();
    verifier.learn_epoch(&PortableEpoch::decode(&read_hex(epoch_proof)?)?).map_err(ProofError::from)?;
    let proof = PortableStateProof::decode(&read_hex(proof)?)?;
    Ok(proved(verifier.verify_state(&proof).map_err(ProofError::from)?))
}

async fn subscribe(
    node: &Client,
    prefix: &str,
    from: Option<Value>,
) -> Fallible<Following<SubscribeChanges>> {
    let since = from.map(serde_json::from_value).transpose()?.map(Since::Bookmarks);
    let prefix = write_hex(prefix.as_bytes());
    let request = SubscribeChanges { prefix, group: None, since, encoding: None, previous: Some(true) };
    Ok(node.subscriber().await?.follow(request).await?)
}

async fn collect(subscription: &mut Following<SubscribeChanges>, wait: Duration) -> Fallible<Reply> {
    let (until, mut changes) = (Instant::now() + wait, Vec::new());
    let error = loop {
        match timeout_at(until, subscription.next()).await {
            Err(_) => break None,
            Ok(Err(error)) => break Some(failure(&error)),
            Ok(Ok(next)) => {
                let StateNews::Change(change) = next.ok_or("the subscription has ended")?;
                let previous = scanned(change.previous.as_ref().ok_or("no previous entry")?);
                changes.push(Change {
                    entry: entry(&change.key, change.value.as_ref(), Some(change.version)),
                    previous,
                });
            }
        }
    };
    Ok(Reply::Changes { changes, positions: Some(serde_json::to_value(subscription.bookmarks())?), error })
}

fn failure(error: &(dyn Error + 'static)) -> Failure {
    let reason = match error.downcast_ref() {
        Some(ClientError::Rpc(error)) => Some(error.reason().into()),
        Some(ClientError::Answer { .. } | ClientError::Other(_)) => Some("UNEXPECTED".into()),
        _ => None,
    };
    Failure { reason, message: error.to_string() }
}

fn written(result: Result<TxStatusView, WriteError>) -> Fallible<Reply> {
    match result {
        Ok(view) => outcome(&view),
        Err(WriteError::NotApplied(view)) => outcome(&view),
        Err(WriteError::Refused(error)) => Ok(rejection(&error)),
        Err(error) => Err(error.into()),
    }
}

fn rejection(error: &ClientError) -> Reply {
    let reason = failure(error).reason;
    let status = if reason.as_deref() == Some("EXPIRED") { Status::Expired } else { Status::Rejected };
    Reply::Outcome { status, reason, reads: Vec::new() }
}

fn outcome(view: &TxStatusView) -> Fallible<Reply> {
    let reads = view.result.iter().flat_map(|result| &result.reads).map(|read| {
        entry(&read.key, read.value.as_ref(), (read.provisional != Some(true)).then_some(read.version))
    });
    let reason = view.result.as_ref().and_then(|result| result.reason.clone());
    Ok(Reply::Outcome {
        status: serde_json::from_value(view.status.name().into())?,
        reason,
        reads: reads.collect(),
    })
}

fn proved(verified: VerifiedEntry) -> Reply {
    let version = verified.entry.as_ref().map_or(0, |entry| entry.version.0);
    let list = match verified.entry.map(|entry| entry.value) {
        Some(witan_light::Value::List(items)) => {
            Some(ValueView::List(items.into_iter().map(Into::into).collect()))
        }
        _ => None,
    };
    Reply::Entries { entries: vec![entry(&verified.key.0, list.as_ref(), Some(version))] }
}

fn counter(item: &ScanItem) -> Counter {
    // No transfers add up to the largest number, so the judge reports garbage.
    let value = item.value.as_ref().map(|value| match value {
        ValueView::Counter(count) => i64::try_from(*count).unwrap_or(i64::MAX),
        _ => i64::MAX,
    });
    Counter { key: String::from_utf8_lossy(&item.key).into(), value }
}

fn scanned(item: &ScanItem) -> Entry {
    entry(&item.key, item.value.as_ref(), Some(item.version))
}

fn entry(key: &[u8], value: Option<&ValueView>, version: Option<u128>) -> Entry {
    let items = if let Some(ValueView::List(items)) = value { items.as_slice() } else { &[] };
    // No transaction appends the largest number, so the judges report garbage.
    let items = items.iter().map(|item| String::from_utf8_lossy(item).parse().unwrap_or(u64::MAX)).collect();
    Entry { key: String::from_utf8_lossy(key).into(), items, version: version.map(Version) }
}
