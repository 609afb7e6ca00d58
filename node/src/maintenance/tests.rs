//! The heights of snapshots, and the ledgers from which none is made.

use super::fixture::{Chains, GENERATION, ROOT, SHARD};
use super::*;
use std::io::{Read as _, Write as _};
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
fn a_report_names_the_groups_that_a_cut_holds_far_back() {
    // Each block advances its own group's clock by a second.
    let stale = |root_blocks: usize, shard_blocks: usize| {
        let (mut chains, _) = started();
        (0..root_blocks).for_each(|_| chains.block(ROOT));
        chains.approve(Action::SetEngine { group: SHARD, engine: EngineKind::Pbft });
        (0..shard_blocks).for_each(|_| chains.block(SHARD));
        chains.unseal(ROOT);
        let home = chains.home();
        create_snapshot(&Home::new(home.path()), &home.path().join("out"), &|_| ()).unwrap().stale_groups
    };
    assert_eq!(stale(0, 1), []);
    assert_eq!(stale(0, 6), [SHARD]);
    assert_eq!(stale(8, 1), [SHARD], "the shard has been idle since its omitted block");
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
    let pipe = piped(std::fs::read(out).unwrap());
    witan_storage::snapshot_file::SnapshotReader::new(pipe).unwrap().0.part().unwrap();
}

fn piped(bytes: Vec<u8>) -> std::fs::File {
    let (reader, mut writer) = std::io::pipe().unwrap();
    std::thread::spawn(move || writer.write_all(&bytes));
    std::os::fd::OwnedFd::from(reader).into()
}

#[test]
fn a_pipe_restores_only_if_it_holds_exactly_a_snapshot() {
    let (mut chains, [_, shard]) = started();
    let (source, mut bytes) = (chains.home(), Vec::new());
    spool_snapshot(&Home::new(source.path()), None, &|_| ()).unwrap().1.read_to_end(&mut bytes).unwrap();
    chains.put("later");
    let dir = chains.home();
    let (home, short) = (Home::new(dir.path()), bytes.len() - 1);
    let restore = |bytes| restore_snapshot_from(piped(bytes), Path::new("pipe"), &home, &|_| ());
    let height = || verify(&home, &|_| ()).unwrap().groups[1].height;
    for (input, reason) in [
        (bytes[..short].to_vec(), format!("it ends after {short} bytes")),
        ([bytes.as_slice(), b"xy"].concat(), "2 bytes follow its end".into()),
    ] {
        let error = restore(input).unwrap_err();
        assert!(error.to_string().contains(&reason), "{error}");
        assert_eq!(height(), shard + 1);
    }
    assert_eq!(restore(bytes).unwrap().bytes, short as u64 + 1);
    assert_eq!(height(), shard);
}

#[test]
fn a_node_neither_waits_for_a_named_pipe_nor_works_for_a_caller_who_left() {
    let dir = started().0.home();
    let ((ledgers, _lock), fifo) = (Ledgers::open(&Home::new(dir.path())).unwrap(), dir.path().join("fifo"));
    rustix::fs::mkfifoat(rustix::fs::CWD, &fifo, rustix::fs::Mode::RWXU).unwrap();
    let error = ledgers.create_snapshot(&[ROOT], &fifo, &|_| ()).unwrap_err();
    assert!(error.to_string().contains("not a regular file"), "{error}");

    let request = Arc::new(());
    let ledgers = ledgers.for_request(Arc::downgrade(&request));
    ledgers.spool_snapshot(&[ROOT], Some(&dir.path().join("invisible")), &|_| ()).unwrap();
    drop(request);
    let error = ledgers.spool_snapshot(&[ROOT], None, &|_| ()).unwrap_err();
    assert!(error.to_string().contains("disconnected"), "{error}");
}
