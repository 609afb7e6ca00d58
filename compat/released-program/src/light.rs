//! `witan-light`.

use witan_ledger::{
    Entry, EpochLink, EpochRecord, PortableEpoch, PortableOutcome, PortableReceipt, PortableSlotProof,
    PortableStateProof, Receipt, SlotEntry,
};
use witan_light::{
    Checkpoint, LightError, VerifiedBlock, VerifiedEntry, VerifiedEpoch, VerifiedOutcome, VerifiedSlot,
    Verifier,
};
use witan_types::{BlockId, ChainId, Epoch, Genesis, GroupId, Hash, Key, Seal, SealedBlock, SealedHeader};

built!(Checkpoint { chain: ChainId, epoch: Epoch, hash: Hash });
read!(VerifiedBlock { group: GroupId, epoch: Epoch, height: u64, block_id: BlockId, time_ms: u64 });
read!(VerifiedEntry { group: GroupId, height: u64, block_id: BlockId, key: Key, entry: Option<Entry> });
read!(VerifiedSlot { at: VerifiedBlock, slot: u16, entries: Vec<SlotEntry> });
read!(VerifiedOutcome { at: VerifiedBlock, receipt: Receipt, parts: Vec<VerifiedBlock> });
read!(VerifiedEpoch { at: VerifiedBlock, record: EpochRecord });

signatures! {
    Verifier::new => fn(&Genesis) -> Result<Verifier, LightError>;
    Verifier::from_checkpoint => fn(&Checkpoint, &EpochRecord) -> Result<Verifier, LightError>;
    Verifier::learn_root_epoch => fn(&mut Verifier, &EpochLink) -> Result<bool, LightError>;
    Verifier::learn_epoch => fn(&mut Verifier, &PortableEpoch) -> Result<VerifiedEpoch, LightError>;
    Verifier::verify_seal => fn(&Verifier, &Seal) -> Result<(), LightError>;
    Verifier::verify_header => fn(&Verifier, &SealedHeader) -> Result<(), LightError>;
    Verifier::verify_block => fn(&Verifier, &SealedBlock) -> Result<(), LightError>;
    Verifier::verify_receipt => fn(&Verifier, &PortableReceipt) -> Result<(), LightError>;
    Verifier::verify_state => fn(&Verifier, &PortableStateProof) -> Result<VerifiedEntry, LightError>;
    Verifier::verify_slot => fn(&Verifier, &PortableSlotProof) -> Result<VerifiedSlot, LightError>;
    Verifier::verify_outcome => fn(&Verifier, &PortableOutcome) -> Result<VerifiedOutcome, LightError>;
}
