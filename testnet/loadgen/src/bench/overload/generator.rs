//! The flood of an overload. It shares its cores with the nodes, so a request only copies text that is already encoded.

use super::Offers;
use super::replies::{self, Reply};
use crate::bench::batches::Event;
use crate::bench::connection::{Connection, Transport, request};
use crate::bench::fates::Answer;
use crate::latency::{histogram, micros};
use crate::load::Prepared;
use crate::open_loop::Submitter;
use hdrhistogram::Histogram;
use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::task::JoinSet;
use tokio::time::timeout_at;
use witan_rpc::encoding::write_hex;
use witan_types::TxId;

/// The number of connections to all nodes, which stays below a node's limit and the usual limit on open files.
const CONNECTIONS: usize = 256;

struct Encoded {
    id: TxId,
    hex: String,
}

/// A connection, which is opened on first use and after a failure.
struct Line {
    address: SocketAddr,
    connection: Option<Connection>,
}

/// A finished request.
struct Call {
    line: Line,
    batch: Vec<Encoded>,
    /// Empty if there was no response.
    replies: Vec<Reply>,
    failure: Option<String>,
}

impl Line {
    async fn submit(mut self, batch: Vec<Encoded>) -> Call {
        let outcome = self.exchange(&batch).await;
        let (replies, failure) = outcome.unwrap_or_else(|error| (Vec::new(), Some(error.to_string())));
        Call { line: self, batch, replies, failure }
    }

    /// Returns the replies, and the response itself if one of them lacks a hint.
    async fn exchange(&mut self, batch: &[Encoded]) -> io::Result<(Vec<Reply>, Option<String>)> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => Connection::open(Transport::Http, self.address, None).await?,
        };
        let list = batch.iter().map(|one| one.hex.as_str()).collect::<Vec<_>>().join("\",\"");
        let body = request("tx_submitBatch", &format!(r#"[["{list}"]]"#));
        let response = connection.call(&body).await?;
        let replies = replies::parse(response, batch.len());
        let failure =
            replies.contains(&Reply::NoHint).then(|| String::from_utf8_lossy(response).into_owned());
        self.connection = Some(connection);
        Ok((replies, failure))
    }
}

pub(super) struct Generator {
    /// The transactions to offer, from the end. Refused ones return here.
    supply: Vec<Encoded>,
    batch: usize,
    /// Used in turn, so that none is idle long enough for a node to close it.
    idle: VecDeque<Line>,
    calls: JoinSet<Call>,
    blocks: UnboundedReceiver<Event>,
    /// The sent transactions that are neither refused nor committed, with their scheduled times.
    open: HashMap<TxId, (Instant, Answer)>,
    pub(super) window: Range<Instant>,
    pub(super) offers: Offers,
    /// The number of commits within the window.
    pub(super) commits: u64,
    /// The latencies of offers that were scheduled within the window.
    pub(super) latencies_us: Histogram<u64>,
    /// The highest latency, including the warm-up.
    pub(super) slowest: Duration,
}

impl Generator {
    pub(super) fn new(
        nodes: &[SocketAddr],
        load: Vec<Prepared>,
        batch: usize,
        blocks: UnboundedReceiver<Event>,
    ) -> Generator {
        let lines = nodes.iter().cycle().map(|address| Line { address: *address, connection: None });
        Generator {
            supply: load.into_iter().map(|one| Encoded { id: one.id, hex: write_hex(&one.bytes) }).collect(),
            batch,
            idle: lines.take(CONNECTIONS).collect(),
            calls: JoinSet::new(),
            blocks,
            open: HashMap::new(),
            window: Instant::now()..Instant::now(),
            offers: Offers::default(),
            commits: 0,
            latencies_us: histogram(),
            slowest: Duration::ZERO,
        }
    }

    /// Waits until `end` for answers and commits. Returns the transactions left, whose latencies count until then.
    pub(super) async fn drain(&mut self, end: Instant) -> Vec<(TxId, Answer)> {
        while !(self.open.is_empty() && self.calls.is_empty()) && Instant::now() < end {
            timeout_at(end.into(), self.receive()).await.ok();
        }
        let open = std::mem::take(&mut self.open);
        open.values().for_each(|(due, _)| self.took(*due, end));
        open.into_iter().map(|(id, (_, answer))| (id, answer)).collect()
    }

    /// Takes a connection and transactions for the next offer. Without them it is skipped, since a queue would
    /// count as load that no node has seen.
    fn take(&mut self, due: Instant) -> Option<(Line, Vec<Encoded>)> {
        let rest = self.supply.len().checked_sub(self.batch);
        self.offers.load_ran_out |= rest.is_none();
        let Some((rest, line)) = rest.and_then(|rest| Some((rest, self.idle.pop_front()?))) else {
            self.offers.never_sent += self.batch as u64;
            return None;
        };
        let batch = self.supply.split_off(rest);
        self.open.extend(batch.iter().map(|one| (one.id, (due, Answer::Awaited))));
        self.offers.sent += self.batch as u64;
        self.offers.unanswered += self.batch as u64;
        Some((line, batch))
    }

    fn answered(&mut self, Call { line, batch, replies, failure }: Call) {
        self.idle.push_back(line);
        let offers = &mut self.offers;
        offers.last_failure = failure.or(offers.last_failure.take());
        for (one, reply) in batch.into_iter().zip(replies) {
            offers.unanswered -= 1;
            match reply {
                Reply::Accepted => {
                    offers.accepted += 1;
                    self.open.entry(one.id).and_modify(|(_, answer)| *answer = Answer::Accepted);
                }
                Reply::RetryAfterMs(hint) => {
                    offers.refused_with_hint += 1;
                    let (least, most) = offers.hint_range_ms.unwrap_or((hint, hint));
                    offers.hint_range_ms = Some((least.min(hint), most.max(hint)));
                    self.open.remove(&one.id);
                    self.supply.push(one);
                }
                Reply::NoHint => {
                    offers.refused_without_hint += 1;
                    self.open.remove(&one.id);
                }
            }
        }
    }

    fn committed(&mut self, ids: &[TxId], seen: Instant) {
        for id in ids {
            if let Some((due, _)) = self.open.remove(id) {
                self.commits += u64::from(self.window.contains(&seen));
                self.took(due, seen);
            }
        }
    }

    fn took(&mut self, due: Instant, until: Instant) {
        let latency = until.saturating_duration_since(due);
        self.slowest = self.slowest.max(latency);
        if self.window.contains(&due) {
            self.latencies_us.saturating_record(micros(latency));
        }
    }
}

impl Submitter for Generator {
    fn next_unsent(&self) -> Option<u64> {
        Some(self.offers.sent + self.offers.never_sent)
    }

    async fn send_next(&mut self, due: Instant) {
        // A loop that is behind its schedule does not call `receive`.
        while let Some(Ok(call)) = self.calls.try_join_next() {
            self.answered(call);
        }
        if let Some((line, batch)) = self.take(due) {
            self.calls.spawn(line.submit(batch));
        }
    }

    async fn receive(&mut self) {
        tokio::select! {
            Some(Ok(call)) = self.calls.join_next() => self.answered(call),
            Some(Event::Committed { ids, seen }) = self.blocks.recv() => self.committed(&ids, seen),
            else => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests;
