//! Flags that say how an import file is written. Each overrides one part of the detection.

use encoding_rs::Encoding;

/// The syntax of an import file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Format {
    /// One JSON object per line
    Jsonl,
    /// Rows with any separator, quoted as in RFC 4180
    #[value(alias = "tsv")]
    Csv,
    /// A JSON array of objects, or objects that span several lines
    Json,
}

impl Format {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Format::Jsonl => "jsonl",
            Format::Csv => "csv",
            Format::Json => "json",
        }
    }
}

/// A yes-or-no property of a file that is detected by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Switch {
    #[default]
    Auto,
    Yes,
    No,
}

/// The character that quotes CSV fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Quote {
    Double,
    Single,
    None,
}

impl Quote {
    pub(crate) fn character(self) -> Option<u8> {
        match self {
            Quote::Double => Some(b'"'),
            Quote::Single => Some(b'\''),
            Quote::None => None,
        }
    }
}

#[derive(clap::Args, Clone, Debug, Default)]
#[command(next_help_heading = "Reading the file (detected by default)")]
pub(crate) struct Options {
    /// The file's syntax
    #[arg(long)]
    pub(crate) format: Option<Format>,
    /// The character encoding, such as utf-8, utf-16, windows-1252 or shift_jis
    #[arg(long, value_name = "E", value_parser = encoding)]
    pub(crate) encoding: Option<&'static Encoding>,
    /// The CSV column with the keys, by name or by number from 1; or the JSON field
    #[arg(long, value_name = "X")]
    pub(crate) key_column: Option<String>,
    /// The CSV column with the values, by name or by number from 1; or the JSON field
    #[arg(long, value_name = "X")]
    pub(crate) value_column: Option<String>,
    /// The CSV separator: one ASCII character, or tab
    #[arg(long, value_name = "C", value_parser = delimiter)]
    pub(crate) delimiter: Option<u8>,
    /// Whether a CSV file has a row of column names
    #[arg(long, default_value = "auto")]
    pub(crate) header: Switch,
    /// Skip this many lines at the top of a CSV file; with --header yes, the next row is the header
    #[arg(long, value_name = "N")]
    pub(crate) skip_lines: Option<u64>,
    /// Whether spaces around unquoted CSV fields are padding
    #[arg(long, default_value = "auto")]
    pub(crate) trim: Switch,
    /// The quotes around CSV fields; double unless the file suggests otherwise
    #[arg(long)]
    pub(crate) quote: Option<Quote>,
    /// Keys and values are hex
    #[arg(long)]
    pub(crate) hex: bool,
}

impl Options {
    /// Returns a flag that is set and applies to CSV only.
    pub(crate) fn csv_flag(&self) -> Option<&'static str> {
        let flags = [
            ("--delimiter", self.delimiter.is_some()),
            ("--header", self.header != Switch::Auto),
            ("--skip-lines", self.skip_lines.is_some()),
            ("--trim", self.trim != Switch::Auto),
            ("--quote", self.quote.is_some()),
        ];
        flags.into_iter().find(|(_, is_set)| *is_set).map(|(flag, _)| flag)
    }
}

/// Parses a separator, as `--delimiter` or a spreadsheet's `sep=` line gives it.
pub(crate) fn delimiter(text: &str) -> Result<u8, String> {
    match text.to_ascii_lowercase().as_str() {
        "tab" | "\\t" => Ok(b'\t'),
        "comma" => Ok(b','),
        "semicolon" => Ok(b';'),
        "pipe" => Ok(b'|'),
        "space" => Ok(b' '),
        _ => match text.as_bytes() {
            [byte] if !matches!(byte, b'"' | b'\r' | b'\n') => Ok(*byte),
            _ => Err("expected tab, or one ASCII character that is not a quote or a line end".into()),
        },
    }
}

fn encoding(label: &str) -> Result<&'static Encoding, String> {
    // Python's and iconv's names differ from the web's labels in punctuation.
    let label = label.to_ascii_lowercase();
    let bare = label.trim_end_matches("-sig").replace(['-', '_'], "");
    let alias = match bare.as_str() {
        "utf16" | "utf16le" => "utf-16le",
        "utf16be" => "utf-16be",
        "cp932" => "shift_jis",
        "macroman" => "macintosh",
        other => other,
    };
    let known = [label.as_str(), alias]
        .into_iter()
        .find_map(|name| Encoding::for_label_no_replacement(name.as_bytes()));
    known.ok_or_else(|| "expected an encoding such as utf-8, utf-16, windows-1252 or shift_jis".into())
}
