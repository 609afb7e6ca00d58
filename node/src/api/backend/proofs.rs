//! Proofs of slots, transaction outcomes, light blocks and epochs.
//!
//! Slot and record proofs are verified against the seal before they are returned.

use super::errors::{reopening, unconfirmed};
use super::ledgers::Ledgers;
use super::tracker::{Executed, Tracker};
use super::views::{has_expired, scan_item};
use crate::api::epoch_view::epoch_view;
use crate::remote::message::{Answer, RESPONSE_BYTES};
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use witan_ledger::configuration::reading as configuration;
use witan_ledger::records::Record;
use witan_ledger::records::reading::{self};
use witan_ledger::{
    Directory, Entry, EpochLink, EpochRecord, MAX_LINKS, MAX_SLOT_BYTES, MAX_SLOT_ENTRIES, Participant,
    PortableEpoch, PortableOutcome, PortablePart, PortableReceipt, PortableSlotProof, PortableStateProof,
    Receipt, SlotEntry, StateProof, Store as _, slot_of,
};
use witan_rpc::parameter::At;
use witan_rpc::view::{
    EPOCH_PROOF_FORMAT, EpochLinks, EpochView, HexBytes, LightBlockView, OUTCOME_PROOF_FORMAT, ProofView,
    ReadPoint, RetiredEpochs, SLOT_PROOF_FORMAT, SlotView, TransactionState, TxStatusView,
};
use witan_rpc::{NotReady, RpcError};
use witan_storage::LedgerStore;
use witan_types::codec::encode;
use witan_types::{
    Epoch, GroupId, Height, Key, SealedHeader, SignedTransaction, TxId, Wire as _, merkle_list,
};

/// Limits the process to one slot scan at a time, because a scan may read all keys of a group.
static WALKS: Semaphore = Semaphore::const_new(1);
/// The timeout for waiting behind other slot scans.
const WALK_AFTER: Duration = Duration::from_secs(20);
/// The timeout of a slot scan.
const WALK_TIMEOUT: Duration = Duration::from_secs(60);
/// The number of history entries scanned between deadline checks, including those of deleted or later keys.
const WALK_STEPS: usize = 4_096;
/// The timeout for sealing the block that last wrote the record to be proved.
const SEAL_TIMEOUT: Duration = Duration::from_secs(3);
/// The number of blocks below a receipt that are searched for the transaction's body.
const MAX_SEARCHED: u64 = 4_096;

/// The entry under a reserved key, with its proof against a sealed state.
struct ProvedRecord {
    header: SealedHeader,
    entry: Entry,
    proof: StateProof,
}

/// The reason a slot scan was aborted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Walked {
    TooMuch,
    TooLong,
}

fn not_yet(detail: String) -> RpcError {
    RpcError::NotReady { reason: NotReady::Unproved, detail }
}

fn disagree(what: &str) -> RpcError {
    RpcError::internal(format!("the proof of {what} does not match the sealed root"))
}

/// Builds proofs of blocks, epochs, transactions and state.
#[derive(Debug)]
pub(crate) struct Prover {
    pub(super) ledgers: Arc<Ledgers>,
    pub(super) tracker: Arc<Tracker>,
}

impl Prover {
    fn sealed_header(&self, group: GroupId, height: Height) -> Result<SealedHeader, RpcError> {
        let found = self.ledgers.read(group, |store| Ok(store.header(height).zip(store.seal(height))))?;
        let (header, seal) = found.ok_or_else(|| {
            self.ledgers.pruned_or(
                group,
                height,
                RpcError::not_found(format!("seal of block {height} of group {group}")),
            )
        })?;
        self.ledgers.require_provable(&header)?;
        Ok(SealedHeader { header, seal })
    }

    /// Resolves `at` to a sealed block, as proofs require.
    fn sealed_point(&self, group: GroupId, at: At) -> Result<ReadPoint, RpcError> {
        let point = self.ledgers.stored_point(group, if at == At::Latest { At::Sealed } else { at })?;
        let sealed = self.ledgers.tips(group)?.sealed;
        if point.height > sealed || sealed == 0 {
            return Err(RpcError::FutureHeight { height: sealed });
        }
        Ok(point)
    }

    pub(crate) fn read_light_block(&self, group: GroupId, at: At) -> Result<LightBlockView, RpcError> {
        // A shard that is catching up has no latest block.
        self.ledgers.point(group, at)?;
        let point = self.sealed_point(group, at)?;
        let sealed = self.sealed_header(group, point.height)?;
        let links = self.root_links()?;
        Ok(LightBlockView::new(&sealed, links.iter().map(EpochLink::encode).collect()))
    }

    /// Returns the latest links between consecutive epochs of the root group: at most [`MAX_LINKS`], and none from before
    /// a recovery.
    fn root_links(&self) -> Result<Vec<EpochLink>, RpcError> {
        let directory = self.ledgers.directory();
        let oldest =
            directory.epochs(GroupId::ROOT).rev().nth(MAX_LINKS).map_or(Epoch(1), |record| record.epoch);
        let recovered =
            directory.recoveries(GroupId::ROOT, oldest).last().map(|it| it.certificate.recovery.epoch);
        Ok(self.links_from(recovered.unwrap_or(oldest))?.0)
    }

    /// Returns at most [`MAX_LINKS`] links from an epoch of the root group, and the recovered epoch at which they end.
    fn links_from(&self, from: Epoch) -> Result<(Vec<EpochLink>, Option<Epoch>), RpcError> {
        let (directory, sealed) =
            (self.ledgers.directory(), self.ledgers.read(GroupId::ROOT, |root| Ok(root.sealed_tip()))?);
        root_links(&directory, from, sealed, |height| self.sealed_header(GroupId::ROOT, height))
    }

    pub(crate) fn read_epoch_links(&self, from: Epoch) -> Result<EpochLinks, RpcError> {
        self.ledgers.read(GroupId::ROOT, |_| {
            let (links, recovered) = self.links_from(from)?;
            let links = links.iter().map(|link| HexBytes(link.encode())).collect();
            let imposed = recovered.and_then(|epoch| self.ledgers.directory().imposed(GroupId::ROOT, epoch));
            let base =
                imposed.as_ref().and_then(|it| self.sealed_header(GroupId::ROOT, it.recovery().height).ok());
            let (recovery, recovery_base) =
                (imposed.map(|it| HexBytes(it.encode())), base.map(|it| HexBytes(it.encode())));
            Ok(EpochLinks { links, recovered, recovery, recovery_base })
        })
    }

    pub(crate) async fn read_epoch(
        &self,
        group: GroupId,
        epoch: Option<Epoch>,
        prove: bool,
    ) -> Result<EpochView, RpcError> {
        let missing = || match epoch {
            Some(epoch) => RpcError::not_found(format!("epoch {epoch} of group {group}")),
            None => RpcError::not_found(format!("group {group}")),
        };
        if !prove {
            let mut view = self.ledgers.read(GroupId::ROOT, |store| {
                let at = self.ledgers.point(GroupId::ROOT, At::Latest)?;
                let found = match epoch {
                    Some(epoch) => configuration::epoch(store, group, epoch),
                    None => configuration::latest_epoch(store, &self.ledgers.directory(), group),
                };
                let record = found.ok_or_else(missing)?;
                let mut view = epoch_view(self.ledgers.chain, &record, at, None);
                let end = self.ledgers.epoch_end(&record);
                (view.last_height, view.last_block_id) = end.or(record.closed).unzip();
                view.end_unconfirmed = view.closed && end.is_none();
                view.drained = configuration::is_retired(store, group, view.at.height);
                Ok(view)
            })?;
            if group == GroupId::ROOT {
                let retired = || self.ledgers.read(GroupId::ROOT, |root| Ok(retired_before(root, &view)));
                view.retired_epochs = Some(self.ledgers.expensive.run(retired).await?);
            }
            return Ok(view);
        }
        let newest = self.ledgers.read(GroupId::ROOT, |root| {
            Ok(configuration::latest_epoch(root, &self.ledgers.directory(), group).map(|record| record.epoch))
        })?;
        let key = Record::Epoch(group, epoch.or(newest).ok_or_else(missing)?).key();
        let proved = self.prove_record(GroupId::ROOT, &key).await?.ok_or_else(missing)?;
        let record = configuration::epoch_of(&proved.entry).ok_or_else(missing)?;
        let ProvedRecord { header, entry, proof } = proved;
        let (height, block_id) = (header.header.height, header.header.id());
        let at = ReadPoint { group: GroupId::ROOT, height, block_id };
        let root_epoch = header.header.epoch;
        let links = self.ledgers.expensive.run(|| self.root_links()).await?;
        let links = links.into_iter().filter(|link| link.record.epoch <= root_epoch).collect();
        let record_proof = PortableStateProof { header, key, entry: Some(entry), proof };
        let portable = PortableEpoch { links, record: record_proof };
        let view = epoch_view(
            self.ledgers.chain,
            &record,
            at,
            Some(ProofView::of(EPOCH_PROOF_FORMAT, portable.encode())),
        );
        // Released verifiers reject unknown fields, so only a record that is known to be wrong gets the flag.
        let end_unconfirmed = self.ledgers.epoch_end(&record).is_some_and(|end| Some(end) != record.closed);
        Ok(EpochView { end_unconfirmed, ..view })
    }

    /// Proves the current entry under a reserved key; `None` if there is none. Reserved keys have no history, so this
    /// waits for the seal of the block that wrote the entry.
    async fn prove_record(&self, group: GroupId, key: &Key) -> Result<Option<ProvedRecord>, RpcError> {
        let before = self.ledgers.stores.verdicts();
        // Read the sealed tip first: if the entry read next is no newer, it was also current at that height.
        let (sealed, entry) = self.ledgers.read(group, |store| Ok((store.sealed_tip(), store.entry(key))))?;
        let Some(entry) = entry else { return Ok(None) };
        let height = entry.version.height().max(sealed);
        self.ledgers.is_sealed_by(group, height, tokio::time::Instant::now() + SEAL_TIMEOUT).await?;
        self.ledgers.stores.require_open_since(&before, group)?;
        if height == 0 || self.ledgers.tips(group)?.sealed < height {
            return Err(not_yet(format!("block {height} of group {group} is not sealed yet")));
        }
        let header = self.sealed_header(group, height)?;
        let Some(proof) = self.ledgers.view(group)?.proofs.prove(height, key) else {
            // After a restart, proofs are available only for states from then on.
            return Err(not_yet(format!("no provable state of group {group} is sealed yet")));
        };
        if !proof.verify(&header.seal.outcome.state_root, key, Some(entry.hash())) {
            return Err(disagree("a record"));
        }
        Ok(Some(ProvedRecord { header, entry, proof }))
    }

    /// Returns a transaction's status with a proof of its outcome in all participating groups.
    pub(crate) async fn prove_transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        let status = self.tracker.read_transaction(id).await?;
        if status.witness.is_some() {
            return Err(not_yet(format!(
                "transaction {id} is decided, but a proof needs its coordinator's receipt"
            )));
        }
        match status.status {
            TransactionState::Unknown => return Err(RpcError::not_found(format!("transaction {id}"))),
            TransactionState::Expired => {
                return Err(RpcError::not_found(format!(
                    "proof of transaction {id} (it expired before it was executed, which can't be proved)"
                )));
            }
            TransactionState::Accepted | TransactionState::Pending => {
                let how = status.status.name();
                return Err(not_yet(format!("transaction {id} is {how}, and no block has decided it yet")));
            }
            TransactionState::Committed | TransactionState::Failed | TransactionState::Aborted => {}
        }
        let Some(Executed { group, height, receipt, .. }) = self.tracker.find(&id) else {
            let group = status.group.ok_or_else(|| RpcError::not_found(format!("transaction {id}")))?;
            // A hosted ledger was closed since the lookup.
            return self.ledgers.require_readable(group).and(Err(reopening()));
        };
        let participants = receipt.participants.clone();
        let proved = self.ledgers.expensive.run(|| Ok(self.prove_receipt(group, height, receipt))).await?;
        let Some(proved) = proved else {
            return Err(not_yet(format!("block {height} of group {group} is not sealed yet")));
        };
        self.ledgers.require_provable(&proved.header.header)?;
        let mut parts = Vec::with_capacity(participants.len());
        for participant in &participants {
            parts.push(self.prove_part(group, participant).await?);
        }
        let transaction = self.find_bytes(group, id, height).await?;
        let bytes = PortableOutcome { transaction, receipt: proved, parts }.encode();
        // Refresh the status, since every participant has applied the decision by now. The heights at which they did
        // are not proved, so omit them.
        let mut status = self.tracker.executed(&id).ok_or_else(reopening)?;
        for phase in status.phases.iter_mut().skip(1) {
            phase.height = None;
        }
        Ok(TxStatusView { proof: Some(ProofView::of(OUTCOME_PROOF_FORMAT, bytes)), ..status })
    }

    /// Proves that a participant has consumed the coordinator's decision.
    async fn prove_part(
        &self,
        coordinator: GroupId,
        participant: &Participant,
    ) -> Result<PortablePart, RpcError> {
        let group = participant.group;
        let unheard =
            || not_yet(format!("group {group} has not executed the decision of group {coordinator} yet"));
        let proved = self.prove_record(group, &Record::Incoming(coordinator).key()).await?;
        let ProvedRecord { header, entry, proof } = proved.ok_or_else(unheard)?;
        match reading::consumed(&entry) {
            Some(consumed) if consumed > participant.place => {
                Ok(PortablePart { header, cursor: entry, proof })
            }
            _ => Err(unheard()),
        }
    }

    /// Searches backward from the receipt's block for a transaction's body. A cross-shard transaction is decided some
    /// blocks after its inclusion.
    async fn find_bytes(
        &self,
        group: GroupId,
        id: TxId,
        height: Height,
    ) -> Result<Option<SignedTransaction>, RpcError> {
        let search = |store: &LedgerStore| {
            let heights = (height.saturating_sub(MAX_SEARCHED)..=height).rev();
            let mut blocks = heights.map_while(|height| store.block(height));
            blocks.find_map(|block| {
                block
                    .payload
                    .transactions()
                    .find(|known| known.id() == id)
                    .map(|known| SignedTransaction::clone(known))
            })
        };
        self.ledgers.expensive.run(|| self.ledgers.read(group, |store| Ok(search(store)))).await
    }

    /// Returns all entries of a slot, optionally with a proof.
    pub(crate) async fn read_slot(&self, slot: u16, at: At, prove: bool) -> Result<SlotView, RpcError> {
        let group = self.ledgers.server_of(slot);
        let (ledgers, before) = (Arc::clone(&self.ledgers), self.ledgers.stores.verdicts());
        if prove {
            self.ledgers.require_confirmed(group, at)?;
        }
        let point = self.ledgers.point(group, if prove && at == At::Latest { At::Sealed } else { at })?;
        let point = if prove { self.sealed_point(group, At::Height(point.height))? } else { point };
        let at = self.ledgers.require_held(point, slot, at).map(|()| point)?;
        // Prove before scanning, because the height may leave the proof window during the scan.
        let proofs = self.ledgers.view(group)?.proofs.clone();
        let count = proofs.keys_in(at.height, slot, MAX_SLOT_ENTRIES);
        if count.is_some_and(|count| count > MAX_SLOT_ENTRIES) {
            return Err(too_large(slot));
        }
        let path = match prove {
            false => None,
            true => {
                let pruned = RpcError::Pruned { oldest_height: proofs.oldest().unwrap_or(0).max(1) };
                let proof = proofs.prove_slot(at.height, slot).ok_or(pruned)?;
                crate::remote::require_serving(Some(proof.marker))?;
                Some((proof, self.sealed_header(group, at.height)?))
            }
        };
        let turn = tokio::time::timeout(WALK_AFTER, WALKS.acquire()).await;
        let Ok(Ok(turn)) = turn else { return Err(RpcError::RateLimited { retry_after_ms: 1_000 }) };
        let walked = tokio::task::spawn_blocking(move || {
            let found = ledgers
                .read(group, |store| Ok(walk(store, slot, at.height, count, Instant::now() + WALK_TIMEOUT)));
            drop(turn);
            found
        })
        .await;
        let entries = match walked.map_err(|error| RpcError::internal(error.to_string()))?? {
            Ok(entries) => entries,
            Err(Walked::TooMuch) => return Err(too_large(slot)),
            Err(Walked::TooLong) => return Err(too_long(slot)),
        };
        let items = self.ledgers.read(group, |store| {
            let live = entries.iter().filter(|it| !has_expired(store, &it.entry, at.height));
            Ok(live.map(|it| scan_item(&it.key, Some(&it.entry))).collect())
        })?;
        self.ledgers.stores.require_open_since(&before, group)?;
        self.ledgers.require_retained(at.group, at.height)?;
        let proof = match path {
            None => None,
            Some((proof, header)) => {
                let portable = PortableSlotProof { header, slot, entries, proof };
                if portable.root() != Some(portable.header.seal.outcome.state_root) {
                    return Err(disagree("a slot"));
                }
                Some(ProofView::of(SLOT_PROOF_FORMAT, portable.encode()))
            }
        };
        Ok(SlotView { slot, items, at, proof, out_of_touch: false })
    }

    /// Returns the receipt with its proof; `None` until its block is sealed.
    pub(crate) fn prove_receipt(
        &self,
        group: GroupId,
        height: Height,
        receipt: Receipt,
    ) -> Option<PortableReceipt> {
        let (header, seal, receipts) = self.ledgers.stores.find(group, |store| {
            Some((store.header(height)?, store.seal(height)?, store.receipts(height)))
        })?;
        let hashes: Vec<_> = receipts.iter().map(Receipt::hash).collect();
        let place = receipts.iter().position(|other| other.id == receipt.id)?;
        let header = SealedHeader { header, seal };
        Some(PortableReceipt { header, proof: merkle_list::prove(&hashes, place)?, receipt })
    }

    /// Proves the longest prefix of `keys` that fits in one response.
    pub(crate) fn prove_state(
        &self,
        group: GroupId,
        keys: &[Key],
        at: Option<Height>,
        at_least: Height,
    ) -> Result<Answer, RpcError> {
        self.ledgers.read(group, |store| {
            if at.is_none() {
                self.ledgers.require_current(group)?;
                match self.ledgers.require_confirmed(group, At::Sealed) {
                    // Every release asks again after this answer, but not after `Busy`.
                    Err(error) if error == unconfirmed() => return Ok(Answer::Future(store.sealed_tip())),
                    verdict => verdict?,
                }
            }
            let wanted = at.unwrap_or(at_least);
            let tip = store.sealed_tip();
            let height = at.unwrap_or(tip);
            if tip < wanted || tip == 0 {
                return Ok(Answer::Future(tip));
            }
            let proofs = &self.ledgers.view(group)?.proofs;
            let pruned = Answer::Pruned(proofs.oldest().unwrap_or(0).max(1));
            let Some((header, seal)) = store.header(height).zip(store.seal(height)) else {
                return Ok(pruned);
            };
            let header = SealedHeader { header, seal };
            let (mut answer, mut bytes) = (Vec::new(), 0);
            for key in keys.iter().filter(|key| !key.is_reserved()) {
                let Some(proof) = proofs.prove(height, key) else { return Ok(pruned) };
                let entry = store.entry_at(key, height);
                let portable = PortableStateProof { header: header.clone(), key: key.clone(), entry, proof };
                bytes += encode(&portable).len();
                if !answer.is_empty() && bytes > RESPONSE_BYTES {
                    break;
                }
                answer.push(portable);
            }
            Ok(Answer::State(answer))
        })
    }
}

/// The shards' epochs that a checkpoint excludes. A past epoch serves to verify history, so it counts from its start.
fn retired_before(root: &LedgerStore, checkpoint: &EpochView) -> Vec<RetiredEpochs> {
    let height = if checkpoint.closed {
        let epochs = configuration::epochs(root, GroupId::ROOT);
        let previous = epochs.iter().rfind(|record| record.epoch < checkpoint.epoch);
        previous.and_then(|record| record.closed).map_or(0, |(last, _)| last)
    } else {
        checkpoint.at.height
    };
    let retired = configuration::retired_epochs(root, height);
    retired.into_iter().map(|(group, through)| RetiredEpochs { group, through }).collect()
}

fn too_large(slot: u16) -> RpcError {
    RpcError::parameter(
        "slot",
        format!(
            "a slot of at most {MAX_SLOT_ENTRIES} keys and {MAX_SLOT_BYTES} bytes; slot {slot} is larger: \
             read it with state_scan, or prove its keys one by one with state_get"
        ),
    )
}

fn too_long(slot: u16) -> RpcError {
    let within = WALK_TIMEOUT.as_secs();
    RpcError::parameter(
        "slot",
        format!(
            "a slot whose group can be scanned within {within} s; the scan for slot {slot} timed out: prove \
             its keys one by one with state_get"
        ),
    )
}

/// Collects a slot's entries at a height in key order, stopping early once `count` are found.
fn walk(
    store: &LedgerStore,
    slot: u16,
    height: Height,
    count: Option<usize>,
    deadline: Instant,
) -> Result<Vec<SlotEntry>, Walked> {
    let (mut found, mut bytes, mut is_too_much) = (Vec::new(), 0_usize, false);
    if count == Some(0) {
        return Ok(found);
    }
    // Skip reserved keys, which sort first and belong to no slot.
    let mut next = Some(Key(vec![1]));
    while let Some(from) = next {
        let mut steps = WALK_STEPS;
        next = store.visit_at((Bound::Included(from), Bound::Unbounded), height, &mut steps, |key, entry| {
            if slot_of(&key) != slot {
                return ControlFlow::Continue(());
            }
            let one = SlotEntry { key, entry };
            bytes = bytes.saturating_add(encode(&one).len());
            is_too_much = bytes > MAX_SLOT_BYTES || found.len() == MAX_SLOT_ENTRIES;
            if is_too_much {
                return ControlFlow::Break(());
            }
            found.push(one);
            if count == Some(found.len()) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        if is_too_much {
            return Err(Walked::TooMuch);
        }
        if next.is_some() && Instant::now() > deadline {
            return Err(Walked::TooLong);
        }
    }
    Ok(found)
}

/// [`Prover::links_from`] for a root group that is sealed up to `sealed`.
fn root_links(
    directory: &Directory,
    from: Epoch,
    sealed: Height,
    sealed_header: impl Fn(Height) -> Result<SealedHeader, RpcError>,
) -> Result<(Vec<EpochLink>, Option<Epoch>), RpcError> {
    let recovered = directory.recoveries(GroupId::ROOT, from).next().map(|it| it.certificate.recovery.epoch);
    let epochs: Vec<&EpochRecord> =
        directory.epochs_from(GroupId::ROOT, from).map(|it| &it.record).take(MAX_LINKS + 1).collect();
    let mut links = Vec::new();
    // A recovery may have skipped the number `from`.
    if epochs.first().map(|it| it.epoch) == recovered {
        return Ok((links, recovered));
    }
    for (over, next) in epochs.iter().zip(epochs.iter().skip(1)) {
        if Some(next.epoch) == recovered {
            return Ok((links, recovered));
        }
        let Some((height, _)) = over.closed.filter(|(height, _)| *height <= sealed) else { break };
        let closing = sealed_header(height)?;
        // The seal commits to the record as it was when the epoch opened.
        links.push(EpochLink { closing, record: EpochRecord { closed: None, ..(*next).clone() } });
    }
    Ok((links, None))
}

#[cfg(test)]
mod tests;
