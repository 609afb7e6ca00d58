//! A load report as a self-contained HTML page, with inline SVG plots and no external resources.

mod plot;

use super::report::{LoadReport, rows};
use super::series::Point;
use plot::{Line, Plot, escape};
use std::fmt::Write as _;

const STYLE: &str = include_str!("style.css");

/// The context shown alongside the report.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct About {
    /// The command that ran the load.
    pub command: String,
    /// A description of the machine.
    pub machine: String,
    /// The time at which the run ended.
    pub when: String,
}

/// Renders a report as an HTML page.
pub fn page(report: &LoadReport, about: &About) -> String {
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\
         <title>Witan under load</title>\n<style>\n{STYLE}</style></head><body>\n<h1>Witan under load</h1>\n"
    );
    writeln!(
        page,
        "<p class=\"soft\">{} transactions in {:.0} s, {}</p>",
        report.due,
        report.seconds,
        escape(&about.when)
    )
    .ok();
    page.push_str(&figures(report));
    for plot in [throughput(&report.series), latency(&report.series), percentiles(report)] {
        page.push_str(&plot.svg());
    }
    page.push_str(
        "<p class=\"soft\">Latency is measured from the scheduled send time, so a stall affects every \
     transaction that it delays.</p>\n",
    );
    page.push_str("<h2>Outcomes</h2>\n");
    let mut outcomes = rows(&report.outcomes);
    outcomes.push(("resubmitted to another node".to_owned(), report.resubmitted));
    outcomes.push(("lost: acknowledged, but not found on any node".to_owned(), report.lost));
    page.push_str(&table(outcomes.into_iter().map(|(name, count)| (name, count.to_string()))));
    page.push_str("<h2>Parameters</h2>\n");
    page.push_str(&table(parameters(report, about)));
    page + "</body></html>\n"
}

fn figures(report: &LoadReport) -> String {
    let figure = |class: &str, value: String, name: &str| {
        format!("<div class=\"{class}\"><b>{value}</b><span>{name}</span></div>")
    };
    let lost = if report.lost > 0 { "bad" } else { "" };
    [
        figure("", format!("{:.0}", report.tx_per_s), "committed, tx/s"),
        figure("", milliseconds(report.p50_ms), "p50"),
        figure("", milliseconds(report.p95_ms), "p95"),
        figure("", milliseconds(report.p99_ms), "p99"),
        figure("", milliseconds(report.max_ms), "max"),
        figure(lost, report.lost.to_string(), "lost"),
    ]
    .into_iter()
    .fold("<div class=\"figures\">".to_owned(), |all, one| all + &one)
        + "</div>\n"
}

/// Formats a latency, with one decimal below 100 ms.
fn milliseconds(ms: f64) -> String {
    if ms < 100.0 { format!("{ms:.1} ms") } else { format!("{ms:.0} ms") }
}

fn throughput(series: &[Point]) -> Plot {
    let line = |name, colour, of: fn(&Point) -> f64| Line {
        name,
        colour,
        points: series.iter().map(|point| (point.at_s, Some(of(point)))).collect(),
    };
    Plot {
        title: "Throughput over time",
        x_label: "seconds since the start",
        y_label: "tx/s",
        ticks: Vec::new(),
        lines: vec![
            line("offered", 0, |point| point.due_per_s),
            line("committed", 1, |point| point.committed_per_s),
        ],
    }
}

fn latency(series: &[Point]) -> Plot {
    let line = |name, colour, of: fn(&Point) -> Option<f64>| Line {
        name,
        colour,
        points: series.iter().map(|point| (point.at_s, of(point))).collect(),
    };
    Plot {
        title: "Latency over time",
        x_label: "scheduled send time, in seconds since the start",
        y_label: "ms",
        ticks: Vec::new(),
        lines: vec![
            line("p50", 1, |point| point.p50_ms),
            line("p95", 2, |point| point.p95_ms),
            line("p99", 3, |point| point.p99_ms),
            line("max", 4, |point| point.max_ms),
        ],
    }
}

/// Maps a percentile to its number of nines (99% is 2), a log scale that makes the tail visible.
fn nines(percent: f64) -> f64 {
    -(1.0 - percent / 100.0).max(1e-4).log10()
}

fn percentiles(report: &LoadReport) -> Plot {
    let shown = report.percentiles.iter();
    let points =
        shown.clone().filter(|it| it.percent < 100.0).map(|it| (nines(it.percent), Some(it.ms))).collect();
    let named = [0.0, 50.0, 75.0, 90.0, 95.0, 99.0, 99.9, 99.99];
    Plot {
        title: "Latency by percentile",
        x_label: "percentile",
        y_label: "ms",
        ticks: named.into_iter().map(|percent| (nines(percent), format!("{percent}"))).collect(),
        lines: vec![Line { name: "all applied transactions", colour: 1, points }],
    }
}

fn parameters(report: &LoadReport, about: &About) -> Vec<(String, String)> {
    let rows = [
        ("command", about.command.clone()),
        ("machine", about.machine.clone()),
        ("chain", report.chain.clone()),
        ("engines", report.engines.join(", ")),
        ("nodes", report.nodes.join(", ")),
        ("rate", format!("{} tx/s", report.offered_per_s)),
        ("connections", report.clients.to_string()),
        (
            "cross-shard",
            format!(
                "{} % of the committed transactions ({}); {} % requested",
                report.cross_shard_percent, report.applied_across, report.requested_cross_shard_percent
            ),
        ),
        ("transaction", format!("{} bytes", report.tx_bytes)),
        ("seed", report.seed.to_string()),
    ];
    rows.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

fn table(rows: impl IntoIterator<Item = (String, String)>) -> String {
    let row = |(name, value): (String, String)| {
        format!("<tr><th scope=\"row\">{}</th><td>{}</td></tr>\n", escape(&name), escape(&value))
    };
    let rows: String = rows.into_iter().map(row).collect();
    format!("<table>\n{rows}</table>\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::report::Percentile;
    use crate::load::{Counts, PERCENTILES};

    fn report() -> LoadReport {
        let point = |second: u32| Point {
            at_s: f64::from(second),
            due_per_s: 100.0,
            committed_per_s: if second == 2 { 0.0 } else { 120.0 },
            p50_ms: (second != 2).then_some(5.0),
            p95_ms: (second != 2).then_some(9.0),
            p99_ms: (second != 2).then_some(12.0),
            max_ms: (second != 2).then_some(20.0),
        };
        let percentile = |percent: f64| Percentile { percent, ms: 1.0 + percent };
        LoadReport {
            chain: "0xab".into(),
            engines: vec!["hotstuff".into(), "raft (crash)".into()],
            nodes: vec!["n0".into(), "<n1>".into()],
            offered_per_s: 100,
            seconds: 5.0,
            clients: 4,
            cross_shard_percent: 20,
            requested_cross_shard_percent: 20,
            tx_bytes: 256,
            seed: 1,
            due: 500,
            outcomes: Counts {
                applied: 499,
                refused: [("MEMPOOL_FULL".into(), 1)].into(),
                ..Counts::default()
            },
            applied_across: 100,
            tx_per_s: 99.8,
            p50_ms: 5.0,
            p95_ms: 9.0,
            p99_ms: 12.0,
            max_ms: 20.0,
            percentiles: PERCENTILES.into_iter().map(percentile).collect(),
            resubmitted: 3,
            lost: 1,
            unchecked: 0,
            pruned: 0,
            series: (0..5).map(point).collect(),
        }
    }

    fn about() -> About {
        About { command: "witan testnet load".into(), machine: "two cores".into(), when: "now".into() }
    }

    #[test]
    fn the_page_is_self_contained_and_shows_every_plot_outcome_and_parameter() {
        let page = page(&report(), &about());
        assert_eq!(page.matches("<svg").count(), 3);
        for outside in ["http://", "https://", "src=", "href=", "url(", "@import", "<script"] {
            assert!(!page.contains(outside), "{outside}");
        }
        for shown in [
            "refused MEMPOOL_FULL",
            "raft (crash)",
            "&lt;n1&gt;",
            "two cores",
            "20 % of the committed transactions (100)",
            "class=\"bad\"",
        ] {
            assert!(page.contains(shown), "{shown}");
        }
    }

    #[test]
    fn percentiles_use_a_log_scale() {
        let places = [0.0, 90.0, 99.0, 99.9, 99.99].map(nines);
        for (index, expected) in places.into_iter().zip([0.0, 1.0, 2.0, 3.0, 4.0]) {
            assert!((index - expected).abs() < 1e-6, "{index} for {expected}");
        }
    }
}
