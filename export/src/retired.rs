//! The end of a retired shard's chain, which no state records.
//!
//! The root group tells a shard to leave once it has given up all its slots, so no transaction ends in the block that carries
//! this message or in a later one. `retired.json` repeats that block's height for readers that cannot decode blocks.

use crate::coverage::Coverage;
use crate::error::ExportError;
use crate::manifest::{RETIRED, read_json};
use std::collections::BTreeMap;
use std::num::NonZero;
use std::path::Path;
use witan_ledger::Directory;
use witan_ledger::export::Segment;
use witan_ledger::shards::ShardMessage;
use witan_ledger::two_phase::Message;
use witan_types::{Envelope, GroupId, Height, Wire as _};

const MAX_FILE_BYTES: u64 = 1024 * 1024;

/// The first block of a segment that tells its shard to leave.
pub(crate) fn end_in(segment: &Segment, directory: &Directory) -> Option<Height> {
    let is_leave =
        |bytes: &[u8]| matches!(Message::decode(bytes), Ok(Message::Shard(ShardMessage::Leave(_))));
    // A recovery of the root group may undo a drain.
    let dismisses = |envelope: &Envelope| {
        envelope.source() == GroupId::ROOT
            && !directory.is_dropped(&envelope.seal.outcome)
            && envelope.contents.messages.iter().any(|bytes| is_leave(bytes))
    };
    let mut blocks = segment.blocks().map(|(sealed, _)| &sealed.block);
    blocks.find(|block| block.payload.envelopes.iter().any(dismisses)).map(|block| block.header.height)
}

/// Rejects a height in `retired.json` from which a reader would derive the wrong coverage. The file, a shard or its height may
/// be absent, because release 0.1.1 appends blocks without updating it.
pub(crate) fn check_file(folder: &Path, coverage: &[Coverage]) -> Result<(), ExportError> {
    let path = folder.join(RETIRED);
    if !path.exists() {
        return Ok(());
    }
    let claimed: BTreeMap<u32, Option<NonZero<Height>>> =
        serde_json::from_str(&read_json(&path, MAX_FILE_BYTES)?).map_err(|error| {
            ExportError::file(&path, format!("it does not map shards to heights: {error}"))
        })?;
    let misleads = |it: &Coverage| {
        let end = claimed.get(&it.group.0).copied().flatten();
        end.is_some_and(|end| it.has_all_up_to(end.get()) != it.complete)
    };
    match coverage.iter().find(|it| it.retired && misleads(it)) {
        Some(shard) => Err(ExportError::file(&path, format!("it differs from the sealed data: {shard}"))),
        None => Ok(()),
    }
}
