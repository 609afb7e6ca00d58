//! Recording of list-append transactions, shared by the real workload and the simulator's.

use crate::history::MicroOperation;

/// Copies the lists that a transaction read into its read operations, in order.
pub fn fill_reads(operations: &mut [MicroOperation], lists: impl Iterator<Item = Vec<u64>>) {
    let reads = operations.iter_mut().filter_map(|operation| match operation {
        MicroOperation::Read { values, .. } => Some(values),
        MicroOperation::Append { .. } => None,
    });
    reads.zip(lists).for_each(|(values, list)| *values = Some(list));
}

/// Decodes a list item.
pub fn value_of(item: &[u8]) -> Option<u64> {
    item.try_into().ok().map(u64::from_le_bytes)
}
