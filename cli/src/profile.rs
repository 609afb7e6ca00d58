//! How a binary was built, for the commands whose results depend on its speed.

use std::path::Path;
use std::process::{Command, Stdio};

/// `witan --version` shows this in place of a commit, in every release. Only the release profile records the commit.
const DEVELOPMENT: &str = "in a development build";

/// The consequence of another profile, and the remedy.
pub(crate) const NOT_OPTIMIZED: &str =
    "not optimized, and several times slower than the binary of `make build`";

/// Whether this binary has the release profile.
pub(crate) fn is_optimized() -> bool {
    !env!("BUILD_COMMIT").contains(DEVELOPMENT)
}

/// Whether another `witan` binary says that it lacks the release profile.
pub(crate) fn is_unoptimized(binary: &Path) -> bool {
    let version = Command::new(binary).arg("--version").stdin(Stdio::null()).output();
    version.is_ok_and(|version| String::from_utf8_lossy(&version.stdout).contains(DEVELOPMENT))
}
