//! Attacks on batch availability: withholding acknowledged batches, and proposing useless ones.

use super::{Chance, Forger, Letter, Said, Signer};
use crate::message::Message;
use witan_types::{
    Batch, BatchName, Block, HeldBatch, Holders, QuorumSignatures, Signature, ValidatorIndex, Wire, sha256,
};

/// Maximum number of certified batches kept for reuse.
const KEPT: usize = 64;
/// The lifetime of a fabricated batch, in milliseconds.
const MADE_UP_FOR_MS: u64 = 5_000;

/// Sends each batch and each certificate to about half of the peers, the same half on every retransmission,
/// so that only some batches reach a quorum. Acknowledges other members' batches but serves none. A third of
/// the proposals reference a nonexistent batch with a forged certificate, and another third reuse an earlier
/// batch.
pub(super) fn withhold_batches(
    letter: &Letter,
    named: &mut Vec<HeldBatch>,
    signer: Signer<'_>,
    forger: &dyn Forger,
    chance: &mut dyn Chance,
) -> Vec<Said> {
    let lie = match Message::decode(&letter.bytes) {
        Ok(Message::Batch(list)) => {
            let reaches = is_drawn(letter.to, BatchName::of(&list).digest.as_bytes());
            return if reaches { vec![letter.truly()] } else { Vec::new() };
        }
        Ok(Message::BatchReady(held)) => {
            let reaches = is_drawn(letter.to, &letter.bytes);
            keep(named, held, chance);
            return if reaches { vec![letter.truly()] } else { Vec::new() };
        }
        Ok(Message::Batches(_)) => Some(Message::Batches(Vec::new())),
        Ok(Message::Engine(bytes)) if forger.is_proposal(&bytes) => {
            forger.changed(&bytes, &|block| naming(block, named, signer), signer).map(Message::Engine)
        }
        _ => None,
    };
    vec![lie.map_or_else(|| letter.truly(), |lie| letter.saying(lie.bytes()))]
}

fn is_drawn(to: usize, bytes: &[u8]) -> bool {
    let draw = sha256(&[bytes, &(to as u64).to_le_bytes()]);
    draw.as_bytes().first().is_some_and(|byte| byte % 2 == 0)
}

fn keep(named: &mut Vec<HeldBatch>, held: HeldBatch, chance: &mut dyn Chance) {
    if named.contains(&held) {
        return;
    }
    match named.get_mut(chance.place(KEPT)) {
        Some(kept) => *kept = held,
        None => named.push(held),
    }
}

/// Adds a useless batch to a block, identically for all recipients. Returns `None` to leave the block
/// unchanged.
fn naming(block: &Block, named: &[HeldBatch], signer: Signer<'_>) -> Option<Block> {
    let id = block.id();
    let draw = usize::from(*id.0.as_bytes().first()?);
    let held = match draw % 3 {
        0 => return None,
        1 => made_up(block, signer),
        _ => named.get((draw / 3).checked_rem(named.len())?)?.clone(),
    };
    let mut other = block.clone();
    other.payload.batches.push(Batch::Named(held));
    other.header.payload_root = other.payload.root();
    Some(other)
}

/// Fabricates a batch whose certificate has at most one valid signature, the attacker's.
fn made_up(block: &Block, Signer { instance, key }: Signer<'_>) -> HeldBatch {
    let digest = sha256(&[b"a batch that nobody has", block.id().0.as_bytes()]);
    let until_ms = block.header.time_ms.saturating_add(MADE_UP_FOR_MS);
    let name = BatchName { digest, transactions: 1, bytes: 200, until_ms };
    let holders = Holders { chain: instance.chain, group: instance.group, epoch: instance.epoch };
    let signed = (block.header.proposer, name.sign(&holders, key));
    let others = (0..4).map(ValidatorIndex).map(|place| (place, Signature([7; 64])));
    HeldBatch { name, held_by: QuorumSignatures::collect(std::iter::once(signed).chain(others)) }
}
