//! Completes the fuel and the withdrawals that the user left unset.

use crate::commands::contact::Contact;
use crate::error::CliError;
use witan_rpc::EstimateView;
use witan_types::Transaction;

/// A predicted failure is no error, because the node's state may be stale: the receipt decides.
pub(super) async fn fill(
    transaction: &mut Transaction,
    open_withdrawals: &[usize],
    contact: &Contact,
) -> Result<(), CliError> {
    if open_withdrawals.is_empty() && transaction.ops.iter().all(|op| op.fuel() != Some(0)) {
        return Ok(());
    }
    let mut estimate = contact.ask(async |node| node.estimate_contracts(transaction).await).await?;
    // A node measures only the contracts that it hosts.
    for node in contact.others() {
        if is_complete(&estimate) {
            break;
        }
        if let Ok(other) = node.estimate_contracts(transaction).await {
            merge(&mut estimate, other);
        }
    }
    estimate.fill(&mut transaction.ops, open_withdrawals);
    Ok(())
}

fn is_complete(estimate: &EstimateView) -> bool {
    estimate.items.iter().find(|item| item.fuel_used.is_none()).is_none_or(|item| item.failed_call.is_some())
}

fn merge(estimate: &mut EstimateView, other: EstimateView) {
    for (item, other) in estimate.items.iter_mut().zip(other.items) {
        if item.fuel_used.is_none() && (other.fuel_used.is_some() || other.failed_call.is_some()) {
            *item = other;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn view(items: &Value) -> EstimateView {
        serde_json::from_value(json!({ "items": items })).unwrap()
    }

    #[test]
    fn the_hosts_of_different_contracts_complete_an_estimate_together() {
        let measured = |op: u8| json!({"op": op, "fuel": 9, "fuelUsed": 7, "withdraw": "5"});
        let unmeasured = |op: u8| json!({"op": op, "fuel": 4_000_000});
        let mut estimate = view(&json!([measured(0), unmeasured(1)]));
        assert!(!is_complete(&estimate));
        merge(&mut estimate, view(&json!([unmeasured(0), measured(1)])));
        assert_eq!(estimate, view(&json!([measured(0), measured(1)])));
        assert!(is_complete(&estimate));
    }
}
