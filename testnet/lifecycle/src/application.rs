//! An application process, and the recording of its replies.

use crate::Fallible;
use crate::cluster::Node;
use crate::history::{Call, Event, Recorder};
use crate::protocol::{Reply, ReplyLine, Request, RequestLine};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};
use tokio::sync::{Mutex, oneshot};

/// Far above every timeout of the clients, so a call that exceeds it hangs.
const REPLY_DEADLINE: Duration = Duration::from_secs(180);

pub(crate) struct Application<'a> {
    pub(crate) name: &'static str,
    history: &'a Recorder,
    child: Child,
    input: Mutex<ChildStdin>,
    output: Cell<Option<ChildStdout>>,
    next_id: Cell<u64>,
    waiting: RefCell<BTreeMap<u64, oneshot::Sender<Reply>>>,
}

impl<'a> Application<'a> {
    pub(crate) fn spawn(
        name: &'static str,
        command: &mut Command,
        folder: &Path,
        history: &'a Recorder,
    ) -> Fallible<Application<'a>> {
        let log = std::fs::File::create(folder.join(format!("{name}.log")))?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log).kill_on_drop(true);
        let mut child = command.spawn().map_err(|error| format!("cannot start {name}: {error}"))?;
        let (input, output) = (child.stdin.take().ok_or("no pipe")?.into(), child.stdout.take().into());
        Ok(Application {
            name,
            history,
            child,
            input,
            output,
            next_id: 0.into(),
            waiting: RefCell::default(),
        })
    }

    /// Delivers replies to their calls. It ends only with an error.
    pub(crate) async fn receive(&self) -> Fallible {
        let mut lines = BufReader::new(self.output.take().ok_or("no pipe")?).lines();
        while let Some(line) = lines.next_line().await? {
            let ReplyLine { id, reply } =
                serde_json::from_str(&line).map_err(|error| format!("{}: {error}: {line}", self.name))?;
            if let Some(caller) = self.waiting.borrow_mut().remove(&id) {
                caller.send(reply).ok();
            }
        }
        Err(format!("the {0} application has exited: see {0}.log", self.name).into())
    }

    pub(crate) async fn call(&self, nodes: &[Node], request: Request) -> Fallible<Reply> {
        let (id, (sender, receiver)) = (self.next_id.replace(self.next_id.get() + 1), oneshot::channel());
        self.waiting.borrow_mut().insert(id, sender);
        let urls = nodes.iter().map(|node| node.client.url().to_owned()).collect();
        let line = serde_json::to_string(&RequestLine { id, nodes: urls, request: request.clone() })? + "\n";
        let began_us = self.history.now_us();
        let exchange = async {
            self.input.lock().await.write_all(line.as_bytes()).await.ok()?;
            receiver.await.ok()
        };
        let reply = tokio::time::timeout(REPLY_DEADLINE, exchange).await.ok().flatten();
        let reply = reply.ok_or_else(|| format!("the {} application did not reply to {line}", self.name))?;
        self.history.record(Event::Call(Box::new(Call {
            client: self.name.into(),
            nodes: nodes.iter().map(|node| node.name.clone()).collect(),
            began_us,
            ended_us: self.history.now_us(),
            request,
            reply: reply.clone(),
        })))?;
        Ok(reply)
    }

    pub(crate) async fn pause(&self, duration: Duration) -> Fallible {
        let pid = Pid::from_raw(self.child.id().ok_or("the application has exited")?.try_into()?);
        kill(pid, Signal::SIGSTOP)?;
        tokio::time::sleep(duration).await;
        Ok(kill(pid, Signal::SIGCONT)?)
    }
}
