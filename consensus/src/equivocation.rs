//! Offline verification of equivocation: two messages that no honest validator signs together.

use crate::pbft::{Claims, Point};
use crate::{hotstuff, pbft};
use borsh::BorshDeserialize;
use witan_types::{
    BlockId, ChainId, Domain, EngineKind, Epoch, GroupId, Hash, Outcome, Role, Scheme, Signed,
};

/// A proven equivocation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Equivocation {
    /// The network.
    pub chain: ChainId,
    /// The group.
    pub group: GroupId,
    /// The epoch.
    pub epoch: Epoch,
    /// The kind of conflict, as in [`crate::engine::Evidence::conflict`].
    pub conflict: &'static str,
}

/// The reason why two messages prove nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NotEvidence {
    /// A signature is invalid, or the signers differ.
    #[error("the messages are not both signed by that key")]
    Signature,
    /// An honest validator may sign both.
    #[error("the messages do not conflict")]
    NoConflict,
}

/// Verifies that one key signed two conflicting messages. Pass the messages in the same order as in
/// [`crate::engine::Evidence`].
///
/// # Errors
/// If a signature is invalid, the signers differ, or the messages do not conflict.
pub fn verify(first: &Signed, second: &Signed) -> Result<Equivocation, NotEvidence> {
    let is_signed = |it: &Signed| Scheme::Ed25519.verify(&it.key, &it.message, &it.signature);
    if first.key != second.key || !is_signed(first) || !is_signed(second) {
        return Err(NotEvidence::Signature);
    }
    conflict(&first.message, &second.message).ok_or(NotEvidence::NoConflict)
}

/// Returns the conflict between two signed byte strings, without looking at signatures.
pub fn conflict(first: &[u8], second: &[u8]) -> Option<Equivocation> {
    let ((one, first), (other, second)) = (Domain::split(first)?, Domain::split(second)?);
    let Domain { chain, group, epoch, .. } = one;
    (Domain { role: one.role, ..other } == one).then_some(())?;
    let conflict = match (one.role, other.role) {
        (Role::Seal, Role::Seal) => {
            let (first, second): (Outcome, Outcome) = (decode(first)?, decode(second)?);
            (first.height == second.height && first != second).then_some("two results of one block")
        }
        (
            Role::Engine { engine, version, message },
            Role::Engine { engine: same, version: also, message: next },
        ) if (engine, version) == (same, also) => match engine {
            EngineKind::HotStuff => hotstuff_conflict((message, first), (next, second)),
            EngineKind::Pbft => pbft_conflict((message, first), (next, second)),
            // The other engines sign nothing.
            _ => None,
        },
        _ => None,
    }?;
    Some(Equivocation { chain, group, epoch, conflict })
}

fn decode<T: BorshDeserialize>(statement: &[u8]) -> Option<T> {
    T::try_from_slice(statement).ok()
}

fn hotstuff_conflict((kind, first): (u8, &[u8]), (next, second): (u8, &[u8])) -> Option<&'static str> {
    const PROPOSAL: u8 = hotstuff::Kind::Proposal as u8;
    const VOTE: u8 = hotstuff::Kind::Vote as u8;
    const ORDER_VOTE: u8 = hotstuff::Kind::OrderVote as u8;
    const TIMEOUT: u8 = hotstuff::Kind::Timeout as u8;
    let differ = |one: (u64, BlockId), other: (u64, BlockId)| one.0 == other.0 && one.1 != other.1;
    match (kind, next) {
        (PROPOSAL, PROPOSAL) => {
            let block =
                |statement| decode::<(u64, BlockId, Hash)>(statement).map(|(round, id, _)| (round, id));
            differ(block(first)?, block(second)?).then_some("two proposals in a round")
        }
        (VOTE, VOTE) => differ(decode(first)?, decode(second)?).then_some("two votes in a round"),
        (ORDER_VOTE, ORDER_VOTE) => {
            differ(decode(first)?, decode(second)?).then_some("two order votes in a round")
        }
        (ORDER_VOTE, TIMEOUT) => {
            let ((voted, _), (round, high_round)): ((u64, BlockId), (u64, u64)) =
                (decode(first)?, decode(second)?);
            (voted <= round && high_round < voted).then_some("an order vote and a time-out below it")
        }
        _ => None,
    }
}

fn pbft_conflict((kind, first): (u8, &[u8]), (next, second): (u8, &[u8])) -> Option<&'static str> {
    const PREPARE: u8 = pbft::Kind::Prepare as u8;
    const COMMIT: u8 = pbft::Kind::Commit as u8;
    const VIEW_CHANGE: u8 = pbft::Kind::ViewChange as u8;
    let (view, block): (u64, Point) = decode(first)?;
    let differs =
        |other: (u64, Point)| (other.0, other.1.height) == (view, block.height) && other.1.id != block.id;
    match (kind, next) {
        (PREPARE, PREPARE) => differs(decode(second)?).then_some("two blocks prepared at a height in a view"),
        (COMMIT, COMMIT) => differs(decode(second)?).then_some("two blocks committed at a height in a view"),
        // After a commit vote, an honest member's view changes must report the vote's height: either as decided, or as
        // prepared in the vote's view or a later view. `pbft::rules::hides` checks the same condition.
        (COMMIT, VIEW_CHANGE) => {
            let (next_view, claims): (u64, Claims) = decode(second)?;
            let is_reported =
                claims.prepared.iter().any(|it| it.block.height == block.height && it.view >= view);
            (view < next_view && claims.decided.height < block.height && !is_reported)
                .then_some("a commit and a view change that hides it")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pbft::Claim;
    use borsh::BorshSerialize;
    use witan_types::SecretKey;

    const A: BlockId = BlockId(Hash([1; 32]));
    const B: BlockId = BlockId(Hash([2; 32]));

    fn bytes(engine: EngineKind, epoch: u64, message: u8, statement: &impl BorshSerialize) -> Vec<u8> {
        let role = Role::Engine { engine, version: 1, message };
        Domain { chain: ChainId::default(), group: GroupId(1), epoch: Epoch(epoch), role }
            .signing_bytes(statement)
    }

    fn hotstuff(message: u8, statement: impl BorshSerialize) -> Vec<u8> {
        bytes(EngineKind::HotStuff, 1, message, &statement)
    }

    fn pbft(message: u8, statement: impl BorshSerialize) -> Vec<u8> {
        bytes(EngineKind::Pbft, 1, message, &statement)
    }

    #[test]
    fn only_messages_that_no_honest_validator_signs_together_conflict() {
        let at = |height, id| Point { height, id };
        let claims = |decided, prepared| Claims { decided: at(decided, B), prepared };
        let commit = pbft(1, (3_u64, at(9, A)));
        for (first, second, conflicts) in [
            (hotstuff(1, (5_u64, A)), hotstuff(1, (5_u64, B)), true),
            (hotstuff(1, (5_u64, A)), hotstuff(1, (5_u64, A)), false),
            (hotstuff(1, (5_u64, A)), hotstuff(1, (6_u64, B)), false),
            (hotstuff(1, (5_u64, A)), hotstuff(2, (5_u64, B)), false),
            (hotstuff(1, (5_u64, A)), bytes(EngineKind::HotStuff, 2, 1, &(5_u64, B)), false),
            (hotstuff(0, (5_u64, A, A.0)), hotstuff(0, (5_u64, B, A.0)), true),
            (hotstuff(0, (5_u64, A, A.0)), hotstuff(0, (5_u64, A, B.0)), false),
            (hotstuff(2, (5_u64, A)), hotstuff(3, (5_u64, 4_u64)), true),
            (hotstuff(2, (5_u64, A)), hotstuff(3, (6_u64, 5_u64)), false),
            (hotstuff(2, (5_u64, A)), hotstuff(3, (4_u64, 3_u64)), false),
            (commit.clone(), pbft(1, (3_u64, at(9, B))), true),
            (commit.clone(), pbft(1, (4_u64, at(9, B))), false),
            (commit.clone(), pbft(1, (3_u64, at(10, B))), false),
            (commit.clone(), pbft(2, (4_u64, claims(8, vec![]))), true),
            (commit.clone(), pbft(2, (3_u64, claims(8, vec![]))), false),
            (commit.clone(), pbft(2, (4_u64, claims(9, vec![]))), false),
            (commit, pbft(2, (4_u64, claims(8, vec![Claim { block: at(9, A), view: 3 }]))), false),
        ] {
            assert_eq!(conflict(&first, &second).is_some(), conflicts, "{first:?} and {second:?}");
        }
    }

    #[test]
    fn both_signatures_must_be_by_one_key() {
        let sign = |seed, message: Vec<u8>| {
            let secret = SecretKey::from_seed([seed; 32]);
            Signed { key: secret.public(), signature: secret.sign_bytes(&message), message }
        };
        let (first, second) = (sign(1, hotstuff(1, (5_u64, A))), sign(1, hotstuff(1, (5_u64, B))));
        assert_eq!(verify(&first, &second).map(|it| it.conflict), Ok("two votes in a round"));
        let other = sign(2, second.message);
        assert_eq!(verify(&first, &other), Err(NotEvidence::Signature));
        assert_eq!(verify(&first, &Signed { key: first.key, ..other }), Err(NotEvidence::Signature));
    }
}
