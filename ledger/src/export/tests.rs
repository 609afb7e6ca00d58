//! Cuts across shards at different moments of cross-shard transactions and moves.

mod recoverable;

use crate::directory::Directory;
use crate::export::{CutError, Row, Survey};
use crate::fixtures::network::Network;
use crate::moves::Markers;
use crate::slots::SLOTS;
use crate::snapshot::{StateChunk, Subtree};
use crate::tree::{SlotMarker, SlotState};
use crate::value::{Entry, Value};
use std::collections::BTreeSet;
use std::sync::Arc;
use witan_types::{Action, GroupId, Key, Op};

/// The states of the root group and the three shards.
type Moment = [Vec<(Key, Entry)>; 4];

fn add(key: &str, delta: i128) -> Op {
    Op::Add { key: key.into(), delta }
}

/// Each transaction takes 1 from one counter and adds it to another, half of which are new. Shard 1 moves to 2, and then 2 to 3.
fn history() -> (Vec<Moment>, Arc<Directory>) {
    let (mut network, mut moments) = (Network::start(), Vec::new());
    network.lifetime_ms = 200;
    for step in 0..1_000_u32 {
        let is_idle = network.ledger(0).directory().active_moves().next().is_none();
        match network.ledger(0).directory().moves().count() {
            0 if step > 10 => network.move_all(1, 2),
            1 if is_idle => network.move_all(2, 3),
            2 if is_idle => break,
            _ => {}
        }
        let from = network.key(1 + step % 3, "from");
        let to = network.key(1 + (step + 1) % 3, &format!("to{}-", step % 2 * step));
        let owner = network.ledger(0).directory().slots().owner(&from.as_str().into());
        let transaction = network.signed(vec![add(&from, -1), add(&to, 1)]);
        network.block(owner.0, vec![transaction]);
        network.round();
        moments.push([0, 1, 2, 3].map(|id| network.entries(id)));
    }
    network.until_settled();
    assert_eq!(network.ledger(0).directory().moves().count(), 2);
    (moments, Arc::clone(network.ledger(0).directory()))
}

fn markers(group: GroupId, entries: &[(Key, Entry)], directory: &Directory) -> Vec<Option<SlotMarker>> {
    let first = |slot| {
        (directory.first_slots().owner_of_slot(slot) == group)
            .then_some(SlotMarker { incarnation: 0, state: SlotState::Serving })
    };
    let stored = entries.iter().find_map(|(key, entry)| Markers::of_entry(key, entry));
    stored.map_or_else(|| (0..SLOTS).map(first).collect(), |it| it.by_slot())
}

/// The rows of the cut through one state of each group, and the number of transactions that it completed.
pub(crate) fn cut(
    states: &[&Vec<(Key, Entry)>],
    directory: &Directory,
) -> Result<(Vec<Row>, usize), CutError> {
    let (mut survey, groups) = (Survey::default(), || (0..).map(GroupId).zip(states));
    for (group, entries) in groups() {
        survey.add_markers(group, (0..SLOTS).zip(markers(group, entries, directory)));
        entries.iter().for_each(|(key, entry)| survey.add_entry(group, key, entry));
    }
    let (mut cut, mut rows) = (survey.finish(directory)?, Vec::new());
    for (group, entries) in groups() {
        for (key, entry) in entries.iter().cloned() {
            rows.extend(cut.row(group, key, entry)?);
        }
        rows.extend(cut.new_rows(group)?);
    }
    Ok((rows, cut.completed()))
}

#[test]
fn every_accepted_cut_has_each_key_once_and_each_transaction_whole() {
    let (moments, directory) = history();
    let (mut completed, mut doubled, mut refused) = (0, 0, 0);
    for (start, window) in moments.windows(3).enumerate() {
        // The digits choose each group's moment. 0 is one moment for all, which is always consistent.
        for choice in (start % 10..81).step_by(10).chain([0]) {
            let states = [0, 1, 2, 3].map(|id| &window[choice / [1, 3, 9, 27][id] % 3][id]);
            let (rows, parts) = match cut(&states, &directory) {
                Err(CutError::Ahead(..)) if choice != 0 => {
                    refused += 1;
                    continue;
                }
                result => result.unwrap(),
            };
            let count =
                |row: &Row| if let Value::Counter(count) = row.value { count } else { panic!("{row:?}") };
            assert_eq!(rows.iter().map(count).sum::<i128>(), 0, "moment {start}, choice {choice}");
            assert_eq!(rows.iter().map(|row| &row.key).collect::<BTreeSet<_>>().len(), rows.len());
            let stored = states.iter().flat_map(|it| it.iter()).filter(|(key, _)| !key.is_reserved()).count();
            (completed, doubled) = (completed + parts, doubled + usize::from(stored > rows.len()));
        }
    }
    assert!(completed > 0 && doubled > 0 && refused > 0, "{completed}, {doubled}, {refused}");
}

#[test]
fn a_cut_is_refused_if_an_acknowledgement_has_deleted_a_decision_that_it_needs() {
    let mut network = Network::start();
    network.run(1, vec![add(&network.key(1, "from"), -1), add(&network.key(2, "to"), 1)]);
    network.cut.insert((2, 1));
    network.round();
    let prepared = network.entries(2);
    network.cut.clear();
    (0..3).for_each(|_| network.round());
    network.block(2, Vec::new());
    network.round();
    let states = [&network.entries(0), &network.entries(1), &prepared, &network.entries(3)];
    let directory = network.ledger(0).directory();
    assert_eq!(cut(&states, directory), Err(CutError::Ahead(GroupId(1), GroupId(2))));
    assert_eq!(cut(&states[..3], directory), Err(CutError::MissingGroup(GroupId(3))));
}

#[test]
fn a_cut_is_accepted_while_a_leaving_shard_has_not_consumed_its_last_messages() {
    let mut network = Network::start();
    network.move_all(1, 2);
    network.until_settled();
    network.cut.insert((2, 1));
    // Shard 2 announces its next epoch to shard 1.
    network.enact(Action::SetEngine { group: GroupId(2), engine: witan_types::EngineKind::Pbft });
    (0..4).for_each(|_| network.round());
    network.cut.insert((1, 3));
    network.enact(Action::DrainShard { group: GroupId(1), ranges: Vec::new() });
    (0..6).for_each(|_| network.round());
    assert!(network.ledger(2).acknowledged(GroupId(1)) > network.ledger(1).consumed(GroupId(2)));
    let states = [0, 1, 2, 3].map(|id| network.entries(id));
    cut(&states.each_ref(), network.ledger(0).directory()).unwrap();
}

#[test]
fn overlapping_chunks_are_refused() {
    let chunk =
        |subtree| StateChunk { subtree, markers: Vec::new(), siblings: Vec::new(), entries: Vec::new() };
    let [slots, reserved] = Subtree::ROOT.children().unwrap();
    for part in slots.children().unwrap() {
        for [first, second] in [[part, slots], [slots, part]] {
            let mut survey = Survey::default();
            [reserved, first].into_iter().for_each(|it| survey.add_chunk(GroupId(1), &chunk(it)).unwrap());
            survey.add_chunk(GroupId(2), &chunk(second)).unwrap();
            assert_eq!(survey.add_chunk(GroupId(1), &chunk(second)), Err(CutError::Overlap(GroupId(1))));
        }
    }
}
