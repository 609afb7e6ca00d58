//! Parses the bytes that a node asks the remote signer to sign. The bytes are refused unless they are a known kind of
//! validator statement, such as a vote.

use super::{PlantedFault, Refusal, hotstuff, pbft};
use crate::engine::{Engine, Unsigned};
use crate::hotstuff::HotStuff;
use crate::pbft::Pbft;
use crate::planted::Planted;
use borsh::BorshDeserialize;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{
    Account, Action, BatchName, ChainId, Domain, Epoch, GroupId, Height, Outcome, PublicKey, Role,
    Transaction,
};

/// The fields of a statement that the remote signer checks against what it has signed before.
pub(super) enum Claim {
    Batch,
    Seal(Height),
    HotStuff(hotstuff::Claim),
    Pbft(pbft::Claim),
}

pub(super) enum Parsed {
    InEpoch(GroupId, Epoch, Claim),
    /// A transaction by which a validator asks to become a voting member, or reports failed members. The signer need
    /// not remember it, because the transaction specifies the epoch in which it applies and cannot conflict with
    /// anything else that the validator signs.
    RootRequest,
}

pub(super) fn decode<T: BorshDeserialize>(statement: &[u8]) -> Result<T, Refusal> {
    T::try_from_slice(statement).map_err(|_| Refusal::Unknown)
}

pub(super) fn parse(
    chain: ChainId,
    key: &PublicKey,
    Unsigned { bytes, lock }: &Unsigned,
    planted: Planted<PlantedFault>,
) -> Result<Parsed, Refusal> {
    let (domain, statement) = Domain::split(bytes).ok_or(Refusal::Unknown)?;
    if domain.chain != chain && !planted.is(PlantedFault::SignsOtherChain) {
        return Err(Refusal::OtherChain);
    }
    // The signer keeps a history for each group, so limiting the group id bounds the signer's memory.
    require((domain.group.0 as usize) < MAX_GROUP_IDS)?;
    let claim = match domain.role {
        Role::Transaction => {
            let transaction: Transaction = decode(statement)?;
            let is_request =
                matches!(transaction.action(), Some(Action::Enrol { .. } | Action::Suspect { .. }));
            require(is_request || planted.is(PlantedFault::SignsAnyTransaction))?;
            require(transaction.signer == Account(*key) && transaction.signing_bytes() == *bytes)?;
            return Ok(Parsed::RootRequest);
        }
        Role::Batch => decode::<BatchName>(statement).map(|_| Claim::Batch)?,
        Role::Seal => {
            let outcome: Outcome = decode(statement)?;
            require(outcome.signing_bytes() == *bytes)?;
            Claim::Seal(outcome.height)
        }
        Role::Engine { engine: HotStuff::KIND, version: HotStuff::VERSION, message } => {
            Claim::HotStuff(hotstuff::Claim::parse(message, statement, *lock)?)
        }
        Role::Engine { engine: Pbft::KIND, version: Pbft::VERSION, message } => {
            Claim::Pbft(pbft::Claim::parse(message, statement)?)
        }
        Role::Engine { .. } => return Err(Refusal::Unknown),
    };
    Ok(Parsed::InEpoch(domain.group, domain.epoch, claim))
}

fn require(is_well_formed: bool) -> Result<(), Refusal> {
    if is_well_formed { Ok(()) } else { Err(Refusal::Unknown) }
}
