//! The signals that `witan lock` forwards.

use nix::sys::signal::Signal::{self, SIGALRM, SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
use signal_hook::iterator::SignalsInfo;
use signal_hook::iterator::exfiltrator::WithRawSiginfo;
use std::io;
use tokio::sync::mpsc;

/// Linux's `si_code` of a signal that no process sent.
const SI_KERNEL: i32 = 0x80;

#[derive(Clone, Copy)]
pub(super) struct Received {
    pub(super) signal: Signal,
    /// Whether it was typed on the terminal, which has sent it to this whole process group.
    pub(super) is_typed: bool,
}

pub(super) struct Signals(mpsc::Receiver<Received>);

impl Signals {
    pub(super) fn listen() -> io::Result<Signals> {
        // A handler would keep the command from inheriting an ignored signal, as under `nohup`.
        let optional =
            [SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM].into_iter().filter(|signal| !is_ignored(*signal));
        let mut source =
            SignalsInfo::<WithRawSiginfo>::new(optional.chain([SIGINT, SIGTERM]).map(|it| it as i32))?;
        let (sender, receiver) = mpsc::channel(1);
        std::thread::Builder::new().name("signals".into()).spawn(move || {
            for info in source.forever() {
                let Ok(signal) = Signal::try_from(info.si_signo) else { continue };
                let is_typed = matches!(signal, SIGINT | SIGQUIT) && info.si_code == SI_KERNEL;
                if sender.blocking_send(Received { signal, is_typed }).is_err() {
                    return;
                }
            }
        })?;
        Ok(Signals(receiver))
    }

    pub(super) async fn next(&mut self) -> Received {
        match self.0.recv().await {
            Some(received) => received,
            None => std::future::pending().await,
        }
    }
}

#[cfg(target_os = "linux")]
fn is_ignored(signal: Signal) -> bool {
    let stat = procfs::process::Process::myself().and_then(|process| process.stat());
    stat.is_ok_and(|stat| stat.sigignore & (1 << (signal as i32 - 1)) != 0)
}

/// `sigaction` needs unsafe code, so this tests whether a child survives the signal. SIGQUIT would dump core.
#[cfg(not(target_os = "linux"))]
fn is_ignored(signal: Signal) -> bool {
    let mut shell = std::process::Command::new("/bin/sh");
    shell.arg("-c").arg(format!("kill -{} $$", signal as i32));
    signal != SIGQUIT && shell.status().is_ok_and(|status| status.success())
}
