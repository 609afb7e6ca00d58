//! The report of the RPC benchmark.

use hdrhistogram::Histogram;
use serde::Serialize;
use std::fmt;

/// The measurement of one method over one transport in one round.
pub(super) struct Round {
    /// The call latencies, in microseconds.
    pub(super) times: Histogram<u64>,
    /// The duration of the measurement.
    pub(super) seconds: f64,
}

impl Round {
    #[expect(clippy::cast_precision_loss, reason = "counts far below 2^53")]
    fn per_s(&self) -> f64 {
        self.times.len() as f64 / self.seconds.max(f64::MIN_POSITIVE)
    }
}

/// The results for every method and transport. Its field names are those of
/// `witan bench --calls --json`.
#[derive(Debug, Serialize)]
pub struct CallsReport {
    /// The number of concurrent connections, each with one call in flight.
    pub connections: usize,
    /// The number of rounds.
    pub rounds: usize,
    /// One entry per method and transport.
    pub methods: Vec<MethodFigures>,
}

/// The results for one method over one transport.
#[derive(Debug, Serialize)]
pub struct MethodFigures {
    /// The method's name.
    pub method: &'static str,
    /// `HTTP` or `WebSocket`.
    pub transport: &'static str,
    /// Calls per second, as the median over the rounds.
    pub calls_per_s: f64,
    /// The median latency over all calls of all rounds, in microseconds.
    pub p50_us: u64,
    /// The 99th percentile latency.
    pub p99_us: u64,
    /// The call rate relative to the no-op baseline on the same transport in the same round, as the
    /// median over the rounds.
    pub of_no_op: f64,
    #[serde(skip)]
    rates: Vec<f64>,
    #[serde(skip)]
    ratios: Vec<f64>,
    #[serde(skip)]
    times: Histogram<u64>,
}

impl CallsReport {
    pub(super) fn new(connections: usize, rounds: usize) -> CallsReport {
        CallsReport { connections, rounds, methods: Vec::new() }
    }

    /// Adds a measurement. In each round, the no-op baseline must be added first.
    pub(super) fn add(&mut self, method: &'static str, transport: &'static str, round: Round) {
        let rate = round.per_s();
        let plain = self.methods.iter().find(|known| known.transport == transport);
        let plain =
            plain.filter(|known| known.method != method).and_then(|known| known.rates.last().copied());
        let ratio = plain.map_or(1.0, |plain| rate / plain);
        let is_same = |known: &&mut MethodFigures| (known.method, known.transport) == (method, transport);
        if !self.methods.iter_mut().any(|known| is_same(&known)) {
            self.methods.push(MethodFigures {
                method,
                transport,
                calls_per_s: 0.0,
                p50_us: 0,
                p99_us: 0,
                of_no_op: 0.0,
                rates: Vec::new(),
                ratios: Vec::new(),
                times: Histogram::new_from(&round.times),
            });
        }
        let Some(figures) = self.methods.iter_mut().find(is_same) else { return };
        figures.rates.push(rate);
        figures.ratios.push(ratio);
        // Adding cannot fail, since both histograms have the same bounds.
        figures.times.add(&round.times).unwrap_or_default();
        figures.calls_per_s = median(&figures.rates);
        figures.of_no_op = median(&figures.ratios);
        figures.p50_us = figures.times.value_at_quantile(0.5);
        figures.p99_us = figures.times.value_at_quantile(0.99);
    }
}

fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len() / 2).copied().unwrap_or_default()
}

impl fmt::Display for CallsReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{:<24} {:<10} {:>10} {:>9} {:>9} {:>9}",
            "METHOD", "OVER", "CALLS/S", "P50 MS", "P99 MS", "OF NO-OP"
        )?;
        for one in &self.methods {
            #[expect(clippy::cast_precision_loss, reason = "microseconds of a call")]
            let ms = |us: u64| us as f64 / 1000.0;
            writeln!(
                f,
                "{:<24} {:<10} {:>10.0} {:>9.2} {:>9.2} {:>9.2}",
                one.method,
                one.transport,
                one.calls_per_s,
                ms(one.p50_us),
                ms(one.p99_us),
                one.of_no_op
            )?;
        }
        write!(f, "{} connections, medians of {} rounds", self.connections, self.rounds)
    }
}
