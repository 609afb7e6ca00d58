//! The OTLP/HTTP exporter.

use super::collector::{Collector, MAX_ERROR_CHARS};
use crate::config::HttpUrl;
use crate::error::NodeError;
use opentelemetry::KeyValue;
use opentelemetry_otlp::{WithExportConfig as _, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::trace::{BatchConfigBuilder, BatchSpanProcessor, SpanData};
use opentelemetry_sdk::trace::{SpanExporter, SpanProcessor as _};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use witan_types::{ChainId, NodeId};

/// The number of spans that may wait for the collector.
const MAX_QUEUED_SPANS: usize = 16_384;
const EXPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The path that OTLP defines for traces.
const TRACES_PATH: &str = "/v1/traces";

pub(super) fn start(
    endpoint: &HttpUrl,
    name: &str,
    node: NodeId,
    chain: ChainId,
) -> Result<BatchSpanProcessor, NodeError> {
    let base = endpoint.as_str().trim_end_matches('/').trim_end_matches(TRACES_PATH);
    let collector = Collector::new(endpoint).map_err(|_| NodeError::Tracing)?;
    let builder = opentelemetry_otlp::SpanExporter::builder().with_http().with_http_client(collector);
    let exporter = builder.with_endpoint(format!("{base}{TRACES_PATH}")).build();
    // The error can quote OTEL_EXPORTER_OTLP_HEADERS, which holds credentials.
    let exporter = Logged { exporter: exporter.map_err(|_| NodeError::Tracing)?, is_failing: false.into() };
    let batches = BatchConfigBuilder::default()
        .with_max_queue_size(MAX_QUEUED_SPANS)
        .with_scheduled_delay(EXPORT_INTERVAL);
    let mut processor = BatchSpanProcessor::builder(exporter).with_batch_config(batches.build()).build();
    let attributes = [
        KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
        KeyValue::new("service.instance.id", node.to_string()),
        KeyValue::new("witan.node.name", name.to_owned()),
        KeyValue::new("witan.chain", chain.to_string()),
    ];
    processor
        .set_resource(&Resource::builder().with_service_name("witan").with_attributes(attributes).build());
    Ok(processor)
}

/// An exporter that logs the start and end of each outage.
#[derive(Debug)]
struct Logged {
    exporter: opentelemetry_otlp::SpanExporter,
    is_failing: AtomicBool,
}

impl SpanExporter for Logged {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let result = self.exporter.export(batch).await;
        match (&result, self.is_failing.swap(result.is_err(), Ordering::Relaxed)) {
            (Err(error), false) => {
                let error: String = error.to_string().chars().take(MAX_ERROR_CHARS).collect();
                tracing::warn!(
                    error,
                    "dropping spans: the collector at tracing.endpoint does not accept them"
                );
            }
            (Ok(()), true) => tracing::info!("the collector accepts spans again"),
            _ => {}
        }
        result
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}
