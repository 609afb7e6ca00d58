//! The epoch numbers under which a group's entries are stored in the consensus log.

/// The epoch under which a group's consensus records, batches and signing marker are stored. Record numbers ascend across
/// epochs, so the first epoch's keys serve for all.
pub(crate) const LOG_EPOCH: witan_types::Epoch = witan_types::Epoch(1);
/// The epoch and record number under which the head of a group's consensus log is stored. No real epoch is 0.
pub(crate) const LOG_HEAD: (witan_types::Epoch, u64) = (witan_types::Epoch(0), 1);
