//! Signed transactions with a cached id, which is computed once on arrival.

use crate::codec::bounded;
use crate::crypto::{BatchVerifier, Scheme};
use crate::hash::{sha256, sha256_each};
use crate::ids::TxId;
use crate::transaction::SignedTransaction;
use borsh::{BorshDeserialize, BorshSerialize};
use std::io::{Read, Result, Write};
use std::ops::Deref;
use std::sync::Arc;

/// A signed transaction with its cached id and encoded size. The transaction is immutable, so the cached values stay
/// correct. Clones share the transaction. The id and size are not encoded: decoding recomputes them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct IdentifiedTransaction {
    id: TxId,
    size: usize,
    signed: Arc<SignedTransaction>,
}

impl IdentifiedTransaction {
    /// Computes the ids of many transactions at once, which is much faster on some CPUs.
    pub fn each(transactions: Vec<SignedTransaction>) -> Vec<IdentifiedTransaction> {
        let mut sizes = Vec::with_capacity(transactions.len());
        let ids = sha256_each(&transactions, |signed| {
            let message = signed.transaction.signing_bytes();
            sizes.push(SignedTransaction::size_with(&message));
            message
        });
        let identified =
            |((signed, id), size)| IdentifiedTransaction { id: TxId(id), size, signed: Arc::new(signed) };
        transactions.into_iter().zip(ids).zip(sizes).map(identified).collect()
    }

    /// The transaction's id.
    pub fn id(&self) -> TxId {
        self.id
    }

    /// The encoded size in bytes, including the signature.
    pub fn size(&self) -> usize {
        self.size
    }

    /// Whether all signatures are valid. They are verified as one batch, at half the cost of separate checks or less.
    pub fn are_signed(scheme: Scheme, transactions: &[&IdentifiedTransaction]) -> bool {
        if scheme == Scheme::StandIn {
            return transactions.iter().all(|known| known.verify(scheme));
        }
        let mut verifier = BatchVerifier::default();
        for known in transactions {
            // A transaction's id is the hash of its signing bytes.
            verifier.add(&known.signed(), &known.id.0);
        }
        transactions.is_empty() || verifier.are_valid()
    }
}

/// Reads a list of at most `LIMIT` transactions; for `#[borsh(deserialize_with = ...)]`.
///
/// # Errors
/// If the list is longer or a transaction malformed.
pub fn bounded_transactions<const LIMIT: usize, R: Read>(
    reader: &mut R,
) -> Result<Vec<IdentifiedTransaction>> {
    bounded::<LIMIT, _, _>(reader).map(IdentifiedTransaction::each)
}

impl From<SignedTransaction> for IdentifiedTransaction {
    fn from(signed: SignedTransaction) -> IdentifiedTransaction {
        let message = signed.transaction.signing_bytes();
        let (id, size) = (TxId(sha256(&[&message])), SignedTransaction::size_with(&message));
        IdentifiedTransaction { id, size, signed: Arc::new(signed) }
    }
}

impl Deref for IdentifiedTransaction {
    type Target = SignedTransaction;

    fn deref(&self) -> &SignedTransaction {
        &self.signed
    }
}

impl BorshSerialize for IdentifiedTransaction {
    fn serialize<W: Write>(&self, writer: &mut W) -> Result<()> {
        self.signed.serialize(writer)
    }
}

impl BorshDeserialize for IdentifiedTransaction {
    fn deserialize_reader<R: Read>(reader: &mut R) -> Result<IdentifiedTransaction> {
        SignedTransaction::deserialize_reader(reader).map(IdentifiedTransaction::from)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{Wire as _, encode};
    use crate::{Account, ChainId, Op, SecretKey, Transaction};

    #[test]
    fn id_size_and_encoding_match_the_signed_transaction() {
        let secret = SecretKey::from_seed([7; 32]);
        let transaction = Transaction {
            chain: ChainId::default(),
            signer: Account(secret.public()),
            salt: 1,
            expires_at_ms: 2,
            checks: Vec::new(),
            ops: vec![Op::Put { key: "key".into(), value: vec![3; 40] }],
        };
        let signed = transaction.sign(&secret);
        let known = IdentifiedTransaction::from(signed.clone());
        assert_eq!((known.id(), known.size()), (signed.id(), signed.size()));
        assert_eq!(encode(&known), signed.encode());
        assert_eq!(borsh::from_slice::<IdentifiedTransaction>(&signed.encode()).unwrap(), known);
        assert_eq!(IdentifiedTransaction::each(vec![signed; 70]), vec![known; 70]);
    }
}
