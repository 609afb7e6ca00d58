//! The configuration, and what operators approve.

use super::ReadPoint;
use crate::text;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use witan_types::genesis::Parameters;
use witan_types::{Account, Action, Change, ChangeKind, Hash, Operators};

/// The on-chain configuration: the result of `chain_getConfiguration`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConfigurationView {
    /// The configuration version: 1 at genesis, incremented by each change.
    pub version: u64,
    /// The parameters. Each group applies them as soon as it receives them.
    pub parameters: Parameters,
    /// The operators and their approval threshold.
    pub operators: Operators,
    /// Approved changes of parameters or operators that have not taken effect.
    pub approvals: Vec<ApprovalView>,
    /// Approved actions that have not taken effect.
    #[serde(default)]
    pub action_approvals: Vec<ApprovalView>,
    /// The same for actions of protocol version 6, which earlier clients cannot decode.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub newer_action_approvals: Vec<ApprovalView>,
    /// The same for actions of protocol version 7.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub protocol7_approvals: Vec<ApprovalView>,
    /// Where the read stands in the root group.
    #[serde(flatten)]
    pub at: ReadPoint,
}

impl ConfigurationView {
    /// The approved actions of all protocol versions that have not taken effect.
    pub fn pending_actions(&self) -> impl Iterator<Item = &ApprovalView> {
        self.action_approvals.iter().chain(&self.newer_action_approvals).chain(&self.protocol7_approvals)
    }
}

/// A change that has approvals but has not taken effect.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalView {
    /// The proposed change.
    pub change: ChangeView,
    /// The change's hash.
    #[serde(with = "text")]
    #[schemars(with = "Hash")]
    pub hash: Hash,
    /// The operators who have approved it.
    pub operators: Vec<TextAccount>,
}

/// An account in a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct TextAccount(
    #[serde(with = "text")]
    #[schemars(with = "Account")]
    pub Account,
);

/// A configuration change, which replaces either `parameters` or `operators` entirely, or performs an `action`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ChangeView {
    /// The configuration version that it creates.
    pub version: u64,
    /// The new parameters, if it changes them.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub parameters: Option<Parameters>,
    /// The new operators, if it changes them.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub operators: Option<Operators>,
    /// The change to validators, engines or permissions, if it is one.
    #[serde(skip_serializing_if = "Option::is_none", default)]
    pub action: Option<Action>,
}

impl From<Change> for ChangeView {
    fn from(change: Change) -> ChangeView {
        let Change { version, kind } = change;
        let empty = ChangeView { version, parameters: None, operators: None, action: None };
        match kind {
            ChangeKind::Parameters(parameters) => ChangeView { parameters: Some(parameters), ..empty },
            ChangeKind::Operators(operators) => ChangeView { operators: Some(operators), ..empty },
            ChangeKind::Action(action) => ChangeView { action: Some(action), ..empty },
        }
    }
}

impl ApprovalView {
    /// A change, and who approves it.
    pub fn new(change: Change, operators: Vec<Account>) -> ApprovalView {
        let hash = change.hash();
        let operators = operators.into_iter().map(TextAccount).collect();
        ApprovalView { change: change.into(), hash, operators }
    }
}
