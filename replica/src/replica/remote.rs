//! A replica's exchange with a remote signer: it lists its blank statements, and passes each answer to the part that made
//! the statement.

use super::Replica;
use crate::context::Step;
use crate::engine::EngineInput;
use crate::event::FailureReport;
use crate::signer::SignerView;
use std::sync::Arc;
use witan_consensus::engine::{Engine, Unsigned};
use witan_consensus::guard::Request;
use witan_ledger::Store;
use witan_types::{Domain, Epoch, Role, SecretKey, Signature, SignedTransaction, Transaction};

#[derive(Debug, Default)]
pub(super) struct Remote {
    /// The latest epoch of this group in which the signer has reported a signature.
    pub(super) epoch: Epoch,
    /// The latest request to the root group, while it waits for the signer. It is an enrolment unless it has a report.
    request: Option<(Transaction, Option<FailureReport>)>,
}

impl Remote {
    /// Signs a request to the root group and has the host submit it, now or after the signer's answer.
    pub(super) fn submit(
        &mut self,
        step: &mut Step,
        key: &SecretKey,
        transaction: Transaction,
        report: Option<FailureReport>,
    ) {
        if key.is_remote() {
            self.request = Some((transaction, report));
        } else {
            emit(step, transaction.sign(key), report);
        }
    }

    fn on_signed(&mut self, step: &mut Step, bytes: &[u8], signature: Option<Signature>) {
        let waiting = self.request.take_if(|(transaction, _)| transaction.signing_bytes() == bytes);
        if let Some(((transaction, report), signature)) = waiting.zip(signature) {
            emit(step, SignedTransaction { transaction, signature }, report);
        }
    }
}

fn emit(step: &mut Step, transaction: SignedTransaction, report: Option<FailureReport>) {
    let transaction = Box::new(transaction.into());
    match report {
        Some(report) => step.effects.report = Some((report, transaction)),
        None => step.effects.enrolment = Some(transaction),
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    pub(super) fn on_signer(&mut self, signer: Option<Arc<SignerView>>) {
        if let Some(signer) = &signer {
            let group = self.pipeline.context().members.instance().group;
            self.remote.epoch =
                self.log.public_keys().iter().map(|key| signer.epoch(key, group)).fold(Epoch(0), Epoch::max);
        }
        self.pipeline.set_signer(signer);
    }

    /// The statements that the connected signer can sign. The others wait, because a refusal is final.
    pub(super) fn requests(&self) -> Vec<Request> {
        let cx = self.pipeline.context();
        let Some(signer) = &cx.signer else { return Vec::new() };
        let mut requests = Vec::new();
        if let Some((_, key)) = cx.members.signer().filter(|_| !cx.lacks_signer()) {
            let of_engine = self.engine.iter().flat_map(|engine| engine.get().unsigned());
            let statements = of_engine.chain(self.pipeline.unsigned(self.boundary.stable));
            requests.extend(statements.map(|statement| Request { key: key.public(), statement }));
        }
        let to_root = self
            .remote
            .request
            .iter()
            .map(|(it, _)| Request { key: it.signer.0, statement: it.signing_bytes().into() });
        requests.extend(to_root.filter(|request| signer.keys.contains(&request.key)));
        requests
    }

    pub(super) fn on_signed(&mut self, step: &mut Step, answers: Vec<(Request, Option<Signature>)>) {
        for (Request { key, statement }, signature) in answers {
            let Some((domain, encoded)) = Domain::split(&statement.bytes) else { continue };
            let members = &self.pipeline.context().members;
            let is_current = domain.epoch == members.instance().epoch
                && members.signer().is_some_and(|(_, own)| own.public() == key);
            if is_current && signature.is_none() && domain.role != Role::Transaction {
                self.pipeline.on_refusal();
            }
            match domain.role {
                Role::Transaction => self.remote.on_signed(step, &statement.bytes, signature),
                _ if !is_current => {}
                Role::Seal | Role::Batch => self.pipeline.on_signed(step, domain, encoded, signature),
                Role::Engine { .. } => self.drive(step, [EngineInput::Signed(statement, signature)]),
            }
        }
    }

    /// With a local key, signs the statements that an earlier run with a remote signer has left blank in the log.
    pub(super) fn sign_leftovers(&mut self, step: &mut Step) {
        let local = self.pipeline.context().members.signer().filter(|(_, key)| !key.is_remote());
        let Some(((_, key), engine)) = local.zip(self.engine.as_ref()) else { return };
        let sign = |statement: Unsigned| {
            let signature = key.sign_bytes(&statement.bytes);
            EngineInput::Signed(statement, Some(signature))
        };
        let inputs: Vec<EngineInput> = engine.get().unsigned().into_iter().map(sign).collect();
        self.drive(step, inputs);
    }
}
