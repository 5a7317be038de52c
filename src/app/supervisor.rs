//! Reports the server's state to the service manager, by systemd's notification protocol.
//!
//! A datagram of `KEY=value` lines goes to the socket in `NOTIFY_SOCKET`: a path, or an abstract name with a leading
//! `@`. It reports readiness, reloads and shutdown, and with `WATCHDOG_USEC` a heartbeat. Failures are only logged.

use std::{
    ffi::OsStr,
    io,
    os::unix::net::{SocketAddr, UnixDatagram},
    sync::{Arc, OnceLock},
    time::Duration,
};

use tokio::task::JoinHandle;

use crate::pipeline::dispatch::Dispatcher;

/// The connection to the service manager, if there is one.
#[derive(Default)]
pub(super) struct Supervisor {
    dispatcher: Arc<OnceLock<Dispatcher>>,
    socket: Option<Arc<UnixDatagram>>,
    /// The task that sends the heartbeats for systemd's watchdog. It is aborted when the `Supervisor` is dropped.
    heartbeat: Option<JoinHandle<()>>,
}

impl Supervisor {
    /// Connects to `NOTIFY_SOCKET` if it is set.
    pub fn from_environment() -> Self {
        let Some(name) = std::env::var_os("NOTIFY_SOCKET").filter(|name| !name.is_empty()) else {
            return Self::default();
        };
        let socket = match connect(&name) {
            Ok(socket) => Arc::new(socket),
            Err(error) => {
                tracing::warn!(socket = %name.display(), err = %error, "Cannot connect to the service manager");
                return Self::default();
            }
        };

        let variable = |name| std::env::var(name).ok();
        let interval = heartbeat_interval(
            variable("WATCHDOG_USEC").as_deref(),
            variable("WATCHDOG_PID").as_deref(),
            std::process::id(),
        );

        let dispatcher = Arc::default();
        let heartbeat = interval
            .map(|interval| tokio::spawn(feed_watchdog(Arc::clone(&socket), interval, Arc::clone(&dispatcher))));
        Supervisor { socket: Some(socket), heartbeat, dispatcher }
    }

    /// Makes the watchdog's heartbeats depend on `dispatcher`: from now on, none is sent while it is stalled.
    pub fn watch(&self, dispatcher: Dispatcher) {
        self.dispatcher.get_or_init(|| dispatcher);
    }

    /// Reports readiness, after the start or a reload.
    pub fn ready(&self, status: &str) {
        self.report(&format!("READY=1\nSTATUS={status}"));
    }

    pub fn reloading(&self) {
        let now = rustix::time::clock_gettime(rustix::time::ClockId::Monotonic);
        let microseconds = now.tv_sec * 1_000_000 + now.tv_nsec / 1000;
        // With `Type=notify-reload`, systemd uses the timestamp to see that this reload began after its request.
        self.report(&format!("RELOADING=1\nMONOTONIC_USEC={microseconds}\nSTATUS=Reloading the configuration"));
    }

    pub fn stopping(&self) {
        self.report("STOPPING=1\nSTATUS=Finishing what is being sent");
    }

    fn report(&self, message: &str) {
        if let Some(socket) = &self.socket {
            send(socket, message);
        }
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        if let Some(heartbeat) = &self.heartbeat {
            heartbeat.abort();
        }
    }
}

/// Sends `message` to the service manager. The socket is non-blocking, so that a manager that does not read cannot
/// stall the server.
fn send(socket: &UnixDatagram, message: &str) {
    if let Err(error) = socket.send(message.as_bytes()) {
        tracing::debug!(err = %error, "Cannot send to the service manager");
    }
}

async fn feed_watchdog(socket: Arc<UnixDatagram>, interval: Duration, dispatcher: Arc<OnceLock<Dispatcher>>) {
    let mut ticks = tokio::time::interval(interval);
    loop {
        ticks.tick().await;
        if !dispatcher.get().is_some_and(Dispatcher::is_stalled) {
            send(&socket, "WATCHDOG=1");
        }
    }
}

fn connect(name: &OsStr) -> io::Result<UnixDatagram> {
    let address = address(name)?;
    let socket = UnixDatagram::unbound()?;
    socket.set_nonblocking(true)?;
    socket.connect_addr(&address)?;
    Ok(socket)
}

fn address(name: &OsStr) -> io::Result<SocketAddr> {
    match name.as_encoded_bytes().strip_prefix(b"@") {
        Some(name) => abstract_address(name),
        None => SocketAddr::from_pathname(name),
    }
}

#[cfg(target_os = "linux")]
fn abstract_address(name: &[u8]) -> io::Result<SocketAddr> {
    use std::os::linux::net::SocketAddrExt;
    SocketAddr::from_abstract_name(name)
}

#[cfg(not(target_os = "linux"))]
fn abstract_address(_: &[u8]) -> io::Result<SocketAddr> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "abstract socket names exist on Linux only"))
}

/// Returns half of the watchdog's timeout `microseconds` (`WATCHDOG_USEC`). Returns `None` if there is no valid
/// timeout, or if `watched` (`WATCHDOG_PID`) names another process than `own`.
fn heartbeat_interval(microseconds: Option<&str>, watched: Option<&str>, own: u32) -> Option<Duration> {
    if watched.is_some_and(|watched| watched.parse() != Ok(own)) {
        return None;
    }

    let microseconds: u64 = microseconds?.parse().ok()?;
    let interval = Duration::from_micros(microseconds / 2);
    if interval.is_zero() { None } else { Some(interval) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watchdog_is_fed_at_half_its_time_and_only_by_the_process_it_watches() {
        assert_eq!(heartbeat_interval(Some("60000000"), None, 7), Some(Duration::from_secs(30)));
        assert_eq!(heartbeat_interval(Some("60000000"), Some("7"), 7), Some(Duration::from_secs(30)));
        assert_eq!(heartbeat_interval(Some("60000000"), Some("8"), 7), None);
        assert_eq!(heartbeat_interval(Some("0"), None, 7), None);
        assert_eq!(heartbeat_interval(Some("often"), None, 7), None);
        assert_eq!(heartbeat_interval(None, None, 7), None);
    }

    #[test]
    fn a_message_arrives_at_a_path_and_at_an_abstract_name() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("notify");
        let manager = UnixDatagram::bind(&path).unwrap();
        let socket = connect(path.as_os_str()).unwrap();
        Supervisor { socket: Some(Arc::new(socket)), heartbeat: None, dispatcher: Arc::default() }.ready("Serving");
        let mut buffer = [0; 100];
        let length = manager.recv(&mut buffer).unwrap();
        assert_eq!(&buffer[..length], b"READY=1\nSTATUS=Serving");

        let name = format!("carillon-test-{}", std::process::id());
        let manager = UnixDatagram::bind_addr(&abstract_address(name.as_bytes()).unwrap()).unwrap();
        let socket = connect(OsStr::new(&format!("@{name}"))).unwrap();
        Supervisor { socket: Some(Arc::new(socket)), heartbeat: None, dispatcher: Arc::default() }.stopping();
        let length = manager.recv(&mut buffer).unwrap();
        assert!(buffer[..length].starts_with(b"STOPPING=1\n"));
    }

    #[test]
    fn a_missing_manager_is_not_fatal() {
        assert!(connect(OsStr::new("/nonexistent/notify")).is_err());
        Supervisor::default().ready("Serving");
    }
}
