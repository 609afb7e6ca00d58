//! The layout of a group's head and records in the consensus log.

use witan_replica::LogHead;
use witan_storage::{LogBatch, Storage, StorageError};
use witan_types::{Epoch, GroupId, Wire as _};

/// The epoch under which a group's consensus records, batches and signing marker are stored. Record numbers ascend across
/// epochs, so the first epoch's keys serve for all.
pub(crate) const LOG_EPOCH: Epoch = Epoch(1);
/// The epoch under which the head of a group's consensus log is stored. No real epoch is 0.
const HEAD_EPOCH: Epoch = Epoch(0);

/// A group's consensus log.
#[derive(Debug)]
pub(crate) struct StoredLog {
    pub(crate) head: Option<LogHead>,
    pub(crate) records: Vec<(u64, Vec<u8>)>,
}

/// Stores a head whole, and as the last record in the short form that release 0.1.1 reads, which permits a downgrade.
pub(crate) fn put_head(batch: &mut LogBatch, group: GroupId, head: &LogHead) {
    batch.append(group, HEAD_EPOCH, [(0, head.encode()), (1, head.encode_short())]);
}

/// Reads a group's log. Release 0.1.1 left the records of a lost log behind, with a gap after them, so they are skipped.
pub(crate) fn read_log(storage: &Storage, group: GroupId) -> Result<StoredLog, StorageError> {
    let log = storage.consensus_log();
    let forms = log.load(group, HEAD_EPOCH)?;
    // After a downgrade, only the short form is current.
    let current = forms.last().and_then(|(_, short)| forms.iter().find(|(_, form)| form.starts_with(short)));
    let head =
        current.map(|(_, bytes)| LogHead::decode(bytes)).transpose().map_err(|error| StorageError::Io {
            path: storage.dir().to_owned(),
            reason: format!("the head of the consensus log of group {group} is unreadable: {error}"),
        })?;
    let records = log.load_from(group, LOG_EPOCH, head.as_ref().map_or(0, |head| head.start))?;
    Ok(StoredLog { head, records })
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_storage::Options;

    /// A head as release 0.1.1 writes it during a rejoin.
    fn released_head(epoch: u64, start: u64) -> Vec<u8> {
        [&[7; 32][..], &[2], &epoch.to_le_bytes(), &start.to_le_bytes(), &[0]].concat()
    }

    #[test]
    fn logs_stay_readable_across_a_downgrade_and_an_old_rejoin() {
        let (dir, group) = (tempfile::tempdir().unwrap(), GroupId(1));
        let storage = Storage::open(dir.path(), Options::default()).unwrap();
        let (log, mut batch) = (storage.consensus_log(), LogBatch::new());
        let mut head = LogHead::decode(&released_head(9, 0)).unwrap();
        head.epoch = Epoch(2);
        put_head(&mut batch, group, &head);
        log.commit(batch).unwrap();
        assert_eq!(read_log(&storage, group).unwrap().head.unwrap().highest_epoch(), Epoch(9));
        assert_eq!(log.load(group, HEAD_EPOCH).unwrap().pop(), Some((1, released_head(2, 0))));

        let mut batch = LogBatch::new();
        batch.append(group, HEAD_EPOCH, [(1, released_head(3, 20))]);
        batch.append(group, LOG_EPOCH, [(4, vec![1]), (20, vec![2])]);
        log.commit(batch).unwrap();
        let StoredLog { head, records } = read_log(&storage, group).unwrap();
        assert_eq!((head.unwrap().epoch, records), (Epoch(3), vec![(20, vec![2])]));

        let mut batch = LogBatch::new();
        batch.append(group, LOG_EPOCH, [(22, vec![3])]);
        log.commit(batch).unwrap();
        assert!(read_log(&storage, group).unwrap_err().to_string().contains("skip from 20 to 22"));
    }
}
