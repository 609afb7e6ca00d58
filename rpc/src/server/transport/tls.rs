//! The server's TLS identity.

mod validity;

pub use validity::Validity;

use rustls::crypto::ring;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SigningKey};
use rustls::{Error, ServerConfig};
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};
use tokio_rustls::TlsAcceptor;

/// A certificate chain with its private key. Clones share it, so [`TlsIdentity::replace`] reaches a running server.
#[derive(Clone)]
pub struct TlsIdentity(pub(crate) TlsAcceptor, Arc<Resolver>);

/// The reason why PEM text is no usable identity. It never quotes the key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsIdentityError(String);

#[derive(Clone, Debug)]
struct Chain {
    certified: Arc<CertifiedKey>,
    validities: Arc<[Validity]>,
}

#[derive(Debug)]
struct Resolver(RwLock<Chain>);

impl Resolver {
    fn get(&self) -> Chain {
        self.0.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set(&self, chain: Chain) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = chain;
    }
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.get().certified)
    }
}

impl TlsIdentity {
    /// Reads a chain, starting with the server's certificate, and its unencrypted key. Both may be the same text.
    ///
    /// # Errors
    /// If either is missing, malformed or unsupported, or they do not belong together.
    pub fn from_pem(certificates: &str, key: &str) -> Result<TlsIdentity, TlsIdentityError> {
        let resolver = Arc::new(Resolver(read_chain(certificates, key).map_err(TlsIdentityError)?.into()));
        let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| TlsIdentityError(error.to_string()))?
            .with_no_client_auth()
            .with_cert_resolver(Arc::<Resolver>::clone(&resolver));
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(TlsIdentity(Arc::new(config).into(), resolver))
    }

    /// Uses the chain and key of `other` for later handshakes. Open connections continue.
    pub fn replace(&self, other: &TlsIdentity) {
        self.1.set(other.1.get());
    }

    /// Returns the validity of each certificate, starting with the server's.
    pub fn validities(&self) -> Vec<Validity> {
        self.1.get().validities.to_vec()
    }
}

impl PartialEq for TlsIdentity {
    fn eq(&self, other: &TlsIdentity) -> bool {
        self.1.get().certified.cert == other.1.get().certified.cert
    }
}

impl fmt::Debug for TlsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsIdentity")
    }
}

fn read_chain(certificates: &str, key: &str) -> Result<Chain, String> {
    let (mut chain, mut validities) = (Vec::new(), Vec::new());
    for (index, certificate) in CertificateDer::pem_slice_iter(certificates.as_bytes()).enumerate() {
        let damaged = || format!("certificate {} is damaged or incomplete", index + 1);
        let certificate = certificate.map_err(|_| match certificates == key {
            true => "a certificate or the key is damaged or incomplete".into(),
            false => damaged(),
        })?;
        validities.push(Validity::of(&certificate).ok_or_else(damaged)?);
        chain.push(certificate);
    }
    if chain.is_empty() {
        return Err("found no certificate in PEM format".into());
    }
    let certified = CertifiedKey::new(chain, read_key(key)?);
    certified.keys_match().map_err(|error| explain_mismatch(&certified, &error))?;
    Ok(Chain { certified: Arc::new(certified), validities: validities.into() })
}

fn read_key(text: &str) -> Result<Arc<dyn SigningKey>, &'static str> {
    let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|error| match error {
        _ if text.contains("ENCRYPTED") => "the key is encrypted: decrypt it with `openssl pkey`",
        pem::Error::NoItemsFound => "found no private key in PEM format",
        _ => "the key is damaged or incomplete",
    })?;
    ring::sign::any_supported_type(&key).map_err(|_| {
        "the key is of an unsupported type, or damaged: use ECDSA with the named curve P-256 or P-384, Ed25519, or \
         RSA with 2048, 3072 or 4096 bits"
    })
}

fn explain_mismatch(certified: &CertifiedKey, error: &Error) -> String {
    let fits = |certificate: &CertificateDer<'static>| {
        CertifiedKey::new(vec![certificate.clone()], Arc::clone(&certified.key)).keys_match().is_ok()
    };
    match (certified.cert.iter().position(fits), error) {
        (Some(index), _) => {
            format!("the key belongs to certificate {}, but the server's must come first", index + 1)
        }
        (None, Error::InconsistentKeys(_)) => "the key does not fit the certificate".into(),
        // rustls has no variant for this error.
        (None, _) if format!("{error:?}").contains("UnsupportedCertVersion") => {
            "the certificate is not X.509 version 3: issue it with a subjectAltName".into()
        }
        (None, Error::InvalidCertificate(error)) => format!("the certificate is unusable: {error}"),
        (None, _) => error.to_string(),
    }
}

#[cfg(test)]
mod tests;
