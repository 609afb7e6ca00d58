//! Long histories.

use super::epochs::{block, link, record};
use super::*;
use witan_ledger::records::Record;
use witan_ledger::{Directory, EpochRecord};

#[test]
fn a_verifier_starts_with_70_000_epochs_and_learns_more() {
    let (mut directory, first) = (Directory::first(&genesis()), record(1, 1));
    for epoch in (2..=70_000).map(Epoch) {
        let value = Value::Record(EpochRecord { epoch, ..first.clone() }.encode());
        directory.learn(
            &Record::Epoch(first.group, epoch).key(),
            &Entry { value, version: Version::new(0, 1, 0) },
        );
    }
    let mut verifier = Verifier::of_directory(&directory).unwrap();
    assert_eq!(verifier.engine(first.group, Epoch(70_000)), Some(EngineKind::HotStuff));
    assert_eq!(verifier.learn_root_epoch(&link(1)), Ok(true));
    assert_eq!(verifier.verify_header(&block(0, 2, 15)), Ok(()));
    assert_eq!(verifier.verify_header(&block(1, 1, 15)), Ok(()));
}
