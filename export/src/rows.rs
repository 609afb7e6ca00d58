//! The schemas of the tables, and their rows. Numbers of 128 bits are decimal text, because no Parquet type holds them.

use crate::table::{Cell, Table};
use std::borrow::Cow;
use witan_ledger::export::Row;
use witan_ledger::{Receipt, TransactionOutcome, Value};
use witan_types::contract::{address, descriptor_key};
use witan_types::force::ForcedValue;
use witan_types::{Account, Check, GroupId, Header, Key, Op, SealedBlock, Transaction, Wire as _, sha256};

pub(crate) fn state_table() -> Table {
    Table::new(
        "message state {
            required binary key;
            optional binary key_text (STRING);
            required binary type (STRING);
            optional binary value;
            optional binary value_text (STRING);
            required group items (LIST) { repeated group list { required binary element; } }
            optional binary version (STRING);
            required int64 group;
            required int64 slot;
        }",
    )
}

pub(crate) fn blocks_table() -> Table {
    Table::new(
        "message blocks {
            required int64 group;
            required int64 height;
            required int64 epoch;
            required int64 time_ms;
            required int64 proposer;
            required int64 transactions;
            required binary id (STRING);
            required binary parent (STRING);
            required binary state_root (STRING);
            required binary receipts_root (STRING);
        }",
    )
}

pub(crate) fn transactions_table() -> Table {
    let steps = "(LIST) { repeated group list { required group element {
        required binary kind (STRING);
        optional binary key;
        optional binary key_text (STRING);
        optional binary value;
        optional binary value_text (STRING);
        optional binary account (STRING);
        optional binary amount (STRING);
    } } }";
    Table::new(&format!(
        "message transactions {{
            required binary id (STRING);
            required int64 group;
            required int64 height;
            required int64 index;
            required int64 time_ms;
            required int64 expires_at_ms;
            required binary signer (STRING);
            required binary status (STRING);
            optional binary reason (STRING);
            required group participants (LIST) {{ repeated group list {{ required int64 element; }} }}
            required group checks {steps}
            required group ops {steps}
        }}"
    ))
}

fn text(bytes: Option<&[u8]>) -> Cell<'_> {
    bytes.and_then(|bytes| str::from_utf8(bytes).ok()).into()
}

fn number<'a>(value: impl Into<u64>) -> Cell<'a> {
    value.into().into()
}

pub(crate) fn push_key(table: &mut Table, group: GroupId, row: &Row) {
    let (kind, bytes, decimal, items) = match &row.value {
        Value::Bytes(bytes) | Value::Expiring { bytes, .. } => {
            ("bytes", Some(bytes.as_slice()), None, &[][..])
        }
        Value::Record(bytes) => ("record", Some(bytes.as_slice()), None, &[][..]),
        Value::List(items) => ("list", None, None, items.as_slice()),
        Value::Counter(count) => ("counter", None, Some(count.to_string()), &[][..]),
        Value::Balance(balance) => ("balance", None, Some(balance.to_string()), &[][..]),
    };
    let (key, version) = (row.key.0.as_slice(), row.version.map(|version| version.0.to_string()));
    let value_text = decimal.as_deref().map_or_else(|| text(bytes), Cell::from);
    table
        .row()
        .cells(&[key.into(), text(Some(key)), kind.into(), bytes.into(), value_text])
        .list(items.iter().map(|item| [item.as_slice().into()]))
        .cells(&[version.as_deref().into(), number(group.0), number(row.slot)]);
}

pub(crate) fn push_block(table: &mut Table, SealedBlock { block, seal }: &SealedBlock, receipts: &[Receipt]) {
    let (header, outcome) = (&block.header, &seal.outcome);
    let numbers = [
        header.group.0.into(),
        header.height,
        header.epoch.0,
        header.time_ms,
        header.proposer.0.into(),
        receipts.len() as u64,
    ];
    let hashes = [outcome.block_id.0, header.parent.0, outcome.state_root, outcome.receipts_root]
        .map(|it| it.to_string());
    table.row().cells(&numbers.map(Cell::from)).cells(&hashes.each_ref().map(|it| it.as_str().into()));
}

/// A check or an op.
#[derive(Default)]
struct Step<'a> {
    kind: &'static str,
    key: Option<Cow<'a, [u8]>>,
    value: Option<Cow<'a, [u8]>>,
    account: Option<String>,
    amount: Option<String>,
}

impl<'a> Step<'a> {
    fn on(kind: &'static str, key: &'a Key) -> Step<'a> {
        Step { kind, key: Some(key.0.as_slice().into()), ..Step::default() }
    }

    fn paying(kind: &'static str, account: &Account, amount: u128) -> Step<'a> {
        Step { kind, account: Some(account.to_string()), amount: Some(amount.to_string()), ..Step::default() }
    }

    fn of_check(check: &'a Check) -> Step<'a> {
        match check {
            Check::Absent { key } => Step::on("absent", key),
            Check::Exists { key } => Step::on("exists", key),
            Check::Value { key, value } => Step { value: Some(value.into()), ..Step::on("value", key) },
            Check::Version { key, version } => {
                Step { amount: Some(version.to_string()), ..Step::on("version", key) }
            }
            Check::AtLeast { key, bound } => {
                Step { amount: Some(bound.to_string()), ..Step::on("atLeast", key) }
            }
            Check::AtMost { key, bound } => {
                Step { amount: Some(bound.to_string()), ..Step::on("atMost", key) }
            }
            Check::Balance { account, at_least } => Step::paying("balance", account, *at_least),
            Check::ThreePhase => Step { kind: "threePhase", ..Step::default() },
        }
    }

    fn of_op(op: &'a Op, signer: &Account) -> Step<'a> {
        match op {
            Op::Put { key, value } => Step { value: Some(value.into()), ..Step::on("put", key) },
            Op::Delete { key } => Step::on("delete", key),
            Op::Append { key, item } => Step { value: Some(item.into()), ..Step::on("append", key) },
            Op::Add { key, delta } => Step { amount: Some(delta.to_string()), ..Step::on("add", key) },
            Op::PutExpiring { key, value, ttl_ms } => {
                Step { value: Some(value.into()), amount: Some(ttl_ms.to_string()), ..Step::on("put", key) }
            }
            Op::Renew { key, ttl_ms } => Step { amount: Some(ttl_ms.to_string()), ..Step::on("renew", key) },
            Op::AddBounded { key, delta, min, max } => Step {
                value: Some(format!("{min}..{max}").into_bytes().into()),
                amount: Some(delta.to_string()),
                ..Step::on("add", key)
            },
            Op::Transfer { to, amount } => Step::paying("transfer", to, *amount),
            Op::Get { key } => Step::on("get", key),
            Op::Approve { change } => {
                Step { kind: "approve", value: Some(change.encode().into()), ..Step::default() }
            }
            Op::Deploy { salt, code, .. } => Step::installing("deploy", &address(signer, *salt), code),
            Op::Upgrade { contract, code, .. } => Step::installing("upgrade", contract, code),
            Op::Call { contract, method, input, deposit, withdraw, .. } => Step {
                kind: "call",
                key: Some(method.as_bytes().into()),
                value: Some(input.into()),
                account: Some(contract.to_string()),
                amount: Some(format!(
                    "{}{}",
                    if deposit < withdraw { "-" } else { "" },
                    deposit.abs_diff(*withdraw)
                )),
            },
            Op::Force { key, value } => Step::forcing(key, value),
            Op::ForceContract { contract, code, .. } => Step::installing("forceContract", contract, code),
        }
    }

    /// A list appears only by its number of items.
    fn forcing(key: &'a Key, value: &'a ForcedValue) -> Step<'a> {
        let (value, amount) = match value {
            ForcedValue::Bytes(bytes) => (Some(bytes.into()), None),
            ForcedValue::List(items) => (None, Some(items.len().to_string())),
            ForcedValue::Counter(count) => (None, Some(count.to_string())),
            ForcedValue::Expiring { bytes, ttl_ms } => (Some(bytes.into()), Some(ttl_ms.to_string())),
        };
        Step { value, amount, ..Step::on("force", key) }
    }

    fn installing(kind: &'static str, contract: &Account, code: &[u8]) -> Step<'a> {
        let (key, value) = (descriptor_key(contract).0.into(), sha256(&[code]).0.to_vec().into());
        Step { kind, key: Some(key), value: Some(value), account: Some(contract.to_string()), amount: None }
    }

    fn cells(&self) -> [Cell<'_>; 7] {
        let (value, account, amount) =
            (self.value.as_deref(), self.account.as_deref(), self.amount.as_deref());
        [
            self.kind.into(),
            self.key.as_deref().into(),
            text(self.key.as_deref()),
            value.into(),
            text(value),
            account.into(),
            amount.into(),
        ]
    }
}

pub(crate) fn push_transaction(
    table: &mut Table,
    header: &Header,
    receipt: &Receipt,
    transaction: &Transaction,
) {
    let (status, reason) = match &receipt.outcome {
        TransactionOutcome::Applied { .. } => ("committed", None),
        other => (if other.is_abort() { "aborted" } else { "failed" }, other.reason()),
    };
    let (id, signer) = (receipt.id.to_string(), transaction.signer.to_string());
    let numbers =
        [header.group.0.into(), header.height, receipt.index.into(), header.time_ms, receipt.expires_at_ms];
    let checks: Vec<Step<'_>> = transaction.checks.iter().map(Step::of_check).collect();
    let ops: Vec<Step<'_>> = transaction.ops.iter().map(|op| Step::of_op(op, &transaction.signer)).collect();
    table
        .row()
        .cells(&[id.as_str().into()])
        .cells(&numbers.map(Cell::from))
        .cells(&[signer.as_str().into(), status.into(), reason.into()])
        .list(receipt.participants.iter().map(|it| [number(it.group.0)]))
        .list(checks.iter().map(Step::cells))
        .list(ops.iter().map(Step::cells));
}
