//! `witan-ledger`.

use witan_ledger::directory::{GroupEntry, Validator};
use witan_ledger::{Directory, Entry, SlotMap, Store};
use witan_types::{Committee, EngineKind, Epoch, Genesis, GroupId, Key, NodeId, PublicKey, ValidatorIndex};

read!(Validator { place: ValidatorIndex, name: String, key: PublicKey, node: NodeId });
read!(GroupEntry { epoch: Epoch, engine: EngineKind, members: Vec<Validator>, committee: Committee });

signatures! {
    Directory::first => fn(&Genesis) -> Directory;
    Directory::read => fn(&Genesis, &dyn Store) -> Directory;
    Directory::learn => fn(&mut Directory, &Key, &Entry);
    Directory::validators => fn(&Directory) -> &[Validator];
    Directory::group => fn(&Directory, GroupId) -> Option<&GroupEntry>;
    Directory::epoch => fn(&Directory, GroupId, Epoch) -> Option<&GroupEntry>;
    Directory::slots => fn(&Directory) -> &SlotMap;
}
