//! A group's copy of the configuration, and the operators' pending approvals.

use super::recovery::Authority;
use crate::model::configuration::{Configuration, EpochRecord, FIRST_VERSION, ParametersRecord};
use crate::model::messages::shards::ShardList;
use crate::model::records::{Record, Records};
use crate::model::value::FailureReason;
use std::collections::BTreeMap;
use std::fmt::Debug;
use witan_types::genesis::Parameters;
use witan_types::{Account, Change, ChangeKind, CodecError, Genesis, GroupId, Operators, Wire as _};

/// The root group holds the whole configuration, and a shard only the parameters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct ActiveConfiguration {
    group: GroupId,
    /// The shards to which this group announces changes.
    shards: Vec<GroupId>,
    /// The parameters of the current block.
    current: ParametersRecord,
    /// The parameters of the next block.
    next: ParametersRecord,
    operators: Operators,
    /// The change that each operator has approved last.
    approvals: BTreeMap<Account, Change>,
    changes: Records,
}

impl ActiveConfiguration {
    pub(crate) fn first(genesis: &Genesis, group: GroupId) -> ActiveConfiguration {
        let current = ParametersRecord { version: FIRST_VERSION, parameters: genesis.parameters.clone() };
        ActiveConfiguration {
            group,
            shards: genesis.user_groups().collect(),
            next: current.clone(),
            current,
            operators: genesis.operators.clone(),
            approvals: BTreeMap::new(),
            changes: Records::default(),
        }
    }

    /// The parameters of the current block or, between blocks, of the next one.
    pub(crate) fn parameters(&self) -> &Parameters {
        &self.current.parameters
    }

    /// The version of those parameters.
    pub(crate) fn version(&self) -> u64 {
        self.current.version
    }

    /// The shards to which this group announces changes. A shard's list includes itself.
    pub(crate) fn shards(&self) -> &[GroupId] {
        &self.shards
    }

    pub(crate) fn set_shards(&mut self, shards: ShardList) {
        self.changes.put(Record::Shards, &shards);
        self.shards = shards.0;
    }

    /// The parameters of the next block.
    pub(crate) fn next(&self) -> &ParametersRecord {
        &self.next
    }

    /// Whether the current block has enacted a change.
    pub(crate) fn has_changed(&self) -> bool {
        self.current.version != self.next.version
    }

    /// The accounts that approve changes while the root group is in this epoch.
    pub(crate) fn authority(&self, root: &EpochRecord) -> Authority {
        Authority::of(&self.operators, root)
    }

    pub(crate) fn has_operators(&self) -> bool {
        !self.operators.is_empty()
    }

    /// The version that the next change creates.
    pub(crate) fn next_version(&self) -> Option<u64> {
        self.next.version.checked_add(1)
    }

    /// Checks that an account may approve a change now.
    pub(crate) fn check_approval(
        &self,
        authority: &Authority,
        signer: &Account,
        change: &Change,
    ) -> Result<(), FailureReason> {
        if !authority.accounts.contains(signer) {
            return Err(FailureReason::NotAnOperator);
        }
        if Some(change.version) != self.next_version() {
            return Err(FailureReason::StaleVersion);
        }
        change.check(&self.next.parameters).map_err(|_| FailureReason::BadChange)
    }

    /// Records a valid approval in place of the operator's previous one. Returns whether the change has enough.
    pub(crate) fn approve(&mut self, authority: &Authority, operator: Account, change: &Change) -> bool {
        self.changes.put(Record::Approval(operator), change);
        self.approvals.insert(operator, change.clone());
        let approves = |account: &&Account| self.approvals.get(account) == Some(change);
        authority.accounts.iter().filter(approves).count() >= authority.threshold
    }

    /// Moves to the version of an approved change. Returns the new parameters, which the shards must be sent.
    pub(crate) fn enact(&mut self, change: &Change) -> Option<ParametersRecord> {
        for (operator, _) in std::mem::take(&mut self.approvals) {
            self.changes.delete(Record::Approval(operator));
        }
        self.next.version = change.version;
        let announced = match &change.kind {
            ChangeKind::Parameters(parameters) => {
                self.next.parameters = parameters.clone();
                Some(self.next.clone())
            }
            ChangeKind::Operators(operators) => {
                self.operators = operators.clone();
                None
            }
            ChangeKind::Action(_) => None,
        };
        let ParametersRecord { version, parameters } = self.next.clone();
        let operators = self.operators.clone();
        self.changes.put(Record::Configuration, &Configuration { version, operators, parameters });
        announced
    }

    /// In a shard: takes the root group's parameters for the next block, unless they are stale or invalid.
    pub(crate) fn adopt(&mut self, announced: ParametersRecord) {
        let is_newer = self.group != GroupId::ROOT && announced.version > self.next.version;
        if is_newer && announced.parameters.check_change(&self.next.parameters).is_ok() {
            self.changes.put(Record::Parameters, &announced);
            self.next = announced;
        }
    }

    /// Puts the block's change into effect for the next block.
    pub(crate) fn end_block(&mut self) {
        if self.has_changed() {
            self.current = self.next.clone();
        }
    }

    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::Approval(operator) => drop(self.approvals.insert(operator, Change::decode(bytes)?)),
            Record::Configuration => {
                let Configuration { version, operators, parameters } = Configuration::decode(bytes)?;
                self.operators = operators;
                self.restore_parameters(ParametersRecord { version, parameters });
            }
            Record::Parameters => self.restore_parameters(ParametersRecord::decode(bytes)?),
            Record::Shards => self.shards = ShardList::decode(bytes)?.0,
            _ => {}
        }
        Ok(())
    }

    fn restore_parameters(&mut self, stored: ParametersRecord) {
        (self.current, self.next) = (stored.clone(), stored);
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
