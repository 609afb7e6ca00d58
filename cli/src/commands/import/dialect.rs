//! The detected way to read an import file: compression, encoding, line ends and format.

use super::decode::Charset;
use super::json::{Fields, JsonLines, JsonValues};
use super::lines::{BYTE_ORDER_MARK, LineEnds};
use super::options::{Format, Options};
use super::records::Entries;
use super::source::Source;
use super::table::{Layout, Table};
use encoding_rs::UTF_8;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use std::io::{self, BufRead, Read as _};
use std::path::Path;

/// The most bytes that detection looks at. Two rows of the largest size fit.
const SAMPLE_BYTES: u64 = 1024 * 1024;
/// The number of lines at the top in which JSON Lines are recognized.
const SAMPLE_LINES: usize = 20;

#[derive(Clone, Debug)]
enum Grammar {
    Csv(Layout),
    Jsonl(Fields),
    Json(Fields),
}

#[derive(Clone, Debug)]
pub(super) struct Dialect {
    is_gzip: bool,
    pub(super) charset: Charset,
    ends: LineEnds,
    grammar: Grammar,
}

impl Dialect {
    /// Detects whatever `options` leave open. The content counts for more than the extension of `path`.
    ///
    /// # Errors
    /// If the file is not text, or is ambiguous.
    pub(super) fn detect(source: &Source, path: &Path, options: &Options) -> io::Result<Dialect> {
        let charset = Charset::detect(&sample(source.bytes()?)?, options.encoding)?;
        let mut text = sample(charset.decode(source.bytes()?))?;
        if text.len() as u64 == SAMPLE_BYTES {
            let whole_lines = text.iter().rposition(|byte| matches!(byte, b'\r' | b'\n'));
            text.truncate(whole_lines.map_or(text.len(), |index| index + 1));
        }
        let ends = LineEnds::detect(&text);
        let extension = extension(path);
        let format = options.format.unwrap_or_else(|| detect_format(&text, &extension, options));
        let grammar = match (format, options.csv_flag()) {
            (Format::Csv, _) => Grammar::Csv(Layout::detect(
                &text,
                ends,
                options,
                matches!(extension.as_str(), "tsv" | "tab"),
            )?),
            (_, Some(flag)) => {
                return Err(io::Error::other(format!(
                    "{flag} applies to CSV, but the file is read as JSON: leave it out, or pass --format csv"
                )));
            }
            (Format::Jsonl, None) => Grammar::Jsonl(Fields::of(options)?),
            (Format::Json, None) => Grammar::Json(Fields::of(options)?),
        };
        Ok(Dialect { is_gzip: source.is_gzip, charset, ends, grammar })
    }

    /// Starts a pass over the file.
    pub(super) fn entries(&self, source: &Source) -> io::Result<Entries> {
        let text = self.charset.decode(source.bytes()?);
        Ok(match self.grammar.clone() {
            Grammar::Csv(layout) => {
                let mut table = Table::new(text, self.ends, layout);
                Box::new(move || table.next())
            }
            Grammar::Jsonl(fields) => {
                let mut lines = JsonLines::new(text, self.ends, fields);
                Box::new(move || lines.next())
            }
            Grammar::Json(fields) => {
                let mut values = JsonValues::new(text, fields);
                Box::new(move || values.next())
            }
        })
    }

    pub(super) fn format(&self) -> Format {
        match self.grammar {
            Grammar::Csv(_) => Format::Csv,
            Grammar::Jsonl(_) => Format::Jsonl,
            Grammar::Json(_) => Format::Json,
        }
    }

    /// Whether it is uncompressed UTF-8 in the default layout of JSON Lines or CSV.
    pub(super) fn is_plain(&self) -> bool {
        let has_plain_grammar = match &self.grammar {
            Grammar::Csv(layout) => layout.is_plain(),
            Grammar::Jsonl(fields) => !fields.allows_others,
            Grammar::Json(_) => false,
        };
        has_plain_grammar && !self.is_gzip && self.charset.encoding == UTF_8 && self.ends == LineEnds::Lf
    }

    /// Returns the dialect for the JSON report.
    pub(super) fn to_json(&self) -> Value {
        let mut report = match &self.grammar {
            Grammar::Csv(layout) => layout.to_json(),
            Grammar::Jsonl(fields) | Grammar::Json(fields) => {
                json!({"keyField": fields.key, "valueField": fields.value})
            }
        };
        if let Some(report) = report.as_object_mut() {
            report.insert("format".into(), self.format().name().into());
            report.insert("encoding".into(), self.charset.encoding.name().into());
            report.insert("gzip".into(), self.is_gzip.into());
        }
        report
    }

    /// Describes the dialect in one line.
    pub(super) fn describe(&self) -> String {
        let fields = |fields: &Fields| match fields.allows_others {
            true => {
                vec![format!("keys in {:?}, values in {:?}, other fields ignored", fields.key, fields.value)]
            }
            false => Vec::new(),
        };
        let (format, details) = match &self.grammar {
            Grammar::Csv(layout) => ("CSV", layout.describe()),
            Grammar::Jsonl(names) => ("JSON Lines", fields(names)),
            Grammar::Json(names) => ("a JSON array or sequence", fields(names)),
        };
        let general = [Some(format), self.is_gzip.then_some("gzip"), Some(self.charset.encoding.name())];
        general.into_iter().flatten().map(str::to_owned).chain(details).collect::<Vec<_>>().join(", ")
    }
}

fn sample(input: impl BufRead) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(SAMPLE_BYTES).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Returns the extension in lower case, ignoring a final `.gz`.
fn extension(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let name = name.strip_suffix(".gz").unwrap_or(&name);
    name.rsplit_once('.').map(|(_, extension)| extension.to_owned()).unwrap_or_default()
}

fn detect_format(text: &[u8], extension: &str, options: &Options) -> Format {
    let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text).trim_ascii_start();
    let lines = text
        .split(|byte| matches!(byte, b'\r' | b'\n'))
        .map(<[u8]>::trim_ascii)
        .filter(|line| !line.is_empty());
    let is_csv_named = matches!(extension, "csv" | "tsv" | "tab") || options.csv_flag().is_some();
    // JSON further down in a file named as CSV is more likely a value.
    let mut top = lines.clone().take(if is_csv_named { 1 } else { SAMPLE_LINES });
    let is_record = |line: &[u8]| matches!(line.first(), Some(b'{' | b'[')) && is_json(line);
    let spans_lines = lines.clone().next().is_some_and(|line| !is_json(line))
        && !lines.clone().skip(1).take(1).any(is_record);
    match opening(text) {
        [Some(b'['), Some(b'{' | b'[' | b']')] if !is_csv_named || starts_with_json(text) => Format::Json,
        [Some(b'{'), Some(b'"')] if spans_lines && starts_with_json(text) => Format::Json,
        _ if matches!(extension, "json" | "jsonl" | "ndjson") => Format::Jsonl,
        _ if top.any(|line| is_record(line) || opening(line) == [Some(b'{'), Some(b'"')]) => Format::Jsonl,
        _ if is_csv_named || text.starts_with(b"sep=") || text.iter().any(|byte| b",;\t|".contains(byte)) => {
            Format::Csv
        }
        _ => Format::Jsonl,
    }
}

/// Returns the first two bytes that are not whitespace. One does not suffice, since a key may start with a `{tag}`.
fn opening(text: &[u8]) -> [Option<u8>; 2] {
    let mut bytes = text.iter().copied().filter(|byte| !byte.is_ascii_whitespace());
    [bytes.next(), bytes.next()]
}

fn is_json(text: &[u8]) -> bool {
    serde_json::from_slice::<IgnoredAny>(text).is_ok()
}

/// Whether the text starts with a complete JSON value, or the sample ends inside a valid one.
fn starts_with_json(text: &[u8]) -> bool {
    let first = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>().next();
    first.is_some_and(|value| {
        value.is_ok() || text.len() as u64 > SAMPLE_BYTES / 2 && value.is_err_and(|error| error.is_eof())
    })
}
