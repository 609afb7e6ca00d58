//! The validity and renewal of the RPC server's certificate.

use crate::config::Rpc;
use crate::error::NodeError;
use crate::home::Home;
use crate::os::clock::Clock;
use crate::os::reload::keep_loaded;
use metrics::gauge;
use std::fmt;
use std::time::{Duration, UNIX_EPOCH};
use witan_rpc::server::TlsIdentity;

const DAY_SECONDS: u64 = 86_400;
/// Warnings start this long before expiry, or in the last quarter of a short validity. The alert has the same rule.
const WARNING_SECONDS: u64 = 14 * DAY_SECONDS;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    NotYetValid,
    Valid,
    Expiring,
    Expired,
}

/// The period in which every certificate of a chain is valid, compared with the clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CertificateStatus {
    phase: Phase,
    not_before: u64,
    not_after: u64,
    /// The index of the certificate that expires first.
    first_to_expire: usize,
}

impl CertificateStatus {
    /// Returns the current status of a chain.
    pub fn of(identity: &TlsIdentity) -> CertificateStatus {
        CertificateStatus::at(identity, unix_seconds())
    }

    fn at(identity: &TlsIdentity, now: u64) -> CertificateStatus {
        let validities = identity.validities();
        let not_before = validities.iter().map(|it| it.not_before).max().unwrap_or_default();
        let (not_after, first_to_expire) =
            validities.iter().map(|it| it.not_after).zip(0..).min().unwrap_or_default();
        let phase = match not_after.checked_sub(now) {
            None => Phase::Expired,
            Some(_) if now < not_before => Phase::NotYetValid,
            Some(left) if left < WARNING_SECONDS.min((not_after - not_before) / 4) => Phase::Expiring,
            Some(_) => Phase::Valid,
        };
        CertificateStatus { phase, not_before, not_after, first_to_expire }
    }

    /// Returns whether clients accept its dates.
    pub fn is_valid(&self) -> bool {
        matches!(self.phase, Phase::Valid | Phase::Expiring)
    }

    /// Returns whether it is invalid or expires soon.
    pub fn needs_attention(&self) -> bool {
        self.phase != Phase::Valid
    }
}

impl fmt::Display for CertificateStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, until) = (date(self.not_before), date(self.not_after));
        let which = match self.first_to_expire {
            0 => "the certificate".to_owned(),
            index => format!("certificate {} of the chain", index + 1),
        };
        match self.phase {
            Phase::NotYetValid => write!(f, "the certificate is not valid before {from}: check the clock"),
            Phase::Valid => write!(f, "valid from {from} until {until}"),
            Phase::Expiring => write!(f, "{which} expires at {until}: renew it"),
            Phase::Expired => write!(f, "{which} expired at {until}: renew it"),
        }
    }
}

fn date(seconds: u64) -> impl fmt::Display {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(seconds))
}

/// Ignores an injected clock offset, as clients do.
fn unix_seconds() -> u64 {
    Clock::default().wall_ms() / 1000
}

/// Keeps `served` up to date with its files, and reports its validity.
pub(crate) async fn keep_current(home: Home, rpc: Rpc, served: TlsIdentity) {
    let mut renewal = Renewal::new(home, rpc, served);
    renewal.report(unix_seconds());
    keep_loaded("rpc.tls", move || {
        let result = renewal.reload(unix_seconds());
        renewal.report(unix_seconds());
        result
    })
    .await;
}

struct Renewal {
    home: Home,
    rpc: Rpc,
    served: TlsIdentity,
    /// A pipe can be read only once.
    is_from_pipe: bool,
    /// The result of the previous read. A half-written chain can look complete, so two reads must agree.
    candidate: Option<TlsIdentity>,
    /// The last logged status, and its time.
    logged: Option<(CertificateStatus, u64)>,
}

impl Renewal {
    fn new(home: Home, rpc: Rpc, served: TlsIdentity) -> Renewal {
        Renewal { is_from_pipe: home.has_tls_pipe(&rpc), home, rpc, served, candidate: None, logged: None }
    }

    fn reload(&mut self, now: u64) -> Result<(), NodeError> {
        let Some(path) = self.rpc.tls.0.as_ref().filter(|_| !self.is_from_pipe) else { return Ok(()) };
        let refuse = |why: String| NodeError::Tls { path: self.home.root().join(path), why };
        let previous = self.candidate.take();
        if self.home.has_tls_pipe(&self.rpc) {
            return Err(refuse("the certificate or its key is not a regular file".into()));
        }
        let Some(found) = self.home.tls_identity(&self.rpc)?.filter(|found| *found != self.served) else {
            return Ok(());
        };
        let status = CertificateStatus::at(&found, now);
        if !status.is_valid() && CertificateStatus::at(&self.served, now).is_valid() {
            return Err(refuse(status.to_string()));
        }
        if previous.as_ref() == Some(&found) {
            self.served.replace(&found);
            self.logged = None;
        } else {
            self.candidate = Some(found);
        }
        Ok(())
    }

    /// Logs each new certificate, and a problem once a day.
    fn report(&mut self, now: u64) {
        let status = CertificateStatus::at(&self.served, now);
        if self.logged.is_some_and(|(logged, at)| logged == status && now.abs_diff(at) < DAY_SECONDS) {
            return;
        }
        if self.logged.replace((status, now)).is_none() {
            let (not_before, not_after) = (date(status.not_before), date(status.not_after));
            tracing::info!(%not_before, %not_after, "loaded the TLS certificate");
            gauge!("witan_tls_certificate_not_before_seconds").set(status.not_before as f64);
            gauge!("witan_tls_certificate_not_after_seconds").set(status.not_after as f64);
        }
        if !status.is_valid() {
            tracing::error!("clients will reject rpc.tls: {status}");
        } else if status.needs_attention() {
            tracing::warn!("rpc.tls: {status}");
        }
    }
}

#[cfg(test)]
mod tests;
