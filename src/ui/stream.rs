//! Tells open pages that there is something new, so that they ask for it at once (`live`).
//!
//! What is sent is a word and no data: whoever listens then asks as everybody does, with a filter, a login and a zone of
//! its own. Whoever cannot listen (no place is left, or a proxy keeps words back) asks every few seconds instead, so
//! nothing depends on this. One task looks for all listeners, and lives as long as there are any.

use std::{
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use http::{HeaderName, HeaderValue, Response, StatusCode, header};
use parking_lot::{Mutex, MutexGuard};
use prometheus::IntCounter;
use tokio::{sync::mpsc, task::AbortHandle, time::sleep};

use super::{
    response::add_page_headers,
    snapshot::{Delivery, Snapshot, SnapshotCache},
};
use crate::{
    api::{Answer, Body},
    dispatch::Dispatcher,
    metrics::Metrics,
};

/// Pages that listen at once. A browser's page that is not in sight does not.
const LISTENERS_MAX: usize = 256;
/// Between two looks, and with very many alerts.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const CHECK_INTERVAL_LARGE: Duration = Duration::from_secs(5);
/// After so many looks without news a sign of life is sent.
const IDLE_CHECKS_MAX: u32 = 5;

/// The browser comes back so many milliseconds after the line was cut; what it has missed it asks for at once.
const HELLO: &[u8] = b"retry: 5000\ndata: news\n\n";
const KEEP_ALIVE: &[u8] = b"data: still\n\n";
const CHANGED: &[u8] = b"data: news\n\n";

/// See the module.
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
    /// The server ends.
    is_closed: bool,
}

impl Listeners {
    pub fn new(cache: SnapshotCache, dispatcher: Dispatcher, metrics: &Metrics) -> Self {
        let refused = metrics.limit_reached_total.with_label_values(&["live_pages"]);
        Listeners { streams: Arc::default(), cache, dispatcher, refused }
    }

    /// A line on which news is told as it happens.
    pub fn listen(&self) -> Answer {
        let Some(receiver) = self.add() else {
            self.refused.inc();
            // By this a browser knows that it is not to come back.
            let mut answer = Response::new(Body::empty());
            *answer.status_mut() = StatusCode::NO_CONTENT;
            return answer;
        };
        let mut answer = Response::new(Body::events(receiver));
        add_page_headers(answer.headers_mut());
        for (name, value) in [
            (header::CONTENT_TYPE, "text/event-stream"),
            // Some proxies gather an answer before they pass it on.
            (HeaderName::from_static("x-accel-buffering"), "no"),
        ] {
            answer.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        answer
    }

    /// `None`: there is no place.
    fn add(&self) -> Option<mpsc::Receiver<Bytes>> {
        let mut streams = self.streams();
        streams.all.retain(|stream| !stream.is_closed());
        if streams.is_closed || streams.all.len() >= LISTENERS_MAX {
            return None;
        }
        // Whoever has not read two words needs no third.
        let (stream, receiver) = mpsc::channel(2);
        let _ = stream.try_send(Bytes::from_static(HELLO));
        streams.all.push(stream);
        if streams.watcher.as_ref().is_none_or(AbortHandle::is_finished) {
            let watcher = tokio::spawn(watch(self.clone()));
            streams.watcher = Some(watcher.abort_handle());
        }
        Some(receiver)
    }

    /// False: nobody listens any more, and the watcher is forgotten.
    fn broadcast(&self, event: Option<&'static [u8]>) -> bool {
        let mut streams = self.streams();
        streams.all.retain(|stream| !stream.is_closed());
        if let Some(event) = event {
            streams.all.iter().for_each(|stream| drop(stream.try_send(Bytes::from_static(event))));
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
    // Whatever happens before the first look is news: nothing falls between a page and its line.
    let mut known = None;
    let mut idle_checks = 0;
    loop {
        sleep(if listeners.cache.is_large() { CHECK_INTERVAL_LARGE } else { CHECK_INTERVAL }).await;
        let now = Some(state_hash(&*listeners.cache.snapshot().await, &listeners.dispatcher));
        let event = if now != known {
            Some(CHANGED)
        } else if idle_checks + 1 >= IDLE_CHECKS_MAX {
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

/// The same as long as the same alerts are loud or quiet, and the same was told of them. In whatever order.
fn state_hash(snapshot: &Snapshot, dispatcher: &Dispatcher) -> u64 {
    let alerts = snapshot.alerts.iter().map(|alert| {
        let mut hasher = DefaultHasher::new();
        (alert.entry.fingerprint().0, alert.state().id(), alert.silenced_by.first().map(|id| id.as_str()))
            .hash(&mut hasher);
        hasher.finish()
    });
    let groups = snapshot.groups.iter().map(|group| {
        let mut hasher = DefaultHasher::new();
        (group.id.0, Delivery::of(dispatcher, &group.info, snapshot.now, &[]).kind).hash(&mut hasher);
        hasher.finish()
    });
    alerts.chain(groups).fold(0, u64::wrapping_add)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{api::testing::api, ui::testing::post_many};

    const CONFIG: &str = "{route: {receiver: x, group_by: [alertname]}, receivers: [{name: x}]}";

    #[tokio::test(start_paused = true)]
    async fn news_is_told_once_and_silence_now_and_then() {
        let api = api(CONFIG);
        let listeners = Listeners::new(SnapshotCache::new(&api), api.dispatcher.clone(), &api.metrics);
        let mut stream = listeners.add().unwrap();
        assert_eq!(stream.recv().await.unwrap(), HELLO);
        assert_eq!(stream.recv().await.unwrap(), CHANGED, "the first look");
        assert_eq!(stream.recv().await.unwrap(), KEEP_ALIVE, "nothing happens");
        post_many(&api, "a", 1).await;
        assert_eq!(stream.recv().await.unwrap(), CHANGED);
        post_many(&api, "a", 1).await;
        assert_eq!(stream.recv().await.unwrap(), KEEP_ALIVE, "a refresh is no news");
        // Whoever does not read keeps nobody from hearing.
        let _stalled = listeners.add().unwrap();
        for n in 2..6 {
            post_many(&api, "a", n).await;
            assert_eq!(stream.recv().await.unwrap(), CHANGED);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lines_are_counted_and_end_with_the_server() {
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
    async fn nobody_watches_for_nobody() {
        let api = api(CONFIG);
        let listeners = Listeners::new(SnapshotCache::new(&api), api.dispatcher.clone(), &api.metrics);
        drop(listeners.add());
        sleep(CHECK_INTERVAL * 2).await;
        assert!(listeners.streams().watcher.is_none());
        assert_eq!(listeners.add().unwrap().recv().await.unwrap(), HELLO);
        assert!(listeners.streams().watcher.is_some());
    }
}
