//! Checks of a plan's base block against the nodes: before it is signed, and once it is approved.

use super::{Session, Survey};
use crate::error::CliError;
use crate::support::governance::Waiting;
use crate::support::remote::failed;
use std::collections::BTreeSet;
use std::time::Duration;
use witan_planner::{Assumption, Uptake};
use witan_rpc::ClientError;
use witan_rpc::parameter::{At, TransactionDetail};
use witan_types::{GroupId, Recovery};

/// The longest wait for all nodes to leave the old epoch, under the default parameters.
const UPTAKE_TIME: Duration = Duration::from_secs(5);

impl Survey {
    /// Refuses nodes on different branches. Returns a warning for each block that cannot be compared.
    pub(super) async fn compare_chains(&self, group: GroupId) -> Result<Vec<String>, CliError> {
        let mut warnings = BTreeSet::new();
        for Assumption { node, group, height, block_id, refusal } in
            witan_planner::assumptions(&self.reports, group)
        {
            let Some(longest) = self.nodes().find(|it| it.name == node) else { continue };
            match longest.client.block(group, At::Height(height), TransactionDetail::None).await {
                Ok(block) if block.block_id == block_id => {}
                Ok(_) => return Err(CliError::failed(refusal)),
                Err(ClientError::Rpc(_)) => {
                    warnings.insert(format!(
                        "Warning: {node} does not serve block {height} of group {group}, at which another node's chain ends. \
                         Make sure that {node} has not missed an earlier recovery."
                    ));
                }
                Err(error) => return Err(failed(error)),
            }
        }
        Ok(warnings.into_iter().collect())
    }
}

impl Session<'_> {
    /// Fails if a node has sealed blocks above the base since the survey. Nothing stops it until it has the approved plan.
    pub(super) async fn detect_late_seals(
        &self,
        survey: &Survey,
        recovery: &Recovery,
    ) -> Result<(), CliError> {
        let &Recovery { group, height, .. } = recovery;
        let exposed = survey
            .reports
            .iter()
            .filter(|it| it.replica(group).is_some_and(|own| own.sealed_height <= height));
        let mut pending: BTreeSet<&str> = exposed.map(|it| it.name.as_str()).collect();
        let (mut late, mut waiting) = (Vec::new(), Waiting::start());
        loop {
            for node in self.nodes.all().await {
                let uptake = Uptake::of(&node.report()?, recovery);
                if uptake != Some(Uptake::Pending)
                    && pending.remove(node.name.as_str())
                    && let Some(Uptake::Overtaken(last)) = uptake
                {
                    late.push(format!("{} up to block {last}", node.name));
                }
            }
            if pending.is_empty() || waiting.exceeds(self.scale(UPTAKE_TIME)) {
                break;
            }
            waiting.pause("the nodes are entering the new epoch", self.context).await;
        }
        if !late.is_empty() {
            return Err(CliError::failed(format!(
                "the recovery of group {group} from block {height} is approved, but discards blocks that were sealed after it was \
                 planned: on {}. If the group has no quorum yet, recover it again with --group {group} to keep them. Otherwise \
                 they are lost: run `{}`",
                late.join(", on "),
                self.context.command("explain")
            )));
        }
        for name in pending {
            self.context.output.note(&format!(
                "Warning: {name} has not entered the new epoch of group {group} yet. Any block above {height} that it seals before then is lost."
            ));
        }
        Ok(())
    }
}
