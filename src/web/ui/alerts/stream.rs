//! Server-sent events that make open pages request an update (`live`).
//!
//! Events carry no data, because each page has its own filter, login and time zone. A page that gets no events (too
//! many listeners, or a buffering proxy) polls instead. One task checks for changes while there are listeners.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    mem::discriminant,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderName, HeaderValue, Response, StatusCode, header};
use parking_lot::{Mutex, MutexGuard};
use prometheus::IntCounter;
use tokio::{sync::mpsc, task::AbortHandle, time::sleep};

use crate::{
    base::metrics::Metrics,
    pipeline::dispatch::Dispatcher,
    web::{
        api::{Answer, Body},
        ui::{
            response::add_page_headers,
            snapshot::{Delivery, DeliveryState, Snapshot, SnapshotCache},
        },
    },
};

/// The maximum number of concurrent streams. Hidden browser tabs close their streams, except in wall-screen mode.
const LISTENERS_MAX: usize = 256;
/// How often the server checks whether alerts or deliveries have changed, in order to tell open pages. With many
/// alerts, [`CHECK_INTERVAL_LARGE`] applies instead.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const CHECK_INTERVAL_LARGE: Duration = Duration::from_secs(5);
/// How often the dispatcher's change counter is read. A new or resolved alert changes the counter, and open pages are
/// then told before the next regular check for changes.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The minimum pause after an early check for page updates, before the next early one. A check is early if a changed
/// alert triggers it ahead of the regular interval. The pause grows with the number of alerts, to bound CPU time.
const EARLY_GAP_MIN: Duration = Duration::from_millis(500);
const EARLY_GAP_PER_ALERT: Duration = Duration::from_micros(25);
/// Up to this number of alerts, a changed annotation or link makes open pages update. With more, some annotation
/// changes all the time, so pages get new ones only when they poll.
const TEXTS_WATCHED_MAX: usize = 2_000;
/// The event streams get a keep-alive after this many consecutive checks have found no change. With many alerts, they
/// get one after every such check.
const IDLE_CHECKS_MAX: u32 = 5;

/// The first event of a stream. It sets the reconnection delay in milliseconds, and makes the page fetch what it has
/// missed.
const HELLO: &[u8] = b"retry: 5000\ndata: news\n\n";
const KEEP_ALIVE: &[u8] = b"data: still\n\n";
const CHANGED: &[u8] = b"data: news\n\n";

/// The open event streams.
#[derive(Clone)]
pub struct Listeners {
    streams: Arc<Mutex<Streams>>,
    cache: SnapshotCache,
    dispatcher: Dispatcher,
    refused: IntCounter,
}

#[derive(Default)]
struct Streams {
    all: Vec<mpsc::Sender<Bytes>>,
    watcher: Option<AbortHandle>,
    /// Whether the server is shutting down, so that no stream is accepted any more.
    is_closed: bool,
}

impl Listeners {
    pub fn new(cache: SnapshotCache, dispatcher: Dispatcher, metrics: &Metrics) -> Self {
        let refused = metrics.limit_reached_total.with_label_values(&["live_pages"]);
        Listeners { streams: Arc::default(), cache, dispatcher, refused }
    }

    /// Opens an event stream.
    pub fn listen(&self) -> Answer {
        let Some(receiver) = self.add() else {
            self.refused.inc();
            // Status 204 stops the browser from reconnecting.
            let mut answer = Response::new(Body::empty());
            *answer.status_mut() = StatusCode::NO_CONTENT;
            return answer;
        };

        let mut answer = Response::new(Body::events(receiver));
        add_page_headers(answer.headers_mut());
        for (name, value) in [
            (header::CONTENT_TYPE, "text/event-stream"),
            // Turns off buffering in proxies.
            (HeaderName::from_static("x-accel-buffering"), "no"),
        ] {
            answer.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        answer
    }

    /// Registers a new stream, and starts the watcher task if needed. Returns `None` at [`LISTENERS_MAX`] and during
    /// shutdown.
    fn add(&self) -> Option<mpsc::Receiver<Bytes>> {
        let mut streams = self.streams();
        streams.all.retain(|stream| !stream.is_closed());
        if streams.is_closed || streams.all.len() >= LISTENERS_MAX {
            return None;
        }

        // Further events are dropped for a client that does not read.
        let (stream, receiver) = mpsc::channel(2);
        let _ = stream.try_send(Bytes::from_static(HELLO));
        streams.all.push(stream);

        if streams.watcher.as_ref().is_none_or(AbortHandle::is_finished) {
            let watcher = tokio::spawn(watch(self.clone()));
            streams.watcher = Some(watcher.abort_handle());
        }
        Some(receiver)
    }

    /// Drops the closed streams, and sends `event`, if given, to the others. Returns false if no stream is left, which
    /// tells the task that watches for changes to stop.
    fn broadcast(&self, event: Option<&'static [u8]>) -> bool {
        let mut streams = self.streams();
        streams.all.retain(|stream| !stream.is_closed());
        if let Some(event) = event {
            for stream in &streams.all {
                let _ = stream.try_send(Bytes::from_static(event));
            }
        }

        if streams.all.is_empty() {
            streams.watcher = None;
        }
        !streams.all.is_empty()
    }

    pub fn close(&self) {
        let mut streams = self.streams();
        streams.is_closed = true;
        streams.all.clear();

        if let Some(watcher) = streams.watcher.take() {
            watcher.abort();
        }
    }

    fn streams(&self) -> MutexGuard<'_, Streams> {
        self.streams.lock()
    }
}

async fn watch(listeners: Listeners) {
    // The first check always reports a change, to cover the time between loading a page and opening its stream.
    let mut known = None;
    let mut idle_checks = 0;
    let mut change_count = None;
    let mut gap = Duration::ZERO;

    loop {
        let is_early = wait_for_check(&listeners, change_count, gap).await;
        change_count = Some(listeners.dispatcher.change_count());
        let snapshot = listeners.cache.fresh_snapshot().await;
        let alerts = u32::try_from(snapshot.alerts.len()).unwrap_or(u32::MAX);
        gap = if is_early { EARLY_GAP_MIN.max(EARLY_GAP_PER_ALERT * alerts) } else { Duration::ZERO };

        let now = Some(state_hash(&snapshot, &listeners.dispatcher));
        let event = if now != known {
            Some(CHANGED)
        } else if idle_checks + 1 >= IDLE_CHECKS_MAX || listeners.cache.is_large() {
            Some(KEEP_ALIVE)
        } else {
            None
        };

        known = now;
        idle_checks = if event.is_some() { 0 } else { idle_checks + 1 };
        if !listeners.broadcast(event) {
            return;
        }
    }
}

/// Sleeps until the next check for page updates, normally for the regular interval. If the dispatcher's change counter
/// moves away from `change_count`, the sleep ends early, but not before `gap`. Returns whether it has moved.
async fn wait_for_check(listeners: &Listeners, change_count: Option<u64>, gap: Duration) -> bool {
    let interval = if listeners.cache.is_large() { CHECK_INTERVAL_LARGE } else { CHECK_INTERVAL };
    let mut waited = Duration::ZERO;
    loop {
        sleep(POLL_INTERVAL).await;
        waited += POLL_INTERVAL;

        let has_changed = Some(listeners.dispatcher.change_count()) != change_count;
        if waited >= interval || (has_changed && waited >= gap) {
            return has_changed;
        }
    }
}

/// An order-independent hash of the states of all alerts and deliveries, and of the silences that mute alerts.
fn state_hash(snapshot: &Snapshot, dispatcher: &Dispatcher) -> u64 {
    let alerts = snapshot.alerts.iter().map(|alert| {
        let mut hasher = DefaultHasher::new();
        (alert.entry.fingerprint().0, alert.starts_at, alert.state().id(), &alert.silenced_by).hash(&mut hasher);
        (alert.inhibited_by, alert.unconfirmed_until.is_some()).hash(&mut hasher);
        if snapshot.alerts.len() <= TEXTS_WATCHED_MAX {
            let content = alert.entry.lock();
            content.generator_url.hash(&mut hasher);
            content.annotations.iter().for_each(|pair| pair.hash(&mut hasher));
        }
        hasher.finish()
    });

    let groups = snapshot.groups.iter().map(|group| {
        let mut hasher = DefaultHasher::new();
        let state = Delivery::of(dispatcher, group, snapshot.now, &[]).kind;
        (group.id.0, discriminant(&state)).hash(&mut hasher);

        // The times of a failure are converted from the monotonic clock, and differ slightly each time.
        match state {
            DeliveryState::Notified { at, .. } => at.hash(&mut hasher),
            DeliveryState::Failing { tries, .. } => tries.hash(&mut hasher),
            _ => {}
        }
        hasher.finish()
    });

    let silences = snapshot.silences.values().map(|silence| {
        let mut hasher = DefaultHasher::new();
        (&silence.id, silence.updated_at).hash(&mut hasher);
        hasher.finish()
    });

    alerts.chain(groups).chain(silences).fold(snapshot.failing.len() as u64, u64::wrapping_add)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::web::{api::testing::api, ui::testing::post_many};

    const CONFIG: &str = "{route: {receiver: x, group_by: [alertname]}, receivers: [{name: x}]}";

    #[tokio::test(start_paused = true)]
    async fn a_change_is_announced_once_and_idle_streams_get_keep_alives() {
        let api = api(CONFIG);
        let listeners = Listeners::new(SnapshotCache::new(&api), api.dispatcher.clone(), &api.metrics);
        let mut stream = listeners.add().unwrap();

        assert_eq!(stream.recv().await.unwrap(), HELLO);
        assert_eq!(stream.recv().await.unwrap(), CHANGED, "the first check");
        assert_eq!(stream.recv().await.unwrap(), KEEP_ALIVE, "nothing happens");

        post_many(&api, "a", 1).await;
        assert_eq!(stream.recv().await.unwrap(), CHANGED);
        post_many(&api, "a", 1).await;
        assert_eq!(stream.recv().await.unwrap(), KEEP_ALIVE, "a refresh is not a change");

        // A client that does not read does not block the others.
        let _stalled = listeners.add().unwrap();
        for n in 2..6 {
            post_many(&api, "a", n).await;
            assert_eq!(stream.recv().await.unwrap(), CHANGED);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_more_among_many_alerts_is_announced_within_half_a_second() {
        let api = api(CONFIG);
        post_many(&api, "a", 5_000).await;
        let cache = SnapshotCache::new(&api);
        let mut stream = Listeners::new(cache.clone(), api.dispatcher.clone(), &api.metrics).add().unwrap();
        assert_eq!([stream.recv().await.unwrap(), stream.recv().await.unwrap()], [HELLO, CHANGED]);

        let posted_at = api.clock.monotonic();
        post_many(&api, "b", 1).await;
        assert_eq!(stream.recv().await.unwrap(), CHANGED);
        assert!((500..520).contains(&(api.clock.monotonic() - posted_at).as_millis()));
        assert!(cache.is_large());
        assert_eq!(cache.snapshot().await.alerts.len(), 5_001);
    }

    #[tokio::test(start_paused = true)]
    async fn streams_are_limited_and_closed_at_shutdown() {
        let api = api(CONFIG);
        let listeners = Listeners::new(SnapshotCache::new(&api), api.dispatcher.clone(), &api.metrics);
        let mut all: Vec<_> = (0..LISTENERS_MAX).map(|_| listeners.add().unwrap()).collect();
        assert!(listeners.add().is_none());

        all.pop();
        assert!(listeners.add().is_some(), "a place is free");

        all.truncate(1);
        listeners.close();
        assert_eq!(all[0].recv().await.unwrap(), HELLO);
        assert_eq!(all[0].recv().await, None);
        assert!(listeners.add().is_none(), "the server waits for nobody new");
    }

    #[tokio::test(start_paused = true)]
    async fn the_watcher_stops_without_listeners() {
        let api = api(CONFIG);
        let listeners = Listeners::new(SnapshotCache::new(&api), api.dispatcher.clone(), &api.metrics);
        drop(listeners.add());
        sleep(CHECK_INTERVAL * 2).await;
        assert!(listeners.streams().watcher.is_none());
        assert_eq!(listeners.add().unwrap().recv().await.unwrap(), HELLO);
        assert!(listeners.streams().watcher.is_some());
    }
}
