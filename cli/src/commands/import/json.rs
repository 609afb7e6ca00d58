//! JSON records, one per line or as the elements of an array. Values keep their text.

mod elements;

use super::lines::{LineEnds, Lines};
use super::options::Options;
use super::records::{Content, Entry, Fault, Reason};
use elements::{Elements, invalid_json};
use serde::Deserializer as _;
use serde::de::{Error as _, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use std::fmt;
use std::io::{self, BufRead};
use witan_input::Position;
use witan_input::json::{Flaw, check_structure, compact};

/// The most characters of a parser's message, which may quote the record.
const MAX_DETAIL_CHARS: usize = 300;

/// The names of a record's fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Fields {
    pub(super) key: String,
    pub(super) value: String,
    /// Whether other fields are ignored. That takes a flag, since one may be a misspelling or hold data.
    pub(super) allows_others: bool,
}

impl Fields {
    pub(super) fn of(options: &Options) -> io::Result<Fields> {
        let fields = Fields {
            key: options.key_column.clone().unwrap_or_else(|| "key".into()),
            value: options.value_column.clone().unwrap_or_else(|| "value".into()),
            allows_others: options.key_column.is_some() || options.value_column.is_some(),
        };
        match fields.key == fields.value {
            true => Err(io::Error::other(
                "the key and the value are the same field: check --key-column and --value-column",
            )),
            false => Ok(fields),
        }
    }

    /// Returns the key, the value, and whether the value is a string.
    fn parse(&self, text: &str) -> Result<(String, String, bool), Flaw> {
        let mut parser = serde_json::Deserializer::from_str(text);
        let parsed = parser.deserialize_any(self).and_then(|pair| parser.end().map(|()| pair));
        let (key, value) = parsed.map_err(|error| Flaw::of(&error, text))?;
        let value = value.get();
        if !value.starts_with('"') {
            check_structure(text)?;
            return Ok((key, compact(value), false));
        }
        match serde_json::from_str(value) {
            Ok(value) => Ok((key, value, true)),
            Err(error) => {
                let flaw = Flaw::of(&error, value);
                Err(Flaw { offset: flaw.offset + text.find(value).unwrap_or(0), ..flaw })
            }
        }
    }

    /// Reads a key. A number keeps its text, but only in a field that a flag has named.
    fn key_of(&self, raw: &RawValue) -> Result<String, String> {
        let text = raw.get();
        if self.allows_others
            && text.starts_with(|character: char| character == '-' || character.is_ascii_digit())
        {
            return Ok(text.to_owned());
        }
        serde_json::from_str(text).map_err(|_| {
            format!("`{0}` is not a valid string; --key-column {0} also accepts numbers", self.key)
        })
    }

    fn entry(&self, line: u64, bytes: Option<&[u8]>) -> Entry {
        let mut is_plain = true;
        let content = match bytes.map(std::str::from_utf8) {
            None => Content::Rejected(Fault::too_long()),
            Some(Err(_)) => Content::Rejected(Fault::not_text()),
            Some(Ok(text)) => match self.parse(text) {
                Ok((key, value, is_string)) => {
                    is_plain = is_string;
                    Content::Pair(key, value)
                }
                Err(flaw) => Content::Rejected(Fault::new(Reason::BadJson, detail(&flaw, text))),
            },
        };
        Entry { line, content, is_multiline: false, is_plain }
    }
}

fn detail(flaw: &Flaw, text: &str) -> String {
    let message: String = flaw.message.chars().take(MAX_DETAIL_CHARS).collect();
    match Position::of(text, flaw.offset) {
        _ if text.contains('\n') => message,
        position => format!("{message} (character {})", position.column),
    }
}

impl<'de> Visitor<'de> for &Fields {
    type Value = (String, &'de RawValue);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "an object with the fields `{}` and `{}`", self.key, self.value)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let (mut key, mut value) = (None, None);
        while let Some(name) = map.next_key::<String>()? {
            let is_repeated = match &name {
                name if *name == self.key => {
                    key.replace(self.key_of(map.next_value()?).map_err(A::Error::custom)?).is_some()
                }
                name if *name == self.value => value.replace(map.next_value()?).is_some(),
                _ if self.allows_others => map.next_value().map(|IgnoredAny| false)?,
                name => {
                    return Err(A::Error::custom(format!(
                        "unknown field `{name}`, expected one object per record with `key` and `value`; --key-column and \
                         --value-column select other fields, and `jq to_entries` turns a map into records"
                    )));
                }
            };
            if is_repeated {
                return Err(A::Error::custom(format!("duplicate field `{name}`")));
            }
        }
        let missing = |name: &str| A::Error::custom(format!("missing field `{name}`"));
        Ok((key.ok_or_else(|| missing(&self.key))?, value.ok_or_else(|| missing(&self.value))?))
    }

    /// A record may also be the pair `[key, value]`.
    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Self::Value, A::Error> {
        match (seq.next_element()?, seq.next_element()?, seq.next_element::<IgnoredAny>()?) {
            (Some(key), Some(value), None) => Ok((key, value)),
            _ => Err(A::Error::custom("an array as a record has two elements, the key and the value")),
        }
    }
}

/// Reader of JSON Lines. A bad line does not affect the others.
pub(super) struct JsonLines<R> {
    lines: Lines<R>,
    fields: Fields,
}

impl<R: BufRead> JsonLines<R> {
    pub(super) fn new(input: R, ends: LineEnds, fields: Fields) -> JsonLines<R> {
        JsonLines { lines: Lines::new(input, ends), fields }
    }

    /// Returns the next entry, or `None` at the end. Blank lines are not entries.
    pub(super) fn next(&mut self) -> io::Result<Option<Entry>> {
        while let Some(mut line) = self.lines.next()? {
            let length = line.text.len();
            line.strip_byte_order_marks();
            if !line.is_blank() {
                let mut entry = self.fields.entry(line.number, line.too_long.is_none().then_some(&line.text));
                entry.is_plain &= line.number == 1 || line.text.len() == length;
                return Ok(Some(entry));
            }
        }
        Ok(None)
    }
}

/// Reader of a JSON array or a sequence of objects.
pub(super) struct JsonValues<R> {
    elements: Elements<R>,
    fields: Fields,
}

impl<R: BufRead> JsonValues<R> {
    pub(super) fn new(input: R, fields: Fields) -> JsonValues<R> {
        JsonValues { elements: Elements::new(input), fields }
    }

    /// Returns the next entry, or `None` at the end.
    ///
    /// # Errors
    /// On a syntax error. Valid JSON that is not a record is only rejected.
    pub(super) fn next(&mut self) -> io::Result<Option<Entry>> {
        let Some(element) = self.elements.next()? else { return Ok(None) };
        let entry = self.fields.entry(element.line, element.text.as_deref());
        if let (Content::Rejected(_), Some(bytes)) = (&entry.content, &element.text) {
            let text = String::from_utf8_lossy(bytes);
            if let Err(error) = serde_json::from_str::<IgnoredAny>(&text) {
                let line = element.line + error.line().saturating_sub(1) as u64;
                return Err(invalid_json(line, &Flaw::of(&error, &text).message));
            }
        }
        Ok(Some(entry))
    }
}
