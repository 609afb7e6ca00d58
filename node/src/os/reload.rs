//! Reloading of certificates and tokens. Files are read again by path, which also follows a swapped symlink.

use crate::error::NodeError;
use metrics::gauge;
use std::time::Duration;

const INTERVAL: Duration = Duration::from_secs(1);

/// Calls `load` every second on a thread that may block, and reports the failures that persist.
pub(crate) async fn keep_loaded(
    setting: &'static str,
    mut load: impl FnMut() -> Result<(), NodeError> + Send + 'static,
) {
    let mut failures = Failures::default();
    loop {
        gauge!("witan_reload_failed", "setting" => setting).set(u8::from(failures.reported.is_some()));
        tokio::time::sleep(INTERVAL).await;
        let attempt = tokio::task::spawn_blocking(move || (load(), load));
        let Ok((result, returned)) = attempt.await else { return };
        load = returned;
        if failures.update(result.err().map(|error| error.to_string())) {
            match &failures.reported {
                Some(error) => tracing::warn!(setting, %error, "cannot reload a file"),
                None => tracing::info!(setting, "the file is usable again"),
            }
        }
    }
}

/// Ignores a failure that happens only once, since a read can overlap a replacement.
#[derive(Default)]
struct Failures {
    latest: Option<String>,
    reported: Option<String>,
}

impl Failures {
    /// Returns whether `reported` has changed.
    fn update(&mut self, error: Option<String>) -> bool {
        let has_changed = error != self.reported && (error.is_none() || error == self.latest);
        if has_changed {
            self.reported.clone_from(&error);
        }
        self.latest = error;
        has_changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lasting_failure_and_its_end_are_reported() {
        let mut failures = Failures::default();
        let results = [Some("a"), None, Some("a"), Some("a"), Some("a"), Some("b"), Some("b"), None, None];
        let reported = results.map(|error| failures.update(error.map(Into::into)));
        assert_eq!(reported, [false, false, false, true, false, false, true, true, false]);
    }
}
