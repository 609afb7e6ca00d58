//! Verification of server certificates for https and wss.

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme};
use std::fmt;
use std::sync::{Arc, OnceLock};

/// Certificates that a client trusts. Clones are cheap.
#[derive(Clone)]
pub struct TrustRoots(pub(super) Arc<ClientConfig>);

/// The reason why certificates cannot be used. It never quotes them, since a private key may be among them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct TrustRootsError(String);

impl fmt::Debug for TrustRoots {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TrustRoots").finish_non_exhaustive()
    }
}

impl TrustRoots {
    /// Trusts only the certificates in a PEM text: certificate authorities, or a server's self-signed certificate.
    ///
    /// # Errors
    /// If the text has no certificate, or a damaged one.
    pub fn from_pem(pem: &str) -> Result<TrustRoots, TrustRootsError> {
        let (mut store, mut certificates) = (RootCertStore::empty(), Vec::new());
        for (index, certificate) in CertificateDer::pem_slice_iter(pem.as_bytes()).enumerate() {
            let added = certificate.ok().filter(|certificate| store.add(certificate.clone()).is_ok());
            let damaged = || TrustRootsError(format!("certificate {} is damaged", index + 1));
            certificates.push(added.ok_or_else(damaged)?);
        }
        if certificates.is_empty() {
            let why = "it contains no certificate: expected PEM, with a line -----BEGIN CERTIFICATE-----";
            return Err(TrustRootsError(why.into()));
        }
        Verifier::new(store, certificates)?.into_roots()
    }

    /// Returns the system's roots, which are read once per process.
    pub(super) fn system() -> Result<TrustRoots, TrustRootsError> {
        static SYSTEM: OnceLock<TrustRoots> = OnceLock::new();
        if let Some(roots) = SYSTEM.get() {
            return Ok(roots.clone());
        }
        let found = rustls_native_certs::load_native_certs();
        let mut store = RootCertStore::empty();
        store.add_parsable_certificates(found.certs.iter().cloned());
        if store.is_empty() {
            let cause = found.errors.first().map(|error| format!(" ({error})")).unwrap_or_default();
            return Err(TrustRootsError(format!(
                "no root certificates were found{cause}: check SSL_CERT_FILE and SSL_CERT_DIR, or use --rpc-ca FILE"
            )));
        }
        let roots = Verifier::new(store, found.certs)?.into_roots()?;
        Ok(SYSTEM.get_or_init(|| roots).clone())
    }
}

/// Checks for the error about a server that presents a CA certificate as its own. rustls has no variant for it.
pub(super) fn is_ca_certificate(error: &CertificateError) -> bool {
    matches!(error, CertificateError::Other(other) if format!("{other:?}").contains("CaUsedAsEndEntity"))
}

/// The standard verifier, except that a trusted certificate may itself be the server's. `openssl req -x509` marks a self-signed
/// certificate as a CA, which curl accepts and the standard verifier does not.
#[derive(Debug)]
struct Verifier {
    standard: Arc<WebPkiServerVerifier>,
    trusted: Vec<CertificateDer<'static>>,
}

impl Verifier {
    fn new(store: RootCertStore, trusted: Vec<CertificateDer<'static>>) -> Result<Verifier, TrustRootsError> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let standard = WebPkiServerVerifier::builder_with_provider(Arc::new(store), provider).build();
        Ok(Verifier { standard: standard.map_err(|error| TrustRootsError(error.to_string()))?, trusted })
    }

    fn into_roots(self) -> Result<TrustRoots, TrustRootsError> {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let builder = builder.map_err(|error| TrustRootsError(error.to_string()))?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(self));
        Ok(TrustRoots(Arc::new(builder.with_no_client_auth())))
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self.standard.verify_server_cert(certificate, intermediates, name, ocsp, now) {
            // The standard verifier checks the dates before it reports this error, and a test holds it to that.
            Err(Error::InvalidCertificate(error))
                if is_ca_certificate(&error) && self.trusted.iter().any(|one| **one == **certificate) =>
            {
                verify_server_name(&ParsedCertificate::try_from(certificate)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.standard.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.standard.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests;
