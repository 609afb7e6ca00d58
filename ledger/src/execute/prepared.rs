//! A prepared part, as reads and exports complete it when its commit has yet to reach the participant.

use super::overlay::Overlay;
use crate::model::effects::Effects;
use crate::model::value::{FailureReason, Version};
use std::sync::Arc;
use witan_types::{Key, Transaction};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct PreparedPart {
    pub(crate) transaction: Transaction,
    pub(crate) effects: Arc<Effects>,
}

impl PreparedPart {
    /// Makes its writes to one key. TTLs count from `now_ms`.
    pub(crate) fn apply(
        &self,
        overlay: &mut Overlay<'_>,
        (key, version): (&Key, Version),
        now_ms: u64,
    ) -> Result<(), FailureReason> {
        let version_of = |written: &Key| (written == key).then_some(version);
        // No plain op writes a contract's keys, so the order of the two does not matter.
        overlay.write_bytes(self.effects.writes().filter(|(written, _)| written == key), version);
        self.transaction
            .ops
            .iter()
            .try_for_each(|op| overlay.write(&self.transaction, op, now_ms, &version_of))
    }
}
