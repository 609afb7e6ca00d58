//! The table of all methods: the one list that registration, the OpenRPC document and the client are made from.

use crate::any_json::AnyJson;
use crate::encoding::Encoding;
use crate::example;
use crate::method::{Method, MethodDescription, request};
use crate::parameter::{At, IdText, Order, TransactionDetail, TxInput, Wait};
use crate::transaction_json::schema::whole_or_draft;
use crate::view;
use schemars::SchemaGenerator;
use serde_json::{Map, Value};
use witan_types::{Account, GroupId, Height, TxId};

/// How long a submission waits, in milliseconds, if it does not say.
pub const DEFAULT_WAIT_MS: u64 = 10_000;
/// The longest a submission may wait, in milliseconds.
pub const MAX_WAIT_MS: u64 = 120_000;
/// Items on a page, if a request does not say.
pub const DEFAULT_PAGE: u32 = 100;
/// The most items on a page.
pub const MAX_PAGE: u32 = 1_000;
/// The most keys of one `state_getMany`.
pub const MAX_KEYS: usize = 128;

/// What most calls cost.
const PLAIN: u32 = 1;

macro_rules! cost {
    () => {
        PLAIN
    };
    ($cost:literal) => {
        $cost
    };
}
/// The furthest that `fault_set` sets a clock wrong, in milliseconds: a day.
pub const MAX_FAULT_OFFSET_MS: u64 = 86_400_000;
/// The longest that `fault_set` holds a sync or a message up, in milliseconds.
pub const MAX_FAULT_DELAY_MS: u64 = 60_000;
/// The longest that a fault lasts that ends by itself, in milliseconds: an hour.
pub const MAX_FAULT_MS: u64 = 3_600_000;
/// The most nodes that one fault names.
pub const MAX_FAULT_NODES: usize = 64;
/// The methods that exist only where genesis says `devnet`.
pub(crate) const DEVNET_ONLY: [&str; 3] = ["fault_set", "fault_list", "fault_clear"];

macro_rules! methods {
    ($(
        $(#[doc = $summary:literal])+
        $name:literal $request:ident {
            $( $(#[doc = $about:literal])+ $field:ident $wire:literal: $kind:ty $(as $schema:path)?, )*
        } -> $answer:ty, $answer_about:literal, $example:tt $(, costs $cost:literal)?;
    )*) => {
        $(
            request! {
                $(#[doc = $summary])+
                $name $request { $( $(#[doc = $about])+ $field $wire: $kind $(as $schema)?, )* }
                -> $answer, $answer_about, $example, cost!($($cost)?)
            }
        )*

        /// Every method, in the order of the table.
        pub fn describe_all(generator: &mut SchemaGenerator) -> Vec<MethodDescription> {
            vec![$(<$request as Method>::describe(generator)),*]
        }

        /// What a call of a method costs, in plain calls; an unknown one counts as plain.
        pub fn cost(name: &str) -> u32 {
            match name {
                $($name => cost!($($cost)?),)*
                _ => PLAIN,
            }
        }

        /// The name of every method, in the order of the table.
        pub const NAMES: &[&str] = &[$($name),*];

        /// Does something with every method of the table.
        macro_rules! for_every_method {
            ($do:ident) => { $( $do!($request); )* };
        }
        pub(crate) use for_every_method;
    };
}

pub mod admin;

request! {
    /// `state_scan` with the parameters of the first release. [`ScanEntries`] has all of them.
    "state_scan" ScanState {
        /// The prefix. An alternative to start and end.
        prefix "prefix": Option<String>,
        /// The first key.
        start "start": Option<String>,
        /// The end of the range, exclusive. Default: unbounded.
        end "end": Option<String>,
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page. It pins the height within a group.
        cursor "cursor": Option<String>,
        /// The block to read at. Default: latest. With a cursor, omit it or repeat the first page's value.
        at "at": Option<At>,
        /// The encoding of keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::ScanPage, "items, nextCursor, group, height and blockId.",
        {"prefix": "", "limit": 3, "encoding": "utf8"}, 20
}

request! {
    /// `state_scan` with the parameters of release 0.1.1. [`ScanEntries`] has all of them.
    "state_scan" ScanKeys {
        /// The prefix. An alternative to start and end.
        prefix "prefix": Option<String>,
        /// The first key.
        start "start": Option<String>,
        /// The end of the range, exclusive. Default: unbounded.
        end "end": Option<String>,
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page. It pins the height within a group.
        cursor "cursor": Option<String>,
        /// The block to read at. Default: latest. With a cursor, omit it or repeat the first page's value.
        at "at": Option<At>,
        /// The encoding of keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
        /// Whether to list each group's keys in descending order. Repeat it with a cursor.
        reverse "reverse": Option<bool>,
    } -> view::ScanPage, "items, nextCursor, group, height and blockId.",
        {"prefix": "", "limit": 3, "encoding": "utf8"}, 20
}

methods! {
    /// Returns the OpenRPC document that describes every method.
    "rpc.discover" Discover {} -> AnyJson, "The OpenRPC document, the same as /openrpc.json.",
        {}, costs 5;

    /// Returns the node's identity and readiness, and each group's height, roots and view.
    "node_status" GetNodeStatus {} -> view::NodeStatus, "The node's status.",
        {};

    /// Returns liveness and readiness, as reported by /livez and /readyz.
    "node_health" GetHealth {} -> view::Health, "live, ready, the reasons if not ready, and whether a validator is voting.",
        {};

    /// Diagnoses the node: reports its progress, or why it has stalled and how to fix that.
    "node_explain" Explain {} -> view::Explanation, "summary (a human-readable paragraph), progressing, ready, findings (reason, group, nodes, text, fix) and groups.",
        {}, costs 2;

    /// Returns the software version.
    "node_version" GetVersion {} -> view::VersionView, "The release version and the supported engines.",
        {};

    /// Returns the network's genesis and chain id.
    "chain_getGenesis" GetGenesis {} -> view::GenesisView, "chain, genesis, and each group's engine and fault model (faults).",
        {};

    /// Returns the on-chain configuration and the operators' pending approvals.
    "chain_getConfiguration" GetConfiguration {} -> view::ConfigurationView, "version, parameters, operators, approvals and actionApprovals (change, hash, operators), group, height and blockId.",
        {};

    /// Returns one block.
    "chain_getBlock" GetBlock {
        /// The group that the block belongs to.
        group "group": GroupId,
        /// The block to return. Default: latest.
        at "at": Option<At>,
        /// The level of transaction detail. Default: none.
        txs "txs": Option<TransactionDetail>,
        /// The encoding of keys and values in full transactions. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::BlockView, "The block.",
        {"group": 1, "at": "sealed", "txs": "full"}, costs 2;

    /// Lists the blocks of one group, without their transactions.
    "chain_listBlocks" ListBlocks {
        /// The group.
        group "group": GroupId,
        /// The first height. Default: the latest if descending, 0 if ascending. With a cursor, omit it or repeat the
        /// first page's value.
        from "from": Option<Height>,
        /// The sort order. Default: descending.
        order "order": Option<Order>,
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page.
        cursor "cursor": Option<String>,
    } -> view::BlockPage, "items and nextCursor.",
        {"group": 1, "limit": 3}, costs 20;

    /// Returns a block's seal: a quorum's signatures on its execution result.
    "chain_getSeal" GetSeal {
        /// The group.
        group "group": GroupId,
        /// The block's height.
        height "height": Height,
    } -> view::SealView, "The seal, including its wire format for offline verification.",
        {"group": 1, "height": 1};

    /// Returns a block's header and seal, with the root group's epoch changes, for offline verification.
    "chain_getLightBlock" GetLightBlock {
        /// The group.
        group "group": GroupId,
        /// A sealed block. Default, and the meaning of latest: the latest sealed block.
        at "at": Option<At>,
    } -> view::LightBlockView, "The header fields, the execution result, signers, encoded (header and seal) and epochs.",
        {"group": 1}, costs 2;

    /// Returns a group's committee and engine in an epoch, as recorded by the root group.
    "chain_getEpoch" GetEpoch {
        /// The group.
        group "group": GroupId,
        /// The epoch, starting at 1. Default: the latest.
        epoch "epoch": Option<Height>,
        /// Whether to include a proof for offline verification.
        prove "prove": Option<bool>,
    } -> view::EpochView, "chain, group, epoch, engine, faults, maxFaulty, quorum, members, closed, lastHeight, lastBlockId, hash, record, at (the root group's block), and proof if requested; otherwise retiredEpochs for the root group, and drained for a retired shard. endUnconfirmed marks a last block that a replaced recovery may have changed.",
        {"group": 1};

    /// Returns the steps that lead from an epoch of the root group to later ones. A verifier that is more than 128
    /// epochs behind follows them before it verifies an epoch proof.
    "chain_getEpochLinks" GetEpochLinks {
        /// The latest epoch of the root group that the verifier knows.
        from "from": Height,
    } -> view::EpochLinks, "links, and recovered if a recovery ends them.",
        {"from": 1}, costs 2;

    /// Returns the validators, each group's latest epoch, and the changes under way.
    "chain_getMembership" GetMembership {} -> view::MembershipView, "version, protocol, authority, validators, followers, groups, restrictedSigners, roster, nodeId, group, height and blockId.",
        {}, costs 2;

    /// Lists the accounts that are allowed to sign or have a quota.
    "chain_listSigners" ListSigners {
        /// The maximum number of accounts, up to 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page.
        cursor "cursor": Option<String>,
    } -> view::SignerPage, "restricted, items (account, allowed, perMinute) and nextCursor.",
        {"limit": 10}, costs 2;

    /// Lists the protected key prefixes, and the accounts that may write under each.
    "chain_listWriteRules" ListWriteRules {
        /// The encoding of the prefixes. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::WriteRuleList, "items (prefix, writers).",
        {"encoding": "utf8"}, costs 5;

    /// Submits a recovery of a root group that has lost its quorum. The certificate carries the operators' signatures, and
    /// the node passes it to its peers. `witan chain recover` makes it.
    "chain_recover" Recover {
        /// The encoded certificate, as 0x hex.
        certificate "certificate": String,
    } -> view::RecoveryAccepted, "epoch.",
        {"certificate": "0x00"}, costs 10;

    /// Fails with ABANDONED if a recovery has discarded a block before one of these positions, and otherwise adds their
    /// generations. The node need not host the groups or keep the blocks.
    "chain_checkPositions" CheckPositions {
        /// At most 1,000 positions.
        positions "positions": Vec<view::Bookmark>,
    } -> view::CheckedPositions, "positions.",
        {"positions": [{"group": 1, "height": 1}]}, costs 2;

    /// Completes an unsigned transaction, and returns the exact bytes to sign. A caller that signs them trusts this node
    /// to have encoded the transaction that it was given.
    "tx_prepare" PrepareTransaction {
        /// signer and ops. The other fields default to this chain, a random salt, no checks, and an expiry after the
        /// client libraries' lifetime: one minute with the default parameters.
        unsigned "unsigned": Map<String, Value> as whole_or_draft,
        /// The encoding of the transaction's keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::PreparedView, "signingBytes, txId, and the completed transaction as JSON (transaction) and as bytes (encoded).",
        {"unsigned": example::unsigned(), "encoding": "utf8"};

    /// Submits a signed transaction and waits until it reaches the requested stage. Resubmitting the same bytes returns
    /// the same status, including `expired` if it expired while waiting. An unknown transaction that is already past
    /// its expiry is rejected as `EXPIRED`.
    "tx_submit" SubmitTransaction {
        /// The signed bytes, or the JSON form with its signature.
        tx "tx": TxInput,
        /// The stage to wait for. Default: committed.
        wait "wait": Option<Wait>,
        /// The timeout in milliseconds, at most 120000. Default: 10000.
        timeout_ms "timeoutMs": Option<u64>,
        /// The encoding of keys and values in the request and the result. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::TxStatusView, "The transaction's status. A transaction that executed and failed is a result, not an error.",
        {"tx": example::signed(), "wait": "applied", "encoding": "utf8"};

    /// Submits several signed transactions without waiting, and returns a separate result for each.
    "tx_submitBatch" SubmitBatch {
        /// The transactions, up to the node's batch limit (100 by default).
        txs "txs": Vec<TxInput>,
        /// The encoding of keys and values in JSON transactions. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::BatchAnswer, "items: one per transaction, in order, each {txId, status} or {error}.",
        {"txs": [example::signed()], "encoding": "utf8"}, costs 20;

    /// Returns a transaction's status.
    "tx_get" GetTransaction {
        /// Its id.
        tx_id "txId": IdText<TxId>,
        /// The encoding of keys and values in its reads. Default: hex.
        encoding "encoding": Option<Encoding>,
        /// Whether to include a proof of its outcome in every group that it touches. The call fails if it is not yet
        /// finished and sealed.
        prove "prove": Option<bool>,
    } -> view::TxStatusView, "The transaction's status (unknown if this node has no record of it), and proof if requested.",
        {"txId": example::tx_id().to_string()};

    /// Lists finished transactions, newest first: all of them, or those that an account signed or was paid by. An account's
    /// list fails with NOT_FOUND at blocks that the node wrote without `storage.index_signers`.
    "tx_list" ListTransactions {
        /// The account, witan1... Default: all accounts.
        account "account": Option<IdText<Account>>,
        /// The group that decided them (the coordinator, for a cross-shard transaction). Default: all hosted groups,
        /// merged by block time.
        group "group": Option<GroupId>,
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page. It pins the latest block of each group. Without `group`, it lists the
        /// groups of the first page, even if shards have been added or drained since.
        cursor "cursor": Option<String>,
    } -> view::TransactionPage, "items (txId, status, reason, signer, group, height, index, timeMs, sealed, and with `account` its role: signer or recipient), nextCursor, and at: the latest block of each group that the list covers.",
        {"account": example::account().to_string(), "limit": 10}, costs 20;

    /// Predicts a transaction's outcome without submitting it, assuming that nothing else executes first. Each part
    /// runs on this node's latest state of its group; these states are not a consistent snapshot across groups.
    "tx_simulate" SimulateTransaction {
        /// The signed bytes, or the JSON form with its signature. The signature is verified.
        tx "tx": Option<TxInput>,
        /// Instead of tx: chain, signer, salt, expiresAtMs, checks and ops.
        unsigned "unsigned": Option<Map<String, Value>>,
        /// The encoding of keys and values in the request and the result. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::SimulationView, "txId, status (committed, failed, aborted, deferred or repeated), result, writes (key, value, type, group), locked (key, txId, group) for keys held by other transactions, and at.",
        {"unsigned": example::unsigned(), "encoding": "utf8"}, costs 5;

    /// Returns the value of a key. With a proof, latest waits for the latest block's seal, which follows immediately if
    /// a quorum is up; otherwise it reads the latest sealed block.
    "state_get" GetState {
        /// The key.
        key "key": String,
        /// The block to read at. Default: latest.
        at "at": Option<At>,
        /// Whether to include a proof for offline verification.
        prove "prove": Option<bool>,
        /// Whether to make a linearizable read, which a quorum confirms.
        strict "strict": Option<bool>,
        /// The encoding of the key and value. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::StateValue, "value (null if absent), type, version, group, height, blockId, and proof if requested.",
        {"key": "greeting", "encoding": "utf8", "prove": true};

    /// Returns the values of several keys, from one snapshot per group or, with strict, one snapshot across all groups.
    "state_getMany" GetManyStates {
        /// The keys, at most 128.
        keys "keys": Vec<String>,
        /// Whether to make one atomic, linearizable read of all keys, which a quorum of each shard confirms.
        strict "strict": Option<bool>,
        /// The block to read at. Default: latest.
        at "at": Option<At>,
        /// The encoding of keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::ManyValues, "items in the order of the keys, and at: the block read in each group. For a strict read, at has only the block of the first key's shard, and heights has all.",
        {"keys": ["greeting", "visits"], "encoding": "utf8"}, costs 5;

    /// Returns all keys and values of one slot, up to 4,096 keys and 1 MiB. The node scans the whole group to find
    /// them, one scan at a time, so the cost grows with the group's size.
    "state_getSlot" GetSlot {
        /// The slot, 0 to 4095. An alternative to key.
        slot "slot": Option<u32>,
        /// Any key in the slot.
        key "key": Option<String>,
        /// The block to read at. Default: latest.
        at "at": Option<At>,
        /// Whether to include a proof for offline verification, which also shows that no key is omitted.
        prove "prove": Option<bool>,
        /// The encoding of keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::SlotView, "slot, items, group, height, blockId, and proof if requested.",
        {"key": "greeting", "encoding": "utf8"}, costs 100;

    /// Lists keys and values by prefix, or from start (inclusive) to end (exclusive), in key order within each group
    /// or, with consistent, across all. A
    /// page may be short or empty if many keys were deleted: continue until nextCursor is null. If this node does not
    /// host the next group, the error names the nodes that do, and the cursor is valid there.
    "state_scan" ScanEntries {
        /// The prefix. An alternative to start and end.
        prefix "prefix": Option<String>,
        /// The first key.
        start "start": Option<String>,
        /// The end of the range, exclusive. Default: unbounded.
        end "end": Option<String>,
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page. It pins the height within a group.
        cursor "cursor": Option<String>,
        /// The block to read at. Default: latest. With a cursor, omit it or repeat the first page's value.
        at "at": Option<At>,
        /// The encoding of keys and values. Default: hex.
        encoding "encoding": Option<Encoding>,
        /// Whether to list the keys in descending order. Repeat it with a cursor.
        reverse "reverse": Option<bool>,
        /// Whether to read one fresh, atomic view of all shards, in global key order. The node must host them all. Repeat it with a cursor.
        consistent "consistent": Option<bool>,
    } -> view::ScanPage, "items, nextCursor, group, height and blockId. A consistent scan also has positions, from which state_subscribe continues without a gap.",
        {"prefix": "", "limit": 3, "encoding": "utf8"}, costs 20;

    /// Lists a key's versions, newest first: one for each block that changed it.
    "state_history" ListHistory {
        /// The key.
        key "key": String,
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page. It pins the latest block.
        cursor "cursor": Option<String>,
        /// The encoding of the key and values. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::HistoryPage, "items (value or null if deleted, type, version, height, blockId, timeMs), nextCursor, group, height and blockId.",
        {"key": "greeting", "encoding": "utf8"}, costs 20;

    /// Returns an account's balance.
    "state_account" GetAccount {
        /// The account, witan1...
        account "account": IdText<Account>,
        /// Whether to make a linearizable read, which a quorum confirms.
        strict "strict": Option<bool>,
        /// The block to read at. Default: latest.
        at "at": Option<At>,
    } -> view::AccountView, "account, balance, version, group, height and blockId.",
        {"account": example::account().to_string()};

    /// Returns a contract's code hash, admin and balance.
    "contract_get" GetContract {
        /// The contract, witan1...
        contract "contract": IdText<Account>,
        /// The block to read at. Default: latest.
        at "at": Option<At>,
    } -> view::ContractView, "contract, abi, codeHash, codeBytes, admin, version, balance, events, group, height and blockId.",
        {"contract": example::contract().to_string()}, costs 2;

    /// Runs a contract's method on the state of one block, without a transaction. The method must not write, pay or
    /// emit. The node must host the contract's shard, and the answer has no proof: submit a call for a provable one.
    "contract_query" QueryContract {
        /// The contract, witan1...
        contract "contract": IdText<Account>,
        /// The method.
        method "method": String,
        /// Its input, at most 64 KiB. Default: empty.
        input "input": Option<String>,
        /// The account that the contract sees as the signer, without authentication. Default: 32 zero bytes.
        signer "signer": Option<IdText<Account>>,
        /// The block to read at. Default: latest, with the node's clock as the time.
        at "at": Option<At>,
        /// The encoding of the input and output. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::QueryView, "output and fuelUsed, or failedCall (cause, code, message); group, height and blockId.",
        {"contract": example::contract().to_string(), "method": "count"}, costs 10;

    /// Returns the fuel and the withdrawal to declare in each contract op of a transaction. It runs only those ops, and
    /// ignores their declared fuel and withdrawals, and locks. Any node answers; it measures the contracts that it hosts.
    "contract_estimate" EstimateContracts {
        /// chain, signer, salt, expiresAtMs, checks and ops.
        unsigned "unsigned": Map<String, Value>,
        /// The encoding of the transaction's keys, values and inputs. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::EstimateView, "items: one per contract op, with op, fuel, and fuelUsed and withdraw or failedCall if it ran.",
        {"unsigned": example::unsigned_call(), "encoding": "utf8"}, costs 10;

    /// Lists the shards, and which of the 4,096 slots each owns.
    "shard_list" ListShards {} -> view::ShardList, "items: one per group.",
        {};

    /// Returns a key's slot and the group that owns it. Keys with the same {tag} share a slot.
    "shard_forKey" GetShard {
        /// The key.
        key "key": String,
        /// The encoding of the key. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::KeyShardView, "slot and group.",
        {"key": "greeting", "encoding": "utf8"};

    /// Lists the unfinished slot moves, the latest 20 finished ones, and the shards that are starting, draining or retired.
    "shard_listMoves" ListMoves {} -> view::MoveList, "mapVersion, items (id, source, target, slots, stage), shards, nextGroup and rebalancer.",
        {}, costs 2;

    /// Lists up to 1,000 blocks in which a hosted shard gained or lost slots. They order the changes of subscriptions to
    /// single shards.
    "shard_listHandoffs" ListHandoffs {
        /// The shard.
        group "group": GroupId,
        /// The lowest height. Default: 0.
        from "from": Option<Height>,
    } -> view::HandoffPage, "items (id, source, target, height, frozenAt), next and more.",
        {"group": 1}, costs 2;

    /// Returns a hosted shard's keys, bytes and recent load by slot. The load comes from the blocks of the last 30 seconds, or of
    /// a shorter time if these have more than 200,000 key accesses.
    "shard_getLoad" GetLoad {
        /// The shard.
        group "group": GroupId,
    } -> view::SlotLoad, "keys, bytes, load, windowMs and hotKeys.",
        {"group": 1}, costs 50;

    /// Lists the keys that undecided cross-shard transactions have locked in a group. A page may be short or empty if
    /// many transactions have finished: continue until nextCursor is null.
    "shard_locks" ListLocks {
        /// The group.
        group "group": GroupId,
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page.
        cursor "cursor": Option<String>,
        /// The encoding of keys. Default: hex.
        encoding "encoding": Option<Encoding>,
    } -> view::LockPage, "items (key, txId, mode: read, write or add, delta for an add, sinceHeight), grouped by transaction, and nextCursor.",
        {"group": 1}, costs 20;

    /// Lists a hosted shard's transactions that a forced recovery may have split between it and another shard. A page
    /// searches up to 128 blocks, newest first.
    "shard_listInDoubt" ListInDoubt {
        /// The hosted shard.
        group "group": GroupId,
        /// The other shard.
        other "other": GroupId,
        /// The `next` of the previous page.
        from "from": Option<Height>,
    } -> view::InDoubtPage, "prepared, applied, next and pruned.",
        {"group": 1, "other": 2}, costs 50;

    /// Returns the sizes and limits of this node's mempools.
    "mempool_status" GetMempool {
        /// One group. Default: all groups.
        group "group": Option<GroupId>,
    } -> view::MempoolStatus, "items: one per group.",
        {"group": 1};

    /// Returns this node's network identity, addresses and peer counts.
    "net_info" GetNetInfo {} -> view::NetInfo, "Identity, addresses and counts.",
        {};

    /// Lists the connected peers.
    "net_peers" GetPeers {} -> view::PeerList, "items: one per peer.",
        {};

    /// Returns a group's consensus status, as seen by this node.
    "consensus_status" GetConsensus {
        /// The group.
        group "group": GroupId,
    } -> view::ConsensusStatusView, "The view, leader and heights, and the validators that timed out in the view.",
        {"group": 1};

    /// Returns a group's validator set.
    "consensus_validators" GetValidators {
        /// The group.
        group "group": GroupId,
        /// The block to read at. Default: latest.
        at "at": Option<At>,
    } -> view::ValidatorSetView, "The members, the quorum, the number of faults tolerated, and the block at which they were read.",
        {"group": 1};

    /// Lists the equivocation evidence that this node has detected: pairs of conflicting signed messages, verifiable
    /// offline with the validator's key. Nodes do not exchange evidence.
    "consensus_evidence" ListEvidence {
        /// The page size, at most 1000. Default: 100.
        limit "limit": Option<u32>,
        /// The nextCursor of the previous page.
        cursor "cursor": Option<String>,
    } -> view::EvidencePage, "items (group, epoch, validator, name, key, conflict, first and second with message and signature, seenMs) and nextCursor.",
        {}, costs 5;

    /// Injects a fault on this node. Available only on a devnet.
    "fault_set" SetFault {
        /// The kind of fault.
        kind "kind": view::FaultKind,
        /// Clock: the offset in milliseconds, negative for a clock that is behind. At most one day.
        offset_ms "offsetMs": Option<i64>,
        /// Disk: the extra time per fsync. Proposals: the delay before sending. In milliseconds, at most 60000.
        delay_ms "delayMs": Option<u64>,
        /// Network: the names or ids of the nodes to block, at most 64.
        drop "drop": Option<Vec<String>>,
        /// Network: the direction to block. Default: both.
        direction "direction": Option<view::CutDirection>,
        /// The duration in milliseconds, at most one hour. Default: until cleared.
        for_ms "forMs": Option<u64>,
        /// Line: the names or ids of the destination nodes, at most 64. Default: all other validators.
        nodes "nodes": Option<Vec<String>>,
        /// Line: the impairments applied to this node's outgoing messages.
        line "line": Option<view::BadLine>,
        /// Byzantine: the behaviour, applied in every group that the node is a member of.
        behaviour "behaviour": Option<view::Lie>,
        /// Proposals: the affected group.
        group "group": Option<GroupId>,
        /// Channel: the sending group.
        from_group "fromGroup": Option<GroupId>,
        /// Channel: the receiving group.
        to_group "toGroup": Option<GroupId>,
    } -> view::FaultStaged, "id: the fault's id, for fault_clear.",
        {"kind": "clock", "offsetMs": 5, "forMs": 1};

    /// Lists the active injected faults on this node. Available only on a devnet.
    "fault_list" ListFaults {} -> view::FaultList, "items (id, kind, the parameters of its kind, endsInMs), oldest first.",
        {};

    /// Clears one injected fault on this node, or all of them. Available only on a devnet.
    "fault_clear" ClearFaults {
        /// The fault's id. Default: all faults.
        id "id": Option<u64>,
    } -> view::FaultsCleared, "cleared: the ids of the cleared faults.",
        {};
}
