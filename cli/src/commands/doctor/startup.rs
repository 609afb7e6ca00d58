//! Checks of the certificate and of the next start.

use super::{Finding, Verdict};
use crate::error::CliError;
use witan_node::CertificateStatus;
use witan_node::config::Config;
use witan_node::home::Home;
use witan_node::keys::{Access, PasswordSource};
use witan_node::preflight::{self, Topic};

pub(super) fn certificate(home: &Home, config: &Config) -> Finding {
    if home.has_tls_pipe(&config.rpc) {
        return (Verdict::Warning, "not checked: a pipe can be read only once".into());
    }
    let status = match home.with_access(Access::of(config)).tls_identity(&config.rpc) {
        Ok(Some(identity)) => CertificateStatus::of(&identity),
        Ok(None) => return (Verdict::Ok, "rpc.tls is off".into()),
        Err(error) => return (Verdict::Failed, error.to_string()),
    };
    let verdict = match (status.is_valid(), status.needs_attention()) {
        (false, _) => Verdict::Failed,
        (true, true) => Verdict::Warning,
        (true, false) => Verdict::Ok,
    };
    (verdict, status.to_string())
}

/// The findings of `witan config check`.
pub(super) struct DryRun(Vec<preflight::Finding>);

impl DryRun {
    pub(super) async fn new(home: Home, config: Config) -> Result<DryRun, CliError> {
        let check = move || DryRun(preflight::check(&home, &config, &PasswordSource::choose(None)));
        tokio::task::spawn_blocking(check).await.map_err(CliError::failed)
    }

    pub(super) fn ports(&self, is_running: bool) -> Finding {
        match self.messages(Topic::Ports) {
            Some(problems) => (Verdict::Failed, problems),
            None if is_running => (Verdict::Ok, "held by the running node".into()),
            None => (Verdict::Ok, "free".into()),
        }
    }

    /// Returns the findings that have no check of their own.
    pub(super) fn others(&self) -> Finding {
        let has_error = self.0.iter().any(|finding| finding.topic == Topic::Other && finding.is_error);
        match self.messages(Topic::Other) {
            Some(problems) => (if has_error { Verdict::Failed } else { Verdict::Warning }, problems),
            None => (Verdict::Ok, "no other problem found".into()),
        }
    }

    fn messages(&self, topic: Topic) -> Option<String> {
        let found: Vec<&str> = self.0.iter().filter(|it| it.topic == topic).map(|it| &*it.message).collect();
        (!found.is_empty()).then(|| found.join("\n"))
    }
}
