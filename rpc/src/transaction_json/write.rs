//! From a transaction to JSON.

use super::change::write_change;
use crate::encoding::{Encoding, write_hex};
use serde_json::{Map, Value, json};
use witan_types::force::ForcedValue;
use witan_types::{Account, Check, Op, SignedTransaction, Transaction};

/// The JSON form of a signed transaction: that of [`unsigned_to_json`], and `signature`.
pub fn signed_to_json(signed: &SignedTransaction, encoding: Encoding) -> Map<String, Value> {
    let mut json = unsigned_to_json(&signed.transaction, encoding);
    json.insert("signature".into(), write_hex(&signed.signature.0).into());
    json
}

/// The JSON form of a transaction, keys and values in `encoding`. Where one of them can't be written so, all are in hex, and
/// its own `encoding` says so, which readers obey.
pub fn unsigned_to_json(transaction: &Transaction, encoding: Encoding) -> Map<String, Value> {
    let checked = transaction.checks.iter().flat_map(bytes_of_check);
    let named = checked.chain(transaction.ops.iter().flat_map(bytes_of_op)).flatten();
    let written =
        encoding.for_all(named.chain(transaction.ops.iter().flat_map(items_of_op).map(Vec::as_slice)));
    let checks: Vec<Value> = transaction.checks.iter().map(|check| write_check(check, written)).collect();
    let ops: Vec<Value> = transaction.ops.iter().map(|op| write_op(op, written)).collect();
    let mut json = Map::from_iter([
        ("chain".to_owned(), transaction.chain.to_string().into()),
        ("signer".to_owned(), transaction.signer.to_string().into()),
        ("salt".to_owned(), transaction.salt.to_string().into()),
        ("expiresAtMs".to_owned(), transaction.expires_at_ms.into()),
        ("checks".to_owned(), checks.into()),
        ("ops".to_owned(), ops.into()),
    ]);
    if written != encoding {
        json.insert("encoding".into(), written.name().into());
    }
    json
}

/// The key and the value that a check names.
fn bytes_of_check(check: &Check) -> [Option<&[u8]>; 2] {
    match check {
        Check::Absent { key }
        | Check::Exists { key }
        | Check::Version { key, .. }
        | Check::AtLeast { key, .. }
        | Check::AtMost { key, .. } => [Some(&key.0), None],
        Check::Value { key, value } => [Some(&key.0), Some(value)],
        Check::Balance { .. } | Check::ThreePhase => [None, None],
    }
}

/// The key and the value that an op names.
fn bytes_of_op(op: &Op) -> [Option<&[u8]>; 2] {
    match op {
        Op::Put { key, value }
        | Op::PutExpiring { key, value, .. }
        | Op::Append { key, item: value }
        | Op::Force { key, value: ForcedValue::Bytes(value) | ForcedValue::Expiring { bytes: value, .. } } => {
            [Some(&key.0), Some(value)]
        }
        Op::Delete { key }
        | Op::Add { key, .. }
        | Op::AddBounded { key, .. }
        | Op::Renew { key, .. }
        | Op::Force { key, .. }
        | Op::Get { key } => [Some(&key.0), None],
        Op::Transfer { .. } | Op::Approve { .. } | Op::ForceContract { .. } => [None, None],
        Op::Deploy { input, .. } | Op::Upgrade { input, .. } | Op::Call { input, .. } => [None, Some(input)],
    }
}

fn items_of_op(op: &Op) -> &[Vec<u8>] {
    if let Op::Force { value: ForcedValue::List(items), .. } = op { items } else { &[] }
}

fn write_check(check: &Check, encoding: Encoding) -> Value {
    let write = |bytes: &[u8]| encoding.write(bytes);
    match check {
        Check::Absent { key } => json!({"check": "absent", "key": write(&key.0)}),
        Check::Exists { key } => json!({"check": "exists", "key": write(&key.0)}),
        Check::Value { key, value } => {
            json!({"check": "value", "key": write(&key.0), "value": write(value)})
        }
        Check::Version { key, version } => {
            json!({"check": "version", "key": write(&key.0), "version": version.to_string()})
        }
        Check::AtLeast { key, bound } => {
            json!({"check": "atLeast", "key": write(&key.0), "bound": bound.to_string()})
        }
        Check::AtMost { key, bound } => {
            json!({"check": "atMost", "key": write(&key.0), "bound": bound.to_string()})
        }
        Check::Balance { account, at_least } => {
            json!({"check": "balance", "account": account.to_string(), "atLeast": at_least.to_string()})
        }
        Check::ThreePhase => json!({"check": "threePhase"}),
    }
}

fn write_op(op: &Op, encoding: Encoding) -> Value {
    let write = |bytes: &[u8]| encoding.write(bytes);
    match op {
        Op::Put { key, value } => json!({"op": "put", "key": write(&key.0), "value": write(value)}),
        Op::Delete { key } => json!({"op": "delete", "key": write(&key.0)}),
        Op::Append { key, item } => json!({"op": "append", "key": write(&key.0), "value": write(item)}),
        Op::Add { key, delta } => json!({"op": "add", "key": write(&key.0), "delta": delta.to_string()}),
        Op::PutExpiring { key, value, ttl_ms } => {
            json!({"op": "put", "key": write(&key.0), "value": write(value), "ttlMs": ttl_ms})
        }
        Op::Renew { key, ttl_ms } => json!({"op": "renew", "key": write(&key.0), "ttlMs": ttl_ms}),
        Op::AddBounded { key, delta, min, max } => {
            let [delta, min, max] = [delta, min, max].map(i128::to_string);
            json!({"op": "add", "key": write(&key.0), "delta": delta, "min": min, "max": max})
        }
        Op::Transfer { to, amount } => {
            json!({"op": "transfer", "to": to.to_string(), "amount": amount.to_string()})
        }
        Op::Get { key } => json!({"op": "get", "key": write(&key.0)}),
        Op::Approve { change } => json!({"op": "approve", "change": write_change(change)}),
        Op::Deploy { salt, code, admin, input, fuel } => with_admin(
            json!({"op": "deploy", "salt": salt.to_string(), "code": write_hex(code), "input": write(input), "fuel": fuel}),
            *admin,
        ),
        Op::Upgrade { contract, code, admin, input, fuel } => json!({
            "op": "upgrade", "contract": contract.to_string(), "code": write_hex(code),
            "admin": admin.map(|admin| admin.to_string()), "input": write(input), "fuel": fuel,
        }),
        Op::Call { contract, method, input, fuel, deposit, withdraw } => json!({
            "op": "call", "contract": contract.to_string(), "method": method, "input": write(input), "fuel": fuel,
            "deposit": deposit.to_string(), "withdraw": withdraw.to_string(),
        }),
        Op::Force { key, value } => write_forced(&write(&key.0), value, encoding),
        Op::ForceContract { contract, code, admin } => json!({
            "op": "forceContract", "contract": contract.to_string(), "code": write_hex(code),
            "admin": admin.map(|admin| admin.to_string()),
        }),
    }
}

fn write_forced(key: &str, value: &ForcedValue, encoding: Encoding) -> Value {
    match value {
        ForcedValue::Bytes(bytes) => json!({"op": "force", "key": key, "value": encoding.write(bytes)}),
        ForcedValue::List(items) => {
            let items: Vec<String> = items.iter().map(|item| encoding.write(item)).collect();
            json!({"op": "force", "key": key, "items": items})
        }
        ForcedValue::Counter(count) => json!({"op": "force", "key": key, "count": count.to_string()}),
        ForcedValue::Expiring { bytes, ttl_ms } => {
            json!({"op": "force", "key": key, "value": encoding.write(bytes), "ttlMs": ttl_ms})
        }
    }
}

fn with_admin(mut op: Value, admin: Option<Account>) -> Value {
    if let (Value::Object(fields), Some(admin)) = (&mut op, admin) {
        fields.insert("admin".into(), admin.to_string().into());
    }
    op
}
