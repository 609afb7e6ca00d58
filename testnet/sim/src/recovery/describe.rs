//! The story of a run with recoveries and the state of every node, for a failure report.

use crate::host::node::Nodes;
use crate::report::trace::TraceEvent;
use crate::world::World;
use crate::world::identities::Identities;
use crate::world::queue::EventQueue;
use witan_ledger::configuration::Terms;
use witan_ledger::{Directory, Store as _};
use witan_types::{GroupId, LogId};

fn short(log: LogId) -> String {
    log.0.0.iter().take(2).map(|byte| format!("{byte:02x}")).collect()
}

impl Identities {
    pub(super) fn describe_terms(&self, terms: &Terms) -> String {
        let seats =
            terms.seats().map(|(it, log)| format!(" {}/{}", self.key_name(&it.validator.key), short(log)));
        format!("epoch {} under {} on{}", terms.epoch(), terms.record.engine, seats.collect::<String>())
    }

    /// Describes what the root group says of a group.
    pub(super) fn describe_record(&self, directory: &Directory, group: GroupId) -> Option<String> {
        let record = directory.record(group)?;
        let wanted = directory.roster().members(group).map(|it| self.key_name(&it.validator.key));
        let enrolled =
            record.enrolments.iter().map(|(key, log)| format!("{}/{}", self.key_name(key), short(*log)));
        Some(format!(
            "  group {group}: {}, protocol {}, {}, wants [{}], enrolled [{}]",
            self.describe_terms(&directory.seated(&record.terms)),
            record.terms.protocol,
            if record.is_open { "open" } else { "not open" },
            wanted.collect::<Vec<_>>().join(" "),
            enrolled.collect::<Vec<_>>().join(" "),
        ))
    }
}

impl Nodes {
    fn describe_replica(&self, queue: &EventQueue, at: usize, group: GroupId) -> Option<String> {
        let disk = self.disk(at, group)?;
        let running = self.current_status(queue, at, group).map_or("closed".into(), |it| {
            let flags = [
                (it.has_quorum, ", quorum"),
                (it.contradicted, ", contradicted"),
                (it.abandoned.is_some(), ", abandoned"),
            ];
            format!(
                "epoch {}, {:?}, log {}, view {:?}, {} voters, peers at {}{}",
                it.epoch.epoch,
                it.standing,
                it.log.map(short).unwrap_or_default(),
                it.consensus.as_ref().map(|engine| engine.view),
                it.connected_validators.len(),
                it.sealed_elsewhere,
                flags.into_iter().filter_map(|(is_set, name)| is_set.then_some(name)).collect::<String>(),
            )
        });
        Some(format!(
            "    node {at}: blocks {}..{}, sealed {}, stable {}, {} records, head {}; {running}",
            disk.store.floor(),
            disk.store.tip().unwrap_or(0),
            disk.store.sealed_tip(),
            disk.stable,
            disk.log_length(),
            disk.head.as_ref().map_or("none".into(), |head| format!("{} in {}", short(head.id), head.epoch)),
        ))
    }
}

impl World {
    /// Adds a line to the story, unless it repeats the last one.
    pub(crate) fn note(&mut self, text: String) {
        if self.recoveries.story.last().is_none_or(|(_, last)| *last != text) {
            self.trace.event(self.queue.now_us(), 0, TraceEvent::Fault(text.clone()));
            self.recoveries.story.push((self.queue.now_us(), text));
        }
    }

    /// Starts the story of a network whose shape is drawn.
    pub(crate) fn note_shape(&mut self) {
        if let Some(shape) = self.scenario.shape() {
            let (members, engines) = (&self.scenario.members, self.scenario.other_engines());
            let features =
                (self.scenario.has_signers(), self.scenario.has_three_phase(), self.scenario.prunes());
            self.note(format!(
                "{shape:?}, {members:?}, {engines:?}, signers, three-phase and pruning: {features:?}"
            ));
        }
    }

    pub(crate) fn describe_recoveries(&self) -> String {
        let mut lines = vec!["\n\nstory:".to_owned()];
        lines.extend(self.recoveries.story.iter().map(|(us, text)| format!("{:>9} ms  {text}", us / 1_000)));
        lines.push("\nstate, with seats as NODE.KEY/LOG:".into());
        let keys: Vec<_> =
            self.recoveries.keys.iter().flatten().map(|it| self.identities.key_name(&it.public())).collect();
        lines.push(format!("  held keys {}, absent nodes {:?}", keys.join(" "), self.recoveries.absent));
        for group in self.live_groups() {
            lines.extend(self.identities.describe_record(&self.directory, group));
            lines.extend(
                (0..self.nodes.len()).filter_map(|at| self.nodes.describe_replica(&self.queue, at, group)),
            );
        }
        lines.extend(self.directory.active_moves().map(|it| {
            format!("  move {} from {} to {}: {:?}", it.plan.id, it.plan.source, it.plan.target, it.stage)
        }));
        lines.join("\n")
    }
}
