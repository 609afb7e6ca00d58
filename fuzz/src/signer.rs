//! Calls to a signer, and its replies. Whatever a call asks, the guard allows no two statements that conflict.

#[expect(dead_code, unreachable_pub, reason = "only the encodings are used")]
#[path = "../../node/src/signer/wire.rs"]
mod wire;

use crate::{KIB, MIB, Target, canonical, vectors};
use wire::{Call, Reply};
use witan_consensus::engine::{Instance, Unsigned};
use witan_consensus::equivocation::conflict;
use witan_consensus::guard::{Guard, Request};
use witan_consensus::pbft::{Claim, Claims, Point};
use witan_consensus::{hotstuff, pbft};
use witan_types::{BlockId, ChainId, Epoch, GroupId, Hash, PublicKey, Wire as _};

pub(crate) const TARGET: Target =
    Target { name: "signer-requests", seeds, max_input: 8 * KIB, max_heap: 4 * MIB, parse };

/// The chain of `types/vectors`.
fn chain() -> ChainId {
    ChainId("0x7c9552de8b733d4024f3225a13ff38a484f441a6b39ca73ba6045c348f126c06".parse().unwrap())
}

fn seeds() -> Vec<Vec<u8>> {
    let (instance, id) =
        (Instance { chain: chain(), group: GroupId(1), epoch: Epoch(1) }, BlockId(Hash([1; 32])));
    let round = |round: u64| {
        [
            hotstuff::Kind::Proposal.signing_bytes(&instance, &(round, id, Hash::default())),
            hotstuff::Kind::Vote.signing_bytes(&instance, &(round, id)),
            hotstuff::Kind::OrderVote.signing_bytes(&instance, &(round, id)),
            hotstuff::Kind::Timeout.signing_bytes(&instance, &(round + 1, round)),
        ]
    };
    let view = |view: u64| {
        let block = Point { height: 1, id };
        let claims = Claims { decided: Point { height: 0, id }, prepared: vec![Claim { block, view }] };
        [
            pbft::Kind::Prepare.signing_bytes(&instance, &(view, block)),
            pbft::Kind::Commit.signing_bytes(&instance, &(view, block)),
            pbft::Kind::ViewChange.signing_bytes(&instance, &(view + 1, claims)),
        ]
    };
    let mut others = vectors::of_folder("types/vectors");
    others.retain(|bytes| bytes.starts_with(b"witan\0"));
    let call = |statements: Vec<Vec<u8>>| {
        let request = |bytes| Request { key: PublicKey([7; 32]), statement: Unsigned::from(bytes) };
        Call::Sign(statements.into_iter().map(request).collect()).encode()
    };
    let histories = [
        [round(1), round(3)].concat(),
        [view(0), view(1)].concat(),
        others.clone(),
        [others.clone(), others].concat(),
    ];
    histories.into_iter().map(call).chain(vectors::of_list("node/vectors/signer.txt")).collect()
}

fn parse(input: &[u8]) -> bool {
    canonical::<Reply>(input);
    let Some(Call::Sign(requests)) = canonical(input) else { return false };
    let (mut guard, mut signed) = (Guard::open(chain(), []).unwrap(), Vec::<&Request>::new());
    for request in requests.iter().filter(|request| guard.admit(request).is_ok()) {
        for earlier in signed.iter().filter(|earlier| earlier.key == request.key) {
            let (first, second) = (&earlier.statement.bytes, &request.statement.bytes);
            assert_eq!((conflict(first, second), conflict(second, first)), (None, None));
        }
        signed.push(request);
    }
    Guard::open(chain(), guard.take_changes()).unwrap();
    !signed.is_empty()
}
