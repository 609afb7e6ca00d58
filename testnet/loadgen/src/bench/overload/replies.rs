//! Reads from a response to `tx_submitBatch` only what an overload counts.

use serde::Deserialize;

/// A node's reply for one transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Reply {
    Accepted,
    RetryAfterMs(u64),
    NoHint,
}

#[derive(Default, Deserialize)]
struct Response {
    result: Option<Items>,
    error: Option<Refusal>,
}

#[derive(Deserialize)]
struct Items {
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    error: Option<Refusal>,
}

#[derive(Deserialize)]
struct Refusal {
    data: Option<Hint>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Hint {
    retry_after_ms: Option<u64>,
}

impl Refusal {
    fn reply(self) -> Reply {
        self.data.and_then(|hint| hint.retry_after_ms).map_or(Reply::NoHint, Reply::RetryAfterMs)
    }
}

/// Returns a reply for each of `count` transactions. A malformed response refuses them without a hint.
pub(super) fn parse(body: &[u8], count: usize) -> Vec<Reply> {
    let Response { result, error } = serde_json::from_slice(body).unwrap_or_default();
    match result {
        Some(Items { items }) if items.len() == count => {
            items.into_iter().map(|item| item.error.map_or(Reply::Accepted, Refusal::reply)).collect()
        }
        _ => vec![error.map_or(Reply::NoHint, Refusal::reply); count],
    }
}

#[cfg(test)]
mod tests {
    use super::Reply::{Accepted, NoHint, RetryAfterMs};
    use super::*;
    use serde_json::json;

    #[test]
    fn a_hint_covers_one_item_or_the_whole_call() {
        let hinted = json!({"error": {"code": -32040, "data": {"retryAfterMs": 70}}});
        let items = json!([{"status": "accepted"}, hinted, {"error": {"data": {"reason": "EXPIRED"}}}]);
        for (body, expected) in [
            (json!({"result": {"items": items}}), [Accepted, RetryAfterMs(70), NoHint]),
            (hinted, [RetryAfterMs(70); 3]),
            (json!({"result": {"items": []}}), [NoHint; 3]),
            (json!("busy"), [NoHint; 3]),
        ] {
            assert_eq!(parse(body.to_string().as_bytes(), 3), expected, "{body}");
        }
    }
}
