//! The process's file descriptor budget.

use crate::config::Config;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use witan_storage::MAX_OPEN_TABLES;

/// Descriptors reserved for files other than tables and connections, such as WALs and compaction outputs.
const OTHER_FILES: u64 = 128;

/// Raises the open file limit to its maximum and returns the number of RPC connections that fit, so that clients can
/// never exhaust the descriptors that storage needs.
pub(crate) fn max_client_connections(config: &Config) -> u32 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let files = if raised.is_ok() { maximum } else { current };
    let (wanted, validators) = (config.rpc.max_connections, config.p2p.max_inbound);
    let fitting = fitting(files, validators, wanted);
    if fitting < wanted {
        tracing::warn!(
            "the open file limit is {}, so the node accepts {fitting} client connections instead of \
             rpc.max_connections ({wanted}): raise the limit (`ulimit -n`, or LimitNOFILE= in a systemd \
             unit)",
            files.unwrap_or(u64::MAX)
        );
    }
    fitting
}

/// Returns the RPC connections that fit in `files`, at least one. Each validator may be connected in both directions.
fn fitting(files: Option<u64>, validators: u32, wanted: u32) -> u32 {
    let taken = MAX_OPEN_TABLES + OTHER_FILES + 2 * u64::from(validators);
    let left = files.map_or(u64::MAX, |files| files.saturating_sub(taken));
    u32::try_from(left).unwrap_or(u32::MAX).clamp(1, wanted.max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_connections_get_the_descriptors_left_by_files_and_validators() {
        assert_eq!(fitting(None, 128, 512), 512);
        assert_eq!(fitting(Some(1 << 20), 128, 512), 512);
        assert_eq!(fitting(Some(1_024), 128, 512), 128);
        assert_eq!(fitting(Some(256), 128, 512), 1);
    }
}
