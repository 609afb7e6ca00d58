//! Parsing and formatting of setting values.

use ipnet::IpNet;
use std::fmt;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::path::PathBuf;
use std::time::Duration;
use witan_p2p::PeerAddress;

/// The maximum length of a host name (RFC 1035).
const MAX_HOST_NAME_BYTES: usize = 253;

/// A type usable as a setting. Its errors describe the expected input.
pub trait Setting: Sized {
    /// Parses a value from the configuration file.
    ///
    /// # Errors
    /// Returns a description of the expected input.
    fn read(value: &toml::Value) -> Result<Self, String>;

    /// Parses a value from the environment or a flag.
    ///
    /// # Errors
    /// Returns a description of the expected input.
    fn read_text(text: &str) -> Result<Self, String> {
        Self::read(&toml::Value::String(text.to_owned()))
    }

    /// Formats the value as TOML that [`Setting::read`] accepts.
    fn show(&self) -> String;
}

fn quoted(text: impl ToString) -> String {
    toml::Value::String(text.to_string()).to_string()
}

fn text_of<'a>(value: &'a toml::Value, expected: &str) -> Result<&'a str, String> {
    value.as_str().ok_or_else(|| expected.to_owned())
}

impl Setting for String {
    fn read(value: &toml::Value) -> Result<String, String> {
        text_of(value, "a quoted string").map(str::to_owned)
    }

    fn show(&self) -> String {
        quoted(self)
    }
}

impl Setting for PathBuf {
    fn read(value: &toml::Value) -> Result<PathBuf, String> {
        let path = text_of(value, "a quoted path")?;
        if path.is_empty() { Err("a quoted path".into()) } else { Ok(path.into()) }
    }

    fn show(&self) -> String {
        quoted(self.display())
    }
}

impl Setting for bool {
    fn read(value: &toml::Value) -> Result<bool, String> {
        value.as_bool().ok_or_else(|| "true or false".into())
    }

    fn read_text(text: &str) -> Result<bool, String> {
        text.parse().map_err(|_| "true or false".into())
    }

    fn show(&self) -> String {
        self.to_string()
    }
}

macro_rules! number {
    ($($number:ty),*) => {$(
        impl Setting for $number {
            fn read(value: &toml::Value) -> Result<$number, String> {
                value.as_integer().and_then(|number| number.try_into().ok()).ok_or_else(Self::expected)
            }

            fn read_text(text: &str) -> Result<$number, String> {
                text.replace('_', "").parse().map_err(|_| Self::expected())
            }

            fn show(&self) -> String {
                self.to_string()
            }
        }

        impl Expected for $number {
            fn expected() -> String {
                // TOML integers are signed 64-bit, which caps every setting.
                let most = u64::from(<$number>::MAX).min(i64::MAX as u64);
                format!("a whole number from 0 to {most}")
            }
        }
    )*};
}

trait Expected {
    fn expected() -> String;
}

number!(u32, u64);

/// Durations, such as "500ms", "10s" or "1h30m".
impl Setting for Duration {
    fn read(value: &toml::Value) -> Result<Duration, String> {
        let expected = "a duration such as \"500ms\", \"10s\", \"2m\" or \"1h\"";
        super::parse_duration(text_of(value, expected)?).map_err(|_| expected.into())
    }

    fn show(&self) -> String {
        let ms = self.as_millis();
        let (number, unit) = [(3_600_000, "h"), (60_000, "m"), (1_000, "s")]
            .into_iter()
            .find(|(unit_ms, _)| ms != 0 && ms.is_multiple_of(*unit_ms))
            .map_or((ms, "ms"), |(unit_ms, unit)| (ms / unit_ms, unit));
        quoted(format!("{number}{unit}"))
    }
}

/// Listen addresses. A host name is resolved once, to its first IPv4 address or else its first IPv6 address.
impl Setting for SocketAddr {
    fn read(value: &toml::Value) -> Result<SocketAddr, String> {
        let expected = "an address and a port such as \"127.0.0.1:27001\" or \"localhost:27001\"";
        let text = text_of(value, expected)?;
        if let Ok(address) = text.parse() {
            return Ok(address);
        }
        let (host, port) = text.rsplit_once(':').filter(|(host, _)| is_host_name(host)).ok_or(expected)?;
        let port: u16 = port.parse().map_err(|_| expected)?;
        let addresses =
            (host, port).to_socket_addrs().map_err(|error| format!("a host name that resolves ({error})"))?;
        addresses
            .min_by_key(SocketAddr::is_ipv6)
            .ok_or_else(|| "a host name that resolves to an address".into())
    }

    fn show(&self) -> String {
        quoted(self)
    }
}

/// Whether `host` is a host name. The resolver would also accept mistyped addresses: it reads `127.1` as 127.0.0.1, and
/// `010.0.0.1` as 8.0.0.1.
fn is_host_name(host: &str) -> bool {
    let is_number = |label: &str| {
        let label = label.to_ascii_lowercase();
        let (digits, radix) = label.strip_prefix("0x").map_or((label.as_str(), 10), |digits| (digits, 16));
        digits.chars().all(|digit| digit.is_digit(radix))
    };
    host.len() <= MAX_HOST_NAME_BYTES
        && host.chars().all(|letter| letter.is_ascii_alphanumeric() || "-._".contains(letter))
        && !host.split('.').all(is_number)
}

impl Setting for IpNet {
    fn read(value: &toml::Value) -> Result<IpNet, String> {
        let expected = "an IP address or a network, such as \"10.0.0.7\" or \"10.0.0.0/8\"";
        let text = text_of(value, expected)?;
        text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).map_err(|_| expected.into())
    }

    fn show(&self) -> String {
        quoted(self)
    }
}

/// A setting that can be "off".
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Optional<T>(pub Option<T>);

impl<T: Setting> Setting for Optional<T> {
    fn read(value: &toml::Value) -> Result<Optional<T>, String> {
        if value.as_str() == Some("off") {
            return Ok(Optional(None));
        }
        T::read(value)
            .map(|value| Optional(Some(value)))
            .map_err(|expected| format!("{expected}, or \"off\""))
    }

    fn read_text(text: &str) -> Result<Optional<T>, String> {
        let value = (text != "off").then(|| T::read_text(text)).transpose();
        value.map(Optional).map_err(|expected| format!("{expected}, or \"off\""))
    }

    fn show(&self) -> String {
        self.0.as_ref().map_or_else(|| quoted("off"), Setting::show)
    }
}

/// A setting that the node derives if it is "auto".
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Automatic<T>(pub Option<T>);

impl<T: Setting> Setting for Automatic<T> {
    fn read(value: &toml::Value) -> Result<Automatic<T>, String> {
        let value = (value.as_str() != Some("auto")).then(|| T::read(value)).transpose();
        value.map(Automatic).map_err(|expected| format!("{expected}, or \"auto\""))
    }

    fn read_text(text: &str) -> Result<Automatic<T>, String> {
        let value = (text != "auto").then(|| T::read_text(text)).transpose();
        value.map(Automatic).map_err(|expected| format!("{expected}, or \"auto\""))
    }

    fn show(&self) -> String {
        self.0.as_ref().map_or_else(|| quoted("auto"), Setting::show)
    }
}

/// Lists: arrays in TOML, comma-separated in text.
impl<T: Setting> Setting for Vec<T> {
    fn read(value: &toml::Value) -> Result<Vec<T>, String> {
        let items = value.as_array().ok_or("a list in brackets")?;
        items
            .iter()
            .map(T::read)
            .collect::<Result<_, _>>()
            .map_err(|expected| format!("a list of items, each {expected}"))
    }

    fn read_text(text: &str) -> Result<Vec<T>, String> {
        let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
        items
            .map(T::read_text)
            .collect::<Result<_, _>>()
            .map_err(|expected| format!("comma-separated items, each {expected}"))
    }

    fn show(&self) -> String {
        match self.as_slice() {
            [] => "[]".into(),
            items => {
                let lines: Vec<String> = items.iter().map(|item| format!("    {},\n", item.show())).collect();
                format!("[\n{}]", lines.concat())
            }
        }
    }
}

impl Setting for PeerAddress {
    fn read(value: &toml::Value) -> Result<PeerAddress, String> {
        let expected = "a peer such as \"0x<64 hex digits of its node id>@192.0.2.1:27000\"";
        text_of(value, expected)?.parse().map_err(|_| expected.into())
    }

    fn show(&self) -> String {
        quoted(self)
    }
}

/// An `http` URL without credentials, query or fragment, so that it is safe to log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpUrl(url::Url);

impl HttpUrl {
    /// The normalized URL.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl Setting for HttpUrl {
    fn read(value: &toml::Value) -> Result<HttpUrl, String> {
        let expected = "a plain HTTP URL without credentials or query, such as \"http://127.0.0.1:4318\"";
        let is_plain = |url: &url::Url| {
            url.scheme() == "http"
                && url.username().is_empty()
                && url.password().or(url.query()).or(url.fragment()).is_none()
        };
        text_of(value, expected)?.parse().ok().filter(is_plain).map(HttpUrl).ok_or_else(|| expected.into())
    }

    fn show(&self) -> String {
        quoted(&self.0)
    }
}

/// An address for others to dial. A host name is not resolved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostPort(pub String, pub u16);

impl Setting for HostPort {
    fn read(value: &toml::Value) -> Result<HostPort, String> {
        let expected = "a reachable host and port such as \"v0.example:27000\"";
        let peer =
            format!("{}@{}", witan_types::Hash::ZERO, text_of(value, expected)?).parse::<PeerAddress>().ok();
        let is_usable = |peer: &PeerAddress| {
            peer.socket().map_or_else(|| is_host_name(&peer.host), |socket| !socket.ip().is_unspecified())
        };
        peer.filter(is_usable).map(|peer| HostPort(peer.host, peer.port)).ok_or_else(|| expected.into())
    }

    fn show(&self) -> String {
        let HostPort(host, port) = self;
        quoted(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
    }
}

/// The address of a remote signer.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum SignerAddress {
    /// The path of a Unix socket.
    Socket(PathBuf),
    /// The signer's ID, host and port, for mutual TLS.
    Tls(PeerAddress),
}

impl Setting for SignerAddress {
    fn read(value: &toml::Value) -> Result<SignerAddress, String> {
        let expected = "a socket's path with a slash, such as \"/run/witan-signer/signer.sock\", or \"0x<signer id>@192.0.2.1:27900\"";
        let text = text_of(value, expected)?;
        // A host without an ID must not pass for a relative path.
        match text.contains('/') && !text.contains(':') {
            true => Ok(SignerAddress::Socket(text.into())),
            false => text.parse().map(SignerAddress::Tls).map_err(|_| expected.into()),
        }
    }

    fn show(&self) -> String {
        quoted(self)
    }
}

impl fmt::Display for SignerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SignerAddress::Socket(path) => path.display().fmt(f),
            SignerAddress::Tls(address) => address.fmt(f),
        }
    }
}

/// The shards that a node follows in addition to those in which it is a validator.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Follow {
    /// All shards if the node is a validator of none, otherwise no further ones.
    #[default]
    Auto,
    /// All shards.
    All,
    /// The shards with these group ids.
    Listed(Vec<u32>),
}

impl Setting for Follow {
    fn read(value: &toml::Value) -> Result<Follow, String> {
        match value.as_str() {
            Some("auto") => Ok(Follow::Auto),
            Some("all") => Ok(Follow::All),
            _ => Vec::read(value).map(Follow::Listed).map_err(|_| expected_groups()),
        }
    }

    fn read_text(text: &str) -> Result<Follow, String> {
        match text {
            "auto" => Ok(Follow::Auto),
            "all" => Ok(Follow::All),
            _ => Vec::read_text(text).map(Follow::Listed).map_err(|_| expected_groups()),
        }
    }

    fn show(&self) -> String {
        match self {
            Follow::Auto => quoted("auto"),
            Follow::All => quoted("all"),
            Follow::Listed(groups) => format!("{groups:?}"),
        }
    }
}

fn expected_groups() -> String {
    "auto, all, or a list of group numbers".into()
}

/// Defines an enum setting with named values.
macro_rules! choice {
    ($(#[doc = $about:literal])* $Choice:ident { $($(#[doc = $doc:literal])* $Variant:ident = $text:literal,)* }) => {
        $(#[doc = $about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $Choice {
            $($(#[doc = $doc])* $Variant,)*
        }

        impl $Choice {
            /// As users write it.
            pub fn name(self) -> &'static str {
                match self {
                    $($Choice::$Variant => $text,)*
                }
            }
        }

        impl fmt::Display for $Choice {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }

        impl Setting for $Choice {
            fn read(value: &toml::Value) -> Result<$Choice, String> {
                match value.as_str() {
                    $(Some($text) => Ok($Choice::$Variant),)*
                    _ => Err(format!("one of {}", [$($text),*].join(", "))),
                }
            }

            fn show(&self) -> String {
                quoted(self.name())
            }
        }
    };
}

choice!(
    /// How important a line must be to be written.
    LogLevel {
        /// What stops the node or loses something.
        Error = "error",
        /// What an operator should look at.
        Warn = "warn",
        /// One line a block, and what changes.
        Info = "info",
        /// Every step.
        Debug = "debug",
        /// Everything.
        Trace = "trace",
    }
);

choice!(
    /// The form of log lines.
    LogFormat {
        /// For people on a terminal, JSON otherwise.
        Auto = "auto",
        /// For people.
        Human = "human",
        /// One JSON object a line.
        Json = "json",
    }
);

choice!(
    /// The way in which a node catches up.
    SyncMode {
        /// Replays blocks, unless its peers have pruned them or it would prune them itself.
        Auto = "auto",
        /// Also fetches a snapshot whenever its ledger is empty or far behind.
        Snapshot = "snapshot",
        /// Only replays blocks.
        Blocks = "blocks",
    }
);

choice!(
    /// A feature whose default depends on the network.
    Switch {
        /// The default for this network.
        Auto = "auto",
        /// Enabled.
        On = "on",
        /// Disabled.
        Off = "off",
    }
);
