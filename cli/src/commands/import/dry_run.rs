//! `witan import --dry-run`: reads the file as an import would, without a network.

use super::pipeline::{Counts, Listener};
use super::records::{Record, Records};
use serde_json::{Value, json};
use std::io;

/// The number of records that are shown.
const SHOWN_RECORDS: usize = 10;
/// The most characters of a key or value in the text output.
const SHOWN_CHARS: usize = 80;

/// The first records of a file, and the counts that an import would reach if the network refused nothing.
pub(super) struct Preview {
    pub(super) counts: Counts,
    /// Whether a key belongs to an account.
    pub(super) has_account_keys: bool,
    first: Vec<Record>,
    hex: bool,
}

impl Preview {
    pub(super) fn take(mut records: Records, hex: bool, listener: &mut dyn Listener) -> io::Result<Preview> {
        let (mut counts, mut first, mut has_account_keys) = (Counts::default(), Vec::new(), false);
        while let Some(line) = records.next_line()? {
            counts.read += 1;
            match line {
                Ok(record) => {
                    counts.loaded += 1;
                    has_account_keys |= record.key.starts_with(b"@");
                    first.extend((first.len() < SHOWN_RECORDS).then_some(record));
                }
                Err(rejection) => {
                    *counts.rejected.entry(rejection.reason.name().to_owned()).or_default() += 1;
                    listener.rejected(rejection.line, rejection.reason.name(), &rejection.detail);
                }
            }
            if counts.read.is_multiple_of(4096) {
                listener.progress(&counts);
            }
        }
        Ok(Preview { counts, has_account_keys, first, hex })
    }

    pub(super) fn to_json(&self) -> Value {
        let record = |record: &Record| json!({"line": record.line, "key": self.text(&record.key), "value": self.text(&record.value)});
        self.first.iter().map(record).collect()
    }

    /// Returns a line for each record. Quotes and escapes make spaces and invisible characters visible.
    pub(super) fn describe(&self) -> String {
        let short = |bytes: &[u8]| {
            let text = self.text(bytes);
            let start: String = text.chars().take(SHOWN_CHARS).collect();
            let rest =
                if start.len() < text.len() { format!("... ({} bytes)", bytes.len()) } else { String::new() };
            format!("{start:?}{rest}")
        };
        let line = |record: &Record| {
            format!("line {}: {} = {}\n", record.line, short(&record.key), short(&record.value))
        };
        self.first.iter().map(line).collect()
    }

    fn text(&self, bytes: &[u8]) -> String {
        if self.hex { hex::encode_prefixed(bytes) } else { String::from_utf8_lossy(bytes).into_owned() }
    }
}
