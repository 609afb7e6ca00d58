//! The chain configuration query, served from the root group's flushed records.

use super::{NodeBackend, not_started};
use witan_ledger::configuration::reading;
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::view::{ApprovalView, ConfigurationView};
use witan_types::GroupId;
use witan_types::action::GENERATIONS_PROTOCOL;

/// The maximum number of attempts at a consistent read.
const READS: usize = 8;

impl NodeBackend {
    pub(super) fn read_configuration(&self) -> Result<ConfigurationView, RpcError> {
        let store = self.store(GroupId::ROOT)?;
        for _ in 0..READS {
            let at = self.point(GroupId::ROOT, At::Latest)?;
            let configuration = reading::configuration(store).ok_or_else(not_started)?;
            let approvals = reading::approvals(store);
            // A block may commit between the reads. The approvals match the configuration only if it is unchanged.
            if reading::configuration(store).as_ref() == Some(&configuration) {
                let approvals = approvals.into_iter().map(|(change, who)| ApprovalView::new(change, who));
                // Released clients refuse a change with an unknown field or action.
                let (actions, approvals): (Vec<_>, _) = approvals.partition(|it| it.change.action.is_some());
                let (newer_action_approvals, action_approvals) = actions.into_iter().partition(|it| {
                    it.change.action.as_ref().is_some_and(|it| it.protocol() >= GENERATIONS_PROTOCOL)
                });
                return Ok(ConfigurationView {
                    version: configuration.version,
                    parameters: configuration.parameters,
                    operators: configuration.operators,
                    approvals,
                    action_approvals,
                    newer_action_approvals,
                    at,
                });
            }
        }
        Err(RpcError::internal("the configuration changed repeatedly while it was being read"))
    }
}
