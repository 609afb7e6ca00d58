//! Speaking to the user: text for people, or one JSON document; results on stdout, everything else on stderr.
//!
//! Every writer escapes what could command a terminal. Those of one line, and the cells of a [`Table`], also escape line
//! breaks. A text of several lines that has names or messages in it is therefore made of tables and [`lines`].

mod escape;
#[cfg(test)]
mod tests;

use crate::error::CliError;
use serde::Serialize;
use std::fmt;
use std::io::{ErrorKind, IsTerminal as _, Write as _};
use std::sync::{Arc, OnceLock, mpsc};
use std::time::Duration;
use witan_input::text::escape;

/// How long a node waits for its warnings to be written before it goes on starting.
const NODE_WARNING_TIMEOUT: Duration = Duration::from_millis(500);

/// Why the first result that could not be written was not. Commands print in many places, and none of them can do more
/// about it than end with an error.
static UNWRITTEN: OnceLock<String> = OnceLock::new();

/// How a command speaks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Output {
    json: bool,
    colours: bool,
    stdout_terminal: bool,
    stderr_terminal: bool,
    is_node: bool,
}

/// Runs `print` on another thread, and waits for at most `timeout`.
pub(crate) fn without_blocking(timeout: Duration, print: impl Fn() + Send + Sync + 'static) {
    let ((done, finished), print) = (mpsc::channel::<()>(), Arc::new(print));
    let shared = Arc::clone(&print);
    let spawned = std::thread::Builder::new().spawn(move || {
        shared();
        drop(done);
    });
    match spawned {
        Ok(_) => finished.recv_timeout(timeout).unwrap_or_default(),
        // The lack of threads may be the very error to report.
        Err(_) => print(),
    }
}

/// A shade that makes text easier to scan on a terminal. Never the only carrier of a meaning.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Shade {
    /// A heading.
    Bold,
    /// A success.
    Green,
    /// A failure.
    Red,
    /// An aside.
    Dim,
}

impl Output {
    pub(crate) fn new(json: bool) -> Output {
        let plain = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        Output {
            json,
            colours: !plain,
            stdout_terminal: std::io::stdout().is_terminal(),
            stderr_terminal: std::io::stderr().is_terminal(),
            is_node: false,
        }
    }

    /// The output of a node, which must start even if nobody reads its warnings.
    pub(crate) fn of_node(self) -> Output {
        Output { is_node: true, ..self }
    }

    /// Prints a warning on stderr.
    pub(crate) fn warn(self, warning: impl fmt::Display) {
        self.warn_all(&[warning]);
    }

    /// Prints warnings on stderr together, so that a full pipe delays a node only once.
    pub(crate) fn warn_all(self, warnings: &[impl fmt::Display]) {
        if warnings.is_empty() {
            return;
        }
        let text = lines(warnings.iter().map(|warning| format!("warning: {warning}")));
        if self.is_node {
            without_blocking(NODE_WARNING_TIMEOUT, move || self.note_lines(&text))
        } else {
            self.note_lines(&text)
        }
    }

    /// Whether stdout carries one JSON document.
    pub(crate) fn is_json(&self) -> bool {
        self.json
    }

    /// Whether stdout is a terminal that shows text for people: where a live line or a progress bar makes sense.
    pub(crate) fn is_live(&self) -> bool {
        !self.json && self.stdout_terminal
    }

    /// Whether stderr is a terminal.
    pub(crate) fn stderr_is_terminal(&self) -> bool {
        self.stderr_terminal
    }

    /// The command's result: `value` as JSON, or `text` for people.
    pub(crate) fn result<T: Serialize>(&self, value: &T, text: impl FnOnce() -> String) {
        if self.json {
            match serde_json::to_string_pretty(value) {
                Ok(document) => self.text(&escape::json(&document)),
                Err(error) => self.note(&format!("can't encode the result as JSON: {error}")),
            }
        } else {
            self.text(&text());
        }
    }

    /// Like [`Output::result`], for a value that scripts read: it is escaped only for a terminal.
    pub(crate) fn value<T: Serialize>(&self, document: &T, text: String) {
        if self.json || self.stdout_terminal {
            self.result(document, || text);
        } else {
            print_ended(&text);
        }
    }

    /// Lines on stdout, with a last line end if it lacks one. A reader who went away is no error.
    pub(crate) fn text(&self, text: &str) {
        print_ended(&escape::with_shades(&escape::text(text)));
    }

    /// Like [`Output::has_reader`], for a text of several lines.
    pub(crate) fn has_reader_of_lines(
        &self,
        value: &serde_json::Value,
        text: impl FnOnce() -> String,
    ) -> bool {
        match self.json {
            true => self.has_reader(value, text),
            false => print(&format!("{}\n", escape::with_shades(&escape::text(&text())))),
        }
    }

    /// Why not all of the results could be written, if so.
    pub(crate) fn unwritten(&self) -> Option<&'static str> {
        UNWRITTEN.get().map(String::as_str)
    }

    /// A line on stdout in the place of the last one that came this way, on a terminal.
    pub(crate) fn line_over(&self, text: &str) {
        let mut stdout = std::io::stdout().lock();
        write!(stdout, "\r\x1b[2K{}", escape(text)).and_then(|()| stdout.flush()).ok();
    }

    /// One of many results: a line of JSON, or of text for people.
    pub(crate) fn line(&self, value: &serde_json::Value, text: impl FnOnce() -> String) {
        self.has_reader(value, text);
    }

    /// The same as [`Output::line`]; false if nobody reads any more.
    pub(crate) fn has_reader(&self, value: &serde_json::Value, text: impl FnOnce() -> String) -> bool {
        let line = if self.json { escape::json(&value.to_string()) } else { escape(&text()) };
        print(&format!("{line}\n"))
    }

    /// A remark of one line on stderr.
    pub(crate) fn note(&self, text: &str) {
        print_note(&escape(text));
    }

    /// A remark of several lines on stderr.
    pub(crate) fn note_lines(&self, text: &str) {
        print_note(&escape::text(text));
    }

    /// A line of JSON on stderr, for a command whose stdout carries a file.
    pub(crate) fn note_json(&self, value: &serde_json::Value) {
        print_note(&escape::json(&value.to_string()));
    }

    /// A remark in the place of the last one that came this way, on a terminal.
    pub(crate) fn note_over(&self, text: &str) {
        write!(std::io::stderr().lock(), "\r\x1b[2K{}", escape(text)).ok();
    }

    /// A failure: on stderr, and with `--json` as the one document on stdout.
    pub(crate) fn error(&self, error: &CliError) {
        if matches!(error, CliError::Exit(_)) {
            return;
        }
        let error = error.to_string();
        if self.json {
            self.line(&serde_json::json!({ "error": error }), String::new);
        } else if self.stderr_terminal && self.colours {
            print_note(&format!("\x1b[31merror:\x1b[0m {}", escape::error(&error)));
        } else {
            print_note(&format!("error: {}", escape::error(&error)));
        }
    }

    /// `text` in a shade if stdout is a terminal that may show colours, else as it is. Only the writers of
    /// several lines and [`screen_line`] show the shade.
    pub(crate) fn shade(&self, shade: Shade, text: impl fmt::Display) -> String {
        if !self.is_live() || !self.colours {
            return text.to_string();
        }
        let code = match shade {
            Shade::Bold => 1,
            Shade::Green => 32,
            Shade::Red => 31,
            Shade::Dim => 2,
        };
        let mark = escape::SHADE_MARK.as_str();
        format!("{mark}{code}m{text}{mark}0m")
    }
}

/// Joins lines, each of which stays one line whatever it holds.
pub(crate) fn lines(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    lines.into_iter().map(|line| escape(line.as_ref())).collect::<Vec<_>>().join("\n")
}

/// Indents the lines of a message after its first, so that none can pass for other output.
pub(crate) fn indented(message: &str) -> String {
    message.replace("\n  ", "\n").replace('\n', "\n  ")
}

/// A line with its shades, for a command that draws the whole screen.
pub(crate) fn screen_line(line: &str) -> String {
    escape::with_shades(&escape(line))
}

fn print_note(escaped: &str) {
    writeln!(std::io::stderr().lock(), "{escaped}").ok();
}

fn print_ended(text: &str) {
    let end = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
    print(&format!("{text}{end}"));
}

/// Writes to stdout at once; false if that failed. A reader who went away has read what they wanted, and is no error.
fn print(text: &str) -> bool {
    let mut stdout = std::io::stdout().lock();
    let written = stdout.write_all(text.as_bytes()).and_then(|()| stdout.flush());
    if let Err(error) = &written
        && error.kind() != ErrorKind::BrokenPipe
    {
        UNWRITTEN.set(error.to_string()).ok();
    }
    written.is_ok()
}

/// Rows under aligned headings.
#[derive(Debug, Default)]
pub(crate) struct Table {
    rows: Vec<Vec<String>>,
}

impl Table {
    /// A table with these headings.
    pub(crate) fn new<T: Into<String>>(headings: impl IntoIterator<Item = T>) -> Table {
        let mut table = Table::default();
        table.row(headings);
        table
    }

    /// Adds a row, which stays one line whatever its cells hold.
    pub(crate) fn row<T: Into<String>>(&mut self, cells: impl IntoIterator<Item = T>) {
        self.rows.push(cells.into_iter().map(|cell| escape(&cell.into())).collect());
    }

    fn widths(&self) -> Vec<usize> {
        let mut widths: Vec<usize> = Vec::new();
        for row in &self.rows {
            for (column, cell) in row.iter().enumerate() {
                let length = cell.chars().count();
                match widths.get_mut(column) {
                    Some(width) => *width = (*width).max(length),
                    None => widths.push(length),
                }
            }
        }
        widths
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let widths = self.widths();
        for row in &self.rows {
            let cells: Vec<String> =
                row.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}")).collect();
            writeln!(f, "  {}", cells.join("  ").trim_end())?;
        }
        Ok(())
    }
}
