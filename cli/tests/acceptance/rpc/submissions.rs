//! The answers to a submission while the nodes that could judge it are slow, down or behind.

use crate::harness::network::{Testnet, put, runtime, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, require_eq, until};
use futures::future::join_all;
use nix::sys::signal::Signal;
use std::io::Write as _;
use std::time::Duration;
use witan_rpc::{RpcError, TransactionState, Wait};
use witan_testnet::local::Spec;
use witan_testnet::unix_ms;
use witan_types::{EngineKind, GroupId, IdentifiedTransaction, Op, Transaction};

const PATIENCE: Duration = Duration::from_secs(60);
/// A key in group 1 of two shards.
const KEY: &str = "b";

/// Runs a case in which n2 forwards to group 1, which needs both n0 and n1.
fn with_forwarder(case: impl AsyncFn(&mut Testnet)) {
    let slot = Slot::take();
    let spec = Spec {
        validators: 3,
        engine: EngineKind::Raft,
        permissioned: true,
        shards: 2,
        group_nodes: [(GroupId(1), vec![0, 1]), (GroupId(2), vec![2])].into(),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, case);
}

#[test]
fn a_refusal_is_not_final_after_another_member_timed_out() {
    with_forwarder(async |testnet| {
        testnet.network.stop("n0").await.unwrap();
        let path = testnet.network.node("n0").unwrap().home.join("config.toml");
        let mut config = std::fs::OpenOptions::new().append(true).open(path).unwrap();
        config.write_all(b"[mempool]\nmax_per_signer = 1\n").unwrap();
        testnet.network.start("n0").unwrap();
        testnet.ready("n0").await;
        until("n2 reaches both members", async || {
            require_eq(testnet.client("n2").status().await?.groups[0].connected_validators, 3)
        })
        .await;
        let submit = async |node: &str| {
            let tx = testnet.signed(vec![put(KEY, "v")]);
            let answer = testnet.client(node).submit(&tx, Wait::Accepted, PATIENCE).await;
            let is_refused = answer.is_err_and(|error| error.rpc().is_some_and(RpcError::rules_out_commit));
            (IdentifiedTransaction::from(tx).id(), is_refused)
        };
        let paused = testnet.network.pid("n1").unwrap();
        signal(paused, Signal::SIGSTOP);
        until("n0's mempool is full", async || require(submit("n0").await.1, "admitted")).await;
        // Members take turns, so some of these wait in n1's socket before n0 refuses them.
        let answers = join_all((0..6).map(|_| submit("n2"))).await;
        signal(paused, Signal::SIGCONT);
        until("a forwarded transaction commits", async || {
            let mut has_committed = false;
            for (id, is_refused) in &answers {
                let status = testnet.client("n1").transaction(*id).await;
                if status.is_ok_and(|status| status.status == TransactionState::Committed) {
                    assert!(!is_refused, "{id} committed after a final refusal");
                    has_committed = true;
                }
            }
            require(has_committed, &answers)
        })
        .await;
    });
}

#[test]
fn a_wait_ends_with_the_expiry_of_a_transaction_that_no_member_received() {
    with_forwarder(async |testnet| {
        for node in ["n0", "n1"] {
            testnet.network.stop(node).await.unwrap();
        }
        let client = testnet.client("n2");
        let unsigned = testnet.unsigned(0, vec![put(KEY, "lost")]);
        let tx = Transaction { expires_at_ms: unix_ms() + 1_000, ..unsigned }.sign(&testnet.secret(0));
        let restart = async {
            // n2 stops forwarding the transaction when it expires.
            tokio::time::sleep(Duration::from_secs(2)).await;
            for node in ["n0", "n1"] {
                testnet.network.start(node).unwrap();
            }
            testnet.ready("n0").await;
            testnet.put("n0", KEY, "later").await;
        };
        match tokio::join!(client.submit(&tx, Wait::Committed, PATIENCE), restart).0 {
            Ok(status) => assert_eq!(status.status, TransactionState::Expired),
            // On a slow machine, it can expire before n2 reads it.
            Err(error) => assert_eq!(error.rpc().map(RpcError::reason), Some("EXPIRED"), "{error}"),
        }
    });
}

#[test]
fn a_node_rejects_by_its_configuration_only_after_it_has_heard_from_its_groups() {
    let slot = Slot::take();
    runtime().block_on(async {
        let mut testnet =
            Testnet::make(Spec { validators: 2, port_base: slot.port_base(), ..Spec::default() });
        testnet.network.start("n0").unwrap();
        testnet.group("n0").await;
        let client = testnet.client("n0");
        let tx = testnet.signed(vec![Op::Renew { key: KEY.into(), ttl_ms: 60_000 }]);
        let error = client.submit(&tx, Wait::Accepted, PATIENCE).await.unwrap_err();
        assert_eq!(error.rpc().map(RpcError::reason), Some("SYNCING"), "{error}");

        testnet.network.start("n1").unwrap();
        testnet.ready("n0").await;
        let error = client.submit(&tx, Wait::Accepted, PATIENCE).await.unwrap_err();
        assert_eq!(error.rpc().map(RpcError::reason), Some("NEEDS_PROTOCOL"), "{error}");
    });
}
