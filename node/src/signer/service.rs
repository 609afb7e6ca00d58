//! The signer's state: its keys, its guard with the database behind it, and its clients.

use super::wire::{Call, MAX_CLIENTS, Reply, Report};
use std::collections::BTreeMap;
use witan_consensus::guard::{Guard, Refusal, Request};
use witan_replica::SignerView;
use witan_storage::{SignerStore, StorageError};
use witan_types::{ChainId, SecretKey, Signature};

pub(super) struct Service {
    chain: ChainId,
    keys: Vec<SecretKey>,
    guard: Guard,
    store: SignerStore,
    /// After a failed write the guard remembers more than the disk, so even a repeat must not be answered.
    failure: Option<StorageError>,
    signed: u64,
    refused: u64,
    /// The description of each connection, by its number.
    clients: BTreeMap<u64, String>,
    last_client: u64,
}

impl Service {
    pub(super) fn new(chain: ChainId, keys: Vec<SecretKey>, guard: Guard, store: SignerStore) -> Service {
        Service {
            chain,
            keys,
            guard,
            store,
            failure: None,
            signed: 0,
            refused: 0,
            clients: BTreeMap::new(),
            last_client: 0,
        }
    }

    pub(super) fn failure(&self) -> Option<StorageError> {
        self.failure.clone()
    }

    /// Registers a connection and returns its number, unless there are too many.
    pub(super) fn connect(&mut self, description: String) -> Option<u64> {
        (self.clients.len() < MAX_CLIENTS).then(|| {
            self.last_client += 1;
            self.clients.insert(self.last_client, description);
            self.last_client
        })
    }

    pub(super) fn disconnect(&mut self, client: u64) {
        self.clients.remove(&client);
    }

    /// Answers a call, after the fsync that it needs.
    pub(super) fn answer(&mut self, client: u64, call: &Call) -> Result<Reply, StorageError> {
        self.failure().map_or(Ok(()), Err)?;
        let Call::Sign(requests) = call else { return Ok(Reply::Status(self.report(client))) };
        let answers: Vec<_> = requests.iter().map(|request| self.sign(request)).collect();
        self.store
            .commit(self.guard.take_changes())
            .inspect_err(|error| self.failure = Some(error.clone()))?;
        let refused = answers.iter().filter(|answer| answer.is_err()).count();
        self.signed += (answers.len() - refused) as u64;
        self.refused += refused as u64;
        Ok(Reply::Signed(answers))
    }

    fn sign(&mut self, request: &Request) -> Result<Signature, Refusal> {
        let key = self.keys.iter().find(|key| key.public() == request.key).ok_or(Refusal::UnknownKey)?;
        self.guard.admit(request).map(|()| key.sign_bytes(&request.statement.bytes))
    }

    fn report(&self, asking: u64) -> Report {
        let others = self.clients.iter().filter(|(number, _)| **number != asking);
        Report {
            chain: self.chain,
            view: SignerView::of(self.keys.iter().map(SecretKey::public).collect(), &self.guard),
            signed: self.signed,
            refused: self.refused,
            clients: others.map(|(_, description)| description.clone()).collect(),
        }
    }
}
