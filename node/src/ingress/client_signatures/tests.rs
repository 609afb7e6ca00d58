use super::*;
use crate::ingress::inbound::tests::{CHAIN, GROUP, peer_verifier, transaction, transaction_with};
use crate::runtime::submission::admit;
use std::sync::mpsc::{TryRecvError, sync_channel};
use tokio::runtime::{Builder, Runtime};
use witan_replica::Origin;
use witan_replica::{Admission, Message};
use witan_types::{Hash, Signature, SignedTransaction};

fn runtime() -> Runtime {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap()
}

fn good() -> SignedTransaction {
    transaction(CHAIN)
}

fn forged() -> SignedTransaction {
    SignedTransaction { signature: Signature([1; 64]), ..transaction(CHAIN) }
}

fn foreign() -> SignedTransaction {
    transaction(ChainId(Hash([8; 32])))
}

fn routed(signed: SignedTransaction) -> Routed {
    (GROUP, signed.into())
}

/// Skips the reports of CPU pressure, which depend on the machine's load.
fn is_result(command: &Command) -> bool {
    !matches!(command, Command::CpuPressure { .. })
}

/// Acts as an event loop that admits everything, and returns the number of lists.
fn admit_list(command: Command) -> usize {
    let Command::Submit(lists) = command else { panic!("{command:?}") };
    let count = lists.len();
    admit(lists, |_, list| vec![Admission::Pending; list.len()]);
    count
}

#[test]
fn batched_signatures_are_accepted_or_rejected_individually() {
    let runtime = runtime();
    let (commands, inbox) = sync_channel(8);
    let peer_verifier = PeerVerifier { commands, ..peer_verifier(&runtime) };
    let from = *peer_verifier.senders.validators.get().first().unwrap();
    let bytes = |transactions: Vec<SignedTransaction>| {
        let list = transactions.into_iter().map(Into::into).collect();
        wire::frame(GROUP, &Message::Batch(list).bytes())
    };
    let frame = |transactions| Load::Frame { from, bytes: bytes(transactions) };
    let list = || {
        let transactions = vec![Err(Refused::WrongChain), Ok(routed(forged())), Ok(routed(good()))];
        let (list, submitted) = Submission::new(transactions, None);
        (Load::List(list), submitted)
    };
    let ((first, first_verdicts), (second, second_verdicts)) = (list(), list());
    drop(second_verdicts);
    let garbage = Load::Frame { from, bytes: wire::frame(GROUP, &[1, 255, 255, 255, 255]) };
    let mixed = vec![
        frame(vec![good()]),
        first,
        frame(vec![good(), forged()]),
        frame(vec![foreign()]),
        garbage,
        second,
        frame(vec![good(), good()]),
    ];
    assert!(verify_batch(&peer_verifier, &mut CpuPressure::default(), (mixed, Duration::ZERO)).is_some());
    let mut passed_on: Vec<Command> = inbox.try_iter().filter(is_result).collect();
    assert_eq!(admit_list(passed_on.pop().unwrap()), 2, "lists reach the loop together");
    assert_eq!(passed_on.len(), 2);
    let verdicts = runtime.block_on(first_verdicts.answers());
    assert_eq!(verdicts, [Err(Refused::WrongChain), Err(Refused::BadSignature), Ok(Admission::Pending)]);
    drop(inbox);
    assert!(
        verify_batch(
            &peer_verifier,
            &mut CpuPressure::default(),
            (vec![frame(vec![good()])], Duration::ZERO)
        )
        .is_none(),
        "nobody listens any more"
    );
}

#[test]
fn one_invalid_signature_fails_batch_verification_for_few_others() {
    let runtime = runtime();
    let peer_verifier = peer_verifier(&runtime);
    let transactions: Vec<SignedTransaction> = (0..16).map(|salt| transaction_with(CHAIN, salt)).collect();
    let lists: Vec<Read<'_>> = (0..16)
        .map(|place| {
            let signed = transactions[place].clone();
            let signature = if place == 5 { Signature([1; 64]) } else { signed.signature };
            let transactions = vec![Ok(routed(SignedTransaction { signature, ..signed }))];
            Read::List(Submission::new(transactions, None).0)
        })
        .collect();
    learn(peer_verifier.signatures.as_ref(), &lists, HALVINGS);
    let all: Vec<&IdentifiedTransaction> = lists.iter().flat_map(Read::to_verify).collect();
    assert_eq!(peer_verifier.signatures.unknown(&all), [4, 5], "its neighbour is judged alone");
}

#[test]
fn lists_verified_together_keep_their_own_results() {
    let runtime = runtime();
    let (commands, inbox) = sync_channel(8);
    let (frames, clients) = start(&PeerVerifier { commands, ..peer_verifier(&runtime) }, CHAIN, 2).unwrap();
    let list = |number| if number % 2 == 0 { [good(), forged()] } else { [forged(), foreign()] };
    let submitted: Vec<Submitted> =
        (0..40).map(|number| clients.submit(Origin::Local, list(number).map(routed)).unwrap()).collect();
    let mut answered = 0;
    while answered < submitted.len() {
        answered += admit_list(inbox.iter().find(is_result).unwrap());
    }
    for (number, submitted) in (0..).zip(submitted) {
        let expected = match number % 2 {
            0 => [Ok(Admission::Pending), Err(Refused::BadSignature)],
            _ => [Err(Refused::BadSignature), Err(Refused::WrongChain)],
        };
        assert_eq!(runtime.block_on(submitted.answers()), expected);
    }
    drop(frames);
}

#[test]
fn a_slow_event_loop_applies_backpressure_until_it_responds() {
    let runtime = runtime();
    let (commands, inbox) = sync_channel(8);
    let (_frames, clients) = start(&PeerVerifier { commands, ..peer_verifier(&runtime) }, CHAIN, 1).unwrap();
    assert!(clients.submit(Origin::Local, vec![routed(foreign()); MAX_UNANSWERED.into()]).is_some());
    let waiting = inbox.iter().find(is_result).unwrap();
    assert!(clients.submit(Origin::Local, [routed(good())]).is_none());
    admit_list(waiting);
    assert!(clients.submit(Origin::Local, [routed(good())]).is_some());
}

#[test]
fn threads_exit_when_their_input_closes() {
    let runtime = runtime();
    let (commands, inbox) = sync_channel(8);
    let (frames, clients) = start(&PeerVerifier { commands, ..peer_verifier(&runtime) }, CHAIN, 2).unwrap();
    assert_eq!(inbox.try_recv().unwrap_err(), TryRecvError::Empty);
    drop((frames, clients));
    // The threads held the last senders to the event loop.
    assert!(inbox.recv().is_err());
}

#[test]
fn a_lone_transaction_is_verified_before_its_submission_returns() {
    let runtime = runtime();
    for (signed, expected) in [(forged(), Err(Refused::BadSignature)), (good(), Ok(Admission::Pending))] {
        let (commands, inbox) = sync_channel(8);
        let (_frames, clients) =
            start(&PeerVerifier { commands, ..peer_verifier(&runtime) }, CHAIN, 1).unwrap();
        let submitted = clients.submit(Origin::Local, [routed(signed)]).unwrap();
        admit_list(inbox.try_iter().find(is_result).unwrap());
        assert_eq!(runtime.block_on(submitted.answers()), [expected]);
    }
}

#[test]
fn no_transaction_is_lone_right_after_another() {
    let runtime = runtime();
    let (_frames, clients) = start(&peer_verifier(&runtime), CHAIN, 1).unwrap();
    let (_room, now) = (clients.room.try_acquire().unwrap(), Instant::now());
    let (submission, _) = Submission::new(vec![Ok(routed(good()))], None);
    assert_eq!(
        [now, now + QUIET / 2, now + 2 * QUIET].map(|at| clients.is_lone(&submission, at)),
        [true, false, true]
    );
}
