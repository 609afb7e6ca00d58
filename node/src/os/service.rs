//! Notifications to a service manager such as systemd. They do nothing unless it has set `NOTIFY_SOCKET`.

use sd_notify::NotifyState;

fn notify(state: NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(false, &[state]) {
        tracing::warn!(%error, "cannot notify the service manager");
    }
}

/// Reports that the node serves clients. It does not wait for a quorum, or the first validator could never start.
pub(crate) fn started() {
    notify(NotifyState::Ready);
}

pub(crate) fn stopping() {
    notify(NotifyState::Stopping);
}

/// Feeds the manager's watchdog, if it has one, whenever `is_live` holds.
pub(crate) async fn feed_watchdog(is_live: impl Fn() -> bool) {
    let mut micros = 0;
    while sd_notify::watchdog_enabled(false, &mut micros) {
        if is_live() {
            notify(NotifyState::Watchdog);
        }
        tokio::time::sleep(std::time::Duration::from_micros(micros / 3)).await;
    }
}
