//! The rules that a genesis must follow.

use super::{EngineKind, Genesis, GenesisError, GenesisGroup, MAX_FOLLOWERS, MAX_GROUPS, MAX_NAME_BYTES};
use crate::committee::MAX_VALIDATORS;
use crate::ids::{GroupId, NodeId};
use std::collections::BTreeSet;

/// A broken rule, with the JSON path of the value that breaks it, such as `validators[2].key`.
type Broken = (String, GenesisError);

impl Genesis {
    /// Validates the whole document.
    ///
    /// # Errors
    /// The first violated rule.
    pub fn check(&self) -> Result<(), GenesisError> {
        self.broken_rules().next().map_or(Ok(()), |(_, error)| Err(error))
    }

    /// Returns every violated rule, with the JSON path of the offending value, such as `validators[2].key`.
    pub fn broken_rules(&self) -> impl Iterator<Item = (String, GenesisError)> {
        let operators =
            self.operators.check().err().map(|why| ("operators".into(), GenesisError::Operators(why)));
        // Each parameter error message starts with the name of its field.
        let parameters = self.parameters.broken_rules().map(|rule| {
            (
                format!("parameters.{}", rule.split(' ').next().unwrap_or_default()),
                GenesisError::Parameter(rule),
            )
        });
        self.validator_errors()
            .chain(self.follower_errors())
            .chain(operators)
            .chain(self.group_errors())
            .chain(self.balance_errors())
            .chain(parameters)
    }

    fn validator_errors(&self) -> impl Iterator<Item = Broken> {
        let count = self.validators.len();
        let has_valid_count = (1..=MAX_VALIDATORS).contains(&count);
        let wrong_count =
            (!has_valid_count).then(|| ("validators".into(), GenesisError::ValidatorCount(count)));
        // Checking for duplicates takes quadratic time, so examine at most `MAX_VALIDATORS` entries.
        let all = || self.validators.iter().take(MAX_VALIDATORS).enumerate();
        let names = all().filter(|(_, entry)| entry.name.len() > MAX_NAME_BYTES).map(|(index, entry)| {
            (format!("validators[{index}].name"), GenesisError::Name(entry.name.clone()))
        });
        let keys = all().filter(|(_, entry)| entry.key.is_of_small_order()).map(|(index, entry)| {
            (format!("validators[{index}].key"), GenesisError::NobodysKey(entry.name.clone()))
        });
        let shared = all().filter_map(move |(first, one)| {
            let (index, other) =
                all().skip(first + 1).find(|(_, other)| one.key == other.key || one.node == other.node)?;
            Some((
                format!("validators[{index}]"),
                GenesisError::SharedKey(one.name.clone(), other.name.clone()),
            ))
        });
        wrong_count.into_iter().chain(names).chain(keys).chain(shared)
    }

    fn follower_errors(&self) -> impl Iterator<Item = Broken> {
        let count = self.followers.len();
        let too_many =
            (count > MAX_FOLLOWERS).then(|| format!("{count} are listed, but the limit is {MAX_FOLLOWERS}"));
        let is_open = count > 0 && !self.permissioned;
        let open = is_open.then(|| {
            "the list requires \"permissioned\": true; an open network accepts any follower".to_owned()
        });
        let mut seen: BTreeSet<NodeId> = self.validators.iter().map(|validator| validator.node).collect();
        let repeated = self.followers.iter().enumerate().filter(move |(_, node)| !seen.insert(**node)).map(
            |(index, node)| {
                (
                    format!("followers[{index}]"),
                    format!("node {node} is listed twice, or is also a validator"),
                )
            },
        );
        let whole = too_many.into_iter().chain(open).map(|why| ("followers".to_owned(), why));
        whole.chain(repeated).map(|(path, why)| (path, GenesisError::Followers(why)))
    }

    fn group_errors(&self) -> impl Iterator<Item = Broken> {
        let ascending = self.groups.iter().zip(0..).all(|(group, expected)| group.id == GroupId(expected));
        let is_valid_list = ascending && (2..=MAX_GROUPS).contains(&self.groups.len());
        let list = (!is_valid_list).then(|| ("groups".into(), GenesisError::Groups));
        let all = || self.groups.iter().enumerate();
        let engines = all().filter_map(|(index, group)| {
            Some((format!("groups[{index}].engine"), self.engine_error(group)?))
        });
        let members = all()
            .filter(|(_, group)| !self.has_valid_members(group))
            .map(|(index, group)| (format!("groups[{index}].members"), GenesisError::Members(group.id)));
        list.into_iter().chain(engines).chain(members)
    }

    fn engine_error(&self, group: &GenesisGroup) -> Option<GenesisError> {
        match group.engine {
            engine if engine.has_views() && group.id == GroupId::ROOT => {
                Some(GenesisError::RootEngine(engine))
            }
            engine if self.permissioned || !engine.faults().trusts_members() => None,
            EngineKind::Raft => Some(GenesisError::RaftNeedsPermission(group.id)),
            engine => Some(GenesisError::NeedsPermission(group.id, engine)),
        }
    }

    fn has_valid_members(&self, group: &GenesisGroup) -> bool {
        let Some(indexes) = &group.members else { return true };
        let ascending = indexes.iter().zip(indexes.iter().skip(1)).all(|(one, next)| one < next);
        let last_exists = indexes.last().is_some_and(|last| usize::from(*last) < self.validators.len());
        group.id != GroupId::ROOT && ascending && last_exists
    }

    fn balance_errors(&self) -> impl Iterator<Item = Broken> {
        let (mut seen, mut total) = (BTreeSet::new(), Some(0_u128));
        self.balances.iter().enumerate().filter_map(move |(index, entry)| {
            let why = if seen.insert(entry.account) {
                total = total?.checked_add(entry.balance);
                total.is_none().then(|| "the sum of all balances exceeds 128 bits".to_owned())?
            } else {
                format!("account {} is listed twice", entry.account)
            };
            Some((format!("balances[{index}]"), GenesisError::Balances(why)))
        })
    }
}
