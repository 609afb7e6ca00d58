//! A small engine outside the crate: member 0 orders all blocks, and the others ask it for the ones they lack.
//!
//! It tolerates no permanent fault, but survives lost messages and restarts, which the test kit checks:
//!
//! ```sh
//! cargo run -p witan-consensus --example sequencer
//! ```
//!
//! `Replica::<Sequencer, _>::open` would run it in a group whose genesis names its [`Engine::KIND`].

use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_consensus::engine::{
    Engine, EngineStatus, Input, Instance, Outputs, Rejected, Seq, Setup, Tick, To, Turn, Verified,
    check_block,
};
use witan_consensus::kit::Subject;
use witan_types::{Block, Committee, EngineKind, FaultModel, Header, Height, ValidatorIndex, Wire};

const LEADER: ValidatorIndex = ValidatorIndex(0);

/// A message between members. The leader also uses this type for the records in its write-ahead log.
#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
enum Message {
    /// A block that the leader has on disk, and is therefore final.
    Block(Arc<Block>),
    /// Asks for the block above this height.
    After(Height),
}

impl Wire for Message {
    const MAX_BYTES: usize = Block::MAX_BYTES + 1;
}

/// The timer for retrying a follower's request.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
struct Retry;

impl Wire for Retry {
    const MAX_BYTES: usize = 0;
}

#[derive(Debug)]
struct Sequencer {
    setup: Setup,
    /// The leader's blocks, keyed by log sequence number. This example keeps them forever, whereas a real engine drops
    /// a block once `Input::Stable` has reported it.
    log: BTreeMap<Seq, Arc<Block>>,
    durable: Seq,
    decided: Height,
    wanted: Option<Turn>,
    has_work: bool,
}

impl Sequencer {
    fn seq_of(&self, height: Height) -> Seq {
        height - self.setup.base.height
    }

    fn durable_block(&self, height: Height) -> Option<Arc<Block>> {
        self.log.get(&self.seq_of(height)).filter(|_| self.seq_of(height) <= self.durable).cloned()
    }

    /// At the leader: decides the durable blocks, and asks for the next payload.
    fn lead(&mut self, out: &mut Outputs<Self>) {
        while let Some(block) = self.durable_block(self.decided + 1) {
            self.decided += 1;
            out.send.push((To::All, Message::Block(Arc::clone(&block))));
            out.decided.push(block);
        }
        let last: &Header = self.log.values().next_back().map_or(&self.setup.base, |block| &block.header);
        if self.wanted.is_none() && last.height == self.decided {
            let (height, parent, parent_time_ms) = (last.height + 1, last.id(), last.time_ms);
            self.wanted =
                Some(Turn { height, tag: 0, parent, parent_time_ms, ancestors: Vec::new(), at_once: false });
            out.want.clone_from(&self.wanted);
        }
    }

    fn ask(&self, out: &mut Outputs<Self>) {
        if self.setup.me != LEADER {
            out.send.push((To::One(LEADER), Message::After(self.decided)));
            out.timers.extend(self.has_work.then_some((Retry, self.setup.base_timeout)));
        }
    }
}

impl Engine for Sequencer {
    type Message = Message;
    type Record = Message;
    type Timer = Retry;
    // An engine outside the crate cannot add a variant to `EngineKind`, because the protocol defines that list. It
    // therefore reuses a variant that has the same fault model.
    const KIND: EngineKind = EngineKind::Raft;
    const VERSION: u16 = 100;
    const FAULTS: FaultModel = FaultModel::Crash;

    fn open(setup: Setup, records: Vec<(Seq, Message)>) -> (Self, Outputs<Self>) {
        let block =
            |(seq, record)| if let Message::Block(block) = record { Some((seq, block)) } else { None };
        let log: BTreeMap<Seq, Arc<Block>> = records.into_iter().filter_map(block).collect();
        let (durable, decided) = (log.len() as Seq, setup.durable);
        (Sequencer { setup, log, durable, decided, wanted: None, has_work: false }, Outputs::default())
    }

    fn verify(
        instance: &Instance,
        _: &Committee,
        from: ValidatorIndex,
        message: Message,
    ) -> Result<Verified<Message>, Rejected> {
        match &message {
            Message::Block(_) if from != LEADER => {
                return Err(Rejected::Inconsistent("a block from a follower"));
            }
            Message::Block(block) => check_block(instance, block)?,
            Message::After(_) => {}
        }
        Ok(Verified::new(from, message))
    }

    fn blocks(message: &Message) -> Vec<&Arc<Block>> {
        if let Message::Block(block) = message { vec![block] } else { Vec::new() }
    }

    fn step(&mut self, _: Tick, input: Input<Self>) -> Outputs<Self> {
        let mut out = Outputs::default();
        match input {
            Input::Payload(turn, draft) if self.wanted.as_ref() == Some(&turn) => {
                let (seq, block) =
                    (self.seq_of(turn.height), turn.block(&self.setup.instance, LEADER, draft));
                self.wanted = None;
                self.log.insert(seq, Arc::clone(&block));
                out.persist.push((seq, Message::Block(block)));
            }
            Input::Durable(seq) => self.durable = seq,
            Input::Message(verified) => match (verified.from(), verified.into_message()) {
                (_, Message::Block(block)) if block.header.height == self.decided + 1 => {
                    self.decided += 1;
                    out.decided.push(block);
                    self.ask(&mut out);
                }
                (from, Message::After(height))
                    if (self.setup.base.height..self.decided).contains(&height) =>
                {
                    out.send.extend(
                        self.durable_block(height + 1).map(|block| (To::One(from), Message::Block(block))),
                    );
                }
                _ => {}
            },
            Input::Pending(has_work) => {
                self.has_work = has_work;
                self.ask(&mut out);
            }
            Input::Timeout(Retry) | Input::Ahead(_) => self.ask(&mut out),
            _ => {}
        }
        if self.setup.me == LEADER {
            self.lead(&mut out);
        }
        out
    }

    fn status(&self) -> EngineStatus {
        let (decided, certified, timed_out) = (self.decided, self.decided, Vec::new());
        EngineStatus {
            view: 1,
            leader: Some(LEADER),
            decided,
            certified,
            consecutive_timeouts: 0,
            timed_out,
            timer_running: false,
        }
    }

    fn view_timer(&self) -> Option<Retry> {
        None
    }
}

/// Runs the test kit's conformance checks on a group of two members. This engine cannot survive a permanent crash, but
/// the checks do not expect a group of two to survive one.
pub(crate) fn check(seed: u64) {
    Subject::<Sequencer>::default().obeys_the_laws(2, seed);
}

fn main() {
    (0..20).for_each(check);
    println!("the sequencer obeys the laws under 20 seeds");
}
