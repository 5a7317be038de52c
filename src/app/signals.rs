//! The signals that reload the configuration or stop the server.

use tokio::signal::unix;

use super::StartError;

pub(super) enum Signal {
    Reload,
    Stop,
}

pub(super) struct Signals {
    hang_up: unix::Signal,
    terminate: unix::Signal,
    interrupt: unix::Signal,
    /// SIGUSR1 and SIGUSR2 are caught and ignored. Some service scripts send them, and they would end the process.
    user1: unix::Signal,
    user2: unix::Signal,
}

impl Signals {
    pub fn new() -> Result<Self, StartError> {
        let on = |kind| unix::signal(kind).map_err(StartError::Signals);
        Ok(Signals {
            hang_up: on(unix::SignalKind::hangup())?,
            terminate: on(unix::SignalKind::terminate())?,
            interrupt: on(unix::SignalKind::interrupt())?,
            user1: on(unix::SignalKind::user_defined1())?,
            user2: on(unix::SignalKind::user_defined2())?,
        })
    }

    pub async fn next(&mut self) -> Signal {
        loop {
            tokio::select! {
                _ = self.terminate.recv() => return Signal::Stop,
                _ = self.interrupt.recv() => return Signal::Stop,
                _ = self.hang_up.recv() => return Signal::Reload,
                _ = self.user1.recv() => {}
                _ = self.user2.recv() => {}
            }
        }
    }
}
