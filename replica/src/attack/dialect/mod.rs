//! Engine-specific message forgery. Only an engine that signs messages needs a file here.

mod hotstuff;
mod pbft;

use super::{Chance, Signer};
use std::fmt::Debug;
use std::marker::PhantomData;
use std::sync::Arc;
use witan_consensus::engine::Engine;
use witan_consensus::fetch::Blocks;
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::pbft::Pbft;
use witan_consensus::with_engine;
use witan_types::{Block, EngineKind, Hash, Height, Wire};

/// Returns the message forger for an engine.
pub(super) fn forger(engine: EngineKind) -> &'static dyn Forger {
    match engine {
        EngineKind::HotStuff => &Erased::<HotStuff>(PhantomData),
        EngineKind::Pbft => &Erased::<Pbft>(PhantomData),
        _ => with_engine!(engine, E => &Unsigned::<E>(PhantomData)),
    }
}

/// A function that replaces a block, or returns `None` to keep it.
pub(super) type Change<'a> = &'a dyn Fn(&Block) -> Option<Block>;

/// The engine-specific operations that attacks need.
trait Dialect: Engine {
    /// Whether the message proposes a new block.
    fn is_proposal(message: &Self::Message) -> bool;

    /// Returns an equivocation: a conflicting message of the same kind for the same position, or `None` if
    /// this kind has none.
    fn conflicting(message: &Self::Message, signer: Signer<'_>) -> Option<Self::Message>;

    /// Returns the proposal re-signed with a changed block, or `None` if it is not a proposal or the block is
    /// unchanged.
    fn changed(message: &Self::Message, change: Change<'_>, signer: Signer<'_>) -> Option<Self::Message>;

    /// Returns a falsified catch-up message, or `None` if `message` plays no part in catch-up.
    fn misleading(message: &Self::Message, chance: &mut dyn Chance) -> Option<Self::Message>;
}

/// A type-erased [`Dialect`] over encoded messages, for engines chosen at run time.
pub(super) trait Forger: Debug + Sync {
    /// [`Dialect::is_proposal`].
    fn is_proposal(&self, bytes: &[u8]) -> bool;
    /// [`Dialect::conflicting`].
    fn conflicting(&self, bytes: &[u8], signer: Signer<'_>) -> Option<Vec<u8>>;
    /// [`Dialect::changed`].
    fn changed(&self, bytes: &[u8], change: Change<'_>, signer: Signer<'_>) -> Option<Vec<u8>>;
    /// [`Dialect::misleading`].
    fn misleading(&self, bytes: &[u8], chance: &mut dyn Chance) -> Option<Vec<u8>>;
}

#[derive(Debug)]
struct Erased<E>(PhantomData<fn() -> E>);

impl<E: Dialect + 'static> Forger for Erased<E> {
    fn is_proposal(&self, bytes: &[u8]) -> bool {
        E::Message::decode(bytes).is_ok_and(|message| E::is_proposal(&message))
    }

    fn conflicting(&self, bytes: &[u8], signer: Signer<'_>) -> Option<Vec<u8>> {
        let message = E::Message::decode(bytes).ok()?;
        E::conflicting(&message, signer).map(|message| message.encode())
    }

    fn changed(&self, bytes: &[u8], change: Change<'_>, signer: Signer<'_>) -> Option<Vec<u8>> {
        let message = E::Message::decode(bytes).ok()?;
        E::changed(&message, change, signer).map(|message| message.encode())
    }

    fn misleading(&self, bytes: &[u8], chance: &mut dyn Chance) -> Option<Vec<u8>> {
        let message = E::Message::decode(bytes).ok()?;
        E::misleading(&message, chance).map(|message| message.encode())
    }
}

/// The forger of an engine that trusts its members. Nothing is forged, but proposals may be withheld.
#[derive(Debug)]
struct Unsigned<E>(PhantomData<fn() -> E>);

impl<E: Engine> Forger for Unsigned<E> {
    fn is_proposal(&self, bytes: &[u8]) -> bool {
        E::Message::decode(bytes).is_ok_and(|message| !E::blocks(&message).is_empty())
    }

    fn conflicting(&self, _: &[u8], _: Signer<'_>) -> Option<Vec<u8>> {
        None
    }

    fn changed(&self, _: &[u8], _: Change<'_>, _: Signer<'_>) -> Option<Vec<u8>> {
        None
    }

    fn misleading(&self, _: &[u8], _: &mut dyn Chance) -> Option<Vec<u8>> {
        None
    }
}

/// A well-formed sibling of `block`, with a timestamp one millisecond later.
fn beside(block: &Block) -> Block {
    let mut other = block.clone();
    other.header.time_ms = other.header.time_ms.saturating_add(1);
    other
}

/// A false response to a block fetch: a different block, or (as `Err`) a false height below which blocks are
/// pruned.
fn misleading_answer(blocks: &Blocks, chance: &mut dyn Chance) -> Result<Blocks, Height> {
    match (chance.below(3), blocks.0.first()) {
        (0, _) | (_, None) => Err(Height::MAX),
        (1, Some(first)) => Err(first.header.height),
        (_, Some(first)) => Ok(Blocks(vec![Arc::new(beside(first))])),
    }
}

/// A random hash that identifies no block.
fn nothing(chance: &mut dyn Chance) -> Hash {
    let mut bytes = [0; 32];
    bytes.iter_mut().for_each(|byte| *byte = u8::try_from(chance.below(256)).unwrap_or(0));
    Hash(bytes)
}
