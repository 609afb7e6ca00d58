//! The file of `witan tx send --file`: ops and checks in the JSON form of JSON-RPC.

use crate::support::text;
use serde_json::{Map, Value};
use std::path::Path;
use witan_input::{Document, InputError};
use witan_rpc::AnyJson;
use witan_rpc::transaction_json::{unsigned_from_json, unsigned_to_json};
use witan_types::transaction::MAX_TRANSACTION_BYTES;
use witan_types::{Op, Transaction};

/// The most bytes of the file: the largest transaction with every byte escaped, in UTF-16, and indented.
const MAX_FILE_BYTES: u64 = 16 * MAX_TRANSACTION_BYTES as u64;
const LISTS: [&str; 2] = ["ops", "checks"];

/// Returns `frame` with the ops and checks of a file, or of standard input for `-`, and the indexes of the calls
/// without a `withdraw`. Contract ops without `fuel` get 0.
///
/// # Errors
/// Every op and check that is invalid, with its position.
pub(super) fn read(
    path: &Path,
    frame: &Transaction,
    hex: bool,
) -> Result<(Transaction, Vec<usize>), InputError> {
    let document = Document::read_or_stdin(path, MAX_FILE_BYTES)?;
    Ok((parse(&document, frame, hex)?, open_withdrawals(&document.json::<AnyJson>()?.0)))
}

fn open_withdrawals(file: &Value) -> Vec<usize> {
    let ops = file.get("ops").unwrap_or(file).as_array().into_iter().flatten();
    let is_open = |op: &Value| {
        op.get("op").is_some_and(|it| it == "call") && op.get("withdraw").is_none_or(Value::is_null)
    };
    ops.enumerate().filter(|(_, op)| is_open(op)).map(|(index, _)| index).collect()
}

pub(super) fn parse(document: &Document, frame: &Transaction, hex: bool) -> Result<Transaction, InputError> {
    let (parts, is_bare_list) = match document.json::<AnyJson>()?.0 {
        ops @ Value::Array(_) => (Map::from_iter([("ops".to_owned(), ops)]), true),
        Value::Object(parts) => (parts, false),
        _ => {
            let expected = "expected an array of ops, or an object with ops and checks";
            return Err(document.json_error([(String::new(), expected.to_owned())]));
        }
    };
    let (lists, unknown): (Map<_, _>, Map<_, _>) =
        parts.into_iter().partition(|(name, _)| LISTS.contains(&name.as_str()));
    let whole = match build(frame, lists.clone(), hex) {
        Ok(transaction) if unknown.is_empty() => return Ok(transaction),
        other => other.err(),
    };
    let unknown = unknown
        .into_iter()
        .map(|(name, _)| (name.clone(), format!("unknown field {name:?}; expected ops and checks")));
    // An error without an index is about a list itself, such as its length.
    let of_list = whole.filter(|(path, _)| !path.contains('['));
    let of_items = lists.iter().flat_map(|(name, list)| item_errors(frame, name, list, hex));
    let located = of_list.into_iter().chain(of_items).map(|(path, why)| {
        let location = path.strip_prefix("ops").filter(|_| is_bare_list).unwrap_or(&path);
        (location.to_owned(), format!("{path}: {why}"))
    });
    Err(document.json_error(unknown.chain(located)))
}

/// Reads each item of a list by itself, since the reader of transactions stops at its first error.
fn item_errors(
    frame: &Transaction,
    name: &str,
    list: &Value,
    hex: bool,
) -> impl Iterator<Item = (String, String)> {
    list.as_array().into_iter().flatten().enumerate().filter_map(move |(index, item)| {
        let alone = Map::from_iter([(name.to_owned(), Value::Array(vec![item.clone()]))]);
        let (path, why) = build(frame, alone, hex).err()?;
        let renumber = |text: String| text.replacen(&format!("{name}[0]"), &format!("{name}[{index}]"), 1);
        Some((renumber(path), renumber(why)))
    })
}

/// Returns `frame` with these lists, or the path and the cause of the first error.
fn build(frame: &Transaction, lists: Map<String, Value>, hex: bool) -> Result<Transaction, (String, String)> {
    let encoding = text::encoding(hex);
    let mut json = unsigned_to_json(frame, encoding);
    json.extend(lists);
    let ops = json.get_mut("ops").and_then(Value::as_array_mut).into_iter().flatten();
    for op in ops.filter_map(Value::as_object_mut) {
        if matches!(op.get("op").and_then(Value::as_str), Some("deploy" | "upgrade" | "call")) {
            op.entry("fuel").or_insert(0.into());
        }
    }
    let mut transaction = unsigned_from_json(&json, "file", encoding).map_err(|error| {
        let found = error.found.map(|found| format!(", found {found}")).unwrap_or_default();
        let path = error.path.strip_prefix("file.").unwrap_or(&error.path).to_owned();
        (path, format!("expected {}{found}", error.expected.replacen("; file.", "; ", 1)))
    })?;
    for (index, op) in transaction.ops.iter_mut().enumerate().filter(|_| !hex) {
        if let Op::Deploy { input, .. } | Op::Upgrade { input, .. } | Op::Call { input, .. } = op {
            *input = text::contract_input(&String::from_utf8_lossy(input), false)
                .map_err(|why| (format!("ops[{index}].input"), why))?;
        }
    }
    Ok(transaction)
}
