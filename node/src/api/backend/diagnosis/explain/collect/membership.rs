//! The diagnostic facts about keys and membership changes that follow from the directory.

use super::super::situation::{Joining, MissingKey};
use std::collections::BTreeSet;
use witan_ledger::configuration::EpochRecord;
use witan_ledger::directory::Validator;
use witan_ledger::{Directory, Member};
use witan_types::{GroupId, Hash, NodeId, PublicKey};

/// The groups that wait for joiners, with their names.
pub(super) fn changes(directory: &Directory) -> Vec<(GroupId, Vec<(String, Joining)>)> {
    let joiner = |member: &Member| {
        let seated = directory.members(GroupId::ROOT).iter().find(|it| it.place == member.place);
        let joining = match seated {
            None => Joining::Network,
            Some(seated) if seated.key != member.validator.key => Joining::WithNewKey,
            Some(_) => Joining::Shard,
        };
        (Validator::from(member).name, joining)
    };
    let joiners = |group: GroupId| -> Vec<(String, Joining)> {
        let members = directory.roster().members(group);
        members.filter(|member| directory.next_log(group, member).is_none()).map(joiner).collect()
    };
    let groups = directory.groups().map(|(group, _)| group).filter(|group| directory.vacancies(*group) == 0);
    groups.map(|group| (group, joiners(group))).filter(|(_, joiners)| !joiners.is_empty()).collect()
}

/// The key that a node lacks, if it holds only one of a member's two keys.
pub(super) fn missing_key(member: &Validator, node: NodeId, keys: &[PublicKey]) -> Option<MissingKey> {
    match (member.node == node, keys.contains(&member.key)) {
        (true, false) => Some(MissingKey::Validator(Hash(member.key.0).to_string())),
        (false, true) => Some(MissingKey::Node(member.node.to_string())),
        _ => None,
    }
}

/// The members of all of the root group's epochs, newest first.
fn past_members(directory: &Directory) -> impl Iterator<Item = &Member> {
    directory.epochs(GroupId::ROOT).rev().flat_map(|record| &record.members)
}

/// Whether a permissioned network has removed a validator's node key. Such a node is disconnected before it learns that
/// all groups have completed the change, so [`Directory::admitted`] may list it for good.
pub(super) fn is_removed(directory: &Directory, running: &[Validator], node: NodeId) -> bool {
    let (roster, is_own) = (directory.roster(), |member: &Member| member.validator.node == node);
    roster.permissioned
        && running.iter().all(|member| member.node != node)
        && !roster.followers.contains(&node)
        && !roster.validators.iter().any(is_own)
        && past_members(directory).any(is_own)
}

/// Whether a validator had another node key in the root group's previous epoch.
pub(super) fn has_new_node_key(directory: &Directory, validator: &Validator) -> bool {
    let previous = directory.epochs(GroupId::ROOT).nth_back(1);
    let mut members = previous.into_iter().flat_map(|record| &record.members);
    members.any(|member| member.validator.key == validator.key && member.validator.node != validator.node)
}

/// Whether a group has gone on from an epoch with other members, one of which is connected.
pub(super) fn is_superseded(directory: &Directory, own: &EpochRecord, connected: &BTreeSet<NodeId>) -> bool {
    let latest = directory.record(own.group).filter(|it| it.is_open).map(|it| &it.terms.record);
    latest.is_some_and(|latest| latest.epoch > own.epoch && latest.members != own.members)
        && directory.serving_nodes(own.group).iter().any(|node| connected.contains(node))
}

/// The group, epoch and key of a seat that the remote signer cannot sign for.
pub(super) fn unsigned(
    status: &witan_replica::GroupStatus,
    node: witan_types::NodeId,
) -> Option<(witan_types::GroupId, witan_types::Epoch, witan_types::PublicKey)> {
    let own = status.epoch.members.iter().find(|member| status.lacks_signer && member.node == node)?;
    Some((status.group, status.epoch.epoch, own.key))
}
