//! Password input for encrypted keys.

use crate::error::NodeError;
use nix::sys::termios::{LocalFlags, SetArg, tcgetattr, tcsetattr};
use std::fs::File;
use std::io::{Read, Write as _};
use std::path::{Path, PathBuf};
use witan_input::Document;
use witan_input::sniff::{self, Unicode};
use zeroize::Zeroizing;

/// The environment variable that names the password file.
const PASSWORD_FILE_VARIABLE: &str = "WITAN_KEY_PASSWORD_FILE";
/// The minimum length of a new password.
const MIN_PASSWORD_BYTES: usize = 8;
/// The exclusive upper bound on a password's length.
const MAX_PASSWORD_BYTES: usize = 1024;
/// The maximum number of bytes read from a password file.
const MAX_PASSWORD_FILE_BYTES: u64 = 16 * 1024;

/// A password, zeroized on drop and never displayed.
pub struct Password(Zeroizing<String>);

impl Password {
    /// Wraps `text` as a password.
    pub fn new(text: impl Into<String>) -> Password {
        Password(Zeroizing::new(text.into()))
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        self.0.as_bytes()
    }
}

/// The source of a password.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PasswordSource {
    /// An interactive terminal prompt.
    Prompt,
    /// The first line of a file.
    File(PathBuf),
}

impl PasswordSource {
    /// Selects the file given by `flag`, else the one in `WITAN_KEY_PASSWORD_FILE`, else the terminal.
    pub fn choose(flag: Option<&Path>) -> PasswordSource {
        let variable = || std::env::var_os(PASSWORD_FILE_VARIABLE).filter(|path| !path.is_empty());
        let file = flag.map(Path::to_owned).or_else(|| variable().map(PathBuf::from));
        file.map_or(PasswordSource::Prompt, PasswordSource::File)
    }

    /// Obtains the password of an existing key.
    ///
    /// # Errors
    /// If the file cannot be read, or there is no terminal to prompt on.
    pub fn ask(&self, key: &Path) -> Result<Password, NodeError> {
        match self {
            PasswordSource::File(path) => read_file(path)?.decoded,
            PasswordSource::Prompt => prompt(&format!("Password for {}: ", key.display())),
        }
    }

    /// Returns the passwords to try on an existing key: the decoded one, then the undecoded one if it differs.
    pub(super) fn candidates(&self, key: &Path) -> Result<Vec<Password>, NodeError> {
        let PasswordSource::File(path) = self else { return Ok(vec![self.ask(key)?]) };
        let PasswordFile { decoded, undecoded } = read_file(path)?;
        match (decoded, undecoded) {
            (Ok(decoded), Some(undecoded)) if decoded.0 != undecoded.0 => Ok(vec![decoded, undecoded]),
            (Ok(only), _) | (Err(_), Some(only)) => Ok(vec![only]),
            (Err(error), None) => Err(error),
        }
    }

    /// Obtains the password for a new key. A terminal prompt asks twice.
    ///
    /// # Errors
    /// If the password is unavailable or too short, or the two entries differ.
    pub fn ask_new(&self) -> Result<Password, NodeError> {
        let password = match self {
            PasswordSource::File(path) => read_file(path)?.decoded?,
            PasswordSource::Prompt => {
                let first = prompt("New password: ")?;
                let second = prompt("Repeat the password: ")?;
                if first.0 != second.0 {
                    return Err(NodeError::Password("the two passwords differ".into()));
                }
                first
            }
        };
        if password.0.len() < MIN_PASSWORD_BYTES {
            return Err(NodeError::Password(format!(
                "a new password must have at least {MIN_PASSWORD_BYTES} bytes"
            )));
        }
        Ok(password)
    }
}

/// The first line of a password file.
struct PasswordFile {
    /// The line as an editor shows it.
    decoded: Result<Password, NodeError>,
    /// The line's bytes, with any byte order mark. Existing keys may be encrypted with these.
    undecoded: Option<Password>,
}

fn read_file(path: &Path) -> Result<PasswordFile, NodeError> {
    let file = File::open(path).map_err(NodeError::file("read", path))?;
    let head = read_head(&file).map_err(NodeError::file("read", path))?;
    let name = path.display().to_string();
    let document = match sniff::unicode(&head).0 {
        // The rest is not read: it may be binary, or a pipe that stays open.
        Unicode::Utf8 => Document::from_reader(name, first_line(&head), MAX_PASSWORD_FILE_BYTES),
        // A line end byte may be half of a character here.
        _ => Document::from_reader(name, head.as_slice().chain(file), MAX_PASSWORD_FILE_BYTES),
    };
    let decoded = document.map_err(|error| NodeError::Password(error.to_string())).and_then(|document| {
        undecoded_password(document.text().as_bytes()).map_err(NodeError::file("read", path))
    });
    Ok(PasswordFile { decoded, undecoded: undecoded_password(&head).ok() })
}

/// Reads through the first line end into a single zeroized buffer, so that no copy remains in memory.
fn read_head(mut source: impl Read) -> std::io::Result<Zeroizing<Vec<u8>>> {
    // Twice the limit, so that a line that is too long remains so without its byte order mark.
    let mut buffer = Zeroizing::new(vec![0; 2 * MAX_PASSWORD_BYTES]);
    let mut filled = 0;
    loop {
        let count = source.read(buffer.get_mut(filled..).unwrap_or_default())?;
        filled += count;
        if count == 0 || filled == buffer.len() || first_line(&buffer).len() < filled {
            buffer.truncate(filled);
            return Ok(buffer);
        }
    }
}

fn first_line(bytes: &[u8]) -> &[u8] {
    bytes.split(|byte| matches!(byte, b'\n' | b'\r')).next().unwrap_or_default()
}

/// Takes the first line of `bytes` as a password, byte for byte.
fn undecoded_password(bytes: &[u8]) -> std::io::Result<Password> {
    let line = first_line(bytes);
    if line.len() >= MAX_PASSWORD_BYTES {
        return Err(std::io::Error::other(format!(
            "a password must be shorter than {MAX_PASSWORD_BYTES} bytes"
        )));
    }
    std::str::from_utf8(line).map(Password::new).map_err(std::io::Error::other)
}

/// Prompts on the terminal with echo disabled.
fn prompt(query: &str) -> Result<Password, NodeError> {
    let no_terminal = |_| {
        NodeError::Password(format!(
            "there is no terminal to prompt on: pass --password-file FILE, or set {PASSWORD_FILE_VARIABLE}"
        ))
    };
    let mut terminal = File::options().read(true).write(true).open("/dev/tty").map_err(no_terminal)?;
    let failed = |error: std::io::Error| NodeError::Password(error.to_string());
    let before = tcgetattr(&terminal).map_err(|error| failed(error.into()))?;
    let mut silent = before.clone();
    silent.local_flags.remove(LocalFlags::ECHO);
    terminal.write_all(query.as_bytes()).map_err(failed)?;
    tcsetattr(&terminal, SetArg::TCSAFLUSH, &silent).map_err(|error| failed(error.into()))?;
    let answer = read_head(&terminal).and_then(|head| undecoded_password(&head));
    tcsetattr(&terminal, SetArg::TCSAFLUSH, &before).map_err(|error| failed(error.into()))?;
    terminal.write_all(b"\n").map_err(failed)?;
    answer.map_err(failed)
}
