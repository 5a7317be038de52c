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
use tokio::{sync::mpsc, task::AbortHandle, time::sleep};

use super::{
    Ui,
    alerts_view::{Fate, KEPT_FROM, Scene, Stage},
};
use crate::api::{Answer, Api, Body};

/// Pages that listen at once. A browser's page that is not in sight does not.
const LISTENERS_MAX: usize = 256;
/// Between two looks, and with very many alerts.
const LOOK: Duration = Duration::from_secs(1);
const LOOK_LARGE: Duration = Duration::from_secs(5);
/// After so many looks without news a sign of life is sent.
const SILENT_LOOKS: u32 = 5;

/// The browser comes back so many milliseconds after the line was cut; what it has missed it asks for at once.
const HELLO: &[u8] = b"retry: 5000\ndata: news\n\n";
const STILL: &[u8] = b"data: still\n\n";
const NEWS: &[u8] = b"data: news\n\n";

/// See the module.
#[derive(Clone, Default)]
pub struct Listeners(Arc<Mutex<Lines>>);

#[derive(Default)]
struct Lines {
    all: Vec<mpsc::Sender<Bytes>>,
    watcher: Option<AbortHandle>,
    /// The server ends.
    is_over: bool,
}

impl Listeners {
    /// `None`: there is no place.
    fn add(&self, api: &Arc<Api>, stage: &Stage) -> Option<mpsc::Receiver<Bytes>> {
        let mut lines = self.lines();
        lines.all.retain(|line| !line.is_closed());
        if lines.is_over || lines.all.len() >= LISTENERS_MAX {
            return None;
        }
        // Whoever has not read two words needs no third.
        let (line, receiver) = mpsc::channel(2);
        let _ = line.try_send(Bytes::from_static(HELLO));
        lines.all.push(line);
        if lines.watcher.as_ref().is_none_or(AbortHandle::is_finished) {
            let watcher = tokio::spawn(watch(self.clone(), Arc::clone(api), stage.clone()));
            lines.watcher = Some(watcher.abort_handle());
        }
        Some(receiver)
    }

    /// False: nobody listens any more, and the watcher is forgotten.
    fn tell(&self, word: Option<&'static [u8]>) -> bool {
        let mut lines = self.lines();
        lines.all.retain(|line| !line.is_closed());
        if let Some(word) = word {
            lines.all.iter().for_each(|line| drop(line.try_send(Bytes::from_static(word))));
        }
        if lines.all.is_empty() {
            lines.watcher = None;
        }
        !lines.all.is_empty()
    }

    fn end(&self) {
        let mut lines = self.lines();
        lines.is_over = true;
        lines.all.clear();
        if let Some(watcher) = lines.watcher.take() {
            watcher.abort();
        }
    }

    fn lines(&self) -> MutexGuard<'_, Lines> {
        self.0.lock()
    }
}

async fn watch(listeners: Listeners, api: Arc<Api>, stage: Stage) {
    // Whatever happens before the first look is news: nothing falls between a page and its line.
    let mut known = None;
    let mut silent = 0;
    loop {
        sleep(if api.alerts.len() < KEPT_FROM { LOOK } else { LOOK_LARGE }).await;
        let now = Some(mark(&*stage.scene(&api).await, &api));
        let word = if now != known {
            Some(NEWS)
        } else if silent + 1 >= SILENT_LOOKS {
            Some(STILL)
        } else {
            None
        };
        known = now;
        silent = if word.is_some() { 0 } else { silent + 1 };
        if !listeners.tell(word) {
            return;
        }
    }
}

/// The same as long as the same alerts are loud or quiet, and the same was told of them. In whatever order.
fn mark(scene: &Scene, api: &Api) -> u64 {
    let alerts = scene.alerts.iter().map(|seen| {
        let mut hasher = DefaultHasher::new();
        (seen.entry.fingerprint().0, seen.quiet().id(), seen.silenced_by.first().map(|id| id.as_str()))
            .hash(&mut hasher);
        hasher.finish()
    });
    let groups = scene.groups.iter().map(|group| {
        let mut hasher = DefaultHasher::new();
        (group.id.0, Fate::of(&api.dispatcher, &group.look, scene.now, &[]).kind).hash(&mut hasher);
        hasher.finish()
    });
    alerts.chain(groups).fold(0, u64::wrapping_add)
}

impl Ui {
    /// A line on which news is told as it happens.
    pub(super) fn listen(&self) -> Answer {
        let Some(receiver) = self.listeners.add(&self.api, &self.stage) else {
            self.api.metrics.limit_reached_total.with_label_values(&["live_pages"]).inc();
            // By this a browser knows that it is not to come back.
            let mut answer = Response::new(Body::empty());
            *answer.status_mut() = StatusCode::NO_CONTENT;
            return answer;
        };
        let mut answer = Response::new(Body::events(receiver));
        super::guard(answer.headers_mut());
        for (name, value) in [
            (header::CONTENT_TYPE, "text/event-stream"),
            // Some proxies gather an answer before they pass it on.
            (HeaderName::from_static("x-accel-buffering"), "no"),
        ] {
            answer.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        answer
    }

    /// Ends all lines: the server is about to end, and waits for what is under way.
    pub fn hang_up(&self) {
        self.listeners.end();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{api::testing::api, ui::testing::post_many};

    const CONFIG: &str = "{route: {receiver: x, group_by: [alertname]}, receivers: [{name: x}]}";

    #[tokio::test(start_paused = true)]
    async fn news_is_told_once_and_silence_now_and_then() {
        let (api, listeners, stage) = (api(CONFIG), Listeners::default(), Stage::default());
        let mut line = listeners.add(&api, &stage).unwrap();
        assert_eq!(line.recv().await.unwrap(), HELLO);
        assert_eq!(line.recv().await.unwrap(), NEWS, "the first look");
        assert_eq!(line.recv().await.unwrap(), STILL, "nothing happens");
        post_many(&api, "a", 1).await;
        assert_eq!(line.recv().await.unwrap(), NEWS);
        post_many(&api, "a", 1).await;
        assert_eq!(line.recv().await.unwrap(), STILL, "a refresh is no news");
        // Whoever does not read keeps nobody from hearing.
        let _deaf = listeners.add(&api, &stage).unwrap();
        for n in 2..6 {
            post_many(&api, "a", n).await;
            assert_eq!(line.recv().await.unwrap(), NEWS);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn lines_are_counted_and_end_with_the_server() {
        let (api, listeners, stage) = (api(CONFIG), Listeners::default(), Stage::default());
        let mut all: Vec<_> = (0..LISTENERS_MAX).map(|_| listeners.add(&api, &stage).unwrap()).collect();
        assert!(listeners.add(&api, &stage).is_none());
        all.pop();
        assert!(listeners.add(&api, &stage).is_some(), "a place is free");
        all.truncate(1);
        listeners.end();
        assert_eq!(all[0].recv().await.unwrap(), HELLO);
        assert_eq!(all[0].recv().await, None);
        assert!(listeners.add(&api, &stage).is_none(), "the server waits for nobody new");
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_watches_for_nobody() {
        let (api, listeners, stage) = (api(CONFIG), Listeners::default(), Stage::default());
        drop(listeners.add(&api, &stage));
        sleep(LOOK * 2).await;
        assert!(listeners.lines().watcher.is_none());
        assert_eq!(listeners.add(&api, &stage).unwrap().recv().await.unwrap(), HELLO);
        assert!(listeners.lines().watcher.is_some());
    }
}
