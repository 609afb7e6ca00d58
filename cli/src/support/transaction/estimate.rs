//! Completes the fuel and the withdrawals that the user left unset.

use crate::context::Context;
use crate::error::CliError;
use crate::support::contact::Contact;
use witan_types::Transaction;

/// A predicted failure is no error, because the node's state may be stale: the receipt decides.
pub(super) async fn fill(
    transaction: &mut Transaction,
    open_withdrawals: &[usize],
    contact: &Contact,
    context: &Context,
) -> Result<(), CliError> {
    if open_withdrawals.is_empty() && transaction.ops.iter().all(|op| op.fuel() != Some(0)) {
        return Ok(());
    }
    let mut estimate = contact.ask(async |node| node.estimate_contracts(transaction).await).await?;
    estimate.complete(transaction, contact.others()).await;
    let mut unmeasured =
        estimate.items.iter().take_while(|it| it.failed_call.is_none()).filter(|it| it.fuel_used.is_none());
    if let Some(item) =
        unmeasured.find(|it| transaction.ops.get(usize::from(it.op)).is_some_and(|op| op.fuel() == Some(0)))
    {
        context.output.note(&format!(
            "warning: no node measured op {}, so it declares all remaining fuel, and few such ops fit a block. Declare its fuel, \
             or use a node that hosts the contract.",
            item.op
        ));
    }
    estimate.fill(&mut transaction.ops, open_withdrawals);
    Ok(())
}
