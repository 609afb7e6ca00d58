//! HotStuff helpers for the [`Stage`] harness: message filters, timers and blocks.

use super::BASE_TIMEOUT;
use super::stage::{Letter, Staged};
use std::sync::Arc;
use witan_consensus::engine::{Engine as _, Input, Instance, Outputs, Rejected, Seq, Setup, To, Verified};
use witan_consensus::hotstuff::{HotStuff, Message, PlantedFault, Record, Round, Timer};
use witan_types::{Block, Committee, Header, Payload, ValidatorIndex};

/// A test cluster of HotStuff members.
pub type Stage = super::stage::Stage<HotStuff>;

impl Staged for HotStuff {
    type Fault = PlantedFault;

    fn open_with(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: Option<PlantedFault>,
    ) -> (HotStuff, Outputs<HotStuff>) {
        match fault {
            Some(fault) => HotStuff::open_with_fault(setup, records, fault),
            None => HotStuff::open(setup, records),
        }
    }

    fn verify_with(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Message,
        fault: Option<PlantedFault>,
    ) -> Result<Verified<Message>, Rejected> {
        match fault {
            Some(fault) => HotStuff::verify_with_fault(instance, committee, from, message, fault),
            None => HotStuff::verify(instance, committee, from, message),
        }
    }

    fn is_greeting(message: &Message) -> bool {
        matches!(message, Message::Hello(_))
    }
}

/// The statements that a message makes, as (subject, value) pairs. Two values for one subject are equivocation.
pub fn commitments(_: usize, _: To, message: &Message) -> Vec<(String, String)> {
    let one = |question: String, answer: String| vec![(question, answer)];
    match message {
        Message::Proposal(proposal) => {
            one(format!("proposal of round {}", proposal.round()), format!("{}", proposal.block.id()))
        }
        Message::Vote(vote) => one(format!("vote in round {}", vote.round), format!("{}", vote.block)),
        Message::OrderVote(vote) => {
            one(format!("order vote in round {}", vote.round), format!("{}", vote.block))
        }
        Message::Timeout(timeout) => {
            one(format!("time-out of round {}", timeout.round), format!("{}", timeout.high_qc.round))
        }
        Message::Certificates(_)
        | Message::Hello(_)
        | Message::Fetch(_)
        | Message::Blocks(_)
        | Message::Gone(_) => Vec::new(),
    }
}

impl Letter<Message> {
    /// Whether the message is a vote in `round`.
    pub fn is_vote(&self, round: Round) -> bool {
        matches!(&self.message, Message::Vote(vote) if vote.round == round)
    }

    /// Whether the message is an order vote for the block of `round`.
    pub fn is_order_vote(&self, round: Round) -> bool {
        matches!(&self.message, Message::OrderVote(vote) if vote.round == round)
    }

    /// Whether the message is a proposal for `round`.
    pub fn is_proposal(&self, round: Round) -> bool {
        matches!(&self.message, Message::Proposal(proposal) if proposal.round() == round)
    }

    /// Whether the message is a timeout for `round`.
    pub fn is_timeout(&self, round: Round) -> bool {
        matches!(&self.message, Message::Timeout(timeout) if timeout.round == round)
    }

    /// Whether the message is a request for blocks, or a reply with blocks.
    pub fn is_fetching(&self) -> bool {
        matches!(&self.message, Message::Fetch(_) | Message::Blocks(_))
    }
}

impl Stage {
    /// Fires a member's round timer.
    pub fn time_out(&mut self, member: usize) {
        let round = self.round(member);
        self.feed(member, Input::Timeout(Timer::Round(round)));
    }

    /// Advances the clock by `BASE_TIMEOUT` and fires a member's resend timer.
    pub fn resend(&mut self, member: usize) {
        self.now += BASE_TIMEOUT;
        let round = self.round(member);
        self.feed(member, Input::Timeout(Timer::Resend(round)));
    }

    /// The round a member is in.
    pub fn round(&self, member: usize) -> Round {
        self.status(member).view
    }
}

/// An empty block of a round.
pub fn block(setup: &Setup, round: Round, parent: &Header, time_ms: u64) -> Arc<Block> {
    let payload = Payload::default();
    let header = Header {
        chain: setup.instance.chain,
        group: setup.instance.group,
        epoch: setup.instance.epoch,
        height: parent.height + 1,
        tag: round,
        parent: parent.id(),
        proposer: witan_consensus::hotstuff::home_of(round, setup.committee.size()),
        time_ms,
        payload_root: payload.root(),
    };
    Arc::new(Block { header, payload })
}
