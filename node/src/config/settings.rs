//! The list of all settings, from which the structs, defaults, keys and commented configuration file are generated.

use super::setting::{
    Automatic, Follow, HostPort, HttpUrl, LogFormat, LogLevel, Optional, Setting, SignerAddress, Switch,
    SyncMode,
};
use ipnet::IpNet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use witan_p2p::PeerAddress;

/// Generates the configuration structs, the key table, the parsers and the renderer.
macro_rules! settings {
    ($($(#[doc = $about:literal])* $section:ident: $Section:ident {
        $($(#[doc = $doc:literal])* $name:ident: $type:ty = $default:expr;)*
    })*) => {
        $(
            $(#[doc = $about])*
            #[derive(Debug, Clone, PartialEq, Eq)]
            pub struct $Section {
                $($(#[doc = $doc])* pub $name: $type,)*
            }

            impl Default for $Section {
                fn default() -> $Section {
                    $Section { $($name: $default,)* }
                }
            }
        )*

        /// The whole configuration.
        #[derive(Debug, Clone, PartialEq, Eq, Default)]
        pub struct Config {
            $($(#[doc = $about])* pub $section: $Section,)*
        }

        /// Every key, by section.
        pub(super) const KEYS: &[(&str, &[&str])] = &[$((stringify!($section), &[$(stringify!($name)),*])),*];

        impl Config {
            /// Sets a key from a TOML value. Returns `None` for an unknown key; an error describes the expected input.
            pub(super) fn read(&mut self, section: &str, name: &str, value: &toml::Value) -> Option<Result<(), String>> {
                match (section, name) {
                    $($((stringify!($section), stringify!($name)) => {
                        Some(Setting::read(value).map(|value| self.$section.$name = value))
                    })*)*
                    _ => None,
                }
            }

            /// Sets a key from the text of a variable or flag.
            pub(super) fn read_text(&mut self, section: &str, name: &str, text: &str) -> Option<Result<(), String>> {
                match (section, name) {
                    $($((stringify!($section), stringify!($name)) => {
                        Some(Setting::read_text(text).map(|value| self.$section.$name = value))
                    })*)*
                    _ => None,
                }
            }

            /// Returns a key's value as TOML, and its description.
            pub(super) fn describe(&self, section: &str, name: &str) -> Option<(String, &'static str)> {
                match (section, name) {
                    $($((stringify!($section), stringify!($name)) => {
                        Some((self.$section.$name.show(), concat!($($doc),*)))
                    })*)*
                    _ => None,
                }
            }

            /// Renders this configuration as a TOML file, with a comment above each setting.
            pub fn render(&self) -> String {
                let mut text = String::from(HEADING);
                $(
                    text.push('\n');
                    $(comment(&mut text, $about);)*
                    text.push_str(concat!("[", stringify!($section), "]\n"));
                    $(
                        $(comment(&mut text, $doc);)*
                        text.push_str(&format!("{} = {}\n", stringify!($name), self.$section.$name.show()));
                    )*
                )*
                text
            }
        }
    };
}

const HEADING: &str = "\
# Configuration of a Witan node. Settings that all validators must agree on are in genesis.json.
# Flags override environment variables (WITAN_RPC__LISTEN for listen in [rpc]), which override this file.
";

fn comment(text: &mut String, line: &str) {
    text.push('#');
    text.push_str(line);
    text.push('\n');
}

/// Returns every key as its section and name.
pub(super) fn keys() -> impl Iterator<Item = (&'static str, &'static str)> {
    KEYS.iter().flat_map(|(section, names)| names.iter().map(move |name| (*section, *name)))
}

pub(super) fn has_section(section: &str) -> bool {
    KEYS.iter().any(|(known, _)| *known == section)
}

settings! {
    /// General node settings.
    node: Node {
        /// The display name used in logs, metrics and `node_status`. At most 64 characters.
        name: String = "witan".into();
        /// The time allowed for a graceful shutdown before the process exits anyway. At most 1 minute.
        shutdown_timeout: Duration = Duration::from_secs(10);
        /// The shards to host in addition to those in which this node votes: "auto" (all if the node votes in
        /// no group, otherwise none), "all", or a list of group numbers. Requests for other shards are
        /// forwarded to their members.
        follow: Follow = Follow::Auto;
        /// Set it on a node whose keys were added or rotated after genesis. The node then starts even if its own
        /// ledger does not list its keys yet, as after restoring an older snapshot.
        newcomer: bool = false;
        /// Allows key files and the token file to be group-readable, as with mode 0440 on a secret mount.
        allow_group_readable_keys: bool = false;
    }
    /// Peer-to-peer networking.
    p2p: P2p {
        /// The address to listen on for other nodes: address:port or host:port.
        listen: SocketAddr = SocketAddr::from(([0, 0, 0, 0], 27000));
        /// Nodes to stay connected to, each `"0x<node id>@host:port"`. At most 256. With discovery, one is enough.
        peers: Vec<PeerAddress> = Vec::new();
        /// Whether to find the validators through the peers: "on", "off", or "auto" (on, except on a devnet).
        discovery: Switch = Switch::Auto;
        /// The host:port at which other nodes reach this validator. With "off", it advertises its listen address or,
        /// for 0.0.0.0, the IP address that its first peer sees. Set it behind NAT.
        advertise: Optional<HostPort> = Optional(None);
        /// The maximum number of inbound connections.
        max_inbound: u32 = 128;
        /// The maximum number of inbound connections from one address.
        max_inbound_per_address: u32 = 32;
    }
    /// JSON-RPC over HTTP and WebSocket.
    rpc: Rpc {
        /// The address to listen on for clients: address:port or host:port. The default accepts only local
        /// clients.
        listen: SocketAddr = SocketAddr::from(([127, 0, 0, 1], 27001));
        /// Host names that clients may use for this node, in addition to localhost and IP addresses. Web pages
        /// on these hosts may also make cross-origin calls (CORS). "*" allows any host.
        hosts: Vec<String> = Vec::new();
        /// The maximum size of a request, in bytes.
        max_body_bytes: u32 = 1024 * 1024;
        /// The maximum size of a response, in bytes.
        max_response_bytes: u32 = 10 * 1024 * 1024;
        /// The maximum number of calls in a batch.
        max_batch: u32 = 100;
        /// The maximum number of concurrent connections.
        max_connections: u32 = 512;
        /// The maximum number of subscriptions per connection.
        max_subscriptions: u32 = 64;
        /// The maximum number of concurrent calls. Calls that wait for a transaction have a separate limit of
        /// the same size.
        max_calls: u32 = 16_384;
        /// The maximum total size of requests in progress and unsent responses, in bytes.
        max_pending_bytes: u32 = 256 * 1024 * 1024;
        /// The rate limit per client address; 0 disables it. Expensive methods count as several requests
        /// (`x-cost` in /openrpc.json). On a devnet, loopback clients are exempt.
        requests_per_second: u32 = 1000;
        /// The bytes a minute that this node's strict reads may add to the ledger; 0 disables the limit. Only a read that
        /// falls back to a transaction adds any.
        strict_read_bytes_per_minute: u64 = 16 * 1024 * 1024;
        /// Applies the rate limit to loopback clients on a devnet too.
        limit_loopback: bool = false;
        /// Reverse proxies whose forwarded client address is trusted for rate limits: IP addresses or networks,
        /// such as "10.0.0.0/8".
        trusted_proxies: Vec<IpNet> = Vec::new();
        /// A file with the bearer token that grants every call, relative to the node's home unless the
        /// path is absolute. With "off", calls need no token until `witan token add` is used.
        /// Tokens do not protect the P2P port: see docs/security.md.
        auth: Optional<PathBuf> = Optional(None);
        /// A PEM file with the certificate chain for HTTPS and WSS, relative to the node's home unless the path is
        /// absolute. The node reloads it when it changes. "off" serves plain HTTP.
        tls: Optional<PathBuf> = Optional(None);
        /// The PEM file with its private key. With "off", the key is read from the file of rpc.tls.
        tls_key: Optional<PathBuf> = Optional(None);
    }
    /// Prometheus metrics.
    metrics: Metrics {
        /// The address of `/metrics`: address:port, host:port, or "off".
        listen: Optional<SocketAddr> = Optional(Some(SocketAddr::from(([127, 0, 0, 1], 27002))));
    }
    /// Logging to stderr.
    log: Log {
        /// The minimum level to log: error, warn, info, debug or trace.
        level: LogLevel = LogLevel::Info;
        /// human, json, or auto: human on a terminal, json otherwise.
        format: LogFormat = LogFormat::Auto;
    }
    /// The pool of transactions waiting for a block.
    mempool: Mempool {
        /// The maximum number of transactions.
        max_transactions: u32 = 100_000;
        /// The maximum total size of transactions, in bytes.
        max_bytes: u64 = 128 * 1024 * 1024;
        /// The maximum number of transactions per signer.
        max_per_signer: u32 = 20_000;
    }
    /// On-disk storage.
    storage: Storage {
        /// The size of the database's block cache, in bytes.
        cache_bytes: u64 = 32 * 1024 * 1024;
        /// The number of keys of each group's state tree to keep in memory, at about 115 bytes each. The rest
        /// are on disk.
        resident_keys: u32 = witan_storage::DEFAULT_RESIDENT_KEYS;
        /// The number of threads that update the state trees of large blocks, at most 16. With fewer than 2, the event loop
        /// does that itself. "auto" is half the cores.
        tree_threads: Automatic<u32> = Automatic(None);
        /// Whether to index transactions by their signers. Only `tx_list` with an account, as in the explorer, needs that.
        index_signers: bool = true;
        /// The node stops when free disk space falls below this many bytes, before a write can be lost.
        min_free_bytes: u64 = 256 * 1024 * 1024;
        /// The node refuses new writes when free disk space falls below this many bytes; 0 never does. "auto" is
        /// min_free_bytes, as much again up to 256 MiB, and 5% of the ledger's size.
        refuse_below_bytes: Automatic<u64> = Automatic(None);
        /// Prune each group's ledger to this many sealed blocks. With "off" here and in keep_for, nothing is pruned.
        keep_blocks: Optional<u64> = Optional(None);
        /// Prune blocks older than this, such as "30d". If both limits are set, a block stays while either covers it.
        keep_for: Optional<Duration> = Optional(None);
    }
    /// Catching up with the network.
    sync: Syncing {
        /// "auto" replays blocks, but fetches a snapshot if the peers have pruned them or this node would prune them anyway.
        /// "snapshot" also fetches one whenever the ledger is empty or far behind. "blocks" never does.
        mode: SyncMode = SyncMode::Auto;
        /// The rate at which snapshots are served to validators, and again to all other peers. 0 serves none.
        serve_bytes_per_second: u64 = 32 * 1024 * 1024;
    }
    /// OpenTelemetry traces of transactions.
    tracing: Tracing {
        /// The OTLP/HTTP collector, such as "http://127.0.0.1:4318", or "off".
        endpoint: Optional<HttpUrl> = Optional(None);
        /// Traces one in this many transactions. Nodes with the same value choose the same ones.
        sample_one_in: u32 = 100;
    }
    /// A remote signer, which holds the validator key in place of this node.
    signer: Signer {
        /// The path of its Unix socket, relative to the home; "SIGNER_ID@host:port" for TLS; or "off".
        address: Optional<SignerAddress> = Optional(None);
    }
}
