//! A transaction from its first op to its reported outcome: estimates, signature, and submission or dry run.

use super::standing::Standing;
use super::{Options, Summary, check, dry_run, estimate, expiry, report};
use crate::context::Context;
use crate::error::CliError;
use crate::support::clock::unix_ms;
use crate::support::contact::Contact;
use crate::support::epoch_proofs::EpochProofs;
use crate::support::remote::failed;
use crate::support::{governance, signing, submitting};
use std::time::Duration;
use witan_rpc::TransactionState;
use witan_types::transaction::MAX_TRANSACTION_BYTES;
use witan_types::{Account, Change, Op, SecretKey, SignedTransaction, Transaction};

/// How long the node is waited for beyond the transaction's own time.
const GRACE: Duration = Duration::from_secs(10);
/// The longest wait under the default parameters.
const LONGEST_WAIT: Duration = Duration::from_secs(120);

/// A transaction that is not signed yet.
pub(crate) struct Draft {
    /// Contract ops with a fuel of 0 get an estimate.
    pub(crate) transaction: Transaction,
    /// The indexes of the calls whose withdrawal is to be estimated.
    pub(crate) open_withdrawals: Vec<usize>,
    /// A change to approve. The report then includes its standing.
    pub(crate) change: Option<Change>,
    pub(crate) contact: Contact,
    key: SecretKey,
    /// How long the outcome is awaited.
    timeout: Duration,
}

impl Draft {
    /// Starts a transaction without ops.
    ///
    /// # Errors
    /// If the signer or the node is unavailable.
    pub(crate) async fn new(options: &Options, context: &Context) -> Result<Draft, CliError> {
        let key = signing::find(options.signer(), &options.password, context)?;
        let contact = Contact::find(context)?;
        let genesis = contact.node().genesis().await.map_err(failed)?;
        let parameters = &genesis.genesis.parameters;
        let expires = expiry(options.expires, context.is_typed("expires"), parameters)?;
        let expires_ms = u64::try_from(expires.as_millis()).unwrap_or(u64::MAX);
        let transaction = Transaction {
            chain: genesis.chain,
            signer: Account(key.public()),
            salt: rand::random(),
            expires_at_ms: unix_ms().saturating_add(expires_ms),
            checks: Vec::new(),
            ops: Vec::new(),
        };
        let timeout = expires.saturating_add(parameters.scale(GRACE)).min(parameters.scale(LONGEST_WAIT));
        Ok(Draft { transaction, open_withdrawals: Vec::new(), change: None, contact, key, timeout })
    }

    /// Signs, submits or simulates, and prints the outcome.
    ///
    /// # Errors
    /// If the transaction is invalid, or did not commit.
    pub(crate) async fn send(
        mut self,
        options: &Options,
        summary: Summary<'_>,
        context: &Context,
    ) -> Result<(), CliError> {
        let signed = self.sign(options, context).await?;
        let Draft { contact, change, timeout, .. } = self;
        if options.dry_run {
            return dry_run::show(&contact, &signed, options.hex, summary, context).await;
        }
        let status =
            submitting::submit(contact.node(), &signed, options.wait.into(), timeout, context).await?;
        let standing = match change.filter(|_| status.status == TransactionState::Committed) {
            Some(change) => Some(Standing::of(&change, contact.node()).await?),
            None => None,
        };
        let checks = &signed.transaction.checks;
        let is_unnamed =
            status.result.as_ref().is_some_and(|result| check::is_unnamed_failure(result, checks));
        let reported =
            report((status, checks), (standing, summary), &EpochProofs::default(), options, context);
        if is_unnamed && let Some(failing) = dry_run::failing_check(&contact, &signed.transaction).await {
            context.output.note(&format!("check that fails now: {}", check::show(failing, options.hex)));
        }
        reported
    }

    async fn sign(&mut self, options: &Options, context: &Context) -> Result<SignedTransaction, CliError> {
        let transaction = &mut self.transaction;
        transaction.ops.extend(self.change.clone().map(|change| Op::Approve { change }));
        transaction.check_form().map_err(CliError::failed)?;
        if !options.dry_run {
            governance::upgrade_local(transaction.protocol(), context).await?;
        }
        // Estimates do not change the size.
        let size = transaction.clone().sign(&self.key).size();
        if size > MAX_TRANSACTION_BYTES {
            return Err(CliError::failed(format!(
                "the transaction is too large: {size} bytes, and the limit is {MAX_TRANSACTION_BYTES}"
            )));
        }
        estimate::fill(transaction, &self.open_withdrawals, &self.contact, context).await?;
        Ok(transaction.clone().sign(&self.key))
    }
}
