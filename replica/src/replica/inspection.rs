//! The replica's side of an [`Inspection`].

use super::Replica;
use crate::faults::PlantedFault;
use crate::inspection::Inspection;
use witan_consensus::engine::Engine;
use witan_consensus::marks;
use witan_ledger::Store;
use witan_ledger::reads::ShardState;

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    pub(super) fn inspection(&self) -> Option<Inspection<'_>> {
        let (pipeline, cx) = (&self.pipeline, self.pipeline.context());
        if pipeline.abandoned().is_some() {
            return None;
        }
        let (members, tip, sealed) = (&cx.members, cx.ledger.tip(), pipeline.sealed());
        let reached = marks::reached(members.entry().engine, members.instance().epoch, tip);
        // A paused member is silent in consensus, and a recovery has voided the log of an outdated one.
        let engine = self.engine.as_ref().filter(|_| !pipeline.is_paused() && !pipeline.has_outdated_log());
        let mut mark = engine.and_then(|engine| engine.get().mark());
        let is_sealing = tip.height > sealed || (members.is_bft() && mark > Some(reached));
        let mut quorum = members.deciding_quorum();
        let leads = || engine.is_some_and(|it| it.get().status().leader == members.own_index());
        if cx.mutant.is(PlantedFault::MarksAreExecuted) {
            mark = mark.map(|_| reached);
        } else if cx.mutant.is(PlantedFault::PollNeedsFewMarks) {
            quorum = members.committee().max_doubted() + 1;
        } else if cx.mutant.is(PlantedFault::PollTrustsLeader) && leads() {
            (mark, quorum) = (Some(reached), 1);
        }
        let is_open = !(pipeline.has_ended()
            || pipeline.is_halted()
            || pipeline.has_forked()
            || self.boundary.is_waiting_for_host);
        let (ledger, contenders) = (ShardState::of(&cx.ledger), pipeline.contenders());
        Some(Inspection {
            ledger,
            members,
            mark,
            reached,
            quorum,
            is_open,
            sealed,
            is_sealing,
            parameters: cx.ledger.parameters(),
            contenders,
            mutant: cx.mutant,
        })
    }
}
