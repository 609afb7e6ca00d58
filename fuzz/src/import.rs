//! Import files in every dialect. The first byte selects the file name and the flags.

use super::input::Input;
use super::options::{Format, Options, Quote, Switch};
use super::source::Source;
use crate::{KIB, MIB, Target};
use std::io::Write as _;
use std::path::Path;
use witan_types::{Account, PublicKey};

pub(crate) const TARGET: Target =
    Target { name: "import-files", seeds, max_input: 8 * KIB, max_heap: 16 * MIB, parse };

const SAMPLES: [&str; 8] = [
    "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"@b\",\"value\":{\"c\":[1,2.5e3,null]}}\n",
    "[\n {\"key\": \"a\\u00e9\", \"value\": true},\n {\"key\": 7, \"value\": \"\"}\n]",
    "key,value\r\na,\"b \"\"c\"\"\r\nd\"\r\n\r\ne,f\r\n",
    "\u{feff}sep=;\nname;price\n'a;b'; 1,5\n",
    "# a comment\nkey\tvalue\tnote\na\tb\tc\n",
    "Stock list\n\nid | name\r1 | caf\u{e9}\r",
    "0x01,0x02\n03,ff\n",
    "a b\nc d\n",
];

fn seeds() -> Vec<Vec<u8>> {
    let forms = |text: &str| {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::none());
        gzip.write_all(text.as_bytes()).unwrap();
        [text.into(), text.encode_utf16().flat_map(u16::to_le_bytes).collect(), gzip.finish().unwrap()]
    };
    SAMPLES.into_iter().flat_map(forms).map(|file: Vec<u8>| [&[0], file.as_slice()].concat()).collect()
}

fn command_line(selector: u8) -> (&'static str, Options) {
    let mut options = Options::default();
    match selector / 4 % 16 {
        1 => options.format = Some(Format::Csv),
        2 => options.format = Some(Format::Json),
        3 => options.format = Some(Format::Jsonl),
        4 => options.encoding = Some(encoding_rs::SHIFT_JIS),
        5 => options.encoding = Some(encoding_rs::UTF_16BE),
        6 => (options.key_column, options.value_column) = (Some("2".into()), Some("key".into())),
        7 => options.delimiter = Some(b' '),
        8 => options.header = Switch::Yes,
        9 => options.header = Switch::No,
        10 => options.skip_lines = Some(1),
        11 => options.trim = Switch::Yes,
        12 => options.quote = Some(Quote::Single),
        13 => options.quote = Some(Quote::None),
        14 => options.hex = true,
        _ => {}
    }
    (["data", "data.csv", "data.tsv", "data.json"].get(usize::from(selector % 4)).unwrap(), options)
}

fn parse(input: &[u8]) -> bool {
    let Some((selector, file)) = input.split_first() else { return false };
    let (name, options) = command_line(*selector);
    let source = Source::from_stream(file).unwrap();
    let Ok(input) = Input::inspect(source, Path::new(name), &options, |_| {}) else { return false };
    // A file that passed the inspection must not fail halfway through an import, or lose a row.
    let mut records = input.records(Some(Account(PublicKey([7; 32])))).unwrap();
    let lines = std::iter::from_fn(|| records.next_line().unwrap()).count() as u64;
    assert_eq!(lines + input.survey.skipped_rows(), input.survey.rows);
    true
}
