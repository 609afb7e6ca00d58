//! The root group cannot execute approvals without a quorum, so operators sign a certificate that each node verifies.

use super::{Session, Survey};
use crate::error::CliError;
use crate::files::write_document;
use crate::support::governance::{self, Goal, Plan, Report, Status};
use crate::support::nodes::Node;
use crate::support::remote::failed;
use futures::future::join_all;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeSet;
use witan_input::Document;
use witan_ledger::configuration::{Certificate, SignedRecovery};
use witan_planner::RecoveryPlan;
use witan_rpc::HexBytes;
use witan_types::{Account, Wire as _};

const MAX_FILE_BYTES: u64 = 1 << 20;

/// The file that operators pass from one to the next.
#[derive(Deserialize)]
struct CertificateFile {
    certificate: HexBytes,
}

impl Session<'_> {
    /// Reads the file of `--certificate`, if an operator has started it.
    pub(super) fn earlier_certificate(&self) -> Result<Option<SignedRecovery>, CliError> {
        let Some(path) = self.args.certificate.as_deref().filter(|path| path.exists()) else {
            return Ok(None);
        };
        let file: CertificateFile = Document::read(path, MAX_FILE_BYTES)
            .and_then(|document| document.json())
            .map_err(CliError::failed)?;
        let signed = SignedRecovery::decode(&file.certificate.0);
        signed.map(Some).map_err(|error| CliError::failed(format!("{}: {error}", path.display())))
    }

    /// Adds this command's signatures to the certificate, and submits it once it has enough.
    pub(super) async fn certify(
        &self,
        survey: &Survey,
        plan: Plan,
        planned: &RecoveryPlan,
    ) -> Result<(Report, Option<Goal>), CliError> {
        let (holder, required) = (survey.basis(planned), plan.required_approvals);
        let signed = self.sign(holder, planned, required).await?;
        let (approvals, encoded) = (signed.certificate.approvals.len(), signed.encode());
        match &self.args.certificate {
            Some(path) => write_document(path, &json!({ "certificate": HexBytes(encoded.clone()) }))?,
            None if approvals < required => {
                return Err(CliError::Usage(
                    "pass --certificate FILE to collect the operators' approvals".into(),
                ));
            }
            None => {}
        }
        if approvals < required {
            return Ok((Report { approvals, ..Report::new(Status::Pending, plan) }, None));
        }
        holder.client.recover(&encoded).await.map_err(failed)?;
        // The holder passes it on, but nodes with new node keys may not be connected yet. One that is behind refuses it now,
        // and gets it from its peers.
        let others = survey.nodes().filter(|node| node.view.node_id != planned.holder);
        join_all(others.map(|node| node.client.recover(&encoded))).await;
        let goal = Goal::of(&plan, planned.recovery.height, &holder.view, &BTreeSet::new());
        Ok((Report { approvals, ..Report::new(Status::Approved, plan) }, Some(goal)))
    }

    async fn sign(
        &self,
        holder: &Node,
        planned: &RecoveryPlan,
        required: usize,
    ) -> Result<SignedRecovery, CliError> {
        let certificate = Certificate { recovery: planned.recovery.clone(), approvals: Vec::new() };
        let mut signed = SignedRecovery { certificate, generation: planned.generation.unwrap_or(0) };
        if let Some((earlier, path)) = self.earlier_certificate()?.zip(self.args.certificate.as_ref()) {
            if earlier.change() != signed.change() {
                return Err(CliError::failed(format!(
                    "{} approves another plan: name the same nodes and options as the first operator. Start a new file if \
                     nodes were restored or restarted since",
                    path.display()
                )));
            }
            signed = earlier;
        }
        let chain = holder.client.genesis().await.map_err(failed)?.chain;
        for key in governance::signers(&self.nodes, &holder.view, &self.args.options, self.context)? {
            let signer = Account(key.public());
            let signature = signed.approval(chain, signer).sign(&key).signature;
            if signed.certificate.approvals.iter().all(|(account, _)| *account != signer) {
                signed.certificate.approvals.push((signer, signature));
            }
        }
        signed.certificate.approvals.truncate(required);
        signed.certificate.approvals.sort_by_key(|(account, _)| *account);
        Ok(signed)
    }
}
