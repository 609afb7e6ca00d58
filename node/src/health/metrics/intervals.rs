//! The summary of each group's block intervals.
//!
//! A summary's sketches take up to a megabyte, and a recorder cannot remove a series. Each group therefore has its own
//! recorder, which is dropped when the shard retires.

use metrics::{histogram, with_local_recorder};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle, PrometheusRecorder};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use witan_types::GroupId;

#[derive(Debug, Default)]
pub(super) struct Intervals(Mutex<BTreeMap<GroupId, PrometheusRecorder>>);

impl Intervals {
    pub(super) fn record(&self, group: GroupId, interval: Duration) {
        let mut recorders = self.lock();
        let recorder = recorders.entry(group).or_insert_with(|| {
            let recorder = PrometheusBuilder::new().build_recorder();
            with_local_recorder(&recorder, super::help::describe);
            recorder
        });
        let series = || histogram!("witan_block_interval_seconds", "group" => group.to_string());
        with_local_recorder(recorder, series).record(interval);
    }

    pub(super) fn remove(&self, group: GroupId) {
        self.lock().remove(&group);
    }

    pub(super) fn run_upkeep(&self) {
        self.handles().iter().for_each(PrometheusHandle::run_upkeep);
    }

    /// One metric family in the text format, which allows its comments only once.
    pub(super) fn render(&self) -> String {
        let mut family = String::new();
        for page in self.handles().iter().map(PrometheusHandle::render) {
            let is_first = family.is_empty();
            let lines = page.lines().filter(|line| !line.is_empty() && (is_first || !line.starts_with('#')));
            family.extend(lines.flat_map(|line| [line, "\n"]));
        }
        family
    }

    /// Copies, so that slow work on them does not block the event loop.
    fn handles(&self) -> Vec<PrometheusHandle> {
        self.lock().values().map(PrometheusRecorder::handle).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<GroupId, PrometheusRecorder>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_running_groups_share_one_family() {
        let intervals = Intervals::default();
        [1, 2, 3, 3].into_iter().for_each(|group| intervals.record(GroupId(group), Duration::from_secs(2)));
        intervals.remove(GroupId(1));
        let page = intervals.render();
        assert_eq!(
            page.lines().filter(|line| !line.contains("quantile=")).collect::<Vec<_>>(),
            [
                "# HELP witan_block_interval_seconds Time between flushed blocks",
                "# TYPE witan_block_interval_seconds summary",
                r#"witan_block_interval_seconds_sum{group="2"} 2"#,
                r#"witan_block_interval_seconds_count{group="2"} 1"#,
                r#"witan_block_interval_seconds_sum{group="3"} 4"#,
                r#"witan_block_interval_seconds_count{group="3"} 2"#,
            ]
        );
    }
}
