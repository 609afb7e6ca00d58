//! Mutual TLS 1.3 with raw Ed25519 public keys (RFC 7250). Each side pins the other's ID, so there is no certificate to
//! issue or renew.

use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, ring, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme,
};
use std::sync::Arc;
use tokio_rustls::{TlsAcceptor, TlsConnector};
use witan_types::{Hash, NodeId, SecretKey};
use zeroize::Zeroizing;

const ALPN: &[u8] = b"witan-signer/1";
/// The DER that precedes an Ed25519 public key, and (`PKCS8_PREFIX`) a seed: RFC 8410.
const SPKI_PREFIX: [u8; 12] = [0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00];
const PKCS8_PREFIX: [u8; 16] =
    [0x30, 0x2e, 0x02, 0x01, 0x00, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x04, 0x22, 0x04, 0x20];

/// The ID in a peer's raw public key.
pub(super) fn id_of(key: &CertificateDer<'_>) -> Option<NodeId> {
    Some(NodeId(Hash(key.strip_prefix(&SPKI_PREFIX)?.try_into().ok()?)))
}

fn certified(key: &SecretKey) -> Result<Arc<CertifiedKey>, Error> {
    let pkcs8 = Zeroizing::new([&PKCS8_PREFIX[..], Zeroizing::new(key.seed()).as_slice()].concat());
    let signing = ring::sign::any_eddsa_type(&PrivatePkcs8KeyDer::from(pkcs8.as_slice()))?;
    Ok(Arc::new(CertifiedKey::new(vec![[&SPKI_PREFIX[..], &key.public().0].concat().into()], signing)))
}

/// The signer's side, which accepts only the `allowed` nodes.
pub(super) fn acceptor(identity: &SecretKey, allowed: &[NodeId]) -> Result<TlsAcceptor, Error> {
    let pinned = Pinned::new(allowed.to_vec());
    let mut config = ServerConfig::builder_with_provider(Arc::clone(&pinned.provider))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_client_cert_verifier(pinned)
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(certified(identity)?)));
    (config.alpn_protocols, config.send_tls13_tickets) = (vec![ALPN.to_vec()], 0);
    Ok(Arc::new(config).into())
}

/// The node's side, which accepts only `signer`.
pub(super) fn connector(node_key: &SecretKey, signer: NodeId) -> Result<TlsConnector, Error> {
    let pinned = Pinned::new(vec![signer]);
    let mut config = ClientConfig::builder_with_provider(Arc::clone(&pinned.provider))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(pinned)
        .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(certified(node_key)?)));
    config.alpn_protocols = vec![ALPN.to_vec()];
    Ok(Arc::new(config).into())
}

/// Accepts a peer that proves one of these keys.
#[derive(Debug)]
struct Pinned {
    ids: Vec<NodeId>,
    provider: Arc<CryptoProvider>,
}

impl Pinned {
    fn new(ids: Vec<NodeId>) -> Arc<Pinned> {
        Arc::new(Pinned { ids, provider: Arc::new(ring::default_provider()) })
    }

    fn require_listed(&self, key: &CertificateDer<'_>) -> Result<(), Error> {
        match id_of(key).is_some_and(|id| self.ids.contains(&id)) {
            true => Ok(()),
            false => Err(CertificateError::ApplicationVerificationFailure.into()),
        }
    }
}

/// The methods that both verifier traits have.
macro_rules! verify_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(rustls::PeerIncompatible::Tls12NotOffered.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            key: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let algorithms = &self.provider.signature_verification_algorithms;
            verify_tls13_signature_with_raw_key(message, &key.as_ref().into(), signature, algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.require_listed(key).map(|()| ServerCertVerified::assertion())
    }

    verify_signatures!();
}

impl ClientCertVerifier for Pinned {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.require_listed(key).map(|()| ClientCertVerified::assertion())
    }

    verify_signatures!();
}

/// Whether a handshake failed because this side does not list the peer's key.
pub(super) fn is_unlisted(error: &std::io::Error) -> bool {
    matches!(cause(error), Some(Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure)))
}

/// Whether the peer has closed a connection because it does not list this side's key.
pub(super) fn is_denied(error: &std::io::Error) -> bool {
    matches!(cause(error), Some(Error::AlertReceived(rustls::AlertDescription::AccessDenied)))
}

fn cause(error: &std::io::Error) -> Option<&Error> {
    error.get_ref()?.downcast_ref()
}
