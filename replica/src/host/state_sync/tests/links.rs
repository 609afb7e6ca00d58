//! A root group with more epochs than a head has room for.

use super::*;
use std::cell::Cell;
use std::rc::Rc;
use witan_ledger::configuration::{Certificate, SignedRecovery};
use witan_ledger::snapshot::RootLink;
use witan_types::{Epoch, LogId, Recovery, Survivor};

const ROOT: GroupId = GroupId::ROOT;

/// A peer whose root group has a new epoch in every block, up to `epochs`. Other intervals give other chains.
fn root_peer(
    epochs: u32,
    interval_ms: u64,
    behaviour: impl FnMut(SyncResponse) -> Option<SyncResponse> + 'static,
) -> Peer {
    let (genesis, key) = (genesis(), SecretKey::from_seed([1; 32]));
    let (mut ledger, first) = Ledger::open(MemoryStore::default(), &genesis, ROOT).unwrap();
    ledger.store_mut().apply(&first.unwrap());
    for (height, generation) in (1..=TIP).zip(0..) {
        let tip = ledger.tip().clone();
        let epoch = Epoch(3 * height.min(epochs.into()) - 2);
        if epoch > tip.epoch {
            let (validator, operator) = (genesis.validators[0].clone(), Account(key.public()));
            let members = vec![Survivor { place: ValidatorIndex(0), validator, log: LogId::GENESIS }];
            let (engine, height, block_id) = (EngineKind::HotStuff, tip.height, tip.id());
            let recovery = Recovery { group: ROOT, epoch, engine, height, block_id, members };
            let mut signed =
                SignedRecovery { certificate: Certificate { recovery, approvals: Vec::new() }, generation };
            let signature = signed.approval(tip.chain, operator).sign(&key).signature;
            signed.certificate.approvals.push((operator, signature));
            ledger.impose_epoch(ledger.certify_recovery(&signed).unwrap());
        }
        let (payload, time_ms) = (Payload::default(), tip.time_ms + interval_ms);
        let header = Header { epoch, height, parent: tip.id(), time_ms, payload_root: payload.root(), ..tip };
        let commit = ledger.execute(Arc::new(Block { header, payload })).commit;
        let share = SealShare::sign(commit.outcome.clone(), ValidatorIndex(0), &key);
        let signatures = QuorumSignatures::collect([(share.validator, share.signature)]);
        ledger.store_mut().apply(&commit);
        ledger.store_mut().put_seal(Seal { outcome: share.outcome, signatures });
    }
    let rules = rules_of(ROOT).with_epochs(ledger.directory());
    Peer { store: ledger.store().clone(), rules, ..peer(0, behaviour) }
}

fn altering(interval_ms: u64, mut alter: impl FnMut(Vec<RootLink>) -> SyncResponse + 'static) -> Peer {
    root_peer(50, interval_ms, move |response| match response {
        SyncResponse::Links(links) => Some(alter(links)),
        other => Some(other),
    })
}

/// Syncs the root group from genesis, and returns the number of its epochs and the reported peers.
fn synced(peers: Vec<Peer>) -> (usize, Vec<u8>) {
    let (directory, mode) = (Arc::new(Directory::first(&genesis())), SyncMode::Snapshot);
    let sync = StateSync::new(directory, vec![(rules_of(ROOT), 0)], (mode, Retention::default()), 0);
    let mut network = Network { sync, ..Network::new(mode, peers) };
    assert!(network.run(29, |_| false));
    let store = MemoryStore::from_snapshot(network.staged.clone(), &network.verifier());
    network.reported.sort_unstable();
    (Directory::read(&genesis(), &store).epochs(ROOT).count(), network.reported)
}

#[test]
fn a_head_that_fits_needs_no_request_that_released_nodes_lack() {
    let released = root_peer(4, 1_000, |response| {
        assert!(!matches!(response, SyncResponse::Links(_)));
        Some(response)
    });
    assert_eq!(synced(vec![released]), (4, vec![]));
}

#[test]
fn older_links_come_in_pages_despite_empty_repeated_and_forged_ones() {
    let empty = altering(1_000, |_| SyncResponse::Links(Vec::new()));
    let mut first = None;
    let repeating = altering(1_000, move |links| SyncResponse::Links(first.get_or_insert(links).clone()));
    let forging = altering(1_000, |mut links| {
        let RootLink::Generation(pair) = &mut links[0] else { panic!("not a recovery") };
        pair.1.generation += 1;
        SyncResponse::Links(links)
    });
    assert_eq!(synced(vec![empty, repeating, forging, root_peer(50, 1_000, Some)]), (50, vec![0, 1, 2]));
}

#[test]
fn links_of_another_branch_and_lost_responses_cost_an_honest_peer_nothing() {
    let (mut pages, mut count) = (0..10, 0);
    let stale = altering(900, move |links| {
        pages.next().map_or(SyncResponse::Unavailable, |_| SyncResponse::Links(links))
    });
    let lossy = root_peer(50, 1_000, move |response| {
        count += 1;
        (count % 20 != 0).then_some(response)
    });
    // The stale peer is reported later, for parts that do not match the head.
    assert_eq!(synced(vec![stale, lossy]), (50, vec![0]));
}

#[test]
fn a_snapshot_must_include_the_sealed_blocks_of_the_root_group() {
    // The peer's chain has a recovery after each of its first `epochs - 1` blocks.
    for (epochs, own_epochs, sealed, installs) in [
        (4, 1, 1, true),
        (4, 1, 2, false),
        (4, 3, 3, true),
        (4, 3, 4, false),
        (50, 3, 3, true),
        (50, 3, 4, false),
    ] {
        let directory = Arc::new(Directory::read(&genesis(), &root_peer(own_epochs, 1_000, Some).store));
        let hosted = vec![(rules_of(ROOT).with_epochs(&directory), sealed)];
        let sync = StateSync::new(directory, hosted, (SyncMode::Auto, Retention::default()), 0);
        let pruned = root_peer(epochs, 1_000, |response| match response {
            SyncResponse::Holdings(_) => {
                Some(SyncResponse::Holdings(vec![Holding { group: ROOT, floor: TIP, sealed: TIP }]))
            }
            other => Some(other),
        });
        let mut network = Network { sync, sealed, ..Network::new(SyncMode::Auto, vec![pruned]) };
        assert_eq!(network.run(60, |it| it.discards > 0), installs, "{epochs} epochs, sealed {sealed}");
        assert!(network.reported.is_empty());
    }
}

fn client_of_both_groups() -> StateSync {
    let (directory, policy) =
        (Arc::new(Directory::first(&genesis())), (SyncMode::Snapshot, Retention::default()));
    StateSync::new(directory, vec![(rules_of(ROOT), 0), (rules(), 0)], policy, 0)
}

#[test]
fn a_shard_of_an_unknown_epoch_gives_way_to_the_root_group() {
    let (is_serving, heads) = (Rc::new(Cell::new(false)), Rc::new(Cell::new(0)));
    let (serves, counter) = (Rc::clone(&is_serving), Rc::clone(&heads));
    let root = root_peer(1, 1_000, move |response| match response {
        SyncResponse::Holdings(_) => Some(response),
        _ => Some(if serves.get() { response } else { SyncResponse::Unavailable }),
    });
    let (shard, _) = peer_of_a_later_epoch(move |response| {
        counter.set(counter.get() + usize::from(matches!(response, SyncResponse::Part(Part::Head(_)))));
        Some(response)
    });
    let sync = client_of_both_groups();
    let mut network = Network { sync, ..Network::new(SyncMode::Snapshot, vec![root, shard]) };
    network.run(20, |_| heads.get() > 0);
    is_serving.set(true);
    assert!(heads.get() > 0 && network.run(5, |_| false));
    assert_eq!(network.verifier().header().group, ROOT);
}

#[test]
fn the_root_group_goes_before_a_shard_that_has_waited_longer() {
    let mut sync = client_of_both_groups();
    let holdings = [ROOT, GROUP].map(|group| Holding { group, floor: 40, sealed: TIP }).to_vec();
    let mut turns = Vec::new();
    // The root group's first attempt ends when the peer disconnects. The shard has not had one when the peer returns.
    for (second, peers) in [(0, 1), (1, 1), (40, 0), (50, 1), (51, 1)] {
        let now = Tick(Duration::from_secs(second));
        sync.tick(now, &[NodeId(Hash([0; 32]))][..peers], |_| 0);
        for action in sync.take_actions() {
            match action {
                SyncAction::Request(_, id, SyncRequest::Holdings) => {
                    sync.on_response(now, id, Some(SyncResponse::Holdings(holdings.clone())));
                }
                SyncAction::Request(_, _, SyncRequest::Prepare { group, .. }) => turns.push(group),
                _ => {}
            }
        }
    }
    assert_eq!(turns, [ROOT, ROOT]);
}

#[test]
fn only_the_lead_makes_a_shard_give_way() {
    let root = root_peer(1, 1_000, |response| match response {
        SyncResponse::Holdings(_) => Some(response),
        _ => Some(SyncResponse::Unavailable),
    });
    let mut delays = 5;
    let lead = peer(40, move |response| match response {
        SyncResponse::Ready(height) if delays > 0 => {
            delays -= 1;
            Some(SyncResponse::Preparing(height))
        }
        other => Some(other),
    });
    let sync = client_of_both_groups();
    let mut network =
        Network { sync, ..Network::new(SyncMode::Snapshot, vec![root, lead, peer_of_a_later_epoch(Some).0]) };
    network.run(20, |network| !network.staged.is_empty());
    assert_eq!((network.verifier().header().group, network.discards), (GROUP, 1));
}
