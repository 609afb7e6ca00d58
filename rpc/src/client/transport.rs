//! HTTP and WebSocket connections to one endpoint. Redirects are never followed, so credentials go to no other host.

use super::bounds::Bounded;
use super::endpoint::Endpoint;
use super::failure::{self, Failure, is_wrong_path};
use super::raw::Parameters;
use super::watchdog::{PING_INTERVAL, Watchdog};
use super::{Answer, ClientOptions, MAX_BYTES, TrustRoots};
use futures::future::BoxFuture;
use jsonrpsee::core::client::{ClientT as _, Error as TransportError};
use jsonrpsee_client_transport::ws::WsTransportClientBuilder;
use jsonrpsee_http_client::{HttpBackend, HttpClientBuilder, RpcLogger, RpcService};
use jsonrpsee_ws_client::{PingConfig, WsClient, WsClientBuilder};
use rustls::pki_types::ServerName;
use serde_json::value::RawValue;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tower::ServiceBuilder;
use url::{Position, Url};

/// The time limit for opening a WebSocket, including name resolution and TLS.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

type HttpClient = jsonrpsee_http_client::HttpClient<RpcLogger<RpcService<Bounded<HttpBackend>>>>;

/// An endpoint with the settings for connecting to it.
#[derive(Clone, Debug)]
pub(super) struct Connector {
    pub(super) endpoint: Endpoint,
    /// `None` for plain HTTP.
    roots: Option<TrustRoots>,
    timeout: Duration,
    pub(super) max_calls: usize,
}

impl Connector {
    pub(super) fn new(url: &str, options: &ClientOptions) -> Answer<Connector> {
        let endpoint = Endpoint::parse(url, options.token_of(url))?;
        let roots = endpoint.is_tls().then(|| options.roots.clone().map_or_else(TrustRoots::system, Ok));
        let roots = roots.transpose().map_err(|error| endpoint.error(error.to_string()))?;
        Ok(Connector { endpoint, roots, timeout: options.timeout, max_calls: options.max_calls })
    }

    fn http_client(&self, url: &Url) -> Answer<HttpClient> {
        let mut builder = HttpClientBuilder::new().request_timeout(self.timeout);
        if let Some(TrustRoots(config)) = &self.roots {
            builder = builder.with_custom_cert_store(rustls::ClientConfig::clone(config));
        }
        let builder = builder.set_headers(self.endpoint.headers.clone());
        let builder = builder.set_http_middleware(ServiceBuilder::new().layer_fn(Bounded));
        let client = builder.max_request_size(MAX_BYTES).max_response_size(MAX_BYTES).build(url);
        client.map_err(|error| self.endpoint.error(error.to_string()))
    }

    /// Opens a WebSocket. While `is_watched` is set, it fails if the node falls silent.
    pub(super) async fn websocket(&self, is_watched: &Arc<AtomicBool>) -> Answer<WsClient> {
        let (url, fallbacks) = self.endpoint.websocket_urls();
        let open = async {
            let error = match self.handshake(&url, is_watched).await {
                Err(error) if is_wrong_path(&error) => error,
                opened => return opened,
            };
            for fallback in &fallbacks {
                match self.handshake(fallback, is_watched).await {
                    Err(again) if is_wrong_path(&again) => {}
                    opened => return opened,
                }
            }
            Err(error)
        };
        let timed_out = |_| self.endpoint.error(format!("no connection within {CONNECT_TIMEOUT:?}"));
        let opened = tokio::time::timeout(CONNECT_TIMEOUT, open).await.map_err(timed_out)?;
        opened.map_err(|error| failure::of_transport(&error, &self.endpoint))
    }

    /// Opens the stream itself: jsonrpsee would follow redirects with the token, and cannot use TLS with an IPv6 address.
    async fn handshake(&self, url: &Url, is_watched: &Arc<AtomicBool>) -> Result<WsClient, TransportError> {
        let failed = |error: io::Error| TransportError::Transport(error.into());
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let port = url.port_or_known_default().unwrap_or_default();
        let stream = TcpStream::connect((host, port)).await.map_err(failed)?;
        stream.set_nodelay(true).map_err(failed)?;
        let (reader, writer) = stream.into_split();
        let stream = tokio::io::join(Watchdog::new(reader, Arc::clone(is_watched)), writer);
        let target = &url[Position::BeforeHost..];
        let Some(TrustRoots(config)) = &self.roots else {
            return self.upgrade(&format!("ws://{target}"), stream).await;
        };
        let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other).map_err(failed)?;
        let stream = TlsConnector::from(Arc::clone(config)).connect(name, stream).await.map_err(failed)?;
        self.upgrade(&format!("wss://{target}"), stream).await
    }

    async fn upgrade(
        &self,
        url: &str,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    ) -> Result<WsClient, TransportError> {
        let url = Url::parse(url).map_err(|error| TransportError::Transport(error.into()))?;
        let builder = WsTransportClientBuilder::default().set_headers(self.endpoint.headers.clone());
        let builder = builder.max_request_size(MAX_BYTES).max_response_size(MAX_BYTES);
        let opened = builder.build_with_stream(url, stream).await;
        let (sender, receiver) = opened.map_err(|error| TransportError::Transport(error.into()))?;
        let pings = PingConfig::new().ping_interval(PING_INTERVAL);
        let builder = WsClientBuilder::new().request_timeout(self.timeout).enable_ws_ping(pings);
        Ok(builder.build_with_transport(sender, Bounded(receiver)))
    }
}

/// Calls over HTTP.
#[derive(Debug)]
pub(super) struct Http {
    pub(super) connector: Connector,
    given: HttpClient,
    /// The same path with the trailing slash added or removed.
    fallback: Option<HttpClient>,
    /// Set once the fallback has answered, so that later calls take one request.
    prefers_fallback: AtomicBool,
}

impl Http {
    pub(super) fn new(connector: Connector) -> Answer<Http> {
        let (url, fallback) = connector.endpoint.call_urls();
        let given = connector.http_client(&url)?;
        let fallback = fallback.map(|url| connector.http_client(&url)).transpose()?;
        Ok(Http { connector, given, fallback, prefers_fallback: AtomicBool::new(false) })
    }

    pub(super) fn call(
        &self,
        method: &'static str,
        parameters: Parameters,
    ) -> BoxFuture<'_, Result<Box<RawValue>, Failure>> {
        Box::pin(self.call_either_path(method, parameters))
    }

    async fn call_either_path(
        &self,
        method: &'static str,
        parameters: Parameters,
    ) -> Result<Box<RawValue>, Failure> {
        let failed = |error| Failure {
            is_permanent: failure::is_permanent(&error),
            ..failure::of_call(error, method, &self.connector.endpoint).into()
        };
        let prefers_fallback = self.prefers_fallback.load(Ordering::Relaxed);
        let (first, second) = match &self.fallback {
            Some(fallback) if prefers_fallback => (fallback, Some(&self.given)),
            fallback => (&self.given, fallback.as_ref()),
        };
        let Some(second) = second else { return first.request(method, parameters).await.map_err(failed) };
        let error = match first.request(method, parameters.clone()).await {
            Err(error) if is_wrong_path(&error) => error,
            answer => return answer.map_err(failed),
        };
        match second.request(method, parameters).await {
            Err(again) if is_wrong_path(&again) => Err(failed(error)),
            answer => {
                self.prefers_fallback.store(!prefers_fallback, Ordering::Relaxed);
                answer.map_err(failed)
            }
        }
    }
}
