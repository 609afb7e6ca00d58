//! The rows of an import file, each a record to load or a rejection with its reason.

use std::io;
use witan_types::transaction::{MAX_KEY_BYTES, MAX_VALUE_BYTES};
use witan_types::{Account, ChainId, Key, Op, Transaction};

/// The most bytes of one record in the file: the largest value, each byte escaped as `\u0000`, and a little more.
pub(crate) const MAX_RECORD_BYTES: usize = 6 * (MAX_VALUE_BYTES + MAX_KEY_BYTES) + 1024;

/// A key to be written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Record {
    /// Its identity in the journal: its line, or its position from 1 in a JSON array, where records may share a line.
    pub(crate) id: u64,
    /// Its first line in the file, from 1.
    pub(crate) line: u64,
    pub(crate) key: Vec<u8>,
    pub(crate) value: Vec<u8>,
}

impl Record {
    /// Bytes it takes in a transaction: op tag, two lengths, key and value.
    pub(crate) fn op_bytes(&self) -> usize {
        9 + self.key.len() + self.value.len()
    }

    /// The op that writes it.
    pub(crate) fn op(&self) -> Op {
        Op::Put { key: Key(self.key.clone()), value: self.value.clone() }
    }
}

/// Why a line is not loaded, as users meet it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    BadJson,
    BadCsv,
    BadHex,
    NotUtf8,
    LineTooLong,
    KeyEmpty,
    KeyTooLong,
    ValueTooLarge,
    ForbiddenKey,
}

impl Reason {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Reason::BadJson => "BAD_JSON",
            Reason::BadCsv => "BAD_CSV",
            Reason::BadHex => "BAD_HEX",
            Reason::NotUtf8 => "NOT_UTF8",
            Reason::LineTooLong => "LINE_TOO_LONG",
            Reason::KeyEmpty => "KEY_EMPTY",
            Reason::KeyTooLong => "KEY_TOO_LONG",
            Reason::ValueTooLarge => "VALUE_TOO_LARGE",
            Reason::ForbiddenKey => "FORBIDDEN_KEY",
        }
    }
}

/// A record that is not loaded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rejection {
    pub(crate) line: u64,
    pub(crate) reason: Reason,
    pub(crate) detail: String,
}

/// What one record of the file turned out to be.
pub(crate) type Line = Result<Record, Rejection>;

/// The reason to reject a row, with details for the user.
#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) reason: Reason,
    detail: String,
}

impl Fault {
    pub(crate) fn new(reason: Reason, detail: impl Into<String>) -> Fault {
        Fault { reason, detail: detail.into() }
    }

    pub(crate) fn too_long() -> Fault {
        Fault::new(Reason::LineTooLong, format!("above the limit of {MAX_RECORD_BYTES} bytes"))
    }

    pub(crate) fn not_text() -> Fault {
        Fault::new(
            Reason::NotUtf8,
            "invalid bytes for this encoding: save the file as UTF-8, or check --encoding",
        )
    }
}

/// The reason that a row is neither loaded nor rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Skip {
    /// It is above the header or the table.
    Title,
    /// It has only separators.
    EmptyRow,
    RepeatedHeader,
}

impl Skip {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Skip::Title => "TITLE",
            Skip::EmptyRow => "EMPTY_ROW",
            Skip::RepeatedHeader => "REPEATED_HEADER",
        }
    }
}

#[derive(Debug)]
pub(crate) enum Content {
    /// A key and its value.
    Pair(String, String),
    Rejected(Fault),
    Skipped(Skip),
}

/// One row as its format reads it, before the ledger's rules are checked.
#[derive(Debug)]
pub(crate) struct Entry {
    /// Its first line, from 1.
    pub(crate) line: u64,
    pub(crate) content: Content,
    /// Whether a quoted CSV field in it spans lines.
    pub(crate) is_multiline: bool,
    /// Whether it is two CSV fields by RFC 4180, or JSON whose value is a string.
    pub(crate) is_plain: bool,
}

/// One pass over a file. Each call returns the next entry, or `None` at the end.
pub(crate) type Entries = Box<dyn FnMut() -> io::Result<Option<Entry>>>;

/// Turns entries into records that a transaction can write. Skipped rows are left out.
pub(crate) struct Records {
    next_entry: Entries,
    /// The number of entries so far, if records are identified by position instead of by line.
    position: Option<u64>,
    hex: bool,
    /// Without a signer, the ownership of keys is not checked.
    signer: Option<Account>,
}

impl Records {
    pub(crate) fn new(next_entry: Entries, by_position: bool, hex: bool, signer: Option<Account>) -> Records {
        Records { next_entry, position: by_position.then_some(0), hex, signer }
    }

    /// Returns the next record or rejection, or `None` at the end of the file.
    ///
    /// # Errors
    /// If the file can't be read.
    pub(crate) fn next_line(&mut self) -> io::Result<Option<Line>> {
        while let Some(Entry { line, content, .. }) = (self.next_entry)()? {
            self.position = self.position.map(|position| position + 1);
            let record = match content {
                Content::Skipped(_) => continue,
                Content::Rejected(fault) => Err(fault),
                Content::Pair(key, value) => self.record(line, key, value),
            };
            return Ok(Some(record.map_err(|Fault { reason, detail }| match self.position {
                Some(position) => Rejection { line, reason, detail: format!("record {position}: {detail}") },
                None => Rejection { line, reason, detail },
            })));
        }
        Ok(None)
    }

    fn record(&self, line: u64, key: String, value: String) -> Result<Record, Fault> {
        let id = self.position.unwrap_or(line);
        let record = Record { id, line, key: self.bytes_of(key)?, value: self.bytes_of(value)? };
        check(&record, self.signer).map(|()| record)
    }

    fn bytes_of(&self, text: String) -> Result<Vec<u8>, Fault> {
        if !self.hex {
            return Ok(text.into_bytes());
        }
        hex::decode(text).map_err(|error| Fault::new(Reason::BadHex, error.to_string()))
    }
}

/// The rules that a transaction with this record would break.
fn check(record: &Record, signer: Option<Account>) -> Result<(), Fault> {
    let above = |length: usize, limit: usize| format!("{length} bytes, above the limit of {limit}");
    match (record.key.len(), record.value.len(), signer) {
        (0, ..) => Err(Fault::new(Reason::KeyEmpty, "a key has at least one byte")),
        (length, ..) if length > MAX_KEY_BYTES => {
            Err(Fault::new(Reason::KeyTooLong, above(length, MAX_KEY_BYTES)))
        }
        (_, length, _) if length > MAX_VALUE_BYTES => {
            Err(Fault::new(Reason::ValueTooLarge, above(length, MAX_VALUE_BYTES)))
        }
        (_, _, Some(signer)) if record.key.first() == Some(&b'@') => check_owner(record, signer),
        _ => Ok(()),
    }
}

/// Applies the transaction's own rule for keys that belong to an account.
fn check_owner(record: &Record, signer: Account) -> Result<(), Fault> {
    let probe = Transaction {
        chain: ChainId::default(),
        signer,
        salt: 0,
        expires_at_ms: 0,
        checks: Vec::new(),
        ops: vec![Op::Delete { key: Key(record.key.clone()) }],
    };
    probe.check_form().map_err(|error| Fault::new(Reason::ForbiddenKey, error.to_string()))
}
