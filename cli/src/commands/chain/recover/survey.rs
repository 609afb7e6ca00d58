//! Collection of the planner's input: the nodes' reports, and what other operators have signed.

use super::Session;
use crate::error::CliError;
use crate::support::clock::unix_ms;
use crate::support::governance::Waiting;
use crate::support::nodes::Node;
use crate::support::remote::failed;
use std::time::Duration;
use witan_planner::{RecoveryPlan, Report, Request};
use witan_types::committee::LARGE_GROUP;
use witan_types::{Action, GroupId};

/// The longest wait for all nodes to respond, and to agree on each group's voters and quorum.
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// The wait for the survivors' last seals, from the start of the command.
const SEALING_TIME: Duration = Duration::from_secs(3);
/// The time for which reports can count a lost peer: 4 s without a heartbeat, and then the heartbeat that tells a follower.
const DETECTION_TIME: Duration = Duration::from_secs(6);
/// The same in a large group, whose members tolerate 10 s without a heartbeat.
const LARGE_DETECTION_TIME: Duration = Duration::from_secs(12);

pub(super) struct Survey {
    /// The time from the start of the command to the requests.
    asked_after: Duration,
    /// The node with the newest configuration.
    pub(super) best: Node,
    others: Vec<Node>,
    pub(super) reports: Vec<Report>,
    pub(super) request: Request,
}

impl Survey {
    pub(super) fn nodes(&self) -> impl Iterator<Item = &Node> {
        self.others.iter().chain([&self.best])
    }

    /// The node whose configuration a recovery changes. That of the root group drops any newer one.
    pub(super) fn basis(&self, planned: &RecoveryPlan) -> &Node {
        let holder = self.nodes().find(|node| node.view.node_id == planned.holder);
        holder.filter(|_| planned.recovery.group == GroupId::ROOT).unwrap_or(&self.best)
    }
}

/// The detection time of the largest group, given the number of validators that each node lists.
fn detection_time(mut validators: impl Iterator<Item = usize>) -> Duration {
    if validators.any(|count| count >= LARGE_GROUP) { LARGE_DETECTION_TIME } else { DETECTION_TIME }
}

impl Session<'_> {
    pub(super) async fn survey(&self) -> Result<Survey, CliError> {
        let mut waiting = Waiting::start();
        let is_steady = |it: &Survey| {
            let awaits_seals =
                self.started.elapsed() < SEALING_TIME && witan_planner::is_sealing(&it.reports);
            it.request.silent.is_empty() && witan_planner::is_settled(&it.reports) && !awaits_seals
        };
        let mut survey = loop {
            // A node does not respond while it rewinds its ledger for the previous step.
            let survey = self.ask().await;
            if survey.as_ref().is_ok_and(is_steady) || waiting.exceeds(SETTLING_TIME) {
                break survey?;
            }
            waiting.pause("the nodes are starting", self.context).await;
        };
        if self.parameters.get().is_none() {
            let genesis = survey.best.client.genesis().await.map_err(failed)?;
            self.parameters.get_or_init(|| genesis.genesis.parameters.clone());
        }
        survey.request.proposed = if witan_planner::stalled_groups(&survey.reports).contains(&GroupId::ROOT) {
            let earlier = self.earlier_certificate()?;
            earlier.map(|it| Action::recover(it.certificate.recovery, it.generation)).into_iter().collect()
        } else {
            let configuration = survey.best.client.configuration().await.map_err(failed)?;
            configuration.pending_actions().filter_map(|approval| approval.change.action.clone()).collect()
        };
        Ok(survey)
    }

    /// Whether a survey's quorums rest on heartbeats since the start of the command. If not, waits until the next one's do.
    pub(super) async fn confirm_quorums(&self, survey: &Survey) -> bool {
        let time = detection_time(survey.reports.iter().map(|report| report.validators.len()));
        tokio::time::sleep(time.saturating_sub(self.started.elapsed())).await;
        survey.asked_after >= time
    }

    async fn ask(&self) -> Result<Survey, CliError> {
        let asked_after = self.started.elapsed();
        let (best, others) = self.nodes.best_and_others(self.context).await?;
        let reports = others.iter().chain([&best]).map(Node::report).collect::<Result<Vec<_>, _>>()?;
        let silent = self.nodes.names().filter(|name| reports.iter().all(|report| report.name != **name));
        let is_upgradable = reports.iter().all(Report::supports_generations);
        let request = Request {
            now_ms: unix_ms(),
            silent: silent.cloned().collect(),
            upgrade: self.request.upgrade || (self.signs_for_all() && is_upgradable),
            ..self.request.clone()
        };
        Ok(Survey { asked_after, best, others, reports, request })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_network_gets_longer_to_miss_a_peer() {
        let seconds = [[4, 4], [15, 15], [15, 16]].map(|counts| detection_time(counts.into_iter()).as_secs());
        assert_eq!(seconds, [6, 6, 12]);
    }
}
