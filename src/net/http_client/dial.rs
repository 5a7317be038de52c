//! Opens a TCP connection to a host, trying its addresses with staggered starts (happy eyeballs).

use std::{collections::HashMap, io, net::SocketAddr, sync::Arc, time::Duration};

use futures_util::{
    FutureExt,
    future::{BoxFuture, Shared, select_all},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    net::{TcpSocket, TcpStream, lookup_host},
    time::Instant,
};

use super::{
    error::io_text,
    time_limits::{ConnectLimits, Progress, Step},
};
use crate::base::clock::Clock;

/// The maximum age of a DNS lookup whose result is still used. A lookup can outlast the connection attempt that started
/// it, and then serves the next attempt.
const LOOKUP_AGE_MAX: Duration = Duration::from_mins(1);
/// How long a TCP connection attempt runs before the host's next IP address is tried in parallel.
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(300);
/// The number of TCP connection attempts that one dial runs at once. Each takes a file descriptor.
const RACING_MAX: usize = 2;
/// How long the later of two TCP connection attempts runs before it gives way to the host's next IP address.
const GIVES_WAY_AFTER: Duration = Duration::from_secs(1);
/// The maximum number of addresses of one host name that are tried.
const ADDRESSES_MAX: usize = 8;
/// Interval of TCP keepalive probes.
const KEEPALIVE: Duration = Duration::from_secs(15);

/// Why a TCP connection failed, as the label `reason` of `net_conntrack_dialer_conn_failed_total` shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DialFailure {
    Resolution,
    Refused,
    Timeout,
    Unknown,
}

impl DialFailure {
    pub(super) const ALL: [DialFailure; 4] =
        [DialFailure::Resolution, DialFailure::Refused, DialFailure::Timeout, DialFailure::Unknown];

    pub(super) fn as_str(self) -> &'static str {
        match self {
            DialFailure::Resolution => "resolution",
            DialFailure::Refused => "refused",
            DialFailure::Timeout => "timeout",
            DialFailure::Unknown => "unknown",
        }
    }

    fn of(error: &io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::ConnectionRefused => DialFailure::Refused,
            io::ErrorKind::TimedOut => DialFailure::Timeout,
            _ => DialFailure::Unknown,
        }
    }
}

/// Resolves hosts and connects to them.
#[derive(Clone, Debug)]
pub(crate) struct Dialer {
    pub limits: ConnectLimits,
    clock: Clock,
    /// The DNS lookups whose result has not been used yet, by host and port. A lookup stays here if its connection
    /// attempt times out, so that the next attempt can pick up the result.
    lookups: Arc<Mutex<HashMap<(String, u16), Lookup>>>,
}

#[derive(Clone, Debug)]
struct Lookup {
    began: Instant,
    answer: Shared<BoxFuture<'static, Result<Vec<SocketAddr>, String>>>,
}

impl Dialer {
    pub(crate) fn new(clock: Clock) -> Self {
        Dialer { limits: ConnectLimits::new(clock.clone()), clock, lookups: Arc::default() }
    }

    /// Resolves `host`, and opens a TCP connection to it. Reports the step that it has reached in `progress`. It has no
    /// timeout of its own; the caller applies [`Dialer::limits`].
    pub(crate) async fn dial(
        &self,
        host: &str,
        port: u16,
        progress: &Progress,
    ) -> Result<TcpStream, (DialFailure, String)> {
        let found = self.look_up(host, port, resolve(host.to_owned(), port)).await;
        let addresses = found.map_err(|text| (DialFailure::Resolution, text))?;
        if let Some(first) = addresses.first() {
            *progress.lock() = Step::Tcp(first.ip());
        }

        let failed =
            |(address, error)| (DialFailure::of(&error), format!("dial tcp {address}: connect: {}", io_text(&error)));
        race(&addresses, connect).await.map_err(failed)
    }

    /// Returns the IP addresses of `host`. If an earlier connection attempt left a recent DNS lookup unused, waits for
    /// that one. Otherwise runs `resolving`, the future that does a new lookup.
    ///
    /// If the first name server is down, the system asks the second after 5 s. That is too late for the current
    /// connection attempt, but the next one can use the result.
    async fn look_up(
        &self,
        host: &str,
        port: u16,
        resolving: impl Future<Output = Result<Vec<SocketAddr>, String>> + Send + 'static,
    ) -> Result<Vec<SocketAddr>, String> {
        let key = (host.to_owned(), port);
        let now = self.clock.monotonic();
        let answer = {
            let mut lookups = self.lookups();
            lookups.retain(|_, look_up| now.saturating_duration_since(look_up.began) < LOOKUP_AGE_MAX);
            let new = || Lookup { began: now, answer: resolving.boxed().shared() };
            lookups.entry(key.clone()).or_insert_with(new).answer.clone()
        };

        let answer = answer.await;
        self.lookups().remove(&key);
        answer
    }

    fn lookups(&self) -> MutexGuard<'_, HashMap<(String, u16), Lookup>> {
        self.lookups.lock()
    }
}

async fn resolve(host: String, port: u16) -> Result<Vec<SocketAddr>, String> {
    let addresses: Vec<SocketAddr> = match lookup_host((host.as_str(), port)).await {
        Ok(found) => interleave_families(found.collect()),
        Err(error) => return Err(format!("dial tcp: lookup {host}: {}", lookup_text(&error))),
    };

    if addresses.is_empty() { Err(format!("dial tcp: lookup {host}: no such host")) } else { Ok(addresses) }
}

/// Reorders a host's addresses so that IPv6 and IPv4 alternate, since one of the two may be unreachable.
fn interleave_families(found: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let is_first_v6 = found.first().is_some_and(SocketAddr::is_ipv6);
    let (first, other): (Vec<_>, Vec<_>) = found.into_iter().partition(|address| address.is_ipv6() == is_first_v6);
    let mut first = first.into_iter();
    let mut other = other.into_iter();

    let pairs = std::iter::from_fn(|| {
        let pair = [first.next(), other.next()];
        pair.iter().any(Option::is_some).then_some(pair)
    });
    pairs.flatten().flatten().take(ADDRESSES_MAX).collect()
}

/// Connects to `addresses` with staggered starts, and returns the first connection that succeeds. If all fail, returns
/// the first error.
async fn race<T, F>(addresses: &[SocketAddr], connect: impl Fn(SocketAddr) -> F) -> Result<T, (SocketAddr, io::Error)>
where
    F: Future<Output = Result<T, (SocketAddr, io::Error)>>,
{
    let mut waiting = addresses.iter().copied();
    let mut running = Vec::new();
    let mut first_error = None;

    loop {
        running.extend(waiting.next().map(|address| Box::pin(connect(address))));
        if running.is_empty() {
            break;
        }

        let pause = if running.len() < RACING_MAX { NEXT_ADDRESS_AFTER } else { GIVES_WAY_AFTER };
        let done = tokio::select! {
            biased;
            (outcome, index, _) = select_all(&mut running) => Some((outcome, index)),
            () = tokio::time::sleep(pause), if waiting.len() > 0 => None,
        };

        match done {
            Some((Ok(stream), _)) => return Ok(stream),
            Some((Err(failed), index)) => {
                first_error.get_or_insert(failed);
                drop(running.remove(index));
            }
            None => running.truncate(RACING_MAX - 1),
        }
    }

    let unspecified = SocketAddr::from(([0, 0, 0, 0], 0));
    Err(first_error.unwrap_or_else(|| (unspecified, io::ErrorKind::AddrNotAvailable.into())))
}

async fn connect(address: SocketAddr) -> Result<TcpStream, (SocketAddr, io::Error)> {
    let attempt = async {
        let socket = if address.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.connect(address).await
    };
    let stream = attempt.await.map_err(|error| (address, error))?;

    // The connection also works without these options.
    let _ = stream.set_nodelay(true);
    let keepalive = socket2::TcpKeepalive::new().with_time(KEEPALIVE).with_interval(KEEPALIVE);
    let _ = socket2::SockRef::from(&stream).set_tcp_keepalive(&keepalive);
    Ok(stream)
}

fn lookup_text(error: &io::Error) -> String {
    if crate::base::host_port::is_no_such_host(error) { "no such host".to_owned() } else { io_text(error) }
}

#[cfg(test)]
mod tests {
    use crate::base::durations::CONNECT_FIRST;
    use std::future::pending;

    use tokio::{
        net::TcpListener,
        time::{sleep, timeout},
    };

    use super::*;

    fn dialer() -> Dialer {
        Dialer::new(Clock::system())
    }

    async fn closed_port() -> SocketAddr {
        TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap()
    }

    #[tokio::test]
    async fn a_refused_address_is_followed_by_the_next() {
        let open = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [closed_port().await, open.local_addr().unwrap()];
        let stream = race(&addresses, connect).await.unwrap();
        assert_eq!(stream.peer_addr().unwrap(), open.local_addr().unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn silent_addresses_take_two_sockets_and_the_first_is_never_given_up() {
        let addresses = [1, 2, 3, 4].map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
        for (answering, seconds, expected_millis) in [(2, 0, 300), (4, 0, 2300), (1, 9, 9000)] {
            let sockets = tokio::sync::Semaphore::new(2);
            let connect = |address: SocketAddr| {
                let socket = sockets.try_acquire().unwrap();
                async move {
                    sleep(Duration::from_secs(if address.port() == answering { seconds } else { 999 })).await;
                    drop(socket);
                    Ok(address.port())
                }
            };

            let began = Clock::system().monotonic();
            assert_eq!(race(&addresses, connect).await.unwrap(), answering);
            assert_eq!((Clock::system().monotonic() - began).as_millis(), expected_millis);
        }
    }

    #[test]
    fn each_version_of_ip_is_tried_however_many_addresses_the_other_has() {
        let v6 = |n: u16| SocketAddr::from(([0x2001, 0xdb8, 0, 0, 0, 0, 0, n], 25));
        let v4 = |n: u8| SocketAddr::from(([192, 0, 2, n], 25));
        let many: Vec<_> = (1..=9).map(v6).chain([v4(1), v4(2)]).collect();
        assert_eq!(interleave_families(many), [v6(1), v4(1), v6(2), v4(2), v6(3), v6(4), v6(5), v6(6)]);
        assert_eq!(interleave_families(vec![v4(1), v4(2)]), [v4(1), v4(2)]);
        assert_eq!(interleave_families(Vec::new()), []);
    }

    #[tokio::test]
    async fn refusal_names_the_address() {
        let dialer = dialer();
        let closed = closed_port().await;
        let (reason, text) = dialer.dial("127.0.0.1", closed.port(), &Default::default()).await.unwrap_err();
        assert_eq!(reason, DialFailure::Refused);
        assert_eq!(text, format!("dial tcp {closed}: connect: connection refused"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_name_that_was_found_too_late_is_known_to_the_next_attempt() {
        let dialer = dialer();
        let found = Ok(vec![SocketAddr::from(([192, 0, 2, 1], 80))]);
        let answer = found.clone();
        let slow = async {
            sleep(Duration::from_secs(6)).await;
            answer
        };

        timeout(CONNECT_FIRST, dialer.look_up("a", 80, slow)).await.unwrap_err();
        assert_eq!(timeout(CONNECT_FIRST, dialer.look_up("a", 80, pending())).await.unwrap(), found);

        // A result is used once, and an abandoned lookup expires.
        timeout(CONNECT_FIRST, dialer.look_up("a", 80, pending())).await.unwrap_err();
        sleep(LOOKUP_AGE_MAX).await;
        assert_eq!(dialer.look_up("a", 80, async { Err("new".to_owned()) }).await, Err("new".to_owned()));
    }
}
