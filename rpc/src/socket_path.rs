//! Unix sockets at paths of any length.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

/// The longest path that fits a socket address on all systems.
const MAX_PATH_BYTES: usize = 100;

/// A name for a socket's path that fits a socket address. On Linux, a long path is reached through a descriptor of its
/// folder, so the name is valid only while this value lives. Other systems get the path unchanged.
#[derive(Debug)]
pub struct SocketPath {
    name: PathBuf,
    _folder: Option<File>,
}

impl SocketPath {
    /// Names `path`.
    ///
    /// # Errors
    /// If the folder of a long path cannot be opened.
    pub fn new(path: &Path) -> io::Result<SocketPath> {
        match path.parent().zip(path.file_name()) {
            Some((folder, name)) if cfg!(target_os = "linux") && path.as_os_str().len() > MAX_PATH_BYTES => {
                let folder = File::open(folder)?;
                let name = Path::new("/proc/self/fd").join(folder.as_raw_fd().to_string()).join(name);
                Ok(SocketPath { name, _folder: Some(folder) })
            }
            _ => Ok(SocketPath { name: path.to_owned(), _folder: None }),
        }
    }
}

impl AsRef<Path> for SocketPath {
    fn as_ref(&self) -> &Path {
        &self.name
    }
}
