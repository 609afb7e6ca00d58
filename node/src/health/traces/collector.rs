//! The exporter's HTTP client. The default one proxies loopback requests and hides partial rejections.

use crate::config::HttpUrl;
use jsonrpsee::core::async_trait;
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{
    OTEL_EXPORTER_OTLP_TIMEOUT, OTEL_EXPORTER_OTLP_TIMEOUT_DEFAULT, OTEL_EXPORTER_OTLP_TRACES_TIMEOUT,
};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceResponse;
use prost::Message as _;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use url::{Host, Url};

/// The length at which a logged error is truncated, since it can quote the collector's response.
pub(super) const MAX_ERROR_CHARS: usize = 300;
/// The minimum time between reports of partial rejections, which can affect every batch.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(super) struct Collector {
    client: reqwest::blocking::Client,
    rejections: Mutex<Rejections>,
}

impl Collector {
    pub(super) fn new(endpoint: &HttpUrl) -> reqwest::Result<Collector> {
        let mut builder = reqwest::blocking::Client::builder().timeout(timeout());
        if is_local(endpoint.as_str()) {
            builder = builder.no_proxy();
        }
        Ok(Collector { client: builder.build()?, rejections: Mutex::default() })
    }

    fn log_rejections(&self, body: &[u8]) {
        let mut rejections = self.rejections.lock().unwrap_or_else(PoisonError::into_inner);
        match rejections.on_response(Instant::now(), body) {
            Some(Report { spans: 0, reason }) => {
                tracing::warn!(reason, "the collector at tracing.endpoint sent a warning");
            }
            Some(Report { spans, reason }) => {
                tracing::warn!(spans, reason, "the collector at tracing.endpoint rejected some spans");
            }
            None => {}
        }
    }
}

#[async_trait]
impl HttpClient for Collector {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        // This limits the response to 4 MiB.
        let response = self.client.send_bytes(request).await?;
        if response.status().is_success() {
            self.log_rejections(response.body());
        }
        Ok(response)
    }
}

/// The exporter applies these variables only to a client that it builds itself.
fn timeout() -> Duration {
    [OTEL_EXPORTER_OTLP_TRACES_TIMEOUT, OTEL_EXPORTER_OTLP_TIMEOUT]
        .into_iter()
        .find_map(|name| std::env::var(name).ok()?.parse().ok())
        .map_or(OTEL_EXPORTER_OTLP_TIMEOUT_DEFAULT, Duration::from_millis)
}

/// Whether a URL means "this machine", which a proxy would take for its own.
fn is_local(url: &str) -> bool {
    let address = match Url::parse(url).ok().as_ref().and_then(Url::host) {
        Some(Host::Ipv4(address)) => IpAddr::V4(address),
        Some(Host::Ipv6(address)) => address.to_canonical(),
        Some(Host::Domain(name)) => {
            return name.trim_end_matches('.').rsplit('.').next() == Some("localhost");
        }
        None => return false,
    };
    address.is_loopback() || address.is_unspecified()
}

/// The spans rejected since the previous report, and the collector's latest explanation.
#[derive(Debug, Default, PartialEq, Eq)]
struct Report {
    spans: u64,
    reason: String,
}

#[derive(Debug, Default)]
struct Rejections {
    pending: Report,
    reported: Option<Instant>,
}

impl Rejections {
    /// Records the body of a successful response, and returns a report if one is due.
    fn on_response(&mut self, now: Instant, body: &[u8]) -> Option<Report> {
        if let Ok(ExportTraceServiceResponse { partial_success: Some(partial) }) =
            ExportTraceServiceResponse::decode(body)
        {
            let spans = u64::try_from(partial.rejected_spans).unwrap_or(0);
            self.pending.spans = self.pending.spans.saturating_add(spans);
            if !partial.error_message.is_empty() {
                self.pending.reason = partial.error_message.chars().take(MAX_ERROR_CHARS).collect();
            }
        }
        if self.pending == Report::default() || self.reported.is_some_and(|at| now - at < REPORT_INTERVAL) {
            return None;
        }
        self.reported = Some(now);
        Some(std::mem::take(&mut self.pending))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use opentelemetry_proto::tonic::collector::trace::v1::ExportTracePartialSuccess;

    fn partial(rejected_spans: i64, message: &str) -> Vec<u8> {
        let partial = ExportTracePartialSuccess { rejected_spans, error_message: message.into() };
        ExportTraceServiceResponse { partial_success: Some(partial) }.encode_to_vec()
    }

    #[test]
    fn only_local_collectors_bypass_the_proxy() {
        for host in ["127.8.0.1", "[::1]", "[::ffff:127.0.0.1]", "0.0.0.0", "LocalHost.", "a.localhost"] {
            assert!(is_local(&format!("http://{host}:4318")), "{host}");
        }
        for host in ["192.0.2.1", "[2001:db8::1]", "localhost.example", "notlocalhost"] {
            assert!(!is_local(&format!("http://{host}:4318")), "{host}");
        }
    }

    #[test]
    fn rejections_are_reported_at_once_and_then_summed() {
        let (mut rejections, start) = (Rejections::default(), Instant::now());
        let report = |spans, reason: &str| Some(Report { spans, reason: reason.into() });
        assert_eq!(rejections.on_response(start, &partial(2, "old")), report(2, "old"));
        assert_eq!(rejections.on_response(start, &partial(3, "large")), None);
        assert_eq!(rejections.on_response(start, &partial(4, "")), None);
        assert_eq!(rejections.on_response(start + REPORT_INTERVAL, &[]), report(7, "large"));
        assert_eq!(rejections.on_response(start + 2 * REPORT_INTERVAL, &[]), None);
    }

    #[test]
    fn only_a_count_or_a_message_is_reported_and_a_long_message_is_truncated() {
        let first = |body: &[u8]| Rejections::default().on_response(Instant::now(), body);
        for body in [partial(0, ""), partial(-1, ""), b"{}".to_vec()] {
            assert_eq!(first(&body), None);
        }
        let warning = Report { spans: 0, reason: "é".repeat(MAX_ERROR_CHARS) };
        assert_eq!(first(&partial(0, &"é".repeat(10_000))), Some(warning));
    }
}
