//! Messages of peers: their decoding, and their verification with every signature taken as valid.

#[expect(dead_code, reason = "only the encodings are used")]
#[path = "../../node/src/remote/message.rs"]
mod remote;

use crate::{KIB, MIB, Target, canonical, vectors};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use witan_consensus::engine::{Engine, Instance};
use witan_consensus::with_engine;
use witan_p2p::PeerAddress;
use witan_replica::Message;
use witan_replica::host::state_sync::{SyncRequest, SyncResponse};
use witan_replica::verify::{MessageVerifier, NoCache};
use witan_types::committee::Claims;
use witan_types::{
    ChainId, Committee, EngineKind, Epoch, GroupId, Hash, NodeId, PublicKey, SecretKey, Wire as _,
};

pub(crate) const TARGET: Target =
    Target { name: "peer-messages", seeds, max_input: 16 * KIB, max_heap: 4 * MIB, parse };

/// That of the vectors.
const INSTANCE: Instance = Instance { chain: ChainId(Hash([7; 32])), group: GroupId(1), epoch: Epoch(1) };
static KEYS: LazyLock<Vec<PublicKey>> =
    LazyLock::new(|| (1..=4).map(|seed| SecretKey::from_seed([seed; 32]).public()).collect());

fn seeds() -> Vec<Vec<u8>> {
    let of_engines =
        vectors::of_folder("consensus/vectors").into_iter().map(|it| Message::Engine(it).encode());
    let address = format!("{}@v0.example:27000", Hash([1; 32])).into_bytes();
    let lists = ["replica/vectors.txt", "ledger/vectors.txt", "node/vectors/remote.txt"]
        .into_iter()
        .flat_map(vectors::of_list);
    of_engines.chain(lists).chain(vectors::of_folder("consensus/vectors")).chain([address]).collect()
}

fn parse(input: &[u8]) -> bool {
    let accepted = [
        canonical::<Message>(input).is_some(),
        canonical::<SyncRequest>(input).is_some(),
        canonical::<SyncResponse>(input).is_some(),
        canonical::<remote::Query>(input).is_some(),
        canonical::<remote::Answer>(input).is_some(),
        canonical::<witan_ledger::two_phase::Message>(input).is_some(),
        str::from_utf8(input).is_ok_and(|text| text.parse::<PeerAddress>().is_ok()),
    ];
    let of_engines = EngineKind::ALL.map(|kind| with_engine!(kind, E => verify::<E>(input)));
    accepted.contains(&true) || of_engines.contains(&true)
}

/// Offers the input as a replica's message, and as an engine's, from each member.
fn verify<E: Engine>(input: &[u8]) -> bool {
    let committee = Committee::new(KEYS.clone(), E::FAULTS).believing(&Claims::default());
    let nodes: Vec<_> = KEYS.iter().map(|key| NodeId(Hash(key.0))).collect();
    let verifier = MessageVerifier::new::<E>(INSTANCE, committee.clone(), &nodes, BTreeMap::new());
    let message = canonical::<E::Message>(input);
    for (node, member) in nodes.iter().zip(committee.validators()) {
        verifier.triage(node, input);
        verifier.verify(&NoCache, *node, input).ok();
        message.clone().and_then(|message| E::verify(&INSTANCE, &committee, member, message).ok());
    }
    message.is_some()
}
