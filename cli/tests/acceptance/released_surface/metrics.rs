//! Metric names, types and label names: from a running node, and from the source for those of rare events.

use super::endpoints::scrape;
use super::facts::{self, Facts};
use crate::harness::network::Testnet;
use crate::harness::wait::{require, until};
use regex::Regex;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Deadline for a node to serve all regular metrics; some are updated on a timer.
const PATIENCE: Duration = Duration::from_secs(30);
/// Time that a recording waits for those.
const SETTLING: Duration = Duration::from_secs(10);
/// Served only if the node happened to sample its health before it was ready.
const OCCASIONAL: &str = "witan_problem";

/// Returns the metrics of n0 once it has executed two blocks.
pub(super) async fn served(testnet: &Testnet) -> Facts {
    for value in ["1", "2"] {
        testnet.put("n0", "metrics", value).await;
    }
    let node = testnet.network.node("n0").unwrap();
    let released: Vec<Facts> =
        facts::releases().iter().map(|it| Facts::read(&it.join("metrics.json"))).collect();
    let regular = released.iter().flat_map(|it| &it.0).filter(|(_, facts)| facts.contains("always served"));
    let started = Instant::now();
    until("the node serves its metrics", async || {
        let mut served = of_exposition(&scrape(node).await.body);
        served.0.remove(OCCASIONAL);
        let names = regular.clone().map(|(name, _)| name);
        let missing: Vec<_> = names.filter(|name| !served.0.contains_key(*name)).collect();
        let is_done = match facts::is_recording() {
            true => started.elapsed() > SETTLING,
            false => missing.is_empty() || started.elapsed() > PATIENCE,
        };
        require(is_done, ("missing", missing))?;
        Ok(served)
    })
    .await
}

/// Reads the Prometheus text format.
fn of_exposition(text: &str) -> Facts {
    let label = Regex::new(r#"([a-zA-Z0-9_]+)="[^"]*""#).unwrap();
    let (mut facts, mut family) = (Facts::default(), "");
    for line in text.lines() {
        if let Some((name, kind)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
            family = name;
            facts.add(family, kind);
            facts.add(family, "always served");
        } else if !line.starts_with('#') {
            label.captures_iter(line).for_each(|found| facts.add(family, format!("label {}", &found[1])));
        }
    }
    facts
}

/// Reads the calls of the `metrics` macros. The exporter serves a histogram as a summary.
fn add_declared(facts: &mut Facts, source: &str) {
    let call = Regex::new(r#"(counter|gauge|histogram)!\([ \n]*"([a-z0-9_]+)"([^;]*)"#).unwrap();
    let label = Regex::new(r#""([a-z0-9_]+)" =>"#).unwrap();
    for found in call.captures_iter(source) {
        facts.add(&found[2], found[1].replace("histogram", "summary"));
        label.captures_iter(&found[3]).for_each(|label| facts.add(&found[2], format!("label {}", &label[1])));
    }
    // Where a macro takes the name from a list, only the name is known.
    for found in Regex::new(r#"(?m)^ +"(witan_[a-z0-9_]+)",$"#).unwrap().captures_iter(source) {
        facts.0.entry(found[1].to_owned()).or_default();
    }
}

/// Adds the metrics that the node's source declares and that the node has not served.
pub(super) fn with_declared(mut served: Facts) -> Facts {
    let other = std::env::var_os("WITAN_SURFACE_SOURCE").filter(|_| facts::is_recording());
    let root = other.map_or_else(|| facts::workspace().to_owned(), PathBuf::from);
    let crates = std::fs::read_dir(root).unwrap().map(|entry| entry.unwrap().path().join("src"));
    let mut declared = Facts::default();
    crates.for_each(|folder| scan(&mut declared, &folder));
    declared.0.append(&mut served.0);
    declared
}

fn scan(declared: &mut Facts, path: &Path) {
    if path.file_stem().is_some_and(|stem| stem == "tests") {
        return;
    }
    if path.is_dir() {
        std::fs::read_dir(path).unwrap().for_each(|entry| scan(declared, &entry.unwrap().path()));
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        let source = std::fs::read_to_string(path).unwrap();
        if source.contains("metrics::") {
            add_declared(declared, &source);
        }
    }
}

#[test]
fn a_metric_may_gain_labels_but_keeps_its_name_type_and_labels() {
    let served = |text: &str| of_exposition(&format!("# TYPE {text} 1\n"));
    let released = served("a counter\na{x=\"1\"}");
    assert!(released.breaks(&served("a counter\na{x=\"2\",y=\"1\"} 1\n# TYPE b gauge\nb")).is_empty());
    assert_eq!(released.breaks(&served("b counter\nb{x=\"1\"}")), ["a: removed"]);
    assert_eq!(released.breaks(&served("a gauge\na")), ["a: lost `counter`", "a: lost `label x`"]);
    let mut declared = Facts::default();
    add_declared(&mut declared, r#"counter!("a", "x" => x.clone()).increment(1);"#);
    assert_eq!(released.breaks(&declared), ["a: lost `always served`"]);
}
