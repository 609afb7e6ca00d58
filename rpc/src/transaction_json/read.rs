//! From JSON to a transaction.

use super::TransactionJsonError;
use super::change::read_change;
use crate::encoding::{Encoding, read_hex};
use crate::parameter::Parameter as _;
use crate::text::shorten;
use serde::Deserialize as _;
use serde_json::{Map, Value};
use std::fmt::Display;
use std::str::FromStr;
use witan_types::force::{ForcedValue, MAX_FORCED_ITEMS};
use witan_types::transaction::{MAX_CHECKS, MAX_OPS};
use witan_types::{Account, Check, Key, Op, PublicKey, Signature, SignedTransaction, Transaction, TxId};

pub(super) type Result<T> = std::result::Result<T, TransactionJsonError>;

/// The fields of a transaction, without its signature.
const UNSIGNED: [&str; 7] = ["chain", "signer", "salt", "expiresAtMs", "checks", "ops", "encoding"];
/// What an amount looks like.
const AMOUNT: &str = "an amount, below 2^128, as a decimal string";
const COUNT: &str = "a whole number from -2^127 to 2^127 - 1 as a decimal string";
const SALT: &str = "a number below 2^64 as a decimal string";
const CONTRACT: &str = "a contract's address, witan1...";
const FUEL: &str = "the fuel limit, a whole number such as contract_estimate returns";
const TTL: &str = "a whole number of milliseconds";

/// Reads the JSON form of a signed transaction. `path` is the parameter's name, for errors. Its own `encoding` counts more than
/// the one given here, and a `txId` beside it, as blocks show one, must be its own.
///
/// # Errors
/// The first part that is not as it should be. Limits on lengths are [`Transaction::check_form`]'s to judge.
pub fn signed_from_json(
    json: &Map<String, Value>,
    path: &str,
    encoding: Encoding,
) -> Result<SignedTransaction> {
    let object = Object::whole(json, path, encoding)?;
    let [chain, signer, salt, expires, checks, ops, encoding] = UNSIGNED;
    object.only(&[chain, signer, salt, expires, checks, ops, encoding, "signature", "txId"])?;
    let transaction = read_transaction(&object)?;
    let expected = "0x and the 128 hex digits of an ed25519 signature";
    let bytes = read_hex(object.text("signature", expected)?).ok();
    let signature = bytes.and_then(|bytes| <[u8; 64]>::try_from(bytes).ok());
    let signature = signature.ok_or_else(|| object.wrong("signature", expected))?;
    if object.has("txId") && object.parsed::<TxId>("txId", "the transaction's id")? != transaction.id() {
        return Err(object.wrong("txId", &format!("the transaction's id, {}", transaction.id())));
    }
    Ok(SignedTransaction { transaction, signature: Signature(signature) })
}

/// Reads the JSON form of a transaction without a signature. `path` is the parameter's name, for errors. Its own `encoding` counts
/// more than the one given here.
///
/// # Errors
/// As [`signed_from_json`].
pub fn unsigned_from_json(json: &Map<String, Value>, path: &str, encoding: Encoding) -> Result<Transaction> {
    let object = Object::whole(json, path, encoding)?;
    object.only(&UNSIGNED)?;
    read_transaction(&object)
}

fn read_transaction(object: &Object<'_>) -> Result<Transaction> {
    Ok(Transaction {
        chain: object.parsed("chain", "the chain id, 0x and 64 hex digits")?,
        signer: object.signer()?,
        salt: object.number("salt", SALT)?,
        expires_at_ms: object.milliseconds("expiresAtMs")?,
        checks: object.list("checks", MAX_CHECKS, read_check)?,
        ops: object.list("ops", MAX_OPS, read_op)?,
    })
}

fn read_check(object: &Object<'_>) -> Result<Check> {
    let kinds = "\"absent\", \"exists\", \"value\", \"version\", \"balance\", \"atLeast\", \"atMost\" or \"threePhase\"";
    match object.text("check", kinds)? {
        "absent" => object.only(&["check", "key"]).and_then(|()| Ok(Check::Absent { key: object.key()? })),
        "exists" => object.only(&["check", "key"]).and_then(|()| Ok(Check::Exists { key: object.key()? })),
        "value" => {
            object.only(&["check", "key", "value"])?;
            Ok(Check::Value { key: object.key()?, value: object.bytes("value")? })
        }
        "version" => {
            object.only(&["check", "key", "version"])?;
            let version = object.number("version", "a version, below 2^128, as a decimal string")?;
            Ok(Check::Version { key: object.key()?, version })
        }
        "balance" => {
            object.only(&["check", "account", "atLeast"])?;
            let account = object.parsed("account", "an account, witan1...")?;
            Ok(Check::Balance { account, at_least: object.number("atLeast", AMOUNT)? })
        }
        kind @ ("atLeast" | "atMost") => {
            object.only(&["check", "key", "bound"])?;
            let (key, bound) = (object.key()?, object.number("bound", COUNT)?);
            Ok(if kind == "atLeast" { Check::AtLeast { key, bound } } else { Check::AtMost { key, bound } })
        }
        "threePhase" => object.only(&["check"]).map(|()| Check::ThreePhase),
        _ => Err(object.wrong("check", kinds)),
    }
}

fn read_op(object: &Object<'_>) -> Result<Op> {
    let kinds = "\"put\", \"delete\", \"append\", \"add\", \"transfer\", \"get\", \"renew\", \"approve\", \
                 \"deploy\", \"upgrade\", \"call\", \"force\" or \"forceContract\"";
    match object.text("op", kinds)? {
        "put" => {
            object.only(&["op", "key", "value", "ttlMs"])?;
            let (key, value) = (object.key()?, object.bytes("value")?);
            Ok(match object.optional_number("ttlMs", TTL)? {
                Some(ttl_ms) => Op::PutExpiring { key, value, ttl_ms },
                None => Op::Put { key, value },
            })
        }
        "renew" => {
            object.only(&["op", "key", "ttlMs"])?;
            Ok(Op::Renew { key: object.key()?, ttl_ms: object.number("ttlMs", TTL)? })
        }
        "append" => {
            object.only(&["op", "key", "value"])?;
            Ok(Op::Append { key: object.key()?, item: object.bytes("value")? })
        }
        "delete" => object.only(&["op", "key"]).and_then(|()| Ok(Op::Delete { key: object.key()? })),
        "get" => object.only(&["op", "key"]).and_then(|()| Ok(Op::Get { key: object.key()? })),
        "add" => {
            object.only(&["op", "key", "delta", "min", "max"])?;
            let (key, delta) = (object.key()?, object.number("delta", COUNT)?);
            Ok(Op::add_within(
                key,
                delta,
                object.optional_number("min", COUNT)?,
                object.optional_number("max", COUNT)?,
            ))
        }
        "transfer" => {
            object.only(&["op", "to", "amount"])?;
            let to = object.parsed("to", "an account, witan1...")?;
            Ok(Op::Transfer { to, amount: object.number("amount", AMOUNT)? })
        }
        "approve" => {
            object.only(&["op", "change"])?;
            Ok(Op::Approve { change: read_change(&object.object("change")?)? })
        }
        kind @ ("deploy" | "upgrade") => read_new_code(object, kind == "deploy"),
        "call" => {
            object.only(&["op", "contract", "method", "input", "fuel", "deposit", "withdraw"])?;
            let amount = |field| if object.is_set(field) { object.number(field, AMOUNT) } else { Ok(0) };
            Ok(Op::Call {
                contract: object.parsed("contract", CONTRACT)?,
                method: object.text("method", "the name of a method")?.to_owned(),
                input: object.input()?,
                fuel: object.number("fuel", FUEL)?,
                deposit: amount("deposit")?,
                withdraw: amount("withdraw")?,
            })
        }
        "force" => Ok(Op::Force { value: read_forced(object)?, key: object.key()? }),
        "forceContract" => {
            object.only(&["op", "contract", "code", "admin"])?;
            let (contract, code) = (object.parsed("contract", CONTRACT)?, object.code()?);
            Ok(Op::ForceContract { contract, code, admin: object.admin(true)? })
        }
        _ => Err(object.wrong("op", kinds)),
    }
}

fn read_new_code(object: &Object<'_>, is_deploy: bool) -> Result<Op> {
    object.only(&["op", if is_deploy { "salt" } else { "contract" }, "code", "admin", "input", "fuel"])?;
    let (code, admin) = (object.code()?, object.admin(!is_deploy)?);
    let (input, fuel) = (object.input()?, object.number("fuel", FUEL)?);
    Ok(match is_deploy {
        true => Op::Deploy { salt: object.number("salt", SALT)?, code, admin, input, fuel },
        false => Op::Upgrade { contract: object.parsed("contract", CONTRACT)?, code, admin, input, fuel },
    })
}

fn read_forced(object: &Object<'_>) -> Result<ForcedValue> {
    if object.has("count") {
        object.only(&["op", "key", "count"])?;
        return object.number("count", COUNT).map(ForcedValue::Counter);
    }
    if object.has("items") {
        object.only(&["op", "key", "items"])?;
        let read = |item: &Value| item.as_str().and_then(|text| object.encoding.read(text).ok());
        let items: Option<_> = object.array("items", MAX_FORCED_ITEMS)?.iter().map(read).collect();
        let wrong = || object.wrong("items", &format!("each item as {}", object.encoding.expected_bytes()));
        return items.map(ForcedValue::List).ok_or_else(wrong);
    }
    object.only(&["op", "key", "value", "ttlMs"])?;
    let bytes = object.bytes("value")?;
    Ok(match object.optional_number("ttlMs", TTL)? {
        Some(ttl_ms) => ForcedValue::Expiring { bytes, ttl_ms },
        None => ForcedValue::Bytes(bytes),
    })
}

/// A JSON object under its path.
pub(super) struct Object<'a> {
    pub(super) json: &'a Map<String, Value>,
    pub(super) path: String,
    encoding: Encoding,
}

impl<'a> Object<'a> {
    /// A transaction, which may say itself how its keys and values are written.
    fn whole(json: &'a Map<String, Value>, path: &str, given: Encoding) -> Result<Object<'a>> {
        let object = Object { json, path: path.to_owned(), encoding: given };
        let own = json.get("encoding").map_or(Ok(None), Option::<Encoding>::deserialize);
        let own = own.map_err(|_| object.wrong("encoding", &Encoding::expected()))?;
        Ok(Object { encoding: own.unwrap_or(given), ..object })
    }

    pub(super) fn only(&self, fields: &[&str]) -> Result<()> {
        match self.json.keys().find(|field| !fields.contains(&field.as_str())) {
            None => Ok(()),
            Some(unknown) => Err(TransactionJsonError {
                path: format!("{}.{}", self.path, shorten(unknown)),
                expected: format!("no such field; {} has {}", self.path, fields.join(", ")),
                found: None,
            }),
        }
    }

    pub(super) fn wrong(&self, field: &str, expected: &str) -> TransactionJsonError {
        let found = match self.json.get(field) {
            None => "nothing".to_owned(),
            Some(Value::Array(items)) => format!("an array of {}", items.len()),
            Some(Value::Object(_)) => "an object".to_owned(),
            Some(value) => shorten(&value.to_string()),
        };
        let path = format!("{}.{field}", self.path);
        TransactionJsonError { path, expected: expected.to_owned(), found: Some(found) }
    }

    fn text(&self, field: &str, expected: &str) -> Result<&'a str> {
        self.json.get(field).and_then(Value::as_str).ok_or_else(|| self.wrong(field, expected))
    }

    fn parsed<T: FromStr<Err: Display>>(&self, field: &str, expected: &str) -> Result<T> {
        self.text(field, expected)?.parse().map_err(|_| self.wrong(field, expected))
    }

    /// A whole number as a decimal string; a JSON number too, where it is whole.
    pub(super) fn number<T: FromStr>(&self, field: &str, expected: &str) -> Result<T> {
        let digits = match self.json.get(field) {
            Some(Value::String(text)) => text.clone(),
            Some(Value::Number(number)) => number.to_string(),
            _ => return Err(self.wrong(field, expected)),
        };
        // `parse` takes a leading plus; the format has one way to write a number.
        let plain = !digits.starts_with('+');
        digits.parse().ok().filter(|_| plain).ok_or_else(|| self.wrong(field, expected))
    }

    fn optional_number<T: FromStr>(&self, field: &str, expected: &str) -> Result<Option<T>> {
        self.has(field).then(|| self.number(field, expected)).transpose()
    }

    fn milliseconds(&self, field: &str) -> Result<u64> {
        let expected = "Unix milliseconds, a number";
        self.json.get(field).and_then(Value::as_u64).ok_or_else(|| self.wrong(field, expected))
    }

    fn bytes(&self, field: &str) -> Result<Vec<u8>> {
        let expected = self.encoding.expected_bytes();
        self.encoding.read(self.text(field, expected)?).map_err(|_| self.wrong(field, expected))
    }

    /// Only the signer may be a public key in hex, because the signature exposes a wrong one. Elsewhere, a typo or a
    /// transaction id would pass for an account.
    fn signer(&self) -> Result<Account> {
        let expected = "an account, witan1..., or the 64 hex digits of an ed25519 public key";
        let (text, mut key) = (self.text("signer", expected)?, [0; 32]);
        // The decoder strips an optional 0x.
        match hex::decode_to_slice(text, &mut key) {
            Ok(()) => Ok(Account(PublicKey(key))),
            Err(_) => self.parsed("signer", expected),
        }
    }

    fn code(&self) -> Result<Vec<u8>> {
        let expected = "a WebAssembly module as 0x hex, whatever the encoding";
        read_hex(self.text("code", expected)?).map_err(|_| self.wrong("code", expected))
    }

    /// An op that `replaces` an admin must name one, or null: a forgotten field must not make the code final.
    fn admin(&self, replaces: bool) -> Result<Option<Account>> {
        if replaces && !self.has("admin") {
            return Err(self.wrong("admin", "the admin after the upgrade, or null to make the code final"));
        }
        self.is_set("admin").then(|| self.parsed("admin", "an account, witan1...")).transpose()
    }

    fn input(&self) -> Result<Vec<u8>> {
        if self.is_set("input") { self.bytes("input") } else { Ok(Vec::new()) }
    }

    fn key(&self) -> Result<Key> {
        self.bytes("key").map(Key)
    }

    pub(super) fn has(&self, field: &str) -> bool {
        self.json.contains_key(field)
    }

    /// Whether a field is present and not null.
    fn is_set(&self, field: &str) -> bool {
        self.json.get(field).is_some_and(|value| !value.is_null())
    }

    /// The object in a field.
    pub(super) fn object(&self, field: &str) -> Result<Object<'a>> {
        let json = self.json.get(field).and_then(Value::as_object);
        let json = json.ok_or_else(|| self.wrong(field, "an object"))?;
        Ok(Object { json, path: format!("{}.{field}", self.path), encoding: self.encoding })
    }

    /// The array in a field.
    pub(super) fn array(&self, field: &str, limit: usize) -> Result<&'a [Value]> {
        let items = self.json.get(field).and_then(Value::as_array).filter(|items| items.len() <= limit);
        items.map(Vec::as_slice).ok_or_else(|| self.wrong(field, &format!("an array of at most {limit}")))
    }

    /// The list in a field, empty if the field is absent.
    fn list<T>(&self, field: &str, limit: usize, read: fn(&Object<'_>) -> Result<T>) -> Result<Vec<T>> {
        let items = match self.json.get(field) {
            None => return Ok(Vec::new()),
            Some(Value::Array(items)) if items.len() <= limit => items,
            Some(_) => return Err(self.wrong(field, &format!("an array of at most {limit}"))),
        };
        let read_item = |(place, item): (usize, &Value)| {
            let path = format!("{}.{field}[{place}]", self.path);
            match item {
                Value::Object(json) => read(&Object { json, path, encoding: self.encoding }),
                _ => Err(TransactionJsonError { path, expected: "an object".into(), found: None }),
            }
        };
        items.iter().enumerate().map(read_item).collect()
    }
}
