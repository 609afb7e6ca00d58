//! The signer's Unix socket.

use std::fs::Permissions;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::Path;
use tokio::net::{UnixListener, UnixStream};
use witan_rpc::SocketPath;

/// The owner and the group may connect.
const MODE: u32 = 0o660;

pub(super) async fn connect(path: &Path) -> io::Result<UnixStream> {
    UnixStream::connect(&SocketPath::new(path)?).await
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
    if staged.symlink_metadata().is_ok_and(|file| file.file_type().is_socket()) {
        std::fs::remove_file(&staged)?;
    }
    let socket = tokio::net::UnixSocket::new_stream()?;
    socket.bind(&SocketPath::new(&staged)?)?;
    std::fs::set_permissions(&staged, Permissions::from_mode(MODE))?;
    let listener = socket.listen(64)?;
    std::fs::rename(&staged, path)?;
    Ok(listener)
}
