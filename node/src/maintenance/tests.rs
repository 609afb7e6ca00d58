//! The heights of snapshots, and the ledgers from which none is made.

use super::fixture::{Chains, GENERATION, ROOT, SHARD};
use super::*;
use witan_ledger::export::RecoveryCheck;
use witan_ledger::snapshot::Part;
use witan_storage::marker;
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

#[test]
fn a_restore_marks_the_shards_that_the_file_lacks_only_for_a_validator_without_its_log() {
    let (mut chains, [added, starting]) = (started().0, [2, 3].map(GroupId));
    let add = |group| Action::AddShard { group, engine: EngineKind::Raft, places: vec![ValidatorIndex(0)] };
    chains.approve(add(added));
    [added, SHARD, ROOT].repeat(3).into_iter().for_each(|group| chains.block(group));
    chains.approve(add(starting));
    let source = chains.home();
    let (ledgers, _lock) = Ledgers::open(&Home::new(source.path())).unwrap();
    let out = source.path().join("out");
    ledgers.create_snapshot(&[ROOT, SHARD], &out, &|_| ()).unwrap();
    for (has_key, has_marker, has_log, expected) in [
        (true, false, true, true),
        (true, true, false, true),
        (true, true, true, false),
        (false, false, false, false),
    ] {
        let dir = chains.home();
        let home = Home::new(dir.path());
        if has_key {
            std::fs::write(home.validator_key_path(), "").unwrap();
        }
        if has_log {
            std::fs::create_dir(home.data_path().join("consensus")).unwrap();
        }
        if has_marker {
            marker::mark(dir.path(), ROOT, Epoch(1)).unwrap();
        }
        restore_snapshot(&out, &home, &|_| ()).unwrap();
        let marked = [SHARD, added, starting].map(|it| marker::has_signed(dir.path(), it, Epoch(1)).unwrap());
        assert_eq!(marked, [false, expected, expected]);
        assert_eq!(marker::foundings(dir.path(), added).unwrap().len(), usize::from(expected));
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
