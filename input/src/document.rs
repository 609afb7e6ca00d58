//! A small text file, read whole and decoded.

use crate::error::{InputError, Position, Problem};
use crate::json;
use crate::sniff::{self, Unicode};
use serde::de::DeserializeOwned;
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;
use zeroize::Zeroizing;

/// Initial buffer size. Files with secrets are smaller, so no reallocation leaves a copy of one in freed memory.
const INITIAL_BUFFER_BYTES: usize = 128 * 1024;

/// The text of a file as UTF-8 with LF line ends. It is wiped when dropped, since it may hold a secret.
pub struct Document {
    name: String,
    text: Zeroizing<String>,
}

impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Document").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Document {
    /// Reads a file or pipe of at most `max_bytes`.
    ///
    /// # Errors
    /// If it cannot be read, is larger, or is neither UTF-8 nor UTF-16. The error never quotes the file.
    pub fn read(path: &Path, max_bytes: u64) -> Result<Document, InputError> {
        let name = path.display().to_string();
        match File::open(path) {
            Ok(file) => Document::from_reader(name, file, max_bytes),
            Err(error) => Err(InputError::new(name, vec![unreadable(&error)])),
        }
    }

    /// Reads like [`Document::read`], but takes the path `-` for standard input.
    ///
    /// # Errors
    /// As [`Document::read`].
    pub fn read_or_stdin(path: &Path, max_bytes: u64) -> Result<Document, InputError> {
        match path == Path::new("-") {
            true => Document::from_reader("stdin", std::io::stdin().lock(), max_bytes),
            false => Document::read(path, max_bytes),
        }
    }

    /// Reads a stream of at most `max_bytes`, which errors call `name`.
    ///
    /// # Errors
    /// As [`Document::read`].
    pub fn from_reader(
        name: impl Into<String>,
        reader: impl Read,
        max_bytes: u64,
    ) -> Result<Document, InputError> {
        let name = name.into();
        match read_bounded(reader, max_bytes).and_then(|bytes| decode(&bytes)) {
            Ok(text) => Ok(Document { name, text }),
            Err(problem) => Err(InputError::new(name, vec![problem])),
        }
    }

    /// Wraps a text that is already in memory.
    pub fn from_text(name: impl Into<String>, text: &str) -> Document {
        Document { name: name.into(), text: normalize(text.chars(), text.len()) }
    }

    /// Returns the name that errors use.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the text, without a byte order mark and with LF line ends.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Creates a problem at a byte offset of [`Document::text`].
    pub fn problem_at(&self, offset: usize, message: impl Into<String>) -> Problem {
        Problem { position: Some(Position::of(&self.text, offset)), message: message.into() }
    }

    /// Creates the error of this file.
    pub fn error(&self, problems: Vec<Problem>) -> InputError {
        InputError::new(&self.name, problems)
    }

    /// Parses the text as JSON.
    ///
    /// # Errors
    /// The first syntax error or exceeded limit, or else every repeated, unknown or invalid field and the first missing field of each object.
    /// Messages quote the file: for one with a secret, show only the positions.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, InputError> {
        json::parse(&self.text).map_err(|flaws| {
            self.error(flaws.into_iter().map(|flaw| self.problem_at(flaw.offset, flaw.message)).collect())
        })
    }

    /// Creates the error for rules that valid JSON breaks. Each has a path such as `validators[2].key`, and a message.
    /// A path that does not exist stands for its closest ancestor.
    pub fn json_error(&self, broken: impl IntoIterator<Item = (String, String)>) -> InputError {
        let tree = json::Node::parse(&self.text);
        let locate = |(path, message): (String, String)| self.problem_at(tree.offset_of(&path), message);
        self.error(broken.into_iter().take(crate::MAX_PROBLEMS).map(locate).collect())
    }
}

fn unreadable(error: &std::io::Error) -> Problem {
    Problem::of_file(format!("can't read it: {error}"))
}

/// Counts the bytes while reading, since pipes and devices report no size.
fn read_bounded(reader: impl Read, max_bytes: u64) -> Result<Zeroizing<Vec<u8>>, Problem> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(INITIAL_BUFFER_BYTES));
    reader.take(max_bytes.saturating_add(1)).read_to_end(&mut bytes).map_err(|error| unreadable(&error))?;
    if bytes.len() as u64 > max_bytes {
        return Err(Problem::of_file(format!("its size is above the limit of {max_bytes} bytes")));
    }
    Ok(bytes)
}

fn decode(bytes: &[u8]) -> Result<Zeroizing<String>, Problem> {
    if let Some(description) = sniff::not_text(bytes) {
        return Err(Problem::of_file(format!("the file is {description}")));
    }
    let (encoding, mark) = sniff::unicode(bytes);
    let bytes = bytes.get(mark..).unwrap_or_default();
    let (valid_start, complete) = match encoding {
        Unicode::Utf8 => {
            let valid = bytes.utf8_chunks().next().map_or("", |chunk| chunk.valid());
            (normalize(valid.chars(), valid.len()), valid.len() == bytes.len())
        }
        Unicode::Utf16Le => decode_utf16(bytes, u16::from_le_bytes),
        Unicode::Utf16Be => decode_utf16(bytes, u16::from_be_bytes),
    };
    if complete {
        return Ok(valid_start);
    }
    let name = if encoding == Unicode::Utf8 { "UTF-8" } else { "UTF-16" };
    let message = format!("the text is not valid {name}: save the file as UTF-8");
    Err(Problem { position: Some(Position::of(&valid_start, valid_start.len())), message })
}

/// Returns the text up to the first invalid code unit, and whether that is all of it.
fn decode_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> (Zeroizing<String>, bool) {
    let (units, rest) = bytes.as_chunks::<2>();
    let mut complete = rest.is_empty();
    let characters = char::decode_utf16(units.iter().copied().map(unit));
    let valid = characters.map_while(|character| character.inspect_err(|_| complete = false).ok());
    let text = normalize(valid, units.len() * 3);
    (text, complete)
}

/// Drops leading byte order marks, which some tools write twice, and turns CRLF and CR into LF.
fn normalize(characters: impl Iterator<Item = char>, max_bytes: usize) -> Zeroizing<String> {
    let mut text = Zeroizing::new(String::with_capacity(max_bytes));
    let mut after_return = false;
    for character in characters.skip_while(|character| *character == '\u{feff}') {
        match character {
            '\r' => text.push('\n'),
            '\n' if after_return => {}
            other => text.push(other),
        }
        after_return = character == '\r';
    }
    text
}
