use super::*;
use crate::relay::losses::Span;
use crate::relay::outbox::Outbox;
use witan_ledger::MemoryStore;
use witan_ledger::two_phase::Message;
use witan_types::Wire as _;
use witan_types::generation::first_epoch;
use witan_types::genesis::{GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{
    Account, Batch, Block, BlockId, ChainId, Contents, EngineKind, Epoch, Genesis, Hash, Header, Height,
    NodeId, Op, Outcome, Payload, PublicKey, QuorumSignatures, Seal, SecretKey, Transaction, merkle_list,
};

fn genesis() -> Genesis {
    let group = |id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff);
    Genesis {
        name: "test".into(),
        time_ms: 1,
        devnet: true,
        permissioned: false,
        validators: vec![GenesisValidator {
            name: "n0".into(),
            key: PublicKey([9; 32]),
            node: NodeId(Hash([9; 32])),
        }],
        followers: Vec::new(),
        operators: Operators::default(),
        groups: (0..4).map(group).collect(),
        balances: Vec::new(),
        parameters: Parameters::default(),
    }
}

/// A ledger of group 1 that has consumed no messages.
fn ledger() -> Ledger<MemoryStore> {
    Ledger::open(MemoryStore::default(), &genesis(), GroupId(1)).unwrap().0
}

/// An envelope of a group with this many messages of this many bytes each, starting at offset `first`.
fn envelope(source: u32, first: u64, messages: usize, bytes: usize) -> Arc<Envelope> {
    let contents =
        Contents { destination: GroupId(1), first, consumed: 0, messages: vec![vec![7; bytes]; messages] };
    let outcome = Outcome {
        chain: ChainId::default(),
        group: GroupId(source),
        epoch: Epoch(1),
        height: first + 1,
        block_id: BlockId::default(),
        state_root: Hash::ZERO,
        receipts_root: Hash::ZERO,
        outbox_root: merkle_list::root(&[contents.leaf()]),
        next_epoch: None,
    };
    let proof = merkle_list::prove(&[contents.leaf()], 0).unwrap();
    Arc::new(Envelope { seal: Seal { outcome, signatures: QuorumSignatures::default() }, contents, proof })
}

fn offsets(selected: &[Envelope]) -> Vec<(u32, u64)> {
    selected.iter().map(|envelope| (envelope.source().0, envelope.contents.first)).collect()
}

#[test]
fn envelopes_are_selected_in_order_up_to_the_first_gap() {
    let (mut inbox, ledger) = (Inbox::default(), ledger());
    for first in [2, 0, 4, 1] {
        inbox.insert(envelope(2, first, 1, 10), &ledger);
    }
    assert_eq!(offsets(&inbox.select(Cursors::new(), 0)), [(2, 0), (2, 1), (2, 2)]);
    let after_two = Cursors::from([(GroupId(2), 2)]);
    assert_eq!(offsets(&inbox.select(after_two, 0)), [(2, 2)], "what an ancestor carries is not repeated");
}

#[test]
fn a_full_inbox_still_accepts_the_earliest_envelope() {
    let (mut inbox, ledger) = (Inbox::default(), ledger());
    for first in 1..=MAX_WAITING as u64 + 10 {
        inbox.insert(envelope(2, first, 1, 10), &ledger);
    }
    assert!(!inbox.has_messages(&Cursors::new()), "the first is missing");
    inbox.insert(envelope(2, 0, 1, 10), &ledger);
    assert!(inbox.has_messages(&Cursors::new()));
    let waiting = &inbox.waiting[&GroupId(2)];
    assert_eq!((waiting.len(), waiting.contains_key(&0)), (MAX_WAITING, true));
}

#[test]
fn an_inbox_is_bounded_in_bytes_too() {
    let (mut inbox, ledger) = (Inbox::default(), ledger());
    for first in (0..200).rev() {
        inbox.insert(envelope(2, first, 1, 300_000), &ledger);
    }
    let bytes: usize = inbox.waiting[&GroupId(2)].values().map(|waiting| waiting.bytes).sum();
    assert!(bytes <= MAX_WAITING_BYTES && bytes > MAX_WAITING_BYTES - 400_000);
    assert!(inbox.has_messages(&Cursors::new()), "the first ones are kept");
}

#[test]
fn senders_take_turns_at_being_first() {
    let (mut inbox, ledger) = (Inbox::default(), ledger());
    for source in [2, 3] {
        inbox.insert(envelope(source, 0, 2, 300_000), &ledger);
    }
    assert_eq!(offsets(&inbox.select(Cursors::new(), 0)), [(2, 0)], "both together are too large");
    assert_eq!(offsets(&inbox.select(Cursors::new(), 1)), [(3, 0)]);
}

#[test]
fn a_block_respects_the_envelope_and_message_limits() {
    let (mut inbox, ledger) = (Inbox::default(), ledger());
    inbox.insert(envelope(2, 0, MAX_BLOCK_MESSAGES + 5, 10), &ledger);
    inbox.insert(envelope(3, 0, 1, 10), &ledger);
    assert_eq!(offsets(&inbox.select(Cursors::new(), 0)), [(2, 0)], "one alone goes whatever it holds");
    assert_eq!(offsets(&inbox.select(Cursors::new(), 1)), [(3, 0)]);
    for source in 4..4 + 5 {
        for first in 0..MAX_WAITING as u64 {
            inbox.insert(envelope(source, first, 1, 0), &ledger);
        }
    }
    let selected = inbox.select(Cursors::new(), 1);
    let messages: usize = selected.iter().map(|envelope| envelope.contents.messages.len()).sum();
    assert!(selected.len() <= MAX_ENVELOPES && messages <= MAX_BLOCK_MESSAGES);
}

#[test]
fn acknowledgements_are_reported_while_they_wait_for_a_block() {
    let (mut inbox, ledger) = (Inbox::default(), ledger());
    for (source, first, consumed) in [(2, 0, 3), (2, 1, 5), (3, 0, 1)] {
        let mut ack = envelope(source, first, 0, 0);
        Arc::make_mut(&mut ack).contents.consumed = consumed;
        inbox.insert(ack, &ledger);
    }
    assert_eq!(
        inbox.highest(std::iter::empty(), |it| it.consumed),
        [(GroupId(2), 5), (GroupId(3), 1)].into()
    );
}

#[test]
fn an_envelope_is_selected_if_the_cursor_is_in_its_middle() {
    let (mut inbox, ledger) = (Inbox::default(), ledger());
    for first in [0, 3] {
        inbox.insert(envelope(2, first, 3, 10), &ledger);
    }
    let from = |cursor| offsets(&inbox.select([(GroupId(2), cursor)].into(), 0));
    assert_eq!([from(2), from(5), from(6)], [vec![(2, 0), (2, 3)], vec![(2, 3)], vec![]]);
}

/// An envelope of group 2 with one message, which acknowledges one.
fn acknowledging(first: u64) -> Arc<Envelope> {
    let mut envelope = envelope(2, first, 1, 10);
    Arc::make_mut(&mut envelope).contents.consumed = 1;
    envelope
}

/// Shard 1 at protocol version 1, which has sent the recovered shard 2 a prepare.
struct Shard {
    inbox: Inbox,
    ledger: Ledger<MemoryStore>,
}

impl Shard {
    fn new() -> Shard {
        let (mut ledger, first) = Ledger::open(MemoryStore::default(), &genesis(), GroupId(1)).unwrap();
        ledger.store_mut().apply(&first.unwrap());
        let put_in = |group| {
            let mut keys = (0..).map(|index| witan_types::Key(format!("k{index}").into_bytes()));
            let key = keys.find(|key| ledger.directory().slots().owner(key) == GroupId(group)).unwrap();
            Op::Put { key, value: Vec::new() }
        };
        let key = SecretKey::from_seed([1; 32]);
        let (chain, signer, ops) = (ledger.tip().chain, Account(key.public()), vec![put_in(1), put_in(2)]);
        let transaction =
            Transaction { chain, signer, salt: 0, expires_at_ms: 1_000, checks: Vec::new(), ops };
        let mut shard = Shard { inbox: Inbox::default(), ledger };
        shard.check(Height::MAX, Epoch(2));
        shard.execute(Payload { batches: vec![Batch::of([transaction.sign(&key)])], envelopes: Vec::new() });
        shard.seal();
        shard
    }

    /// Checks the channel after a recovery that kept the blocks of shard 2 up to `base`.
    fn check(&mut self, base: Height, epoch: Epoch) {
        let is_dropped = |it: &Outcome| it.epoch < epoch && it.height > base;
        self.inbox.losses.check_recovered(GroupId(2), epoch, &self.ledger, &is_dropped);
    }

    fn execute(&mut self, payload: Payload) {
        let tip = self.ledger.tip().clone();
        let header = Header { height: tip.height + 1, parent: tip.id(), time_ms: tip.time_ms + 1, ..tip };
        let commit = self.ledger.execute(Arc::new(Block { header, payload })).commit;
        self.ledger.store_mut().apply(&commit);
        self.inbox.on_executed(&self.ledger);
    }

    fn consume(&mut self, envelope: &Envelope) {
        self.execute(Payload { batches: Vec::new(), envelopes: vec![envelope.clone()] });
    }

    fn seal(&mut self) {
        let outcome = self.ledger.store().outcome(self.ledger.tip().height).unwrap();
        self.ledger.store_mut().put_seal(Seal { outcome, signatures: QuorumSignatures::default() });
    }

    /// A shard that has consumed one message, pruned that block, and restarted.
    fn pruned(epoch: Epoch) -> Shard {
        let mut shard = Shard::new();
        shard.consume(&envelope(2, 0, 1, 10));
        shard.seal();
        shard.prune_and_restart(epoch);
        shard
    }

    fn prune_and_restart(&mut self, epoch: Epoch) {
        self.execute(Payload::default());
        self.seal();
        let tip = self.ledger.tip().height;
        self.ledger.store_mut().prune(tip, &BTreeSet::new());
        self.inbox = Inbox::default();
        self.check(Height::MAX, epoch);
    }

    fn is_unverified(&self) -> bool {
        self.inbox.losses.unverified_channels(self.ledger.store().sealed_tip()) == [GroupId(2)]
    }

    fn receive(&mut self, envelope: Arc<Envelope>) {
        self.inbox.insert(envelope, &self.ledger);
    }

    fn reports_loss(&self) -> bool {
        self.inbox.losses.broken_channels(self.ledger.store().sealed_tip()) == [GroupId(2)]
    }

    fn proposed(&self) -> Vec<(u32, u64)> {
        offsets(&self.inbox.envelopes(&self.ledger, std::iter::empty()))
    }
}

#[test]
fn a_retracted_acknowledgement_stops_its_channel_even_if_it_arrived_early() {
    let mut shard = Shard::new();
    shard.receive(envelope(2, 1, 1, 10));
    shard.consume(&acknowledging(0));
    shard.seal();
    assert_eq!((shard.reports_loss(), shard.proposed()), (true, vec![]));
    shard.receive(envelope(2, 1, 1, 10));
    assert_eq!(shard.proposed(), []);
}

#[test]
fn an_acknowledgement_that_a_faulty_leader_included_early_is_no_loss() {
    let mut shard = Shard::new();
    shard.consume(&acknowledging(1));
    shard.seal();
    shard.receive(envelope(2, 0, 1, 10));
    assert!(shard.reports_loss());
    shard.receive(acknowledging(1));
    assert!(!shard.reports_loss());
    shard.receive(envelope(2, 0, 1, 10));
    assert_eq!((shard.reports_loss(), shard.proposed()), (false, vec![(2, 0), (2, 1)]));
}

#[test]
fn a_reused_position_is_reported_only_if_a_sealed_block_consumed_it() {
    for (position, is_sealed) in [(0, true), (1, false)] {
        let mut shard = Shard::new();
        shard.consume(&envelope(2, 0, 1, 10));
        shard.seal();
        shard.consume(&envelope(2, 1, 1, 10));
        let mut reusing = envelope(2, position, 1, 10);
        Arc::make_mut(&mut reusing).seal.outcome.epoch = Epoch(2);
        shard.receive(reusing);
        assert_eq!(shard.reports_loss(), is_sealed);
    }
}

/// The old acknowledgement deletes the recovered shard's new messages if it has sent as many as it lost.
#[test]
fn a_lost_message_is_found_after_a_restart_without_any_envelope() {
    for (base, epoch, is_lost) in [(1, Epoch(2), true), (1, first_epoch(1), true), (2, first_epoch(1), false)]
    {
        let mut shard = Shard::new();
        // The first message is repeated, so that an idle block acknowledges both much later.
        for first in [0, 1].into_iter().chain([0; 40]) {
            shard.consume(&envelope(2, first, 1, 10));
            shard.seal();
        }
        shard.execute(Payload::default());
        shard.inbox = Inbox::default();
        shard.check(base, epoch);
        assert!(!shard.reports_loss(), "each step of the search is bounded");
        shard.check(base, epoch);
        assert_eq!(shard.reports_loss(), is_lost);

        let mut without_opening = envelope(2, 2, 1, 10);
        Arc::make_mut(&mut without_opening).seal.outcome.epoch = epoch;
        shard.receive(without_opening);
        assert_eq!((shard.reports_loss(), shard.proposed().is_empty()), (is_lost, is_lost));
    }
}

/// An envelope of group 2 in this epoch, whose one message is *opened* or something else.
fn in_epoch(epoch: Epoch, first: u64, opens: bool) -> Arc<Envelope> {
    let mut envelope = Arc::unwrap_or_clone(envelope(2, first, 1, 10));
    envelope.seal.outcome.epoch = epoch;
    if opens {
        envelope.contents.messages = vec![Message::Opened { base: Default::default() }.encode()];
    }
    Arc::new(envelope)
}

#[test]
fn a_pruned_channel_is_unverified_until_the_recovered_shard_opens_it() {
    let mut shard = Shard::pruned(Epoch(2));
    assert_eq!((shard.is_unverified(), shard.reports_loss()), (true, false));
    shard.receive(in_epoch(Epoch(2), 1, true));
    assert_eq!(shard.proposed(), [(2, 1)]);
    shard.consume(&in_epoch(Epoch(2), 1, true));
    assert!(!shard.is_unverified());
    shard.seal();
    shard.prune_and_restart(Epoch(2));
    assert_eq!((shard.is_unverified(), shard.reports_loss()), (false, false));
}

#[test]
fn a_pruned_channel_that_continues_without_an_opening_is_broken() {
    for epoch in [Epoch(2), first_epoch(1)] {
        let mut shard = Shard::pruned(epoch);
        shard.receive(in_epoch(epoch, 1, false));
        shard.receive(in_epoch(Epoch(epoch.0 + 1), 2, true));
        assert_eq!((shard.is_unverified(), shard.reports_loss(), shard.proposed()), (false, true, vec![]));
    }
}

#[test]
fn the_opening_of_a_later_epoch_does_not_vouch_for_a_pruned_channel() {
    let mut shard = Shard::pruned(Epoch(2));
    shard.receive(in_epoch(Epoch(3), 1, true));
    assert_eq!((shard.reports_loss(), shard.proposed()), (true, vec![]));
}

#[test]
fn a_second_recovery_does_not_hide_the_missing_opening_of_the_first() {
    for (span, is_certain) in [(Span::Blocks, true), (Span::InDoubt, false)] {
        let mut shard = Shard::pruned(Epoch(3));
        shard.inbox.losses.await_openings(GroupId(2), &shard.ledger, &[(Epoch(2), span)]);
        shard.receive(in_epoch(Epoch(3), 1, true));
        assert_eq!((shard.reports_loss(), shard.is_unverified()), (is_certain, !is_certain));
        assert_eq!(shard.proposed(), []);
    }
}

#[test]
fn a_new_shard_gets_its_opening_late_and_a_leaving_one_gets_none() {
    let epoch = first_epoch(1);
    let (mut new, mut leaving) = (Shard::pruned(epoch), Shard::pruned(epoch));
    new.receive(in_epoch(epoch, 2, true));
    leaving.inbox.losses.is_leaving = true;
    for mut shard in [new, leaving] {
        shard.receive(in_epoch(epoch, 1, false));
        assert_eq!((shard.reports_loss(), shard.proposed().first()), (false, Some(&(2, 1))));
    }
}

#[test]
fn a_recovered_shard_repeats_its_latest_acknowledgement_while_its_messages_wait() {
    let mut shard = Shard::new();
    shard.consume(&envelope(2, 0, 1, 10));
    shard.seal();
    shard.execute(Payload::default());
    shard.seal();
    for (is_recovered, expected) in [(false, vec![0]), (true, vec![1, 0])] {
        let mut outbox = Outbox::default();
        outbox.is_recovered = is_recovered;
        let mut acknowledgements = || -> Vec<u64> {
            let relays = outbox.retransmit(&shard.ledger, &BTreeSet::new());
            relays.iter().map(|it| it.envelope.contents.consumed).collect()
        };
        assert_eq!([acknowledgements(), acknowledgements()], [vec![0], expected]);
    }
}
