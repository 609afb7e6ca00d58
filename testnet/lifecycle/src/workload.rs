//! The applications' workloads. All but the tallies run once per client library, with one request in flight.
//!
//! Their data are append-only lists of unique items, so the final state shows which transactions took effect, and every
//! value that a key has had.

mod locks;
mod mirrors;
mod payments;
mod proofs;
mod tallies;
mod transactions;

use crate::application::Application;
use crate::cluster::{DEADLINE, MAX_TX_LIFETIME, Node, POLL};
use crate::history::{Event, RUST};
use crate::protocol::{Entry, PREFIX, Plan, Reply, Request};
use crate::run::{Run, pick};
use crate::tokens::{self, Tokens};
use crate::{Fallible, judge};
use futures::future::try_join_all;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use std::cell::Cell;
use std::time::{Duration, Instant};
use tokio::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use tokio::time::sleep;
use transactions::Outbox;

/// The number of lists in use at a time. Each lane stays in one slot.
const LANES: u64 = 12;
/// The number of transactions after which each lane starts a new list, which bounds the size of replies.
const GENERATION: u64 = 150;
/// The mean pause of a workload between two steps.
const PACE: Duration = Duration::from_millis(800);

pub(crate) struct Workloads<'a> {
    run: &'a Run<'a>,
    outbox: Outbox,
    next_item: Cell<u64>,
    next_transfer: Cell<u64>,
    tokens: Tokens,
    next_payment: Cell<u64>,
    is_stopping: Cell<bool>,
    /// Each step holds one of these for reading, so that a writer pauses its workloads between steps.
    request_gate: RwLock<()>,
    proof_gate: RwLock<()>,
}

/// One workload of one application.
struct Worker<'a> {
    shared: &'a Workloads<'a>,
    application: &'a Application<'a>,
    rng: StdRng,
    gate: &'a RwLock<()>,
    step: Option<RwLockReadGuard<'a, ()>>,
}

impl<'a> Workloads<'a> {
    pub(crate) fn new(run: &'a Run<'a>) -> Fallible<Workloads<'a>> {
        let outbox = Outbox::new(&run.cluster.network()?)?;
        let (request_gate, proof_gate) = Default::default();
        Ok(Workloads {
            run,
            outbox,
            next_item: 0.into(),
            next_transfer: 0.into(),
            tokens: tokens::addresses(&run.cluster.network()?)?,
            next_payment: 0.into(),
            is_stopping: false.into(),
            request_gate,
            proof_gate,
        })
    }

    fn workers(&self, name: &'static str) -> impl Iterator<Item = Worker<'_>> {
        self.run.applications.iter().map(move |application| Worker {
            shared: self,
            application,
            rng: self.run.rng(&format!("{} {name}", application.name)),
            gate: &self.request_gate,
            step: None,
        })
    }

    fn rust_worker(&self, name: &'static str) -> Fallible<Worker<'_>> {
        Ok(self.workers(name).find(|it| it.application.name == RUST).ok_or("there is no Rust application")?)
    }

    /// Transfers, reads and scans during a change that the other workloads must wait for.
    pub(crate) async fn tally_during(&self, change: impl Future<Output = Fallible>) -> Fallible {
        let (mut worker, is_done) = (self.rust_worker("early transfer")?, Cell::new(false));
        let change = async { change.await.map(|()| is_done.set(true)) };
        let tally = async {
            while !is_done.get() {
                tallies::transfer_once(&mut worker).await?;
            }
            Ok(())
        };
        tokio::try_join!(tally, change).map(drop)
    }

    /// Only transfers during a change. An earlier release has neither consistent scans nor today's guarantees for reads.
    pub(crate) async fn transfer_during(&self, change: impl Future<Output = Fallible>) -> Fallible {
        let (mut worker, is_done) = (self.rust_worker("released transfer")?, Cell::new(false));
        let change = async { change.await.map(|()| is_done.set(true)) };
        let transfer = async {
            while !is_done.get() && worker.pace().await {
                let request = tallies::next_transfer(&mut worker);
                worker.call(request).await?;
            }
            Ok(())
        };
        tokio::try_join!(transfer, change).map(drop)
    }

    /// Runs all workloads but the mirrors, until each has finished its step after `stop`.
    pub(crate) async fn run(&self) -> Fallible {
        let (sender, watcher) = (self.rust_worker("transfer")?, self.rust_worker("watch")?);
        tokio::try_join!(
            tallies::transfer(sender),
            tallies::watch(watcher),
            try_join_all(self.workers("write").map(transactions::write)),
            try_join_all(self.workers("resubmit").map(transactions::resubmit)),
            try_join_all(self.workers("read").map(transactions::read)),
            try_join_all(self.workers("pay").map(payments::pay)),
            try_join_all(self.workers("lock").map(locks::contend)),
            try_join_all(
                self.workers("prove").map(|it| proofs::prove(Worker { gate: &self.proof_gate, ..it }))
            ),
        )
        .map(drop)
    }

    pub(crate) fn stop(&self) {
        self.is_stopping.set(true);
    }

    /// Pauses all but proofs and mirrors until the guard is dropped.
    pub(crate) async fn pause_requests(&self) -> RwLockWriteGuard<'_, ()> {
        self.request_gate.write().await
    }

    pub(crate) async fn pause_proofs(&self) -> RwLockWriteGuard<'_, ()> {
        self.proof_gate.write().await
    }

    /// Records the final state of stopped or paused workloads, and waits until the mirrors have it.
    pub(crate) async fn audit(&self) -> Fallible {
        sleep(MAX_TX_LIFETIME).await;
        payments::audit(self.rust_worker("audit balances")?).await?;
        self.run.history.record(Event::Final(self.read_all().await?))?;
        let started = Instant::now();
        while self.run.history.inspect(judge::has_lagging_mirror) && started.elapsed() < DEADLINE {
            sleep(POLL * 4).await;
        }
        Ok(())
    }

    /// Mirrors all keys, and separately one lane, for which the other shards are quiet, and three lanes from scans. It ends
    /// only with an error.
    pub(crate) async fn mirror(&self) -> Fallible {
        let wide = self.workers("mirror all").map(|worker| mirrors::follow(worker, PREFIX.into(), false));
        let narrow = self.workers("mirror lane").map(|worker| mirrors::follow(worker, lane_prefix(0), false));
        let scanning =
            self.workers("mirror scans").map(|it| mirrors::follow(it, format!("{PREFIX}{{1"), true));
        try_join_all(wide.chain(narrow).chain(scanning)).await.map(drop)
    }

    /// Reads every list strictly.
    async fn read_all(&self) -> Fallible<Vec<Entry>> {
        let mut worker = self.workers("audit").next().ok_or("there is no application")?;
        let mut lists = Vec::new();
        for lane in 0..LANES {
            let keys: Vec<String> =
                (0..=self.generation()).map(|generation| list(lane, generation)).collect();
            for keys in keys.chunks(witan_types::transaction::MAX_OPS) {
                let started = Instant::now();
                lists.extend(loop {
                    match worker.call(Request::Read { keys: keys.into(), strict: true }).await? {
                        Reply::Entries { entries } => break entries,
                        reply if started.elapsed() > DEADLINE => {
                            return Err(format!("cannot read the final state: {reply:?}").into());
                        }
                        _ => sleep(POLL).await,
                    }
                });
            }
        }
        Ok(lists)
    }

    fn generation(&self) -> u64 {
        self.next_item.get() / GENERATION
    }
}

fn lane_prefix(lane: u64) -> String {
    format!("{PREFIX}{{{lane}}}/")
}

fn list(lane: u64, generation: u64) -> String {
    format!("{}{generation}", lane_prefix(lane))
}

impl Worker<'_> {
    /// Pauses, and returns whether to take another step.
    async fn pace(&mut self) -> bool {
        drop(self.step.take());
        sleep(PACE.mul_f64(self.rng.random_range(0.0..2.0))).await;
        self.step = Some(self.gate.read().await);
        !self.shared.is_stopping.get()
    }

    /// Calls with failover, starting at a random node.
    async fn call(&mut self, request: Request) -> Fallible<Reply> {
        let mut nodes = self.shared.run.cluster.nodes();
        let first = self.rng.random_range(0..nodes.len());
        nodes.rotate_left(first);
        self.application.call(&nodes, request).await
    }

    /// Calls a single node, so that no other corrects its answer.
    async fn call_one(&mut self, request: Request) -> Fallible<Reply> {
        self.application.call(&[self.any_node()?], request).await
    }

    fn any_node(&mut self) -> Fallible<Node> {
        pick(self.shared.run.cluster.nodes(), &mut self.rng)
    }

    fn any_list(&mut self) -> String {
        list(self.rng.random_range(0..LANES), self.shared.generation())
    }

    /// Picks one to three different lists.
    fn some_lists(&mut self) -> Vec<String> {
        let mut lists: Vec<String> = (0..LANES).map(|lane| list(lane, self.shared.generation())).collect();
        lists.shuffle(&mut self.rng);
        lists.truncate(self.rng.random_range(1..=3));
        lists
    }

    fn plan(&self, appends: Vec<String>) -> Plan {
        let item = self.shared.next_item.replace(self.shared.next_item.get() + 1);
        Plan { item, appends, gets: Vec::new(), guard: None }
    }
}
