//! Why strict reads fell back to transactions, according to the nodes' metrics.

use crate::error::CliError;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;
use std::{fmt, io};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use witan_testnet::local::Network;

const SERIES: &str = "witan_strict_read_fallbacks_total{";
const TIMEOUT: Duration = Duration::from_secs(10);

/// A benchmark's report with the reasons for its fallbacks.
#[derive(Serialize)]
pub(super) struct Explained<R> {
    #[serde(flatten)]
    report: R,
    /// Since the nodes started, so with the warm-up. Releases without polls have none.
    fallback_reasons: BTreeMap<String, u64>,
}

/// Asks every node of a network.
pub(super) async fn explain<R>(report: R, network: &Network) -> Result<Explained<R>, CliError> {
    let mut fallback_reasons = BTreeMap::new();
    for node in &network.description().nodes {
        let metrics = fetch(&node.metrics)
            .await
            .map_err(|error| CliError::failed(format!("can't read {}: {error}", node.metrics)))?;
        for (reason, count) in metrics.lines().filter_map(parse) {
            *fallback_reasons.entry(reason.to_owned()).or_default() += count;
        }
    }
    Ok(Explained { report, fallback_reasons })
}

async fn fetch(url: &str) -> io::Result<String> {
    let (address, path) = url
        .trim_start_matches("http://")
        .split_once('/')
        .ok_or_else(|| io::Error::other("it has no path"))?;
    let exchange = async {
        let (mut stream, mut response) = (TcpStream::connect(address).await?, String::new());
        // The response to HTTP/1.0 has no chunks, and ends with the connection.
        stream.write_all(format!("GET /{path} HTTP/1.0\r\nHost: {address}\r\n\r\n").as_bytes()).await?;
        stream.read_to_string(&mut response).await?;
        Ok::<_, io::Error>(response)
    };
    let response = tokio::time::timeout(TIMEOUT, exchange).await??;
    match response.split(' ').nth(1) {
        Some("200") => Ok(response),
        status => Err(io::Error::other(format!("HTTP status {}", status.unwrap_or("missing")))),
    }
}

fn parse(line: &str) -> Option<(&str, u64)> {
    let (labels, count) = line.strip_prefix(SERIES)?.rsplit_once(' ')?;
    let (reason, _) = labels.split_once("reason=\"")?.1.split_once('"')?;
    Some((reason, count.parse().ok()?))
}

impl<R: fmt::Display> fmt::Display for Explained<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.report)?;
        for (reason, count) in &self.fallback_reasons {
            write!(f, "\n  fallbacks   {count:>7}  {reason}, with the warm-up")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn only_samples_of_the_fallback_counter_are_read() {
        let metrics = "# TYPE witan_strict_read_fallbacks_total counter\n\
                       witan_strict_read_fallbacks_total{reason=\"conflict\"} 12\n\
                       witan_strict_read_fallbacks_total{node=\"n0\",reason=\"no_quorum\"} 1\n\
                       witan_rpc_errors_total{reason=\"PRUNED\"} 3\n";
        assert_eq!(
            metrics.lines().filter_map(parse).collect::<Vec<_>>(),
            [("conflict", 12), ("no_quorum", 1)]
        );
    }
}
