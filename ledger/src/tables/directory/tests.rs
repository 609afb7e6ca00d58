//! The cost of an epoch change must not grow with the history, or a replay would be quadratic in the number of epochs.

use super::registry::Registry;
use super::*;
use crate::model::shared_map::STEPS;
use witan_types::BlockId;

const SHARD: GroupId = GroupId(1);

/// Starts and opens the shard's next epoch while a reader holds the directory, and returns the reader's copy.
fn change_epoch(registry: &mut Registry) -> Arc<Directory> {
    let held = Arc::clone(registry.directory());
    let mut terms = held.record(SHARD).unwrap().terms.clone();
    terms.record.epoch.0 += 1;
    let epoch = terms.epoch();
    registry.start_epoch(terms);
    registry.open_epoch(SHARD, epoch, (epoch.0, BlockId::default()));
    held
}

fn registry_after(changes: usize) -> Registry {
    let mut registry = Registry::first(&crate::fixtures::genesis());
    (0..changes).for_each(|_| drop(change_epoch(&mut registry)));
    registry
}

#[test]
fn an_epoch_change_copies_few_of_the_earlier_epochs() {
    let mut registry = registry_after(500);
    let held = change_epoch(&mut registry);
    let copied = held.epochs_from(SHARD, Epoch(1)).filter(|entry| Arc::strong_count(entry) > 1).count();
    assert!(copied < 30, "{copied}");
}

#[test]
fn an_epoch_change_visits_as_many_epochs_late_as_early() {
    let steps_after = |changes| {
        let mut registry = registry_after(changes);
        STEPS.set(0);
        change_epoch(&mut registry);
        STEPS.get()
    };
    assert_eq!(steps_after(500), steps_after(5));
}
