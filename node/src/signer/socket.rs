//! Unix sockets at paths of any length.

use std::fs::{File, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use tokio::net::{UnixListener, UnixStream};

/// The longest path that fits a socket address on all systems.
const MAX_PATH_BYTES: usize = 100;
/// The owner and the group may connect.
const MODE: u32 = 0o660;

/// A name for `path` that fits a socket address. It holds while the returned folder is open.
fn shorten(path: &Path) -> io::Result<(PathBuf, Option<File>)> {
    match path.parent().zip(path.file_name()) {
        Some((folder, name)) if cfg!(target_os = "linux") && path.as_os_str().len() > MAX_PATH_BYTES => {
            let folder = File::open(folder)?;
            Ok((Path::new("/proc/self/fd").join(folder.as_raw_fd().to_string()).join(name), Some(folder)))
        }
        _ => Ok((path.to_owned(), None)),
    }
}

pub(super) async fn connect(path: &Path) -> io::Result<UnixStream> {
    let (name, _folder) = shorten(path)?;
    UnixStream::connect(name).await
}

/// Binds `path`, in place of a socket that nobody serves.
pub(super) async fn bind(path: &Path) -> io::Result<UnixListener> {
    if path.symlink_metadata().is_ok_and(|file| !file.file_type().is_socket()) {
        return Err(io::Error::other("a file that is not a socket has that name"));
    }
    if connect(path).await.is_ok() {
        return Err(ErrorKind::AddrInUse.into());
    }
    // Under another name until its mode is set, whatever the umask.
    let staged = path.with_added_extension("new");
    let (name, _folder) = shorten(&staged)?;
    if staged.symlink_metadata().is_ok_and(|file| file.file_type().is_socket()) {
        std::fs::remove_file(&staged)?;
    }
    let socket = tokio::net::UnixSocket::new_stream()?;
    socket.bind(name)?;
    std::fs::set_permissions(&staged, Permissions::from_mode(MODE))?;
    let listener = socket.listen(64)?;
    std::fs::rename(&staged, path)?;
    Ok(listener)
}
