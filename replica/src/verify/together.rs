//! Batch verification of the validator signatures in several messages, which costs about half as much as
//! verifying each signature separately.

use super::{MessageVerifier, Rejection, SignatureCache, VerifiedMessage};
use witan_types::{Claims, NodeId};

/// An unverified message that a node sent directly.
#[derive(Clone, Copy, Debug)]
pub struct Sent<'a> {
    /// The verifier of the destination group.
    pub verifier: &'a MessageVerifier,
    /// The sender.
    pub from: NodeId,
    /// The encoded message.
    pub bytes: &'a [u8],
}

impl Sent<'_> {
    fn verify(&self, cache: &dyn SignatureCache) -> Result<VerifiedMessage, Rejection> {
        self.verifier.verify(cache, self.from, self.bytes)
    }

    fn believe(&self, cache: &dyn SignatureCache, claims: &Claims) -> Result<VerifiedMessage, Rejection> {
        let committee = self.verifier.committee.believing(claims);
        MessageVerifier { committee, ..self.verifier.clone() }.verify(cache, self.from, self.bytes)
    }
}

/// Verifies the messages together. Returns the same results as [`MessageVerifier::verify`], in input order.
pub fn verify_together(
    cache: &dyn SignatureCache,
    messages: &[Sent<'_>],
) -> Vec<Result<VerifiedMessage, Rejection>> {
    let claims = Claims::default();
    let believed = messages.iter().map(|sent| sent.believe(cache, &claims)).collect();
    let scheme = messages.first().map(|sent| sent.verifier.committee.scheme()).unwrap_or_default();
    if claims.are_right(scheme) {
        return believed;
    }
    // Some signature is invalid. Verify each message separately, so that only its sender is penalized.
    messages.iter().map(|sent| sent.verify(cache)).collect()
}
