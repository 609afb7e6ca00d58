//! The table of methods for who runs the node. They are served on a Unix socket alone, never on the public port.

use super::{IdText, Method, MethodDescription, PLAIN, SchemaGenerator, Value, request, view};
use witan_types::NodeId;

methods! {
    /// Returns the OpenRPC document that describes every method of this socket.
    "rpc.discover" Discover {} -> Value, "The OpenRPC document.", {};

    /// Connects to a node and stays connected until this node restarts. To make it permanent, add it to p2p.peers.
    "admin_addPeer" AddPeer {
        /// The node: `0x<node id>@host:port`.
        peer "peer": String,
    } -> view::PeerChange, "nodeId.", {"peer": "0x0000000000000000000000000000000000000000000000000000000000000001@192.0.2.1:27000"};

    /// Stops dialing a node and closes its connections. That node may still reconnect.
    "admin_removePeer" RemovePeer {
        /// The node's id.
        node_id "nodeId": IdText<NodeId>,
    } -> view::PeerChange, "nodeId.", {"nodeId": "0x0000000000000000000000000000000000000000000000000000000000000001"};

    /// Sets the log filter until the node restarts.
    "admin_setLogFilter" SetLogFilter {
        /// Comma-separated directives, such as "witan=debug,witan_node=trace,libp2p=warn".
        filter "filter": String,
    } -> view::LogFilter, "filter: the active filter.", {"filter": "witan=debug"};

    /// Loads the named tokens from tokens.json now. The node also does so every second.
    "admin_reloadTokens" ReloadTokens {} -> Value, "tokens: the names of the tokens in force.", {};

    /// Stops sending votes, proposals and seal shares. The node still follows the chain, stores blocks and serves
    /// requests.
    "admin_pauseVoting" PauseVoting {} -> view::Voting, "paused: true.", {};

    /// Resumes participation in consensus.
    "admin_resumeVoting" ResumeVoting {} -> view::Voting, "paused: false.", {};

    /// Asks for this validator's vote back in every group where it has lost its signing records. It changes nothing
    /// in other groups, so it can be repeated.
    "admin_rejoin" Rejoin {} -> Value, "The result of chain_getMembership.", {};

    /// Writes a snapshot of all hosted groups to data/latest.snapshot in the node's home, replacing an earlier one.
    "admin_snapshot" MakeSnapshot {} -> Value, "path, bytes, chain, consistent, and groups (each with group, height, timeMs, stateRoot and keys).", {};

    /// Writes a snapshot of all hosted groups to a file. An existing file is replaced only if it is a snapshot.
    "admin_snapshotTo" SnapshotTo {
        /// The absolute path of the file, on the node's machine.
        path "path": String,
    } -> Value, "The same as admin_snapshot.", {"path": "/var/backups/witan.snapshot"};

    /// Writes the first sealed blocks of a range, about 16 MiB of them, to a new file for `witan export`.
    "admin_blocksTo" BlocksTo {
        /// The group.
        group "group": witan_types::GroupId,
        /// The first height.
        first "first": u64,
        /// The highest height wanted.
        last "last": u64,
        /// The absolute path of the file, on the node's machine.
        path "path": String,
    } -> Value, "last: the last height in the file, or null if there is no such block and no file was written.", {"group": 1, "first": 1, "last": 1000, "path": "/var/backups/witan.blocks"};

    /// Measures the data directory by kind of data and group.
    "admin_dbStats" DbStats {} -> Value, "groups (each with group, oldestHeight, height and bytes by kind), ledgerOverheadBytes, consensusLogBytes, replacedBytes, otherBytes and totalBytes.", {};

    /// Verifies every kept block, seal and receipt, and recomputes the state roots.
    "admin_dbVerify" DbVerify {} -> Value, "ok, groups, and damage (each with group, what and repair).", {};

    /// Prunes the ledger to the configured storage.keep_blocks and storage.keep_for, and returns when the disk space is free.
    "admin_prune" Prune {} -> Value, "groups (each with group, oldestHeight and prunedBlocks), bytesBefore and bytesAfter.", {};

    /// Prunes the ledger once to a number of blocks, whatever the configuration, and returns when the disk space is free.
    "admin_pruneBlocks" PruneBlocks {
        /// The number of sealed blocks to keep in each group. More are kept if the node needs them.
        keep_blocks "keepBlocks": u64,
    } -> Value, "The same as admin_prune.", {"keepBlocks": 100_000};

    /// Shuts the node down gracefully, like SIGTERM.
    "admin_shutdown" Shutdown {} -> view::Stopping, "stopping: true.", {};

    /// Returns diagnostics without secrets: version, health, status, consensus, peers, mempools and the configuration.
    "admin_debugBundle" DebugBundle {} -> Value, "version, health, status, consensus, peers, mempools and configuration.", {};
}
