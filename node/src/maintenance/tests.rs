//! The heights of snapshots, and the ledgers from which none is made.

use super::fixture::{Chains, GENERATION, ROOT, SHARD};
use super::*;
use witan_ledger::export::RecoveryCheck;
use witan_ledger::snapshot::Part;
use witan_types::{Action, EngineKind, Epoch, ValidatorIndex, Wire as _};

/// The heights of a new snapshot, which must suffice to recover the network.
fn cut(chains: &Chains) -> Vec<Height> {
    let home = chains.home();
    let (out, mut check) = (home.path().join("out"), RecoveryCheck::new(&chains.genesis));
    let created = create_snapshot(&Home::new(home.path()), &out, &|_| ()).unwrap();
    assert_eq!(created.consistent, Some(true));
    visit_snapshot::<Box<dyn std::error::Error>>(&out, &chains.genesis, &mut |group, part| {
        Ok(check.add(group, &part)?)
    })
    .unwrap();
    check.finish().unwrap();
    created.groups.iter().map(|it| it.height).collect()
}

/// A network, and the heights at which it starts.
fn started() -> (Chains, [Height; 2]) {
    let chains = Chains::new(1, 6);
    let tips = [ROOT, SHARD].map(|group| chains.tip(group).height);
    (chains, tips)
}

#[test]
fn a_cut_ends_before_a_message_whose_block_is_not_sealed_here() {
    let (mut chains, [root, shard]) = started();
    chains.put("kept");
    chains.approve(Action::SetEngine { group: SHARD, engine: EngineKind::Pbft });
    chains.block(SHARD);
    assert_eq!(cut(&chains), [root + 1, shard + 2]);
    chains.unseal(ROOT);
    assert_eq!(cut(&chains), [root, shard + 1]);
}

#[test]
fn a_cut_omits_a_shard_that_only_an_unsealed_block_adds() {
    let ((mut chains, tips), group) = (started(), GroupId(2));
    chains.approve(Action::AddShard { group, engine: EngineKind::Raft, places: vec![ValidatorIndex(0)] });
    chains.block(group);
    assert_eq!(cut(&chains).len(), 3);
    chains.unseal(ROOT);
    assert_eq!(cut(&chains), tips);
}

#[test]
fn a_cut_holds_a_shard_at_the_base_of_its_recovery_or_ends_before_the_order() {
    let (mut chains, [root, shard]) = started();
    chains.put("kept");
    let recovery = chains.plan(SHARD, 9);
    chains.put("discarded");
    chains.approve(Action::recover(recovery, GENERATION));
    assert_eq!(cut(&chains), [root + 1, shard + 1]);
    (0..2).for_each(|_| chains.unseal(SHARD));
    assert_eq!(cut(&chains), [root, shard]);
}

#[test]
fn a_cut_ends_before_an_epoch_that_only_an_unsealed_block_imposes() {
    let (mut chains, tips) = started();
    chains.approve(Action::recover(chains.plan(SHARD, 9), GENERATION));
    chains.impose(chains.directory().imposed(SHARD, Epoch(9)).unwrap());
    chains.unseal(ROOT);
    assert_eq!(cut(&chains), tips);
}

#[test]
fn an_abandoned_ledger_gives_neither_snapshots_nor_blocks_until_it_is_replaced() {
    let dir = started().0.home();
    let (home, out) = (Home::new(dir.path()), dir.path().join("out"));
    let (create, ledger) = (|| create_snapshot(&home, &out, &|_| ()), home.data_path().join("ledger"));
    create().unwrap();
    for group in [SHARD, ROOT] {
        let midway = create_snapshot(&home, &out, &|_| mark_abandoned(&ledger, group, true));
        let blocks = write_blocks(&home, SHARD, 1..=1, &dir.path().join("blocks"));
        for refusal in [midway.unwrap_err(), create().unwrap_err(), blocks.unwrap_err()] {
            assert!(
                refusal.to_string().contains(&format!("group {group} that a recovery discarded")),
                "{refusal}"
            );
        }
        match group {
            ROOT => drop(restore_snapshot(&out, &home, &|_| ()).unwrap()),
            _ => mark_abandoned(&ledger, group, false),
        }
        create().unwrap();
    }
}

/// Release 0.1.1 writes such a file too, but cannot read it.
#[test]
fn a_snapshot_whose_links_exceed_the_size_of_a_part_verifies() {
    let mut chains = Chains::new(128, 5);
    for engine in [EngineKind::Paxos, EngineKind::Raft].into_iter().cycle().take(300) {
        chains.approve(Action::SetEngine { group: ROOT, engine });
    }
    let home = chains.home();
    let (out, mut largest) = (home.path().join("aged"), 0);
    create_snapshot(&Home::new(home.path()), &out, &|_| ()).unwrap();
    let mut measure = |_: GroupId, part: Part| {
        largest = part.encode().len().max(largest);
        Ok::<(), NodeError>(())
    };
    visit_snapshot(&out, &chains.genesis, &mut measure).unwrap();
    assert!(largest > Part::MAX_BYTES, "{largest}");
}
