//! Listens for the Unix signals that stop a drill early, so that it can still resolve its test alerts.

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stop {
    /// SIGINT, SIGQUIT or SIGTERM, as from Ctrl-C or a supervisor.
    Asked,
    /// SIGHUP: the terminal was closed. It may come twice, from both the shell and the kernel.
    HungUp,
}

pub struct StopSignals {
    interrupt: Signal,
    quit: Signal,
    terminate: Signal,
    /// The listener for SIGHUP. `None` if that signal is ignored, as under `nohup`.
    hang_up: Option<Signal>,
}

impl StopSignals {
    pub fn new() -> io::Result<Self> {
        Ok(StopSignals {
            interrupt: signal(SignalKind::interrupt())?,
            quit: signal(SignalKind::quit())?,
            terminate: signal(SignalKind::terminate())?,
            hang_up: if ignores_hang_up() { None } else { Some(signal(SignalKind::hangup())?) },
        })
    }

    pub async fn next(&mut self) -> Stop {
        tokio::select! {
            _ = self.interrupt.recv() => Stop::Asked,
            _ = self.quit.recv() => Stop::Asked,
            _ = self.terminate.recv() => Stop::Asked,
            Some(()) = async { self.hang_up.as_mut()?.recv().await } => Stop::HungUp,
        }
    }
}

/// Whether this process ignores SIGHUP, which is the lowest bit of the `SigIgn` mask. Only Linux reveals this without
/// an unsafe call, so the result is `false` elsewhere.
fn ignores_hang_up() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok()).is_some_and(|mask| mask & 1 == 1)
}
