//! Running commands of the binary as a user would.

use crate::harness::network::{DEADLINE, Testnet, binary};
use crate::harness::slots::Slot;
use serde_json::Value;
use std::path::Path;
use std::process::Stdio;
use tokio::io::AsyncWriteExt as _;
use tokio::process::{Child, Command};

/// What a command said and how it ended.
#[derive(Debug)]
pub(crate) struct Said {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Said {
    /// Its one JSON document; the command must have succeeded.
    pub(crate) fn json(&self) -> Value {
        self.json_after(0)
    }

    /// Its one JSON document; the command must have ended with this exit code.
    pub(crate) fn json_after(&self, code: i32) -> Value {
        assert_eq!(self.code, Some(code), "{self:?}");
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }
}

/// The binary with these arguments, free of what this shell tells it. It dies with the story.
pub(crate) fn witan(arguments: &[&str]) -> Command {
    let mut command = Command::new(binary());
    for name in ["WITAN_RPC", "WITAN_NAME", "WITAN_HOME"] {
        command.env_remove(name);
    }
    // The default would find a developer's own network in the repository.
    command
        .env("WITAN_DIR", ".witan")
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true);
    command
}

/// Waits for the end of a command.
pub(crate) async fn finish(child: Child) -> Said {
    finish_after(1, child).await
}

/// Waits for the end of a command that runs several networks in turn, allowing one deadline for each.
pub(crate) async fn finish_after(networks: u32, child: Child) -> Said {
    let ended = tokio::time::timeout(DEADLINE * networks, child.wait_with_output()).await;
    let output = ended.expect("the command ends").unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Said { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

/// Runs a command to its end that reads this from stdin.
pub(crate) async fn feed(command: &mut Command, input: &str) -> Said {
    let mut child = command.stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(input.as_bytes()).await.unwrap();
    // Its end is what the command waits for.
    drop(stdin);
    finish(child).await
}

/// Runs a command to its end.
pub(crate) async fn run(arguments: &[&str]) -> Said {
    finish(witan(arguments).spawn().unwrap()).await
}

impl Testnet {
    /// Creates and starts a network with `witan testnet up`. Also returns the command's report.
    pub(crate) async fn up(slot: &Slot, options: &[&str]) -> (Testnet, Value) {
        let folder = tempfile::tempdir().unwrap();
        let (seed, port) = (crate::harness::seed::next().to_string(), slot.port_base().to_string());
        let up = ["testnet", "up", "-d", "--json", "--seed", &seed, "--port-base", &port];
        let report = run(&[&up, options, &["--dir", text(folder.path())]].concat()).await.json();
        (Testnet::open(folder), report)
    }

    /// A command about this network.
    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let folder = self.network.folder();
        let mut command = witan(arguments);
        command.arg("--dir").arg(folder.parent().unwrap()).arg("--name").arg(folder.file_name().unwrap());
        command
    }

    /// Runs a command about this network to its end.
    pub(crate) async fn run(&self, arguments: &[&str]) -> Said {
        finish(self.command(arguments).spawn().unwrap()).await
    }
}

/// A path as an argument.
pub(crate) fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}
