//! A pass over the whole file before anything is sent, so that a damaged or ambiguous file loads nothing.

use super::dialect::Dialect;
use super::options::Format;
use super::records::{Content, Reason, Skip};
use super::source::Source;
use std::collections::BTreeMap;
use std::io;

/// The number of rows of one kind, and the line of the first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Occurrences {
    pub(super) count: u64,
    pub(super) first_line: u64,
}

impl Occurrences {
    fn add(&mut self, line: u64) {
        if self.count == 0 {
            self.first_line = line;
        }
        self.count += 1;
    }

    fn describe(self, what: &str) -> String {
        match self.count {
            1 => format!("{what}: line {}", self.first_line),
            count => format!("{what}: {count}, the first in line {}", self.first_line),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// All rows, which excludes blank lines and the header.
    pub(super) rows: u64,
    pub(super) skipped: BTreeMap<Skip, Occurrences>,
    multiline: Occurrences,
    /// Whether the dialect and every row are plain, so that the format alone says how the file is read.
    pub(super) is_plain: bool,
}

impl Survey {
    /// Reads the file to its end, and reports the number of rows so far to `progress`.
    ///
    /// # Errors
    /// If the file is damaged, exceeds a limit, or has an unknown encoding.
    pub(super) fn take(source: &Source, dialect: &Dialect, progress: impl Fn(u64)) -> io::Result<Survey> {
        let mut survey = Survey { is_plain: dialect.is_plain(), ..Survey::default() };
        let (mut not_utf8, mut valid_non_ascii) = (Occurrences::default(), 0);
        let is_guessed_csv = dialect.charset.is_assumed && dialect.format() == Format::Csv;
        let mut next_entry = dialect.entries(source)?;
        while let Some(entry) = next_entry()? {
            survey.rows += 1;
            survey.is_plain &= entry.is_plain;
            if entry.is_multiline {
                survey.multiline.add(entry.line);
            }
            match entry.content {
                Content::Pair(key, _) if is_guessed_csv && key.contains('\0') => {
                    return Err(io::Error::other(format!(
                        "the key in line {} has a zero byte, as UTF-16 appended to UTF-8 does: save the file as UTF-8, or \
                         pass --encoding utf-8 to store it",
                        entry.line
                    )));
                }
                Content::Pair(key, value) => {
                    valid_non_ascii += u64::from(!key.is_ascii() || !value.is_ascii())
                }
                Content::Rejected(fault) if fault.reason == Reason::NotUtf8 => not_utf8.add(entry.line),
                Content::Rejected(fault) => {
                    survey.is_plain &= dialect.format() != Format::Csv || fault.reason != Reason::BadCsv
                }
                Content::Skipped(skip) => survey.skipped.entry(skip).or_default().add(entry.line),
            }
            if survey.rows.is_multiple_of(4096) {
                progress(survey.rows);
            }
        }
        survey.is_plain &= survey.skipped.is_empty();
        // JSON is UTF-8 by definition, but spreadsheets save CSV in local code pages, which cannot be told apart.
        if is_guessed_csv && not_utf8.count > valid_non_ascii {
            return Err(io::Error::other(format!(
                "line {} is not UTF-8: save the file as UTF-8, or name its encoding, such as --encoding windows-1252 for \
                 Excel in Western languages; --encoding utf-8 rejects only such rows",
                not_utf8.first_line
            )));
        }
        Ok(survey)
    }

    pub(super) fn skipped_rows(&self) -> u64 {
        self.skipped.values().map(|occurrences| occurrences.count).sum()
    }

    /// Returns remarks on rows that a user may not expect.
    pub(super) fn notes(&self) -> Vec<String> {
        let skipped =
            self.skipped.iter().map(|(skip, found)| found.describe(&format!("skipped as {}", skip.name())));
        let multiline = (self.multiline.count > 0)
            .then(|| self.multiline.describe("rows with a line break inside quotes"));
        skipped.chain(multiline).collect()
    }
}
