//! `witan-consensus`.

use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{
    Draft, Engine, EngineStatus, Evidence, Input, Instance, Outputs, Rejected, Setup, Tick, To, Turn,
    Verdict, Verified,
};
use witan_consensus::hotstuff::HotStuff;
use witan_consensus::pbft::Pbft;
use witan_consensus::raft::{self, Raft};
use witan_types::{
    Block, BlockId, ChainId, Committee, EngineKind, Epoch, FaultModel, GroupId, Header, Payload, PublicKey,
    Seal, SealedHeader, SecretKey, Signed, ValidatorIndex,
};

built!(Instance { chain: ChainId, group: GroupId, epoch: Epoch });
built!(Setup {
    instance: Instance, committee: Committee, me: ValidatorIndex, key: SecretKey, base: Header, stable: Header,
    stable_seal: Option<Seal>, proposers: Vec<ValidatorIndex>, durable: u64, base_timeout: Duration,
    max_timeout: Duration, seed: u64,
});
built!(Draft { time_ms: u64, payload: Payload });
read!(Turn {
    height: u64, tag: u64, parent: BlockId, parent_time_ms: u64, ancestors: Vec<Arc<Block>>, at_once: bool,
});
read!(Evidence { validator: ValidatorIndex, key: PublicKey, conflict: &'static str, first: Signed, second: Signed });
read!(EngineStatus { view: u64, leader: Option<ValidatorIndex>, decided: u64, certified: u64 });
read!(Outputs<Raft> {
    at_once: Vec<(To, raft::Message)>, persist: Vec<(u64, raft::Record)>, truncate: Option<u64>,
    send: Vec<(To, raft::Message)>, timers: Vec<(raft::Timer, Duration)>, want: Option<Turn>,
    validate: Vec<Arc<Block>>, decided: Vec<Arc<Block>>, behind: Option<u64>, accuse: Vec<Evidence>,
});

signatures! {
    Tick => fn(Duration) -> Tick;
    To::One => fn(ValidatorIndex) -> To;
    Input::Message => fn(Verified<raft::Message>) -> Input<Raft>;
    Input::Timeout => fn(raft::Timer) -> Input<Raft>;
    Input::Payload => fn(Turn, Draft) -> Input<Raft>;
    Input::Validated => fn(BlockId, Verdict) -> Input<Raft>;
    Input::Durable => fn(u64) -> Input<Raft>;
    Input::Stable => fn(SealedHeader) -> Input<Raft>;
    Input::Pending => fn(bool) -> Input<Raft>;
    HotStuff::step => fn(&mut HotStuff, Tick, Input<HotStuff>) -> Outputs<HotStuff>;
    Pbft::step => fn(&mut Pbft, Tick, Input<Pbft>) -> Outputs<Pbft>;
}

/// An engine defined outside the crate.
#[derive(Debug)]
struct Wrapper(Raft);

impl Engine for Wrapper {
    type Message = raft::Message;
    type Record = raft::Record;
    type Timer = raft::Timer;
    const KIND: EngineKind = EngineKind::Raft;
    const VERSION: u16 = Raft::VERSION;
    const FAULTS: FaultModel = FaultModel::Crash;

    fn open(setup: Setup, records: Vec<(u64, raft::Record)>) -> (Wrapper, Outputs<Wrapper>) {
        (Wrapper(Raft::open(setup, records).0), Outputs::default())
    }

    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: raft::Message,
    ) -> Result<Verified<raft::Message>, Rejected> {
        Raft::verify(instance, committee, from, message)
    }

    fn blocks(message: &raft::Message) -> Vec<&Arc<Block>> {
        Raft::blocks(message)
    }

    fn step(&mut self, now: Tick, input: Input<Wrapper>) -> Outputs<Wrapper> {
        match input {
            Input::Message(message) => {
                Outputs { decided: self.0.step(now, Input::Message(message)).decided, ..Outputs::default() }
            }
            _ => Outputs::default(),
        }
    }

    fn status(&self) -> EngineStatus {
        self.0.status()
    }

    fn view_timer(&self) -> Option<raft::Timer> {
        self.0.view_timer()
    }
}
