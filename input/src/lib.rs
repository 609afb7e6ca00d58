//! Shared reader for the files that people edit: genesis, transactions, configuration, keys, tokens, scenarios and proofs.
//!
//! A [`Document`] is read under a size limit from a file, pipe or stream. It may be UTF-8 or UTF-16, with or without a byte
//! order mark, and may use LF, CRLF or CR line ends. An [`InputError`] lists every problem with its line and column.
//!
//! Readers of other untrusted input share [`json::check_tokens`] and [`text`].
//!
//! ```
//! use witan_input::Document;
//!
//! let bytes = b"\xef\xbb\xbf[1,\r\n \"two\",\r\n -3]";
//! let document = Document::from_reader("numbers.json", &bytes[..], 1024)?;
//! let error = document.json::<Vec<u8>>().unwrap_err();
//! let lines: Vec<usize> = error.problems.iter().filter_map(|problem| problem.position).map(|at| at.line).collect();
//! assert_eq!(lines, [2, 3]);
//! # Ok::<(), witan_input::InputError>(())
//! ```

mod document;
mod error;
pub mod json;
mod redact;
pub mod sniff;
pub mod text;
pub mod toml;

pub use document::Document;
pub use error::{InputError, MAX_PROBLEMS, Position, Problem};
