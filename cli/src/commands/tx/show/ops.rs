//! Ops as lines of text.

use crate::support::clock::span;
use crate::support::governance::describe_action;
use crate::support::text::{self, plural};
use witan_input::text::clip;
use witan_types::force::ForcedValue;
use witan_types::{Account, Change, ChangeKind, Key, Op};

/// The most characters shown of one value.
const MAX_VALUE_CHARS: usize = 200;

pub(super) fn shorten(value: &str) -> String {
    clip(value, MAX_VALUE_CHARS)
}

pub(super) fn describe(op: &Op, hex: bool) -> String {
    let (key, value) = (|key: &Key| text::show(&key.0, hex), |bytes: &[u8]| shorten(&text::show(bytes, hex)));
    let run = |input: &[u8], fuel: &u64| match input {
        [] => format!("fuel {fuel}"),
        input => format!("input {}, fuel {fuel}", value(input)),
    };
    match op {
        Op::Put { key: name, value: bytes } => format!("put {} = {}", key(name), value(bytes)),
        Op::PutExpiring { key: name, value: bytes, ttl_ms } => {
            format!("put {} = {}  (TTL {})", key(name), value(bytes), span(*ttl_ms))
        }
        Op::Renew { key: name, ttl_ms } => format!("renew {}  (TTL {})", key(name), span(*ttl_ms)),
        Op::Get { key: name } => format!("get {}", key(name)),
        Op::Delete { key: name } => format!("delete {}", key(name)),
        Op::Append { key: name, item } => format!("append to {}: {}", key(name), value(item)),
        Op::Add { key: name, delta } => format!("add {delta} to {}", key(name)),
        Op::AddBounded { key: name, delta, min, max } => {
            // The ends of the range stand for missing bounds.
            let min = if *min > i128::MIN { format!(", min {min}") } else { String::new() };
            let max = if *max < i128::MAX { format!(", max {max}") } else { String::new() };
            format!("add {delta} to {}{min}{max}", key(name))
        }
        Op::Transfer { to, amount } => format!("transfer {amount} to {to}"),
        Op::Approve { change } => format!("approve version {}: {}", change.version, describe_change(change)),
        Op::Deploy { salt, code, admin, input, fuel } => {
            format!("deploy {}, salt {salt}, {}", module(code, *admin), run(input, fuel))
        }
        Op::Upgrade { contract, code, admin, input, fuel } => {
            format!("upgrade {contract} to {}, {}", module(code, *admin), run(input, fuel))
        }
        Op::Call { contract, method, input, fuel, deposit, withdraw } => {
            format!(
                "call {method} of {contract}, {}, deposit {deposit}, withdraw {withdraw}",
                run(input, fuel)
            )
        }
        Op::Force { key: name, value: forced } => {
            let forced = match forced {
                ForcedValue::Bytes(bytes) => value(bytes),
                ForcedValue::List(items) => format!("a list of {}", plural(items.len(), "item")),
                ForcedValue::Counter(count) => format!("a counter of {count}"),
                ForcedValue::Expiring { bytes, ttl_ms } => {
                    format!("{}  (TTL {})", value(bytes), span(*ttl_ms))
                }
            };
            format!("force {} = {forced}", key(name))
        }
        Op::ForceContract { contract, code, admin } => {
            format!("force {contract} to {}", module(code, *admin))
        }
    }
}

fn module(code: &[u8], admin: Option<Account>) -> String {
    let admin = admin.map_or_else(|| "final".into(), |admin| format!("admin {admin}"));
    format!("{} of code, {admin}", plural(code.len(), "byte"))
}

fn describe_change(change: &Change) -> String {
    match &change.kind {
        ChangeKind::Parameters(parameters) => format!("parameters {}", serde_json::json!(parameters)),
        ChangeKind::Operators(operators) => {
            let accounts: Vec<String> = operators.accounts.iter().map(ToString::to_string).collect();
            format!("operators {} with threshold {}", accounts.join(","), operators.threshold)
        }
        // Other validators may hold these places by now, so the action gets no names.
        ChangeKind::Action(action) => describe_action(action, &[]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_op_is_one_short_line() {
        let key = || Key::from("k");
        for (op, line) in [
            (Op::Put { key: key(), value: b"a\nb".into() }, "put k = a\\nb"),
            (Op::PutExpiring { key: key(), value: vec![0xff], ttl_ms: 90_000 }, "put k = 0xff  (TTL 1m 30s)"),
            (Op::add_within(key(), -1, Some(0), None), "add -1 to k, min 0"),
        ] {
            assert_eq!(describe(&op, false), line);
        }
        let long = describe(&Op::Put { key: key(), value: vec![b'x'; 10_000] }, false);
        assert!(long.len() < 2 * MAX_VALUE_CHARS, "{long}");
    }
}
