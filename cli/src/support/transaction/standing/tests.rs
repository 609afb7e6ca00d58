//! How a change stands after an approval.

use super::*;
use witan_rpc::{ApprovalView, ReadPoint};
use witan_types::genesis::Parameters;
use witan_types::{Account, BlockId, GroupId, Operators, PublicKey};

fn account(number: u8) -> Account {
    Account(PublicKey([number; 32]))
}

fn change(version: u64) -> Change {
    let parameters = Parameters { idle_interval_ms: 2_000, ..Parameters::default() };
    Change { version, kind: ChangeKind::Parameters(parameters) }
}

fn configuration(version: u64, parameters: Parameters, approvals: Vec<ApprovalView>) -> ConfigurationView {
    let operators = Operators { accounts: vec![account(1), account(2), account(3)], threshold: 2 };
    let at = ReadPoint { group: GroupId::ROOT, height: 4, block_id: BlockId::default() };
    ConfigurationView {
        version,
        parameters,
        operators,
        approvals,
        action_approvals: Vec::new(),
        newer_action_approvals: Vec::new(),
        protocol7_approvals: Vec::new(),
        at,
    }
}

#[test]
fn a_change_has_happened_once_it_holds_and_else_is_approved_by_some() {
    let one = ApprovalView::new(change(2), vec![account(1)]);
    let waiting = Standing::read(&change(2), &configuration(1, Parameters::default(), vec![one]));
    assert_eq!(waiting.describe(), "1 of 2 required approvals");

    let changed = Parameters { idle_interval_ms: 2_000, ..Parameters::default() };
    let happened = Standing::read(&change(2), &configuration(2, changed, vec![]));
    assert_eq!(happened.describe(), "the change took effect: version 2");

    let other = Standing::read(&change(2), &configuration(2, Parameters::default(), vec![]));
    assert!(!other.happened && other.describe().starts_with("a different change"), "{other:?}");
}
