//! PBFT helpers for the [`Stage`] harness: message filters, timers and blocks.

use super::stage::{Letter, Staged};
use super::{BASE_TIMEOUT, base};
use std::sync::Arc;
use witan_consensus::engine::{Engine as _, Input, Instance, Outputs, Rejected, Seq, Setup, Verified};
use witan_consensus::pbft::{Message, Pbft, PlantedFault, Record, Timer, View, leader_of};
use witan_types::{Block, Committee, Header, Height, Payload, ValidatorIndex};

/// A test cluster of PBFT members.
pub type Stage = super::stage::Stage<Pbft>;

impl Staged for Pbft {
    type Fault = PlantedFault;

    fn open_with(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: Option<PlantedFault>,
    ) -> (Pbft, Outputs<Pbft>) {
        match fault {
            Some(fault) => Pbft::open_with_fault(setup, records, fault),
            None => Pbft::open(setup, records),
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
            Some(fault) => Pbft::verify_with_fault(instance, committee, from, message, fault),
            None => Pbft::verify(instance, committee, from, message),
        }
    }

    fn is_greeting(message: &Message) -> bool {
        matches!(message, Message::Hello(_))
    }
}

impl Letter<Message> {
    /// Whether the message is a pre-prepare in `view` for `height`.
    pub fn is_pre_prepare(&self, view: View, height: Height) -> bool {
        matches!(&self.message, Message::PrePrepare(it) if (it.prepare.view, it.prepare.block.height) == (view, height))
    }

    /// Whether the message is a prepare in `view` for `height`.
    pub fn is_prepare(&self, view: View, height: Height) -> bool {
        matches!(&self.message, Message::Prepare(it) if (it.vote.view, it.vote.block.height) == (view, height))
    }

    /// Whether the message is a commit vote in `view` for `height`.
    pub fn is_commit(&self, view: View, height: Height) -> bool {
        matches!(&self.message, Message::Commit(it) if (it.view, it.block.height) == (view, height))
    }

    /// Whether the message is a pre-prepare, prepare or commit vote in `view`.
    pub fn is_of_view(&self, view: View) -> bool {
        match &self.message {
            Message::PrePrepare(it) => it.prepare.view == view,
            Message::Prepare(it) => it.vote.view == view,
            Message::Commit(it) => it.view == view,
            _ => false,
        }
    }

    /// Whether the message is a view change to `view`.
    pub fn is_view_change(&self, view: View) -> bool {
        matches!(&self.message, Message::ViewChange(it) if it.view == view)
    }

    /// Whether the message is the `NewView` that starts `view`.
    pub fn is_new_view(&self, view: View) -> bool {
        matches!(&self.message, Message::NewView(it) if it.view == view)
    }

    /// Whether both the sender and the recipient are in `members`.
    pub fn is_among(&self, members: &[usize]) -> bool {
        members.contains(&self.from) && members.contains(&self.to)
    }

    /// Whether the message is a request for blocks, or a reply with blocks.
    pub fn is_fetch(&self) -> bool {
        matches!(&self.message, Message::Fetch(_) | Message::Blocks(_))
    }
}

impl Stage {
    /// Fires a member's view timers, so that it requests the next view.
    pub fn change_view(&mut self, member: usize) {
        let (view, decided) = (self.view(member), self.status(member).decided);
        self.feed(member, Input::Timeout(Timer::Progress(view, decided)));
        self.feed(member, Input::Timeout(Timer::NewView(view)));
    }

    /// Fires the view timers of `members` until they request `view`. Delivers the view-change messages and the
    /// `NewView` only among those members.
    pub fn change_view_to(&mut self, members: &[usize], view: View) {
        while self.view(members[0]) < view {
            members.iter().for_each(|member| self.change_view(*member));
            let asked = self.view(members[0]);
            self.deliver(|letter| letter.is_view_change(asked) && letter.is_among(members));
        }
        self.deliver(|letter| letter.is_new_view(view) && letter.is_among(members));
    }

    /// For each height up to `height`, delivers the pre-prepares, then the prepares, then the commit votes of `view`.
    /// Only messages between `members` are delivered.
    pub fn run(&mut self, members: &[usize], view: View, height: Height) {
        for height in base().height + 1..=height {
            self.deliver(|letter| letter.is_pre_prepare(view, height) && letter.is_among(members));
            self.deliver(|letter| letter.is_prepare(view, height) && letter.is_among(members));
            self.deliver(|letter| letter.is_commit(view, height) && letter.is_among(members));
        }
    }

    /// Advances the clock by `BASE_TIMEOUT` and fires a member's resend timer.
    pub fn resend(&mut self, member: usize) {
        self.now += BASE_TIMEOUT;
        let (view, decided) = (self.view(member), self.status(member).decided);
        self.feed(member, Input::Timeout(Timer::Resend(view, decided)));
    }

    /// A member's current view, or its target view during a view change.
    pub fn view(&self, member: usize) -> View {
        self.status(member).view
    }
}

/// The leader of `height` in `view`, in a committee of four.
pub fn leader(view: View, height: Height) -> usize {
    leader_of(view, height, 4).at()
}

/// An empty block.
pub fn block(setup: &Setup, proposer: usize, parent: &Header, time_ms: u64) -> Arc<Block> {
    let payload = Payload::default();
    let header = Header {
        chain: setup.instance.chain,
        group: setup.instance.group,
        epoch: setup.instance.epoch,
        height: parent.height + 1,
        tag: 0,
        parent: parent.id(),
        proposer: ValidatorIndex(u16::try_from(proposer).unwrap()),
        time_ms,
        payload_root: payload.root(),
    };
    Arc::new(Block { header, payload })
}
