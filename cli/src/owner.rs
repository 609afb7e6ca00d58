//! Root works on another user's home as that user, so that even a killed command leaves no file that the node cannot open.

use crate::error::CliError;
use crate::output::Output;
use clap::ArgMatches;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use witan_node::home::Home;
use witan_node::signer::SignerHome;

/// The paths that name a home's user, most reliable first. Keys and the folder itself may be mounts that belong to root.
const WITNESSES: [&str; 4] = ["data/LOCK", "data", "keys/node.key", "."];
/// The paths that belong to root if root made the data or opened it last.
const DATA: [&str; 4] = ["data", "data/LOCK", "data/ledger", "data/ledger/CURRENT"];

/// The user of a home, other than root.
#[derive(Clone, Copy, Debug)]
struct Owner {
    uid: u32,
    gid: u32,
}

/// Returns the home whose owner should run the whole of this command.
pub(crate) fn home_of(mut matches: &ArgMatches, network: &Path) -> Option<PathBuf> {
    let mut words = Vec::new();
    while let Some((word, inner)) = matches.subcommand() {
        words.push(word);
        matches = inner;
    }
    let path = |id: &str| matches.try_get_one::<PathBuf>(id).ok().flatten().cloned();
    match words.as_slice() {
        // These also use the caller's files, and call `within` for their work on the home.
        ["snapshot" | "export", ..] => None,
        // An existing file keeps its owner, and may be one that only root can change.
        ["config", "set"] => path("home").filter(|home| !Home::new(home).config_path().exists()),
        ["keys", "new" | "import"] => home_of_key(&path("out")?),
        // A temporary network, and a command without effect on homes.
        ["testnet", "run" | "list"] | ["validator", "list"] => None,
        ["dev" | "testnet" | "validator", ..] => path("home").or_else(|| Some(network.join("n0"))),
        _ => path("home"),
    }
}

fn home_of_key(key: &Path) -> Option<PathBuf> {
    let key = std::path::absolute(key).ok()?;
    let home = Home::new(key.parent().filter(|folder| folder.ends_with("keys"))?.parent()?);
    let is_home = [home.node_key_path(), home.config_path(), SignerHome::new(home.root()).identity_path()]
        .iter()
        .any(|it| it.exists());
    is_home.then(|| home.root().to_owned())
}

/// If root runs this thread and `home` is another user's, makes it that user for good, with the threads and processes
/// that it starts. Returns that user's ID.
pub(crate) fn assume(home: &Path, is_check: bool, output: Output) -> Result<Option<u32>, CliError> {
    static WARNING: std::sync::Once = std::sync::Once::new();
    let Some(owner) = Owner::of(home).filter(|_| rustix::process::geteuid().is_root()) else {
        return Ok(None);
    };
    let (Owner { uid, gid }, shown) = (owner, home.display());
    // A node that has always run as root, as in some containers, must keep its access.
    if has_data_of_root(home) {
        WARNING.call_once(|| {
            output.warn(format!(
                "{shown} belongs to user {uid}, but its data belongs to root. Before that user starts the node, run \
                 `chown -R {uid}:{gid} {shown}`"
            ));
        });
        // Root passes every test of permissions, so its check would say nothing about that user's start.
        if !is_check || runs_as_root(&Home::new(home)) {
            return Ok(None);
        }
    }
    owner.switch(home).map(|()| Some(uid)).map_err(|error| {
        CliError::failed(format!(
            "cannot use {shown} as its owner, user {uid}: {error}. Nothing was changed; run the command as that user"
        ))
    })
}

/// After [`assume`], gives up reading what the owner cannot, so that a check finds what would stop the node. The right stays
/// if the home itself needs it, like a container's volume on the host.
#[cfg(target_os = "linux")]
pub(crate) fn limit_reading(home: &Path) -> io::Result<()> {
    use rustix::thread::{CapabilitySet, CapabilitySets, capabilities, set_capabilities};
    let held = capabilities(None)?;
    set_capabilities(
        None,
        CapabilitySets { effective: held.effective - CapabilitySet::DAC_READ_SEARCH, ..held },
    )?;
    Ok(rustix::fs::access(home, rustix::fs::Access::EXEC_OK).or_else(|_| set_capabilities(None, held))?)
}

/// Runs `work` as the owner of `home`, while the calling thread keeps its identity.
pub(crate) fn within<T: Send>(
    home: &Home,
    output: Output,
    work: impl FnOnce() -> Result<T, CliError> + Send,
) -> Result<T, CliError> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, || {
            let user = assume(home.root(), false, output)?;
            work().map_err(|error| explain(error, user))
        });
        let thread = thread.map_err(|error| CliError::failed(format!("cannot start a thread: {error}")))?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Names the assumed user in a permission error, which would otherwise puzzle root.
pub(crate) fn explain(error: CliError, user: Option<u32>) -> CliError {
    match user.filter(|_| error.to_string().contains("Permission denied")) {
        Some(uid) => {
            CliError::failed(format!("{error} (the command ran as user {uid}, who owns the node's home)"))
        }
        None => error,
    }
}

fn runs_as_root(home: &Home) -> bool {
    home.require_stopped().is_err() && home.admin_socket().metadata().is_ok_and(|it| it.uid() == 0)
}

fn has_data_of_root(home: &Path) -> bool {
    DATA.iter().any(|path| home.join(path).metadata().is_ok_and(|it| it.uid() == 0 && it.mode() & 0o022 == 0))
}

impl Owner {
    fn of(home: &Path) -> Option<Owner> {
        let found =
            WITNESSES.iter().filter_map(|path| home.join(path).metadata().ok()).find(|it| it.uid() != 0)?;
        Some(Owner { uid: found.uid(), gid: found.gid() })
    }

    /// The user's groups in the system's database, where the user of a container may be missing.
    #[cfg(target_os = "linux")]
    fn groups(self) -> Vec<u32> {
        let listed = std::process::Command::new("/usr/bin/id").args(["-G", &self.uid.to_string()]).output();
        let text = listed.ok().and_then(|it| String::from_utf8(it.stdout).ok()).unwrap_or_default();
        text.split_whitespace().filter_map(|group| group.parse().ok()).collect()
    }

    /// Keeps only the rights to read any file, such as root's password file, and to listen on any port. Without the right
    /// to write anywhere, a link in the home cannot redirect a write to a file of the system.
    #[cfg(target_os = "linux")]
    fn switch(self, home: &Path) -> io::Result<()> {
        use rustix::process::{Gid, Uid};
        use rustix::thread::{self, CapabilitiesSecureBits, CapabilitySet, CapabilitySets};
        thread::set_no_new_privs(true)?;
        // If a container forbids this, no right is kept.
        thread::set_capabilities_secure_bits(CapabilitiesSecureBits::NO_SETUID_FIXUP).ok();
        thread::set_thread_groups(&self.groups().into_iter().map(Gid::from_raw).collect::<Vec<_>>())?;
        thread::set_thread_gid(Gid::from_raw(self.gid))?;
        thread::set_thread_uid(Uid::from_raw(self.uid))?;
        let kept = thread::capabilities(None)?.permitted
            & (CapabilitySet::DAC_READ_SEARCH | CapabilitySet::NET_BIND_SERVICE);
        thread::set_capabilities(
            None,
            CapabilitySets { effective: kept, permitted: kept, inheritable: CapabilitySet::empty() },
        )?;
        // The files of an unreachable home would seem to be missing.
        Ok(rustix::fs::access(home, rustix::fs::Access::EXEC_OK)?)
    }

    #[cfg(not(target_os = "linux"))]
    fn switch(self, _: &Path) -> io::Result<()> {
        Err(io::Error::other("only Linux lets a thread change its user"))
    }
}

#[cfg(test)]
mod tests {
    use crate::command_line::Cli;

    #[test]
    fn commands_that_can_write_to_a_home_run_as_its_owner() {
        let dir = tempfile::tempdir().unwrap();
        let home = dir.path().join("local/n0");
        std::fs::create_dir_all(&home).unwrap();
        let of = |line: &str| {
            let expand = |word: &str| {
                word.replace("$H", "$D/local/n0").replace("$D", dir.path().to_str().unwrap()).into()
            };
            Cli::read(format!("witan {line}").split(' ').map(expand)).unwrap().home
        };
        for command in ["init", "start", "db stats", "validator rejoin", "token add app", "config set a=b"] {
            assert_eq!(of(&format!("{command} --home $H")).as_ref(), Some(&home), "{command}");
        }
        assert_eq!(of("keys new --out $H/keys/a.key"), None, "not a home yet");
        std::fs::write(home.join("config.toml"), "").unwrap();
        for line in ["keys new --out $H/keys/a.key", "testnet up --dir $D --name local", "dev --dir $D"] {
            assert_eq!(of(line).as_ref(), Some(&home), "{line}");
        }
        for line in ["keys new --out $H/operator.key", "snapshot create --stdout --home $H", "status"] {
            assert_eq!(of(line), None, "{line}");
        }
    }
}
