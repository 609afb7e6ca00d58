//! A shell in an empty folder, with the binary on its path and with ports of its own.

use crate::harness::network::binary;
use crate::harness::slots::Slot;
use std::cell::RefCell;
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::{NamedTempFile, TempDir};

const UP: &str = "witan testnet up";
const DEV: &str = "witan dev";
const FREE_PORTS: &str = " --port-base 0";
const DEFAULT_RPC: &str = "127.0.0.1:27001";
/// How much of each node's log a failed test prints.
const LOG_LINES: usize = 15;

/// Stops its networks when dropped.
pub(super) struct Terminal {
    folder: TempDir,
    /// Holds a link named `witan`, whatever the binary's name is.
    programs: TempDir,
    slot: Slot,
    /// Replaces the default port base, which another test or the developer's own network may be using.
    default_base: u16,
    /// For each command.
    deadline: Duration,
    /// Each command runs in a new shell, which inherits the assignments of earlier steps.
    variables: RefCell<Vec<(String, String)>>,
}

impl Terminal {
    pub(super) fn open(deadline: Duration) -> Terminal {
        let (folder, programs) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let target = std::fs::canonicalize(binary()).unwrap();
        std::os::unix::fs::symlink(target, programs.path().join("witan")).unwrap();
        // The contracts guide has its reader copy this folder.
        let modules = super::page::repository().join("contracts/examples/wasm");
        std::os::unix::fs::symlink(modules, folder.path().join("wasm")).unwrap();
        let slot = Slot::take();
        Terminal {
            folder,
            programs,
            default_base: slot.port_base(),
            slot,
            deadline,
            variables: RefCell::default(),
        }
    }

    /// Runs a command line up to its first failure. Returns the exit code, which is `None` after the deadline, and
    /// stdout interleaved with stderr.
    pub(super) fn run(&self, command: &str) -> (Option<i32>, String) {
        self.variables.borrow_mut().extend(assignment(command));
        // A pipe would stay open for as long as any background process holds it.
        let output = NamedTempFile::new().unwrap();
        // `timeout` kills its process group, including itself.
        let status = Command::new("timeout")
            .arg("--signal=KILL")
            .arg(self.deadline.as_secs_f64().to_string())
            .args(["bash", "-o", "errexit", "-o", "pipefail", "-c"])
            .arg(self.isolated(command))
            .env_clear()
            // The tier finds leftover nodes by this variable.
            .envs(std::env::vars_os().filter(|(name, _)| name == "TEST_SUITE_RUN"))
            .envs(self.variables.borrow().iter().cloned())
            .env("PATH", format!("{}:{}", self.programs.path().display(), std::env::var("PATH").unwrap()))
            .current_dir(self.folder.path())
            .stdin(Stdio::null())
            .stdout(output.as_file().try_clone().unwrap())
            .stderr(output.as_file().try_clone().unwrap())
            .status()
            .unwrap();
        (status.code(), String::from_utf8_lossy(&std::fs::read(output.path()).unwrap()).into_owned())
    }

    /// Moves a command to the reserved ports, and makes a new network's keys repeatable.
    fn isolated(&self, command: &str) -> String {
        let Some(start) = [UP, DEV].into_iter().find(|start| command.contains(start)) else {
            return command.replace(DEFAULT_RPC, &format!("127.0.0.1:{}", self.default_base + 1));
        };
        let base = if command.contains(FREE_PORTS) { self.slot.port_base() } else { self.default_base };
        let seed = if start == DEV || command.contains("--seed") {
            String::new()
        } else {
            format!("--seed {}", crate::harness::seed::next())
        };
        command.replace(FREE_PORTS, "").replace(start, &format!("{start} --port-base {base} {seed}"))
    }
}

/// The name and the value of a command such as `TOKEN=witan1abc`.
fn assignment(command: &str) -> Option<(String, String)> {
    let is_word = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let (name, value) = command.split_once('=').filter(|(name, value)| is_word(name) && is_word(value))?;
    Some((name.to_owned(), value.to_owned()))
}

impl Drop for Terminal {
    fn drop(&mut self) {
        for network in std::fs::read_dir(self.folder.path().join(".witan")).into_iter().flatten().flatten() {
            let name = network.file_name().into_string().unwrap();
            if std::thread::panicking() {
                println!("{}", self.run(&format!("tail -n {LOG_LINES} .witan/{name}/*/node.log")).1);
            }
            self.run(&format!("witan testnet down --name {name}"));
        }
    }
}
