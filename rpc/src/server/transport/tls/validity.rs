//! The validity period of an X.509 certificate, which rustls does not expose.

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Decode as _, Tag, Tagged as _};

/// The period in which clients accept a certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    /// Its first second, in Unix time.
    pub not_before: u64,
    /// Its last second, in Unix time.
    pub not_after: u64,
}

impl Validity {
    pub(super) fn of(certificate: &[u8]) -> Option<Validity> {
        let signed = *fields(AnyRef::from_der(certificate).ok()?)?.first()?;
        // RFC 5280, 4.1: the sequences before it are the signature algorithm and the issuer.
        let period = fields(signed)?.into_iter().filter(|field| field.tag() == Tag::Sequence).nth(2)?;
        let [first, last] = fields(period)?.try_into().ok()?;
        // The decoder rejects dates before 1970, which some issuers use for "always".
        Some(Validity { not_before: seconds(first).unwrap_or(0), not_after: seconds(last)? })
    }
}

fn fields(sequence: AnyRef<'_>) -> Option<Vec<AnyRef<'_>>> {
    sequence.decode_as().ok()
}

fn seconds(time: AnyRef<'_>) -> Option<u64> {
    let since_1970 = match time.tag() {
        Tag::UtcTime => time.decode_as::<UtcTime>().ok()?.to_unix_duration(),
        _ => time.decode_as::<GeneralizedTime>().ok()?.to_unix_duration(),
    };
    Some(since_1970.as_secs())
}
