//! Verification of a stored ledger against the validators' seals.

use super::{Failures, Ledgers, Report};
use crate::error::NodeError;
use crate::home::Home;
use crate::log_keys::{LOG_EPOCH, read_log};
use serde::{Deserialize, Serialize};
use witan_ledger::snapshot::{PART_BYTES, Rules, SnapshotError, cut_state};
use witan_ledger::{Entry, Receipt, Store as _};
use witan_replica::host::pinned_heights;
use witan_storage::{LedgerSnapshot, Options, Storage, StorageError};
use witan_types::{GroupId, Header, Height, Key, SealedHeader, sha256};

/// The maximum number of damaged blocks reported for a group.
const MAX_DAMAGED_BLOCKS: usize = 10;
const REPLACE_LEDGER: &str = "Stop the node and check its disk. Then run `witan snapshot restore`, or move only data/ledger \
    away so that the node syncs from its peers. Keep data/consensus and signed/.";
const REBUILD_TREE: &str =
    "Stop the node and delete data/ledger/trees. The next start rebuilds it from the state.";

/// The result of verifying a node's data.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VerifyReport {
    /// Whether no damage was found.
    pub ok: bool,
    /// The groups that were examined.
    pub groups: Vec<VerifiedGroup>,
    /// The damage.
    pub damage: Vec<Damage>,
}

/// The examined part of a group's ledger.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VerifiedGroup {
    /// The group.
    pub group: GroupId,
    /// The oldest kept block.
    pub oldest_height: Height,
    /// The latest block, at which the state root was recomputed.
    pub height: Height,
    /// The latest sealed block.
    pub sealed_height: Height,
    /// The number of keys.
    pub keys: u64,
    /// The recomputed state root.
    pub state_root: String,
}

/// One finding.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Damage {
    /// The group, unless the damage affects the whole database.
    pub group: Option<GroupId>,
    /// The damaged data.
    pub what: String,
    /// The way to repair it.
    pub repair: String,
}

impl Damage {
    fn of(group: Option<GroupId>, error: &StorageError) -> Damage {
        let (what, repair) = match error {
            StorageError::Corrupt { path, reason, next_step } => {
                let is_log = path.components().any(|folder| folder.as_os_str() == "consensus");
                (format!("{}: {reason}", path.display()), if is_log { next_step } else { REPLACE_LEDGER })
            }
            other => (other.to_string(), REPLACE_LEDGER),
        };
        Damage { group, what, repair: repair.to_owned() }
    }
}

/// Verifies a stopped node's ledger, and that its consensus log can be read.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, or if the check itself fails. Damage is part of the report.
pub fn verify(home: &Home, report: Report<'_>) -> Result<VerifyReport, NodeError> {
    let check = || {
        let (ledgers, _lock) = Ledgers::open(home)?;
        let mut verified = ledgers.verify(report)?;
        drop(ledgers);
        if verified.ok && home.data_path().join("consensus").exists() {
            let storage = Storage::open(&home.data_path(), Options::default());
            let read = |storage: Storage| {
                let log = storage.consensus_log();
                verified.groups.iter().try_for_each(|it| {
                    read_log(&storage, it.group).and_then(|_| log.batches(it.group, LOG_EPOCH)).map(drop)
                })
            };
            let damage = storage.and_then(read).err().map(|error| Damage::of(None, &error));
            verified.ok = damage.is_none();
            verified.damage.extend(damage);
        }
        Ok(verified)
    };
    match check() {
        Err(NodeError::Storage(error @ StorageError::Corrupt { .. })) => {
            Ok(VerifyReport { damage: vec![Damage::of(None, &error)], ..VerifyReport::default() })
        }
        result => result,
    }
}

impl Ledgers {
    pub(crate) fn verify(&self, report: Report<'_>) -> Result<VerifyReport, NodeError> {
        let (failures, mut result) = (Failures::default(), VerifyReport::default());
        let db = failures.watch(&self.db);
        for group in db.groups()? {
            let (store, rules) = (db.ledger(group), self.rules(group)?);
            let (view, mut found) = (store.snapshot(), Vec::new());
            // State sync has begun to replace this group.
            if view.tip().is_none() {
                continue;
            }
            let verified = self
                .check_blocks(&view, &rules, &mut found, report)
                .and_then(|()| self.check_state(&view, &rules, &mut found, report))
                .map_err(|error| NodeError::Verify(error.to_string()))?;
            let damage = |what, repair: &str| Damage { group: Some(group), what, repair: repair.to_owned() };
            result.damage.extend(failures.take().iter().map(|error| Damage::of(Some(group), error)));
            result.damage.extend(found.into_iter().map(|what| damage(what, REPLACE_LEDGER)));
            let tree = store.verify_checkpoint().err();
            result.damage.extend(tree.map(|error| damage(Damage::of(None, &error).what, REBUILD_TREE)));
            result.groups.push(verified);
        }
        Ok(VerifyReport { ok: result.damage.is_empty(), ..result })
    }

    fn check_blocks(
        &self,
        view: &LedgerSnapshot<'_>,
        rules: &Rules,
        found: &mut Vec<String>,
        report: Report<'_>,
    ) -> Result<(), SnapshotError> {
        let (oldest, tip) = (view.oldest_receipts(), view.tip().unwrap_or(0));
        let is_pruned = |height| height < self.db.ledger(rules.group()).oldest_receipts();
        for height in pinned_heights(view, rules.group()).range(..oldest) {
            let sealed = view.block_header(*height).zip(view.seal(*height));
            if sealed.is_none_or(|(header, seal)| !is_sound(view, rules, &SealedHeader { header, seal })) {
                found.push(format!(
                    "the seal of block {height}, which the state refers to, is missing or invalid"
                ));
            }
        }
        for height in oldest..=tip {
            self.require_running()?;
            report(&format!("group {}: block {height} of {tip}", rules.group()));
            found.extend(
                check_block(view, rules, height, &is_pruned)
                    .err()
                    .map(|what| format!("block {height}: {what}")),
            );
            if found.len() >= MAX_DAMAGED_BLOCKS {
                found.push(format!("the blocks above {height} were not examined"));
                break;
            }
        }
        Ok(())
    }

    /// Recomputes the state root, and compares the state with the history index that reads go through.
    fn check_state(
        &self,
        view: &LedgerSnapshot<'_>,
        rules: &Rules,
        found: &mut Vec<String>,
        report: Report<'_>,
    ) -> Result<VerifiedGroup, SnapshotError> {
        let (group, height, mut difference) = (rules.group(), view.tip().unwrap_or(0), [0_u8; 32]);
        // Each pair that occurs on both sides cancels out.
        let mut toggle = |key: &Key, entry: &Entry| {
            let hash = sha256(&[entry.hash().as_bytes(), &key.0]);
            difference.iter_mut().zip(hash.0).for_each(|(sum, byte)| *sum ^= byte);
        };
        let (spill, mut progress) = (self.scratch(self.db.dir())?, self.progress(group, report));
        let outline =
            cut_state((view, height), rules, spill, PART_BYTES, &mut progress, &mut |_, entries| {
                entries
                    .iter()
                    .filter(|(key, _)| !key.is_reserved())
                    .for_each(|(key, entry)| toggle(key, entry));
                Ok(())
            });
        let outline = match outline {
            Err(SnapshotError::Missing(..)) => Default::default(),
            outline => outline?,
        };
        report(&format!("group {group}: reading the history index"));
        view.visit_indexed(|key, entry| toggle(&key, &entry));
        let root = outline.root();
        if view.outcome(height).is_none_or(|outcome| outcome.state_root != root) {
            found.push(format!("the state does not hash to the state root of block {height}"));
        } else if difference != [0; 32] {
            found.push("the history index disagrees with the state".to_owned());
        }
        let (oldest_height, sealed_height, keys) = (view.floor(), view.sealed_tip(), outline.keys());
        Ok(VerifiedGroup { group, oldest_height, height, sealed_height, keys, state_root: root.to_string() })
    }
}

/// Checks everything that is stored for one height. The error names the first damaged item.
fn check_block(
    view: &LedgerSnapshot<'_>,
    rules: &Rules,
    height: Height,
    is_pruned: &dyn Fn(Height) -> bool,
) -> Result<(), &'static str> {
    let require = |holds: bool, what| if holds { Ok(()) } else { Err(what) };
    let header: Header = view.block_header(height).ok_or("its header is missing")?;
    let mut outcome = view.outcome(height);
    if (1..=view.sealed_tip()).contains(&height) {
        let sealed =
            SealedHeader { header: header.clone(), seal: view.seal(height).ok_or("its seal is missing")? };
        require(is_sound(view, rules, &sealed), "its seal is invalid")?;
        require(
            *outcome.get_or_insert(sealed.seal.outcome.clone()) == sealed.seal.outcome,
            "its result differs from its seal",
        )?;
    }
    let outcome = outcome
        .filter(|outcome| outcome.block_id == header.id())
        .ok_or("its result is missing or another block's")?;
    if height >= view.floor() {
        let block = view.block(height).filter(|_| view.outcome(height).is_some()).ok_or("it is missing")?;
        require(
            block.header == header && (height == 0 || block.is_whole()),
            "its contents do not match its header",
        )?;
        view.visit_block_changes(height, &mut |_, _| {});
    }
    let receipts = view.receipts(height);
    require(Receipt::root_of(&receipts) == outcome.receipts_root, "its receipts do not match its result")?;
    let is_indexed =
        |receipt: &Receipt| view.find_transaction(&receipt.id).is_some_and(|(at, _)| at == height);
    // Compaction drops the index entries of blocks that were pruned meanwhile, even from an older view.
    require(
        receipts.iter().all(is_indexed) || is_pruned(height),
        "the transaction index lacks one of its receipts",
    )
}

/// Whether a seal is valid. A shard may be in an epoch that the root group's ledger has not reached, which is no damage.
fn is_sound(view: &LedgerSnapshot<'_>, rules: &Rules, sealed: &SealedHeader) -> bool {
    let verify =
        if sealed.header.height < view.sealed_tip() { Rules::verify_ancestor } else { Rules::verify_seal };
    match verify(rules, sealed) {
        Err(SnapshotError::UnknownEpoch(_)) => rules.group() != GroupId::ROOT && sealed.is_consistent(),
        verdict => verdict.is_ok(),
    }
}
