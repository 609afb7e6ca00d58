//! Requests at a full window. Each test plays the event loop.

use super::*;
use crate::api::backend::ledgers::tests::ledgers;
use crate::api::backend::tracker::Tracker;
use crate::api::gauges;
use crate::ingress::client_signatures;
use crate::ingress::inbound::PeerVerifier;
use crate::ingress::inbound::tests::peer_verifier;
use crate::remote::tests::{CLIENT, GROUP, Stage, put};
use crate::runtime::submission::{self, Submission};
use metrics_exporter_prometheus::PrometheusBuilder;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;
use tokio::task::JoinHandle;
use witan_ledger::Limits;
use witan_replica::window::Backlog;
use witan_rpc::parameter::Wait;
use witan_rpc::view::TransactionState;
use witan_storage::{Options, Storage};

const TIMEOUT: Duration = Duration::from_secs(30);
const BUSY_SIGNER: Presence = Presence::New { pending_of_signer: 1_000 };

type Request = JoinHandle<Result<TxStatusView, RpcError>>;

struct Node {
    submitter: Arc<Submitter>,
    inbox: Receiver<Command>,
    stage: Stage,
    _disk: (Storage, tempfile::TempDir),
}

impl Node {
    fn new() -> Node {
        let (folder, (stage, topology)) = (tempfile::tempdir().unwrap(), Stage::hosting());
        let storage = Storage::open(folder.path(), Options::default()).unwrap();
        let (ledgers, (commands, inbox)) = (Arc::new(ledgers(&storage, topology, &stage)), sync_channel(64));
        let verifier = PeerVerifier { commands: commands.clone(), ..peer_verifier(&stage.runtime) };
        let submitter = Submitter {
            tracker: Arc::new(Tracker { ledgers: Arc::clone(&ledgers), commands: commands.clone() }),
            client_verifier: client_signatures::start(&verifier, ledgers.chain, 1).unwrap().1,
            strict_reader: ledgers.genesis.validators[4].key,
            disk: Arc::default(),
            commands,
            ledgers,
        };
        Node { submitter: Arc::new(submitter), inbox, stage, _disk: (storage, folder) }
    }

    /// Reports a backlog that leaves room for this many transactions.
    fn leave_room(&self, room: u64) {
        let mut backlog = Backlog::new(&self.submitter.ledgers.genesis.parameters, Limits::default(), 4);
        let (now, mut window) = (self.stage.shared.now().tick, self.stage.shared.window.lock());
        window.observe(now, GROUP, backlog.clone());
        let count = window.limit(GROUP).unwrap().count - room;
        backlog.pending.add(Origin::Client(CLIENT), Load { count, bytes: 0 });
        window.observe(now, GROUP, backlog);
    }

    fn is_full(&self) -> bool {
        self.stage.shared.window.lock().is_over_share(CLIENT, [GROUP].into_iter())
    }

    fn request(&self, tx: &IdentifiedTransaction) -> Request {
        let (submitter, tx) = (Arc::clone(&self.submitter), tx.clone());
        self.stage.runtime.spawn(async move {
            let deadline = tokio::time::Instant::now() + TIMEOUT;
            submitter.submit_until(Origin::Client(CLIENT), &tx, Wait::Accepted, deadline).await
        })
    }

    /// Skips the reports of CPU pressure, which depend on the machine's load.
    fn next_command(&self) -> Command {
        match self.inbox.recv_timeout(TIMEOUT).unwrap() {
            Command::CpuPressure { .. } => self.next_command(),
            command => command,
        }
    }

    fn submissions(&self) -> Vec<Submission> {
        let Command::Submit(list) = self.next_command() else { panic!("the window has stopped the request") };
        list
    }

    fn tell_presence(&self, presence: Presence) {
        let Command::Presence(list, sender) = self.next_command() else { panic!("the window is open") };
        sender.send(vec![presence; list.len()]).unwrap();
    }

    fn outcome(&self, request: Request) -> Result<TransactionState, RpcError> {
        let ended = self.stage.runtime.block_on(async { tokio::time::timeout(TIMEOUT, request).await });
        ended.unwrap().unwrap().map(|view| view.status)
    }
}

fn answer(submissions: Vec<Submission>, admission: &Admission) {
    submission::admit(submissions, |_, list| vec![admission.clone(); list.len()]);
}

#[test]
fn an_internal_retry_is_refused_by_neither_the_window_nor_the_mempool() {
    let node = Node::new();
    let request = node.request(&put(0, 1));
    let first = node.submissions();
    node.leave_room(0);
    answer(first, &Admission::Elsewhere);
    answer(node.submissions(), &Admission::MempoolFull);
    answer(node.submissions(), &Admission::Pending);
    assert_eq!(node.outcome(request), Ok(TransactionState::Accepted));
}

#[test]
fn a_full_window_refuses_a_new_transaction_but_not_a_known_one() {
    let (node, tx) = (Node::new(), put(0, 1));
    node.leave_room(0);
    let new = node.request(&tx);
    node.tell_presence(BUSY_SIGNER);
    assert!(matches!(node.outcome(new), Err(RpcError::MempoolFull { .. })));

    let known = node.request(&tx);
    node.tell_presence(Presence::Known);
    answer(node.submissions(), &Admission::Pending);
    assert_eq!(node.outcome(known), Ok(TransactionState::Accepted));
}

#[test]
fn a_cancelled_request_holds_its_place_until_its_submission_ends() {
    let node = Node::new();
    node.leave_room(1);
    for admission in [Some(Admission::Pending), Some(Admission::NotPermitted), None] {
        let request = node.request(&put(0, 1));
        let queued = node.submissions();
        request.abort();
        assert!(node.stage.runtime.block_on(request).unwrap_err().is_cancelled());
        assert!(node.is_full());
        match &admission {
            Some(admission) => answer(queued, admission),
            None => drop(queued),
        }
        assert!(!node.is_full(), "{admission:?}");
    }
}

#[test]
fn the_outbox_fills_the_window_which_never_refuses_a_forwarded_transaction() {
    let node = Node::new();
    let ledgers = &node.submitter.ledgers;
    ledgers.stores.topology.hosted.update(|hosted| hosted.retain(|group| *group != GROUP));
    let forwarded: Vec<_> = (0..8).map(|salt| put(salt, 40_000)).collect();
    for tx in &forwarded {
        let request = node.request(tx);
        answer(node.submissions(), &Admission::Elsewhere);
        assert_eq!(node.outcome(request), Ok(TransactionState::Accepted));
    }
    assert!(!ledgers.backlog_ages()[&GROUP].is_zero());
    // A refusal ends the allowance for a burst.
    node.submitter.on_refused(GROUP, Load::default());

    let new = node.request(&put(8, 1));
    node.tell_presence(Presence::New { pending_of_signer: 0 });
    assert!(matches!(node.outcome(new), Err(RpcError::MempoolFull { .. })));

    let again = node.request(&forwarded[0]);
    node.tell_presence(Presence::New { pending_of_signer: 0 });
    answer(node.submissions(), &Admission::Elsewhere);
    assert_eq!(node.outcome(again), Ok(TransactionState::Accepted));
}

#[test]
fn metrics_show_the_refusals_the_window_and_the_backlog() {
    let (node, recorder) = (Node::new(), PrometheusBuilder::new().build_recorder());
    node.leave_room(0);
    let list: Vec<Routed> = (0..3).map(|salt| (GROUP, put(salt, 1))).collect();
    let full = RpcError::MempoolFull { retry_after_ms: 0 };
    let mut results = [full.clone(), RpcError::internal("another cause"), full].map(Err);
    metrics::with_local_recorder(&recorder, || {
        node.submitter.set_retry_hints(&list, &mut results);
        gauges::backlogs(&node.submitter.ledgers);
    });
    let (page, limit) = (recorder.handle().render(), node.stage.shared.window.lock().limit(GROUP).unwrap());
    for (name, value) in [
        ("transactions_refused_total", 2),
        ("window_transactions", limit.count),
        ("window_bytes", limit.bytes),
        ("backlog_age_seconds", 0),
    ] {
        assert!(page.contains(&format!("witan_{name}{{group=\"2\"}} {value}\n")), "{page}");
    }
}
