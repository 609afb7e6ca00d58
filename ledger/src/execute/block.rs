//! The phases of a block, and the dispatch of its messages and transactions to the protocols.

use super::fuel::{PREPARE_FUEL, RETRY_FUEL};
use super::pending::{Execution, PendingBlock, Stopped};
use super::state::GroupState;
use super::two_phase::Prepare;
use super::view::LedgerView;
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::messages::moves::MoveMessage;
use crate::model::messages::shards::ShardMessage;
use crate::model::rules::Rule;
use crate::model::transaction::Place;
use crate::model::value::{FailureReason, TransactionOutcome};
use crate::tables::recovery::ImposedEpoch;
use std::collections::BTreeSet;
use witan_types::{
    Block, Envelope, Epoch, GroupId, Header, IdentifiedTransaction, Lookup, Payload, SignedTransaction, TxId,
    Wire as _,
};

/// Whether a transaction has executed in an earlier block.
type Seen<'a> = &'a dyn Fn(&IdentifiedTransaction) -> bool;

/// Returns the indexes of the transactions whose signatures are invalid.
pub type SignatureCheck<'a> = &'a dyn Fn(&[&SignedTransaction]) -> Vec<usize>;

/// Executes a block. The order of its phases is part of the protocol: see docs/protocol.md, "Execution". Voters
/// have verified the signatures of its transactions.
pub(crate) fn execute_block(
    view: &dyn LedgerView,
    Block { header, payload }: &Block,
    (seen, check): (Seen<'_>, SignatureCheck<'_>),
    state: &mut GroupState,
) -> Execution {
    let mut block = PendingBlock::new(view, header.height, header.time_ms);
    block.code = view.code_cache();
    state.begin_block(header.height, header.time_ms);
    state.sweeper().sweep(&mut block);
    state.mover(&mut block, view).delete_moved_slots();
    state.two_phase(&mut block).run_early_mutants();
    block.fuel.start_shared(PREPARE_FUEL);
    receive(state, &mut block, view, &payload.envelopes, check);
    block.leave_room();
    block.fuel.start_shared(RETRY_FUEL);
    state.two_phase(&mut block).settle_due();
    state.two_phase(&mut block).appeal_due();
    state.two_phase(&mut block).inquire_due();
    block.leave_room();
    block.fuel.start_transactions();
    execute_transactions(state, &mut block, payload, seen);
    state.mover(&mut block, view).advance();
    state.governance().shards().dismiss_drained();
    state.witness().announce();
    state.boundary().start_due_epochs(header);
    let is_idle = payload.envelopes.is_empty() && payload.transactions().next().is_none();
    state.end_block(block, is_idle)
}

/// Starts the epoch that follows the block `base`, before its first block executes: the imposed epoch if there is one,
/// or else the one that `base` named.
pub(crate) fn enter_epoch(state: &mut GroupState, base: &Header, imposed: Option<ImposedEpoch>) {
    let Some(terms) = imposed.as_ref().map(ImposedEpoch::terms).or_else(|| state.epochs().next().cloned())
    else {
        return;
    };
    if let Some(imposed) = imposed {
        state.start_generation(imposed.generation);
        if state.group().is_root() {
            state.governance().enact_recovery(imposed);
        }
    }
    state.boundary().open(terms, base);
}

/// Consumes the envelopes, and handles their new messages in order.
fn receive(
    state: &mut GroupState,
    block: &mut PendingBlock<'_>,
    view: &dyn LedgerView,
    envelopes: &[Envelope],
    check: SignatureCheck<'_>,
) {
    let (mut received, protocol) = (Vec::new(), state.epochs().protocol());
    for envelope in envelopes {
        // An undecodable message is consumed without effect.
        let messages = state.consume(envelope).iter().filter_map(|bytes| Message::decode(bytes).ok());
        let supported = messages.filter(|message| message.protocol() <= protocol);
        received.extend(supported.map(|message| (&envelope.seal.outcome, message)));
    }
    let mut signatures = verify_prepares(check, &received).into_iter();
    for (source, message) in received {
        let is_signed = message.is_prepare() && signatures.next() == Some(true);
        handle(state, block, view, (source.group, source.epoch), message, is_signed);
        block.next_index();
    }
}

/// Verifies users' signatures in the prepares as one batch. A group's prepare is no proof that the user signed it.
fn verify_prepares<T>(check: SignatureCheck<'_>, received: &[(T, Message)]) -> Vec<bool> {
    let transactions = received.iter().filter_map(|(_, message)| match message {
        Message::Prepare { transaction, .. } | Message::RoutedPrepare { transaction, .. } => {
            Some(transaction)
        }
        _ => None,
    });
    let items: Vec<_> = transactions.collect();
    let invalid: BTreeSet<usize> = check(&items).into_iter().collect();
    (0..items.len()).map(|index| !invalid.contains(&index)).collect()
}

/// Passes a message to its protocol. `is_signed` applies to a prepare.
fn handle(
    state: &mut GroupState,
    block: &mut PendingBlock<'_>,
    view: &dyn LedgerView,
    (source, epoch): (GroupId, Epoch),
    message: Message,
    is_signed: bool,
) {
    let is_root = state.group().is_root();
    match message {
        Message::Prepare { attempt, since_ms, transaction } => {
            state.two_phase(block).on_prepare(
                source,
                Prepare { attempt, since_ms, transaction, is_signed },
                None,
            );
        }
        Message::RoutedPrepare { attempt, since_ms, transaction, route } => {
            let prepare = Prepare { attempt, since_ms, transaction, is_signed };
            state.two_phase(block).on_prepare(source, prepare, Some(route));
        }
        Message::Vote { id, attempt, answer } => state.two_phase(block).on_vote(source, id, attempt, answer),
        Message::Decision { id, attempt, decision } => {
            state.two_phase(block).on_decision(source, id, attempt, decision)
        }
        Message::Move(MoveMessage::Report(id, report)) if is_root => {
            state.governance().moves().on_report(source, id, report)
        }
        Message::Move(message) => state.mover(block, view).on_message(source, message),
        Message::Shard(ShardMessage::MoreSigners(first)) if is_root => {
            state.governance().shards().on_more_signers(source, first)
        }
        Message::Shard(ShardMessage::Closed(group)) if is_root => {
            state.governance().shards().on_closed(source, group)
        }
        Message::Shard(message @ ShardMessage::Farewell) if state.epochs().has(Rule::Farewells) => {
            state.two_phase(block).release_orphans(source);
            state.shard().on_message(source, message);
            state.two_phase(block).expire_unanswerable()
        }
        Message::Shard(message) => state.shard().on_message(source, message),
        Message::ThreePhase(message) if is_root => state.witness().on_message(source, message, block.height),
        Message::ThreePhase(message) => state.two_phase(block).on_three_phase(source, message),
        Message::Repair(message) => state.two_phase(block).on_repair(source, message),
        Message::Opened { base } => state.boundary().on_opened(source, epoch, base),
        Message::Configure(_) | Message::Close(_) | Message::Access(_) if source != GroupId::ROOT => {}
        Message::Configure(parameters) => state.shard().on_parameters(parameters),
        Message::Access(action) => state.shard().on_access(&action),
        Message::Close(terms) => state.boundary().close(*terms),
    }
}

/// Executes the block's transactions in order, except those that are repeated, expired or too new for the epoch.
fn execute_transactions(
    state: &mut GroupState,
    block: &mut PendingBlock<'_>,
    payload: &Payload,
    seen: Seen<'_>,
) {
    // Those that this block has decided are no longer pending, and not yet seen.
    let mut done: Lookup<TxId, ()> = Lookup::default();
    for receipt in &block.result().receipts {
        done.insert(receipt.id, ());
    }
    block.reserve(payload.transactions().count());
    for signed in payload.transactions() {
        let (id, transaction) = (signed.id(), &signed.transaction);
        let is_pending = state.coordinator().get(&id).is_some()
            && !state.group().planted.is(PlantedFault::PendingIsUnseen);
        // Voters do not see the transactions of named batches.
        let is_premature = (!state.epochs().has(Rule::Leases)
            && Rule::Leases.applies_in(transaction.protocol()))
            || (!state.epochs().has(Rule::Contracts) && transaction.has_contract_ops())
            || (!state.epochs().has(Rule::Force) && transaction.is_forced())
            || (!state.epochs().has(Rule::ThreePhase) && transaction.is_three_phase());
        if transaction.expires_at_ms < block.now_ms
            || is_premature
            || is_pending
            || state.is_inherited(id, transaction.expires_at_ms)
            || seen(signed)
            || done.insert(id, ()).is_some()
        {
            block.skip(id);
        } else {
            execute_transaction(state, block, signed, id);
        }
        block.next_index();
    }
}

/// Checks a transaction's permissions, executes it, and charges for it.
pub(super) fn execute_transaction(
    state: &mut GroupState,
    block: &mut PendingBlock<'_>,
    signed: &SignedTransaction,
    id: TxId,
) {
    let (transaction, place) = (&signed.transaction, state.ownership().place(&signed.transaction));
    if place == Place::Elsewhere || state.group().is_root() {
        return dispatch(state, block, place, signed, id);
    }
    let budget = state.runner(block).check_budget(transaction);
    if state.moves().pauses(transaction, None) {
        block.defer(id, Stopped::Moving);
    } else if state.ownership().map().has_moved() && state.participant().get(&id).is_some() {
        // Only a faulty former owner of its first key fails to pass on its ID.
        return block.skip(id);
    } else {
        let access = state.access().check(transaction, block.now_ms, 0, state.epochs().protocol());
        match state.group().check_force(transaction).and(access).and(budget) {
            Err(_) if block.is_full() => block.defer(id, Stopped::Full),
            Err(reason) => state.runner(block).end(transaction, id, TransactionOutcome::Failed { reason }),
            Ok(()) => {
                let deferred = block.result().deferred.len();
                dispatch(state, block, place, signed, id);
                if block.result().deferred.len() == deferred {
                    state.runner(block).charge_quota(transaction);
                }
            }
        }
    }
    // Charges stop at the overdraft limit, or one block of a faulty leader could lock users out for days.
    if budget.is_ok() {
        state.runner(block).charge_inclusion(transaction, id);
    }
}

/// Passes a transaction to its protocol.
fn dispatch(
    state: &mut GroupState,
    block: &mut PendingBlock<'_>,
    place: Place,
    signed: &SignedTransaction,
    id: TxId,
) {
    let transaction = &signed.transaction;
    match place {
        Place::Here if state.group().is_root() => match state.governance().execute(block, transaction) {
            Ok(outcome) => state.runner(block).receipt(transaction, id, outcome, Vec::new()),
            Err(stopped) => block.defer(id, stopped),
        },
        Place::Here => state.runner(block).execute(transaction, id),
        Place::Across(_) if transaction.check_form().is_err() => {
            let outcome = TransactionOutcome::Failed { reason: FailureReason::ForbiddenKey };
            state.runner(block).receipt(transaction, id, outcome, Vec::new());
        }
        Place::Across(participants) => state.two_phase(block).coordinate(signed, id, participants),
        Place::Elsewhere => block.defer(id, Stopped::Elsewhere),
    }
}
