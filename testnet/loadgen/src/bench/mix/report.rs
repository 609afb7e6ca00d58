//! The result of a mix.

use super::Ended;
use crate::bench::Times;
use crate::bench::window::Work;
use crate::latency::{histogram, micros};
use serde::Serialize;
use std::fmt;
use std::time::Duration;
use witan_types::EngineKind;

/// The operations of a [`Mix`](super::Mix) that ended within the window.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct MixReport {
    /// The engine of the shards.
    pub engine: EngineKind,
    /// The number of shards.
    pub shards: usize,
    /// Answered strict reads.
    pub reads: u64,
    /// Those of them that took a transaction instead of a poll.
    pub fallbacks: u64,
    /// Committed writes.
    pub writes: u64,
    /// Operations that were given up because of conflicts or a deadline.
    pub aborted: u64,
    /// Reads and writes per second.
    pub ops_per_s: f64,
    /// The latency of the reads, if there were any.
    pub read_latency: Option<Times>,
    /// The latency of the writes, if there were any.
    pub write_latency: Option<Times>,
    /// The blocks of all groups.
    pub blocks: u64,
    /// The mean number of cores that the nodes kept busy.
    pub busy_cores: f64,
}

impl MixReport {
    #[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
    pub(super) fn new(
        (engine, shards): (EngineKind, usize),
        operations: &[(Ended, Duration)],
        work: &Work,
        window: Duration,
    ) -> MixReport {
        let (mut reads, mut writes, mut fallbacks, mut aborted) = (histogram(), histogram(), 0, 0);
        for &(ended, latency) in operations {
            match ended {
                Ended::Read { fell_back } => {
                    reads.saturating_record(micros(latency));
                    fallbacks += u64::from(fell_back);
                }
                Ended::Write => writes.saturating_record(micros(latency)),
                Ended::Aborted => aborted += 1,
            }
        }
        let [read_latency, write_latency] = [&reads, &writes].map(|latencies_us| {
            let ms = |quantile| latencies_us.value_at_quantile(quantile) as f64 / 1e3;
            (!latencies_us.is_empty()).then(|| Times { p50_ms: ms(0.5), p99_ms: ms(0.99) })
        });
        MixReport {
            engine,
            shards,
            reads: reads.len(),
            fallbacks,
            writes: writes.len(),
            aborted,
            ops_per_s: (reads.len() + writes.len()) as f64 / window.as_secs_f64(),
            read_latency,
            write_latency,
            blocks: work.blocks,
            busy_cores: work.cpu_time.div_duration_f64(window),
        }
    }
}

impl fmt::Display for MixReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let MixReport { shards, reads, fallbacks, writes, aborted, ops_per_s, blocks, busy_cores, .. } = self;
        writeln!(f, "{} with {shards} shard{}", self.engine.label(), if *shards == 1 { "" } else { "s" })?;
        writeln!(
            f,
            "  throughput  {ops_per_s:>7.0} ops/s  ({reads} strict reads, {writes} writes, {aborted} aborted)"
        )?;
        for (name, latency) in [("reads", self.read_latency), ("writes", self.write_latency)] {
            if let Some(Times { p50_ms, p99_ms }) = latency {
                writeln!(f, "  {name:<11} {p50_ms:>7.2} ms p50, {p99_ms:.2} ms p99")?;
            }
        }
        writeln!(f, "  blocks      {blocks:>7}  ({fallbacks} strict reads took a transaction)")?;
        write!(f, "  CPU         {busy_cores:>7.2} cores over all nodes")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aborted_operations_count_in_neither_throughput_nor_latency() {
        let operations = [
            (Ended::Read { fell_back: false }, Duration::from_millis(1)),
            (Ended::Read { fell_back: true }, Duration::from_millis(2)),
            (Ended::Aborted, Duration::from_secs(5)),
        ];
        let work = Work { cpu_time: Duration::from_secs(1), blocks: 3 };
        let report = MixReport::new((EngineKind::Raft, 1), &operations, &work, Duration::from_secs(2));
        assert_eq!((report.reads, report.fallbacks, report.writes, report.aborted), (2, 1, 0, 1));
        assert_eq!((report.ops_per_s, report.busy_cores), (1.0, 0.5));
        assert_eq!(
            (report.read_latency, report.write_latency),
            (Some(Times { p50_ms: 1.0, p99_ms: 2.0 }), None)
        );
    }
}
