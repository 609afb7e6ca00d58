//! An import file that has been opened, detected and checked from end to end.

use super::dialect::Dialect;
use super::options::{Format, Options};
use super::records::Records;
use super::source::Source;
use super::survey::Survey;
use std::io;
use std::path::Path;
use witan_types::Account;

pub(super) struct Input {
    pub(super) source: Source,
    pub(super) dialect: Dialect,
    pub(super) survey: Survey,
    hex: bool,
}

impl Input {
    /// Detects the dialect and reads the whole file once, reporting the number of rows so far to `progress`.
    ///
    /// # Errors
    /// If the file is damaged, ambiguous or beyond a limit.
    pub(super) fn inspect(
        source: Source,
        path: &Path,
        options: &Options,
        progress: impl Fn(u64),
    ) -> io::Result<Input> {
        let dialect = Dialect::detect(&source, path, options)?;
        let survey = Survey::take(&source, &dialect, progress)?;
        Ok(Input { source, dialect, survey, hex: options.hex })
    }

    /// Starts a pass over the records. Without a signer, the ownership of keys is not checked.
    pub(super) fn records(&self, signer: Option<Account>) -> io::Result<Records> {
        let by_position = self.dialect.format() == Format::Json;
        Ok(Records::new(self.dialect.entries(&self.source)?, by_position, self.hex, signer))
    }

    /// Identifies the content and the way it is read, so that a journal never vouches for other records than these.
    ///
    /// Journals of release e8f7685 name only the format. That suffices for plain files, and makes any other start over.
    pub(super) fn fingerprint(&self) -> io::Result<String> {
        let plain = format!("{} {} hex={}", self.source.digest()?, self.dialect.format().name(), self.hex);
        Ok(match self.survey.is_plain {
            true => plain,
            false => format!("{plain} {} skipped={}", self.dialect.to_json(), self.survey.skipped_rows()),
        })
    }
}
