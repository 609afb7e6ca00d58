//! Reading of import files, from their bytes to records.

mod csv_files;
mod json_files;
mod records;
mod round_trips;
mod sources;

use super::input::Input;
use super::options::{Format, Options};
use super::records::Line;
use super::source::Source;
use clap::Parser as _;
use std::io::Write as _;
use std::path::Path;
use witan_types::{Account, SecretKey};

#[derive(clap::Parser)]
struct Flags {
    #[command(flatten)]
    options: Options,
}

fn signer() -> Account {
    Account(SecretKey::from_seed([7; 32]).public())
}

fn inspect(name: &str, bytes: &[u8], options: &Options) -> Result<Input, String> {
    Input::inspect(Source::from_stream(bytes).unwrap(), Path::new(name), options, |_| {})
        .map_err(|error| error.to_string())
}

/// Inspects a file under a command line such as `stock.csv --header yes`.
fn open(command: &str, bytes: impl AsRef<[u8]>) -> Result<Input, String> {
    let words: Vec<&str> = command.split(' ').collect();
    inspect(words[0], bytes.as_ref(), &Flags::parse_from(&words).options)
}

/// Returns the records and rejections, which with the skipped rows must be all rows.
fn lines_of(input: &Input) -> Vec<Line> {
    let mut records = input.records(Some(signer())).unwrap();
    let lines: Vec<Line> = std::iter::from_fn(|| records.next_line().unwrap()).collect();
    assert_eq!(lines.len() as u64 + input.survey.skipped_rows(), input.survey.rows);
    lines
}

fn reasons(lines: &[Line]) -> Vec<(u64, &'static str)> {
    let rejections = lines.iter().filter_map(|line| line.as_ref().err());
    rejections.map(|rejection| (rejection.line, rejection.reason.name())).collect()
}

/// Returns `KEY=VALUE` for each record and `LINE: REASON` for each rejection.
#[track_caller]
fn outcome(command: &str, bytes: impl AsRef<[u8]>) -> Vec<String> {
    let shown = String::from_utf8_lossy(bytes.as_ref()).chars().take(200).collect::<String>();
    let input = open(command, bytes).unwrap_or_else(|why| panic!("{shown:?}: {why}"));
    let text = |bytes| String::from_utf8(bytes).unwrap();
    let describe = |line: Line| match line {
        Ok(record) => format!("{}={}", text(record.key), text(record.value)),
        Err(rejection) => format!("{}: {}", rejection.line, rejection.reason.name()),
    };
    lines_of(&input).into_iter().map(describe).collect()
}

#[track_caller]
fn assert_refused(command: &str, bytes: impl AsRef<[u8]>, cause: &str) {
    match open(command, bytes) {
        Ok(input) => panic!(
            "expected {cause:?}, but it is read as {}: {:?}",
            input.dialect.describe(),
            lines_of(&input)
        ),
        Err(why) => assert!(why.contains(cause), "{why}"),
    }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}
