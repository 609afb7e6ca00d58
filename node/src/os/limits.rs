//! The system's limit on this process's open files and connections.

use crate::config::Config;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use witan_storage::MAX_OPEN_TABLES;

/// Files that are neither tables of the storage nor connections: write-ahead logs, what is being merged, and the like.
const OTHER_FILES: u64 = 128;

/// Takes as many open files as the system gives, and says how many connections of users fit then: so that these never keep the ledger
/// from opening a file.
pub(crate) fn connections_of_users(config: &Config) -> u32 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum });
    let files = if raised.is_ok() { maximum } else { current };
    let (wanted, validators) = (config.rpc.max_connections, config.p2p.max_inbound);
    let fitting = fitting(files, validators, wanted);
    if fitting < wanted {
        tracing::warn!(
            "this process may open {} files, so it serves {fitting} connections of users and not rpc.max_connections, {wanted}: raise \
             the limit (`ulimit -n`, or LimitNOFILE= of a systemd unit)",
            files.unwrap_or(u64::MAX)
        );
    }
    fitting
}

/// With so many files, validators at both ends of a connection, and none fewer than one.
fn fitting(files: Option<u64>, validators: u32, wanted: u32) -> u32 {
    let taken = MAX_OPEN_TABLES + OTHER_FILES + 2 * u64::from(validators);
    let left = files.map_or(u64::MAX, |files| files.saturating_sub(taken));
    u32::try_from(left).unwrap_or(u32::MAX).clamp(1, wanted.max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_get_the_connections_that_files_and_validators_leave() {
        assert_eq!(fitting(None, 128, 512), 512);
        assert_eq!(fitting(Some(1 << 20), 128, 512), 512);
        assert_eq!(fitting(Some(1_024), 128, 512), 128);
        assert_eq!(fitting(Some(256), 128, 512), 1);
    }
}
