//! Timeouts for connecting and for reading a response. They grow for a slow receiver, so that a timeout that is too
//! short cannot make every delivery fail.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    time::{timeout, timeout_at},
};

use super::connecting;
use crate::base::{
    clock::Clock,
    durations::{CONNECT_FIRST, CONNECT_PATIENT},
};

/// How long a connection attempt keeps running in the background after it has timed out. If it then succeeds, the
/// connect timeout for that destination is raised to twice the time that it took. Each client runs at most
/// `WATCHED_MAX` such attempts, because they take file descriptors beyond its integration's share.
const WATCHED_FOR: Duration = Duration::from_mins(5);
const WATCHED_MAX: usize = 1;
/// The maximum number of destinations for which a raised connect timeout is remembered. A webhook's host may be a
/// template, so the number of destinations is otherwise unbounded.
const DESTINATIONS_MAX: usize = 1024;
const DOUBLINGS_MAX: u32 = 7;

tokio::task_local! {
    /// The configured `timeout` of the HTTP request that the current task is making. If that request first has to fetch
    /// an `OAuth2` token, the token request inherits the value.
    static TIMEOUT: Option<Duration>;
}

/// Runs `request`, and lets each of its steps, such as connecting, take as long as `timeout`. With `None`, the timeout
/// of an enclosing request applies.
pub(super) fn with_timeout<F: Future>(timeout: Option<Duration>, request: F) -> impl Future<Output = F::Output> {
    TIMEOUT.scope(timeout.or_else(configured_timeout), request)
}

pub(super) fn configured_timeout() -> Option<Duration> {
    TIMEOUT.try_with(|timeout| *timeout).ok().flatten()
}

/// The step that a connection attempt has reached.
#[derive(Clone, Debug, Default)]
pub(crate) enum Step {
    #[default]
    Lookup,
    Tcp(std::net::IpAddr),
    Proxy,
    Handshake,
}

/// A shared cell in which a connection attempt reports its current [`Step`].
pub(crate) type Progress = Arc<Mutex<Step>>;

/// The error of a connection attempt that has timed out, with the step that it had reached.
#[derive(Debug)]
pub(crate) struct ConnectTimeout {
    pub step: Step,
    pub text: String,
}

/// The connect timeout for each destination, which grows if connections to it turn out to be slow.
///
/// An attempt that times out keeps running in the background. If it succeeds after 6 s, the timeout becomes 12 s. If it
/// never succeeds, the timeout stays short. So a node that cannot reach the receiver at all keeps failing fast, and its
/// peers take over quickly.
#[derive(Clone, Debug)]
pub(crate) struct ConnectLimits {
    clock: Clock,
    raised: Arc<Mutex<HashMap<String, Duration>>>,
    watchers: Arc<Semaphore>,
}

impl ConnectLimits {
    pub fn new(clock: Clock) -> Self {
        ConnectLimits { clock, raised: Arc::default(), watchers: Arc::new(Semaphore::new(WATCHED_MAX)) }
    }

    /// Runs the connection attempt `connect` under the current connect timeout of the destination `to`. Returns an
    /// error if it times out, and otherwise the attempt's own result inside `Ok`.
    pub async fn run<T: Send, E: Send, F>(
        &self,
        to: &str,
        connect: impl FnOnce(Progress) -> F,
    ) -> Result<Result<T, E>, ConnectTimeout>
    where
        F: Future<Output = Result<T, E>> + Send + 'static,
    {
        let began = self.clock.monotonic();
        let progress = Progress::default();
        let limits = self.clone();
        let key = to.to_owned();
        let connecting = connect(progress.clone());
        let mut connecting =
            Box::pin(async move { connecting.await.inspect(|_| limits.learn(key, limits.clock.monotonic() - began)) });

        let mut limit = Duration::ZERO;
        let mut was_in_handshake = false;
        loop {
            // A TLS handshake that lasts through a whole extension gets no further one. Alertmanager gives a handshake
            // 10 s, and a new connection may take a better path.
            let is_in_handshake = matches!(*progress.lock(), Step::Handshake);
            let is_stuck = was_in_handshake && is_in_handshake;
            was_in_handshake = is_in_handshake;

            // An earlier connection may raise the limit while this one waits.
            if limit < self.limit(to) {
                limit = self.limit(to);
            } else if connecting::is_patient() && limit < CONNECT_PATIENT && !is_stuck {
                limit += CONNECT_FIRST;
            } else {
                break;
            }

            if let Ok(outcome) = timeout_at(began + limit, &mut connecting).await {
                return Ok(outcome);
            }
        }

        let step = progress.lock().clone();
        if let Ok(permit) = self.watchers.clone().try_acquire_owned() {
            tokio::spawn(async move { drop((timeout(WATCHED_FOR, connecting).await, permit)) });
        }

        let silent = match step {
            Step::Lookup => "from the name server".to_owned(),
            Step::Tcp(address) => format!("from {address}"),
            Step::Proxy => "from the proxy".to_owned(),
            Step::Handshake => "to the TLS handshake".to_owned(),
        };
        Err(ConnectTimeout {
            step,
            text: format!("not connected to {to} within {} s: no answer {silent}", limit.as_secs()),
        })
    }

    fn limit(&self, to: &str) -> Duration {
        let raised = self.raised.lock();
        let longest = raised.get(to).copied().max(configured_timeout());
        longest.unwrap_or_default().max(CONNECT_FIRST)
    }

    fn learn(&self, to: String, took: Duration) {
        let mut raised = self.raised.lock();
        if took * 2 <= CONNECT_FIRST {
            raised.remove(&to);
            return;
        }

        if raised.len() >= DESTINATIONS_MAX {
            raised.clear();
        }
        raised.insert(to, took * 2);
    }
}

/// A time limit that doubles each time that it expires, up to `DOUBLINGS_MAX` times.
#[derive(Debug, Default)]
pub(crate) struct DoublingTimeout(AtomicU32);

impl DoublingTimeout {
    pub fn limit(&self, first: Duration) -> Duration {
        first * (1 << self.0.load(Ordering::Relaxed).min(DOUBLINGS_MAX))
    }

    pub fn hit(&self) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn connect(limits: &ConnectLimits, to: &str, seconds: u64) -> Result<(), String> {
        let connecting = |_| async move {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            Ok::<(), ()>(())
        };
        limits.run(to, connecting).await.map(drop).map_err(|late| late.text)
    }

    #[tokio::test(start_paused = true)]
    async fn the_limit_grows_for_a_slow_destination_but_not_for_a_dead_one() {
        for seconds in [6, 31, 200] {
            let limits = ConnectLimits::new(Clock::system());
            let mut failures = 0;
            while connect(&limits, "slow", seconds).await.is_err() {
                failures += 1;
                assert!(failures <= seconds / 5, "{seconds}");
            }

            for _ in 0..10 {
                assert!(connect(&limits, "dead", 9999).await.unwrap_err().contains("within 5 s"));
            }

            connect(&limits, "slow", seconds).await.unwrap();
            connect(&limits, "slow", 0).await.unwrap();
            connect(&limits, "slow", seconds).await.unwrap_err();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_patient_request_gets_a_slow_connection_at_the_first_attempt() {
        let limits = ConnectLimits::new(Clock::system());
        let patient = connecting::Connecting::new(true, Arc::default());
        patient.watch(connect(&limits, "slow", 28)).await.unwrap();
        assert!(patient.watch(connect(&limits, "dead", 9999)).await.unwrap_err().contains("within 30 s"));

        let stuck = |progress: Progress| async move {
            *progress.lock() = Step::Handshake;
            std::future::pending::<Result<(), ()>>().await
        };
        assert!(patient.watch(limits.run("stuck", stuck)).await.unwrap_err().text.contains("within 10 s"));
    }

    #[tokio::test(start_paused = true)]
    async fn a_configured_timeout_counts_from_the_first_attempt_and_for_a_token() {
        let limits = ConnectLimits::new(Clock::system());
        let token = async { with_timeout(None, connect(&limits, "tokens", 20)).await };
        with_timeout(Some(Duration::from_secs(30)), token).await.unwrap();
    }
}
