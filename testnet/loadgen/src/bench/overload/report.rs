//! The report of the overload benchmark. Its field names are those of `witan bench --overload --json`.

use crate::bench::{BenchReport, Fates};
use serde::Serialize;
use std::fmt;

/// One network at its peak and above it.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct OverloadReport {
    /// The closed-loop run that found the peak.
    pub peak: BenchReport,
    /// The floods, in the order in which they ran.
    pub overloads: Vec<Overload>,
}

/// The results of one flood.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Overload {
    /// The scheduled rate, as a multiple of the peak.
    pub factor: u8,
    /// The rate at which transactions were actually sent.
    pub offered_tx_per_s: f64,
    /// The generator's longest delay in starting a request. Latencies include it.
    pub sent_late_ms: f64,
    /// The average number of cores that the generator used.
    pub client_cores: f64,
    /// The nodes' answers.
    #[serde(flatten)]
    pub offers: Offers,
    /// Commits per second within the window.
    pub goodput_tx_per_s: f64,
    /// The goodput as a fraction of the peak.
    pub share_of_peak: f64,
    /// The median time from an offer that was not refused to its commit, if there was one after the warm-up.
    /// A lost transaction counts until the end of the run.
    pub p50_ms: Option<f64>,
    /// The longest such time, including the warm-up.
    pub max_ms: f64,
    /// The highest resident set size of any node since it started, in megabytes.
    pub rss_mb: f64,
    /// The number of accepted or unanswered transactions still uncommitted a minute after the flood.
    pub lost: u64,
    /// What became of them.
    pub lost_fates: Fates,
    /// The client beside the flood.
    pub light_client: LightClient,
}

/// The transactions of a flood, including its warm-up. One that is offered again counts again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Offers {
    /// Sent: the sum of the accepted, the refused and the unanswered.
    pub sent: u64,
    /// Scheduled while every connection awaited a response, or no signed transaction was left.
    pub never_sent: u64,
    /// Whether the signed transactions ever ran out.
    pub load_ran_out: bool,
    /// Accepted by a node.
    pub accepted: u64,
    /// Refused with `retryAfterMs`, alone or with the whole request.
    pub refused_with_hint: u64,
    /// The shortest and the longest hint.
    pub hint_range_ms: Option<(u64, u64)>,
    /// Refused in any other way.
    pub refused_without_hint: u64,
    /// Sent in a request that got no response.
    pub unanswered: u64,
    /// The last connection error, or response that lacked a hint.
    pub last_failure: Option<String>,
}

/// The results of a client with its own signer and one put in flight, within the window.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[non_exhaustive]
pub struct LightClient {
    /// The number of puts that committed.
    pub commits: u64,
    /// The number of retry hints, which it obeyed.
    pub refusals: u64,
    /// The number of puts that ended without a commit.
    pub failed: u64,
    /// The median time to a commit, including retries.
    pub p50_ms: Option<f64>,
    /// The longest wait, including one that the end of the window cut short.
    pub max_ms: f64,
}

impl fmt::Display for OverloadReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.peak)?;
        self.overloads.iter().try_for_each(|overload| overload.write(&self.peak, f))
    }
}

impl Overload {
    fn write(&self, peak: &BenchReport, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Overload { offers, light_client: light, offered_tx_per_s: offered, rss_mb, .. } = self;
        let median = |ms: Option<f64>| ms.map_or_else(|| "-".into(), |ms| format!("{ms:.1}"));
        let hints = offers.hint_range_ms.map(|(least, most)| format!(" of {least} to {most} ms"));
        writeln!(f, "\nAt {} times the peak", self.factor)?;
        writeln!(
            f,
            "  offered         {offered:>9.0} tx/s  ({:.1} times the peak, using {:.2} cores; {} never sent)",
            offered / peak.tx_per_s,
            self.client_cores,
            offers.never_sent
        )?;
        writeln!(f, "  accepted        {:>9} of {}", offers.accepted, offers.sent)?;
        writeln!(
            f,
            "  refused         {:>9} with a retry hint{}, {} without; {} unanswered",
            offers.refused_with_hint,
            hints.unwrap_or_default(),
            offers.refused_without_hint,
            offers.unanswered
        )?;
        writeln!(
            f,
            "  goodput         {:>9.0} tx/s  ({:.2} of the peak)",
            self.goodput_tx_per_s, self.share_of_peak
        )?;
        writeln!(f, "  commit latency  {:>9} ms p50, {:.1} ms max", median(self.p50_ms), self.max_ms)?;
        writeln!(
            f,
            "  light client    {:>9} ms p50, {:.1} ms max  ({} commits, {} refusals, {} failed)",
            median(light.p50_ms),
            light.max_ms,
            light.commits,
            light.refusals,
            light.failed
        )?;
        writeln!(
            f,
            "  memory          {rss_mb:>9.0} MB  ({:.2} times that at the peak)",
            rss_mb / peak.rss_mb
        )?;
        write!(f, "  unconfirmed {}", self.lost)?;
        self.lost_fates.write(f)?;
        if offers.load_ran_out {
            write!(f, "\n  less was offered because the presigned transactions ran out")?;
        }
        offers.last_failure.as_ref().map_or(Ok(()), |why| write!(f, "\n  last failure: {why:.300}"))
    }
}
