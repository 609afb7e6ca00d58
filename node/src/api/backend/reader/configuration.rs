//! The chain configuration query, served from the root group's flushed records.

use super::Reader;
use crate::api::backend::errors::not_started;
use witan_ledger::configuration::reading;
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::view::{
    ApprovalView, ConfigurationView, SignerPage, SignerView, TextAccount, WriteRuleList, WriteRuleView,
};
use witan_types::action::{GENERATIONS_PROTOCOL, REPAIRS_PROTOCOL};
use witan_types::{Account, GroupId, PublicKey};

/// The maximum number of attempts at a consistent read.
const READS: usize = 8;

impl Reader {
    pub(crate) fn read_configuration(&self) -> Result<ConfigurationView, RpcError> {
        self.ledgers.read(GroupId::ROOT, |store| {
            for _ in 0..READS {
                let at = self.ledgers.point(GroupId::ROOT, At::Latest)?;
                let configuration = reading::configuration(store).ok_or_else(not_started)?;
                let approvals = reading::approvals(store);
                // A block may commit between the reads. The approvals match the configuration only if it is unchanged.
                if reading::configuration(store).as_ref() == Some(&configuration) {
                    let approvals = approvals.into_iter().map(|(change, who)| ApprovalView::new(change, who));
                    // Released clients refuse a change with an unknown field or action.
                    let (actions, approvals): (Vec<_>, _) =
                        approvals.partition(|it| it.change.action.is_some());
                    let needs = |protocol: u32| {
                        move |it: &ApprovalView| {
                            it.change.action.as_ref().is_some_and(|it| it.protocol() >= protocol)
                        }
                    };
                    let (protocol7_approvals, actions): (Vec<_>, _) =
                        actions.into_iter().partition(needs(REPAIRS_PROTOCOL));
                    let (newer_action_approvals, action_approvals) =
                        actions.into_iter().partition(needs(GENERATIONS_PROTOCOL));
                    return Ok(ConfigurationView {
                        version: configuration.version,
                        parameters: configuration.parameters,
                        operators: configuration.operators,
                        approvals,
                        action_approvals,
                        newer_action_approvals,
                        protocol7_approvals,
                        at,
                    });
                }
            }
            Err(RpcError::internal("the configuration changed repeatedly while it was being read"))
        })
    }

    pub(crate) fn read_signers(&self, from: Option<Account>, limit: usize) -> Result<SignerPage, RpcError> {
        self.ledgers.read(GroupId::ROOT, |root| {
            let first = from.unwrap_or(Account(PublicKey([0; 32])));
            let mut found = reading::signers(root, first, limit.saturating_add(1));
            let next_cursor = found.get(limit).map(|(account, _)| account.to_string());
            found.truncate(limit);
            let items = found.into_iter().map(|(account, record)| SignerView {
                account,
                allowed: record.allowed,
                per_minute: Some(record.per_minute).filter(|limit| *limit > 0),
            });
            Ok(SignerPage {
                restricted: reading::is_restricted(root),
                open_budget: reading::open_budget(root),
                items: items.collect(),
                next_cursor,
            })
        })
    }

    pub(crate) fn read_write_rules(&self) -> Result<WriteRuleList, RpcError> {
        let rules = self.ledgers.read(GroupId::ROOT, |root| Ok(reading::write_rules(root)))?;
        let items = rules.0.into_iter().map(|rule| WriteRuleView {
            prefix: rule.prefix.into(),
            writers: rule.writers.into_iter().map(TextAccount).collect(),
            encoding: None,
        });
        Ok(WriteRuleList { items: items.collect() })
    }
}
