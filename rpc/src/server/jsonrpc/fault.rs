//! Errors of the protocol itself, in the form of all others: `data` has `reason`, `retryable` and `hint`.

use crate::error::ErrorView;
use serde_json::{Value, json};

/// The most characters of an unknown method's name that an error repeats.
const SHOWN: usize = 60;

/// What is wrong with a message, before any method sees it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Fault {
    /// It is no JSON.
    Parse,
    /// It is JSON, but neither a request nor an array of some.
    NoRequest,
    /// It asks for a method that is not there.
    UnknownMethod { method: String },
    /// It asks for a subscription where nothing could be told.
    SubscriptionElsewhere { method: String },
    /// It has more bytes than one may.
    RequestTooLarge { limit: usize },
    /// It has more requests than one may.
    BatchTooLarge { limit: usize },
    /// The answer has more bytes than one may.
    ResponseTooLarge { limit: usize },
    /// The call was done, and there is no memory for its answer.
    ResponseDropped,
    /// The answer does not fit beside those before it.
    BatchResponseTooLarge { limit: usize },
}

impl Fault {
    /// That there is no such method.
    pub(crate) fn unknown_method(name: &str) -> Fault {
        Fault::UnknownMethod { method: name.chars().take(SHOWN).collect() }
    }

    fn code(&self) -> i32 {
        match self {
            Fault::Parse => -32700,
            Fault::NoRequest => -32600,
            Fault::UnknownMethod { .. } | Fault::SubscriptionElsewhere { .. } => -32601,
            Fault::RequestTooLarge { .. } => -32007,
            Fault::ResponseTooLarge { .. } => -32008,
            Fault::ResponseDropped => -32009,
            Fault::BatchTooLarge { .. } => -32010,
            Fault::BatchResponseTooLarge { .. } => -32011,
        }
    }

    fn reason(&self) -> &'static str {
        match self {
            Fault::Parse => "PARSE_ERROR",
            Fault::NoRequest => "INVALID_REQUEST",
            Fault::UnknownMethod { .. } => "METHOD_NOT_FOUND",
            Fault::SubscriptionElsewhere { .. } => "WEBSOCKET_ONLY",
            Fault::RequestTooLarge { .. } => "REQUEST_TOO_LARGE",
            Fault::ResponseTooLarge { .. } => "RESPONSE_TOO_LARGE",
            Fault::ResponseDropped => "RESPONSE_DROPPED",
            Fault::BatchTooLarge { .. } => "BATCH_TOO_LARGE",
            Fault::BatchResponseTooLarge { .. } => "BATCH_RESPONSE_TOO_LARGE",
        }
    }

    fn message(&self) -> String {
        match self {
            Fault::Parse => "the message is not valid UTF-8 JSON".into(),
            Fault::NoRequest => "the message is neither a JSON-RPC 2.0 request nor a non-empty array of requests".into(),
            Fault::UnknownMethod { method } => format!("unknown method {method:?}"),
            Fault::SubscriptionElsewhere { method } => {
                format!("{method} is a subscription, which must be sent as its own WebSocket message")
            }
            Fault::RequestTooLarge { limit } => format!("the message has more than {limit} bytes"),
            Fault::ResponseTooLarge { limit } => format!("the response has more than {limit} bytes"),
            Fault::ResponseDropped => {
                "the call was executed, but its response was dropped because the node's response buffers are full".into()
            }
            Fault::BatchTooLarge { limit } => format!("the batch has more than {limit} requests"),
            Fault::BatchResponseTooLarge { limit } => {
                format!("the batch's responses exceed {limit} bytes, so this one is omitted")
            }
        }
    }

    fn hint(&self) -> &'static str {
        match self {
            Fault::Parse => "send one JSON document in UTF-8, without a byte order mark",
            Fault::NoRequest => {
                "a request looks like \
                 {\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"rpc.discover\",\"params\":{}}, with no \
                 duplicate members"
            }
            Fault::UnknownMethod { .. } => "rpc.discover lists every method",
            Fault::SubscriptionElsewhere { .. } => {
                "connect to /ws and call it outside a batch, with an id that is an integer or a string of \
                 at most 256 bytes"
            }
            Fault::RequestTooLarge { .. } | Fault::BatchTooLarge { .. } => "split the request",
            Fault::ResponseTooLarge { .. } => "request less data: use a smaller limit or fewer keys",
            Fault::ResponseDropped => {
                "retry a read shortly; for a transaction, call tx_get to learn its outcome"
            }
            Fault::BatchResponseTooLarge { .. } => {
                "the call was executed; query its outcome separately (tx_get), or split the batch"
            }
        }
    }

    fn data(&self) -> Value {
        // What is read may be read again, and bytes that are submitted again are executed once.
        let retryable = *self == Fault::ResponseDropped;
        let mut data = json!({"reason": self.reason(), "retryable": retryable, "hint": self.hint()});
        let own = match self {
            Fault::Parse | Fault::NoRequest | Fault::ResponseDropped => None,
            Fault::UnknownMethod { method } | Fault::SubscriptionElsewhere { method } => {
                Some(("method", json!(method)))
            }
            Fault::RequestTooLarge { limit }
            | Fault::ResponseTooLarge { limit }
            | Fault::BatchTooLarge { limit }
            | Fault::BatchResponseTooLarge { limit } => Some(("limit", json!(limit))),
        };
        if let (Some((name, value)), Value::Object(data)) = (own, &mut data) {
            data.insert(name.into(), value);
        }
        data
    }
}

impl From<Fault> for ErrorView {
    fn from(fault: Fault) -> ErrorView {
        ErrorView { code: fault.code(), message: fault.message(), data: fault.data() }
    }
}
