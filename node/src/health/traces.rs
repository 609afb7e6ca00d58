//! Distributed tracing over OTLP. The trace ID, the root span's ID and the sampling decision all derive from the
//! transaction ID, so nodes contribute to one trace without exchanging any context.

mod blocks;
mod collector;
mod export;

pub(crate) use blocks::BlockObserver;

use crate::config::Config;
use crate::error::NodeError;
use opentelemetry::propagation::TextMapPropagator as _;
use opentelemetry::trace::{Link, SpanContext, SpanId, SpanKind, Status, TraceContextExt as _};
use opentelemetry::trace::{TraceFlags, TraceId, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{BatchSpanProcessor, SpanData, SpanProcessor as _};
use std::collections::HashMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use witan_rpc::RpcError;
use witan_rpc::view::TxStatusView;
use witan_types::{ChainId, NodeId, TxId};

/// How long shutdown waits for the collector.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Samples transactions and queues their spans for export. It never blocks: a full queue drops spans.
#[derive(Clone, Debug)]
pub(crate) struct Tracer {
    processor: Arc<BatchSpanProcessor>,
    one_in: u32,
}

impl Tracer {
    /// Starts the exporter, or returns `None` if tracing is off. Must not be called on an async runtime.
    pub(crate) fn start(config: &Config, node: NodeId, chain: ChainId) -> Result<Option<Tracer>, NodeError> {
        let Some(endpoint) = &config.tracing.endpoint.0 else { return Ok(None) };
        let processor = Arc::new(export::start(endpoint, &config.node.name, node, chain)?);
        Ok(Some(Tracer { processor, one_in: config.tracing.sample_one_in }))
    }

    fn samples(&self, id: &TxId) -> bool {
        is_sampled(id, self.one_in)
    }

    fn emit(&self, span: SpanData) {
        self.processor.on_end(span);
    }

    /// Begins the root span of a submitted transaction, if it is sampled.
    pub(crate) fn submission(&self, id: TxId) -> Option<Submission> {
        self.samples(&id).then(|| Submission {
            tracer: self.clone(),
            id,
            started: SystemTime::now(),
            caller: witan_rpc::server::traceparent().and_then(|header| caller_of(&header)),
            result: Err("the client disconnected".into()),
        })
    }

    /// Exports the queued spans.
    pub(crate) fn shutdown(&self) {
        // The exporter logs its own failures.
        self.processor.shutdown_with_timeout(FLUSH_TIMEOUT).ok();
    }
}

/// The root span of a transaction. It ends on drop, so a cancelled request still has one.
pub(crate) struct Submission {
    tracer: Tracer,
    id: TxId,
    started: SystemTime,
    caller: Option<SpanContext>,
    result: Result<String, String>,
}

impl Submission {
    pub(crate) fn finish(mut self, result: &Result<TxStatusView, RpcError>) {
        self.result = result
            .as_ref()
            .map(|view| format!("{:?}", view.status).to_lowercase())
            .map_err(ToString::to_string);
    }
}

impl Drop for Submission {
    fn drop(&mut self) {
        let attributes = vec![KeyValue::new("witan.tx.id", self.id.to_string())];
        let mut span = span(&self.id, "submit", SpanId::INVALID, self.started..SystemTime::now(), attributes);
        (span.span_context, span.span_kind) = (context(&self.id, root_of(&self.id)), SpanKind::Server);
        span.links.links.extend(self.caller.take().map(Link::with_context));
        match &self.result {
            Ok(status) => span.attributes.push(KeyValue::new("witan.tx.status", status.clone())),
            Err(error) => span.status = Status::error(error.clone()),
        }
        self.tracer.emit(span);
    }
}

/// The `N` bytes of a transaction ID from `offset` on.
fn bytes_at<const N: usize>(id: &TxId, offset: usize) -> [u8; N] {
    id.0.as_bytes().get(offset..).and_then(<[u8]>::first_chunk).copied().unwrap_or([0; N])
}

/// A threshold instead of a modulus, so a node with a higher rate samples all that one with a lower rate does.
fn is_sampled(id: &TxId, one_in: u32) -> bool {
    u64::from_be_bytes(bytes_at(id, 24)) <= u64::MAX / u64::from(one_in.max(1))
}

fn root_of(id: &TxId) -> SpanId {
    SpanId::from_bytes(bytes_at(id, 16))
}

fn context(id: &TxId, span: SpanId) -> SpanContext {
    SpanContext::new(TraceId::from_bytes(bytes_at(id, 0)), span, TraceFlags::SAMPLED, false, TraceState::NONE)
}

/// Parses a W3C `traceparent` header. The standard says to ignore an invalid one.
fn caller_of(header: &str) -> Option<SpanContext> {
    let headers = HashMap::from([("traceparent".to_owned(), header.to_owned())]);
    Some(TraceContextPropagator::new().extract(&headers).span().span_context().clone())
        .filter(SpanContext::is_valid)
}

/// A span with a random ID in the trace of a transaction.
fn span(
    id: &TxId,
    name: &'static str,
    parent: SpanId,
    time: Range<SystemTime>,
    attributes: Vec<KeyValue>,
) -> SpanData {
    SpanData {
        span_context: context(id, SpanId::from(rand::random::<u64>().max(1))),
        parent_span_id: parent,
        parent_span_is_remote: false,
        span_kind: SpanKind::Internal,
        name: name.into(),
        // A start can come from the proposer's clock.
        start_time: time.start.min(time.end),
        end_time: time.end,
        attributes,
        dropped_attributes_count: 0,
        events: Default::default(),
        links: Default::default(),
        status: Status::Unset,
        instrumentation_scope: InstrumentationScope::builder("witan").build(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::sha256;

    #[test]
    fn a_lower_rate_samples_a_proportional_subset() {
        let ids: Vec<TxId> = (0..20_000_u32).map(|index| TxId(sha256(&[&index.to_le_bytes()]))).collect();
        let sampled = |one_in| ids.iter().filter(|id| is_sampled(id, one_in)).collect::<Vec<_>>();
        assert_eq!(sampled(1).len(), ids.len());
        assert!((150..250).contains(&sampled(100).len()));
        assert!(sampled(100).iter().all(|id| is_sampled(id, 7)));
    }

    #[test]
    fn an_invalid_traceparent_is_ignored() {
        let valid = format!("00-{}-{}-01", "ab".repeat(16), "cd".repeat(8));
        assert_eq!(caller_of(&valid).unwrap().trace_id().to_bytes(), [0xab; 16]);
        for header in ["", "00", &valid.replace("ab", "00"), &valid.replace("cd", "zz"), &valid[..40]] {
            assert_eq!(caller_of(header), None, "{header}");
        }
    }
}
