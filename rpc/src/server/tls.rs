//! The server's TLS identity.

use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::fmt;
use std::sync::Arc;
use tokio_rustls::TlsAcceptor;

/// A certificate chain with its private key.
#[derive(Clone)]
pub struct TlsIdentity(pub(super) TlsAcceptor);

/// The reason why PEM text is no usable identity. It never quotes the key.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TlsIdentityError(String);

impl TlsIdentity {
    /// Reads a chain, starting with the server's certificate, and its unencrypted key. Both may be the same text.
    ///
    /// # Errors
    /// If either is missing or malformed, or they do not belong together.
    pub fn from_pem(certificates: &str, key: &str) -> Result<TlsIdentity, TlsIdentityError> {
        let refuse = |why: &str| TlsIdentityError(why.into());
        let chain =
            CertificateDer::pem_slice_iter(certificates.as_bytes()).collect::<Result<Vec<_>, _>>().ok();
        let chain = chain
            .filter(|chain| !chain.is_empty())
            .ok_or_else(|| refuse("found no certificate in PEM format"))?;
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes())
            .map_err(|_| refuse("found no unencrypted private key in PEM format"))?;
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key))
            .map_err(|error| TlsIdentityError(format!("the key does not fit the certificate: {error}")))?;
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        Ok(TlsIdentity(Arc::new(config).into()))
    }
}

impl fmt::Debug for TlsIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TlsIdentity")
    }
}
