//! Runs a job under a lease, and decides when it gets SIGTERM and SIGKILL.

use super::job::Job;
use super::signals::Signals;
use crate::error::CliError;
use crate::output::Output;
use nix::sys::signal::Signal;
use std::io;
use std::pin::pin;
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio::time::sleep_until;
use witan_rpc::Lease;

/// The least grace period of processes that outlive the command. The lock is still held, so it is safe to wait.
const MIN_LEFTOVER_GRACE: Duration = Duration::from_secs(5);
/// The time after which a process is reported to have survived SIGKILL.
const KILL_TIME: Duration = Duration::from_secs(5);
const RUNNING_SCAN_INTERVAL: Duration = Duration::from_secs(1);
const STOPPING_SCAN_INTERVAL: Duration = Duration::from_millis(25);

/// Returns the command's exit code once all its descendants have ended, or `None` if the lease was lost.
pub(super) async fn run(
    command: Command,
    lease: &mut Lease,
    ttl: Duration,
    signals: &mut Signals,
    output: Output,
) -> Result<Option<u8>, CliError> {
    let (mut job, schedule) = (Job::new().map_err(failed)?, Schedule::new(ttl, lease.valid_until()));
    if Instant::now() >= schedule.lost_at() {
        return Ok(None);
    }
    schedule.arm(&job);
    let program = command.get_program().to_owned();
    job.start(command).map_err(|error| CliError::failed(format!("can't run {program:?}: {error}")))?;
    supervise(job, schedule, lease, signals, output).await.map_err(failed)
}

pub(super) fn failed(error: io::Error) -> CliError {
    CliError::failed(format!("can't supervise the command: {error}"))
}

async fn supervise(
    mut job: Job,
    mut schedule: Schedule,
    lease: &mut Lease,
    signals: &mut Signals,
    output: Output,
) -> io::Result<Option<u8>> {
    let (renewed, mut valid_until) = watch::channel(schedule.valid_until);
    let mut lost = pin!(lease.keep_alive_with(|lease| {
        renewed.send_replace(lease.valid_until());
    }));
    let (mut code, mut has_survivors) = (None, false);
    loop {
        tokio::select! {
            () = &mut lost, if !schedule.is_lost => schedule.on_loss(Instant::now()),
            _ = valid_until.changed() => schedule.on_renewal(*valid_until.borrow(), Instant::now()),
            () = sleep_until(schedule.next_scan(Instant::now()).into()) => {}
            exit = job.exited() => {
                code = Some(exit?);
                schedule.on_exit(Instant::now());
            }
            received = signals.next() => {
                job.forward(received)?;
                schedule.on_forwarded(received.signal, Instant::now());
            }
        }
        if let Some(signal) = schedule.due_signal(Instant::now()) {
            job.signal_all(signal)?;
        }
        schedule.arm(&job);
        if job.reap()? {
            return Ok(code.filter(|_| !schedule.is_lost));
        }
        if !has_survivors && schedule.kill_at.is_some_and(|at| at.elapsed() >= KILL_TIME) {
            has_survivors = true;
            output.warn(
                "waiting for processes of the command that survive SIGKILL, such as those of another user",
            );
        }
    }
}

struct Schedule {
    ttl: Duration,
    valid_until: Instant,
    is_lost: bool,
    /// The last request to stop that all processes received.
    forwarded: Option<(Signal, Instant)>,
    terminate_at: Option<Instant>,
    kill_at: Option<Instant>,
}

impl Schedule {
    fn new(ttl: Duration, valid_until: Instant) -> Schedule {
        Schedule { ttl, valid_until, is_lost: false, forwarded: None, terminate_at: None, kill_at: None }
    }

    fn grace(&self) -> Duration {
        self.ttl / 10
    }

    /// The latest time for SIGKILL. The rest of the lease is a margin for clock skew.
    fn deadline(&self) -> Instant {
        self.valid_until - self.ttl / 20
    }

    fn lost_at(&self) -> Instant {
        self.deadline() - self.grace()
    }

    /// The watchdog's SIGTERM is a little late, so that a job normally gets only this process's.
    fn arm(&self, job: &Job) {
        job.arm_watchdog((!self.is_lost).then(|| self.lost_at() + self.grace() / 4), self.deadline());
    }

    fn on_renewal(&mut self, valid_until: Instant, now: Instant) {
        // After that time, the watchdog may have acted.
        if now < self.lost_at() {
            self.valid_until = valid_until;
        }
    }

    fn on_forwarded(&mut self, signal: Signal, now: Instant) {
        if matches!(signal, Signal::SIGINT | Signal::SIGTERM) {
            self.forwarded = Some((signal, now));
        }
    }

    fn on_loss(&mut self, now: Instant) {
        let kill_at = self.deadline().min(now + self.grace());
        (self.is_lost, self.terminate_at) = (true, Some(now));
        self.kill_at = Some(self.kill_at.map_or(kill_at, |at| at.min(kill_at)));
    }

    fn on_exit(&mut self, now: Instant) {
        if self.is_lost {
            return;
        }
        let grace = self.grace().max(MIN_LEFTOVER_GRACE);
        // Another signal would interrupt the cleanup that a forwarded one has just started.
        self.terminate_at = match self.forwarded.filter(|(_, at)| now < *at + grace) {
            Some((Signal::SIGTERM, _)) => None,
            // A shell's background processes ignore SIGINT.
            Some((_, at)) => Some(now.max(at + MIN_LEFTOVER_GRACE)),
            None => Some(now),
        };
        self.kill_at = Some(self.terminate_at.unwrap_or(now) + grace);
    }

    /// SIGKILL stays due, to catch processes that were forked during a scan.
    fn due_signal(&mut self, now: Instant) -> Option<Signal> {
        if !self.is_lost && now >= self.lost_at() {
            self.on_loss(now);
        }
        if self.kill_at.is_some_and(|at| at <= now) {
            return Some(Signal::SIGKILL);
        }
        self.terminate_at.take_if(|at| *at <= now).map(|_| Signal::SIGTERM)
    }

    fn next_scan(&self, now: Instant) -> Instant {
        match self.kill_at {
            None => self.lost_at().min(now + RUNNING_SCAN_INTERVAL),
            Some(at) if now >= at + KILL_TIME => now + RUNNING_SCAN_INTERVAL,
            Some(_) => now + STOPPING_SCAN_INTERVAL,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which SIGTERM and the first SIGKILL are due, under a lease of 100 s with an event at `second`.
    fn signals_after(second: u64, event: impl Fn(&mut Schedule, Instant)) -> (Vec<u64>, u64) {
        let (start, ttl, mut terms) = (Instant::now(), Duration::from_secs(100), Vec::new());
        let mut schedule = Schedule::new(ttl, start + ttl);
        event(&mut schedule, start + Duration::from_secs(second));
        for second in second..1_000 {
            match schedule.due_signal(start + Duration::from_secs(second)) {
                Some(Signal::SIGKILL) => return (terms, second),
                Some(_) => terms.push(second),
                None => {}
            }
        }
        panic!("the job is never killed");
    }

    #[test]
    fn the_grace_period_ends_before_the_lease() {
        assert_eq!(signals_after(0, |_, _| {}), (vec![85], 95));
        assert_eq!(signals_after(30, Schedule::on_loss), (vec![30], 40));
        assert_eq!(signals_after(90, Schedule::on_exit), (vec![90], 95));
    }

    #[test]
    fn only_a_timely_renewal_postpones_the_signals() {
        let renew = |schedule: &mut Schedule, now| schedule.on_renewal(now + schedule.ttl, now);
        assert_eq!(signals_after(30, renew), (vec![115], 125));
        assert_eq!(signals_after(96, renew), (vec![], 96));
    }

    #[test]
    fn leftovers_get_one_sigterm_and_the_whole_grace_period() {
        let exit_after = |signal| {
            signals_after(10, |schedule, now| {
                schedule.on_forwarded(signal, now);
                schedule.on_exit(now);
            })
        };
        assert_eq!(exit_after(Signal::SIGHUP), (vec![10], 20));
        assert_eq!(exit_after(Signal::SIGTERM), (vec![], 20));
        assert_eq!(exit_after(Signal::SIGINT), (vec![15], 25));
    }
}
