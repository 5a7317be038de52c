//! One attempt after the other to tell one integration what a group owes it.
//!
//! An attempt is a task of its own, begun only within the limits of `notify::lanes`. It takes the newest
//! content, decides, asks, sends, and writes down what was told; then the bookkeeping says whether it is
//! finished or comes again. Between attempts a delivery is no task, just an entry in the queue.

use std::{panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use tokio::{
    sync::Notify,
    time::{Instant, timeout, timeout_at},
};

use super::{
    Engine,
    content::{Batch, Content},
    core::Request,
    decision_records::Story,
    group::Group,
    plan::{Ready, RouteInfo},
    spans,
    views::HeldEnds,
};
use crate::{
    clock::Time,
    nflog::{AlertHash, LogEntry, LogKey, Note, Tell, Told, Word},
    notify::{
        FailureReason, NotifyError, Progress, Receipt,
        decide::{Decision, Situation, decide},
        peer::{End, Others, Question},
        retry::{self, Episode, Failures},
    },
    trace::{self, Span},
};

/// Rounds of asking in one attempt; whoever has asked in vain so often makes a pause.
const ASKED_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_secs(1);

/// An attempt that may start.
pub(super) struct Attempt {
    group: Arc<Group>,
    route: Arc<RouteInfo>,
    ready: Arc<Ready>,
    key: LogKey,
    /// Taken this instant; an attempt that had to wait takes its content when it starts.
    content: Option<Content>,
    /// Open as long as this is under way.
    flush: Span,
}

/// How an attempt ended.
pub(super) enum Outcome {
    Told,
    /// Nothing was owed any more.
    Settled,
    /// Not before then.
    Wait(Instant),
    Failed {
        error: NotifyError,
        began: Instant,
        cut_off: Option<CutOff>,
    },
    /// The program ends.
    Abandoned,
}

/// Why an attempt was not waited for any longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CutOff {
    AtLimit,
    /// There was news that it did not have.
    ForNews,
}

impl Outcome {
    /// For the decision log.
    pub(super) fn tell(&self, story: &mut Story) {
        match self {
            Outcome::Told => story.is_told(),
            Outcome::Settled => story.is_settled(),
            Outcome::Wait(until) => story.sleeps(*until),
            Outcome::Failed { error, .. } => story.fails(error),
            Outcome::Abandoned => story.is_stopped(),
        }
    }
}

impl Attempt {
    pub fn new(
        group: Arc<Group>,
        route: Arc<RouteInfo>,
        ready: Arc<Ready>,
        key: LogKey,
        content: Option<Content>,
    ) -> Self {
        Attempt { group, route, ready, key, content, flush: Span::default() }
    }

    /// Begun by this flush.
    pub fn within(self, flush: Span) -> Self {
        Attempt { flush, ..self }
    }
}

impl Engine {
    pub(super) fn spawn(self: &Arc<Self>, attempt: Attempt) {
        let Some(runtime) = self.runtime.get() else { return };
        let engine = self.clone();
        runtime.spawn(async move {
            let Attempt { group, route, ready, key, content, flush } = attempt;
            let span = engine.attempt_span(&ready, &key);
            let mut abandoned = engine.abandon.subscribe();
            let mut story = Story::default();
            let work = span.enter(engine.attempt(&group, &route, &ready, &key, content, &mut story));
            let outcome = tokio::select! {
                // An answer that is there counts, also in the last moment.
                biased;
                outcome = AssertUnwindSafe(work).catch_unwind() => outcome.unwrap_or_else(|_| panicked(&engine)),
                _ = abandoned.wait_for(|abandon| *abandon) => Outcome::Abandoned,
            };
            outcome.trace(&span, &flush);
            engine.finish(&group, &route, &ready, &key, outcome, story);
            drop((span, flush));
            engine.start_waiting();
        });
    }

    async fn attempt(
        self: &Arc<Self>,
        group: &Arc<Group>,
        route: &Arc<RouteInfo>,
        ready: &Arc<Ready>,
        key: &LogKey,
        content: Option<Content>,
        story: &mut Story,
    ) -> Outcome {
        // What was taken before a wait is old.
        let content = if self.peer.settle().await { None } else { content };
        let Some(mut content) = content.or_else(|| self.fresh_content(group, ready, key)) else {
            return Outcome::Settled;
        };
        let (since, retry_at) = {
            let core = self.core();
            let Some(delivery) = core.deliveries.get(key) else { return Outcome::Settled };
            (delivery.since, delivery.failures.retry_at)
        };
        let (mut asked, mut rounds) = (false, 0);
        loop {
            let others = self.peer.others(key, content.tells(), retry_at.unwrap_or(since));
            let owed = content.reason.is_some();
            let now = self.clock.monotonic();
            match decide(&Situation { now, owed, tick: since, retry_at, others, asked }) {
                Decision::Skip => {
                    if let Some(until) = content.ends_wait_until {
                        story.waits(until, None, &Others { claim_until: Some(until), ..others });
                        return Outcome::Wait(until);
                    }
                    story.settles(&content);
                    if let Some(until) = content.doubted_until {
                        self.doubt(until, story);
                    }
                    return Outcome::Settled;
                }
                Decision::Wait(until) => {
                    self.note_due(key, &content);
                    story.waits(until, retry_at, &others);
                    return Outcome::Wait(until);
                }
                Decision::Send if self.peer.begin(key, content.tells()) => {
                    return self.send(route, ready, key, content, story).await;
                }
                // Somebody goes first after all; what stands in the way now tells for how long.
                Decision::Send if rounds < ASKED_MAX => {
                    self.peer.end(key, End::SteppedBack);
                    asked = false;
                }
                Decision::Send => {
                    self.note_due(key, &content);
                    story.steps_back();
                    return Outcome::Wait(now + PAUSE);
                }
                Decision::Ask => {
                    (asked, rounds) = (true, rounds + 1);
                    let asking = self.peer.ask(|| self.question(group, route, key, &content));
                    let answers = self.asking_span().enter(asking).await;
                    if !self.peer.is_alone() {
                        // Whatever came in meanwhile, by answers or otherwise, counts.
                        match self.content_now(group, ready, key, answers.hold) {
                            Some(newer) => content = newer,
                            None => return Outcome::Settled,
                        }
                    }
                }
            }
        }
    }

    /// Says once why ends are not notified, and what to do about it.
    fn doubt(&self, until: Time, story: &mut Story) {
        let peers = self.peer.out_of_sight();
        if peers.is_empty() {
            return;
        }
        story.doubts(until);
        let mut known = self.held_ends.lock();
        let is_news = known.as_ref().is_none_or(|known| known.peers != peers || known.until < self.clock.now());
        if is_news {
            tracing::warn!(component = "dispatcher", peers = %peers.join(", "), until = %until,
                "alerts that ran out are not notified as resolved yet, since these nodes are out of sight and may know \
                 better; if they are gone for good: stop this node, remove carillon.peers from its --storage.path, and \
                 start it without them in --cluster.peer");
        }
        *known = Some(HeldEnds { until, peers });
    }

    fn question(&self, group: &Group, route: &RouteInfo, key: &LogKey, content: &Content) -> Question {
        Question {
            key: key.clone(),
            route: route.index.0 as usize,
            group: group.fingerprint,
            seen: content.seen.clone(),
            alerts: group.lock().marks(self.clock.now()),
            limit: self.attempt_limit(key),
        }
    }

    fn fresh_content(&self, group: &Arc<Group>, ready: &Ready, key: &LogKey) -> Option<Content> {
        self.content_now(group, ready, key, Duration::ZERO)
    }

    fn content_now(&self, group: &Arc<Group>, ready: &Ready, key: &LogKey, hold: Duration) -> Option<Content> {
        let mut batch = Batch::fresh(group, &self.silences, self.clock.now(), hold)?;
        let seen = self.nflog.peek(key);
        if let Some(delivery) = self.core().deliveries.get(key) {
            batch.note_due(&delivery.due, seen.as_deref().map_or(0, |entry| entry.tells));
        }
        let wait = self.peer.ends_wait_until(key);
        let left_out = if wait.is_some() { batch.leave_out_ends() } else { Vec::new() };
        let wait = wait.filter(|_| !left_out.is_empty());
        if let Some(delivery) = self.core().deliveries.get_mut(key) {
            delivery.holds_ends = wait.is_some();
        }
        // They wait for long: a restart must not forget them.
        self.note_ends(key, seen.as_deref(), &left_out);
        self.note_missed_in_log(key, left_out.into_iter().filter(|fact| fact.was_due).map(|fact| fact.hash));
        let mut content = batch.content(ready, seen, self);
        content.ends_wait_until = wait;
        Some(content)
    }

    /// This node stands back, or has failed: the receiver is to hear of what fires now also if it ends meanwhile.
    fn note_due(&self, key: &LogKey, content: &Content) {
        if let Some(delivery) = self.core().deliveries.get_mut(key) {
            delivery.due.add((content.notification.now, content.tells()), content.firing(), content.over());
        }
    }

    /// The same for the time after a restart, and for the other nodes.
    fn note_missed(&self, key: &LogKey, content: &Content) {
        self.note_due(key, content);
        self.note_missed_in_log(key, content.firing());
    }

    /// Writes down that the receiver is to hear of these, unless it knows that they fire, or the log has it already.
    fn note_missed_in_log(&self, key: &LogKey, alerts: impl Iterator<Item = AlertHash>) {
        let mut alerts = alerts.peekable();
        if alerts.peek().is_none() {
            return;
        }
        let (entry, missed) = (self.nflog.peek(key), Note::Missed(self.clock.now()));
        let is_unknown = |hash: &AlertHash| {
            let told = entry.as_deref().and_then(|entry| entry.told(*hash));
            let is_noted = |told: &Told| told.missed.is_some() && told.missed >= told.last_said();
            told.is_none_or(|told| !matches!(told.last_word(), Word::Fired(_)) && !is_noted(told))
        };
        let missed: Vec<(AlertHash, Note)> = alerts.filter(is_unknown).map(|alert| (alert, missed)).collect();
        if !missed.is_empty() {
            self.nflog.note(key, &missed);
        }
    }

    /// How long the next attempt may take.
    fn attempt_limit(&self, key: &LogKey) -> Duration {
        let own = self.core().deliveries.get(key).map(|delivery| delivery.failures.attempt_limit);
        own.max(self.peer.limit(key)).unwrap_or_else(|| Failures::default().attempt_limit)
    }

    async fn send(
        &self,
        route: &RouteInfo,
        ready: &Ready,
        key: &LogKey,
        content: Content,
        story: &mut Story,
    ) -> Outcome {
        let Some(cut) = self.begin_attempt(route, ready, key, content.notification.now) else {
            return Outcome::Settled;
        };
        let mut limit = self.attempt_limit(key);
        if !content.notification.route_labels.is_empty() {
            self.show_route_labels(key, &content);
        }
        let (sent, began) = (self.clock.now(), self.clock.monotonic());
        story.sends(&content, sent, began);
        if content.unspoken {
            story.is_logged(&self.write_down(key, &content.tell(sent, sent, None, route)));
            return Outcome::Told;
        }
        ready.counters.requests.inc();
        let event = self.notification_event(route, ready, key, &content);
        let span = self.telling_span(ready, &content);
        let work = span.enter(ready.integration.notifier.notify(&content.notification));
        let mut abandoned = self.abandon.subscribe();
        let answer = {
            let mut answer = pin!(async {
                tokio::select! {
                    biased;
                    answer = work => Some(answer),
                    () = cut.notified() => None,
                    _ = abandoned.wait_for(|abandon| *abandon) => None,
                }
            });
            let mut in_time = timeout(limit, &mut answer).await;
            if in_time.is_err() && limit < retry::ATTEMPT_LIMIT_MAX && content.notification.handed_over.is_set() {
                limit = retry::ATTEMPT_LIMIT_MAX;
                self.peer.extend(key, limit);
                in_time = timeout_at(began + limit, answer).await;
            }
            in_time.ok().flatten()
        };
        let took = self.clock.monotonic().saturating_duration_since(began);
        let waited = took.min(limit);
        spans::answered(span, answer.as_ref(), waited);
        ready.counters.latency.observe(took.as_secs_f64());
        match &answer {
            Some(Ok(_)) => {}
            Some(Err(error)) if error.progress != Progress::Ambiguous => self.note_missed(key, &content),
            _ => {
                self.note_missed(key, &content);
                // The receiver may have heard of them: what fires after them is news.
                let ends = content.ends();
                if !ends.is_empty() {
                    self.nflog.note(key, &ends);
                }
            }
        }
        match answer {
            Some(Ok(receipt)) => {
                story.has_faults(&content.notification.faults);
                story.is_logged(&self.note_success(route, ready, key, content, sent, receipt));
                if let Some(event) = event {
                    self.events.record(|| event);
                }
                Outcome::Told
            }
            Some(Err(error)) => {
                ready.counters.requests_failed.inc();
                Outcome::Failed { error, began, cut_off: None }
            }
            None if *self.abandon.borrow() => Outcome::Abandoned,
            None => {
                ready.counters.requests_failed.inc();
                let how = if waited < limit { CutOff::ForNews } else { CutOff::AtLimit };
                Outcome::Failed { error: retry::cut_off(waited), began, cut_off: Some(how) }
            }
        }
    }

    /// Counts the attempt, and the notification if this is its first one. Returns what may cut it off; `None`: there is no
    /// such delivery.
    fn begin_attempt(&self, route: &RouteInfo, ready: &Ready, key: &LogKey, content_of: Time) -> Option<Arc<Notify>> {
        let now = self.clock.monotonic();
        let mut core = self.core();
        let delivery = core.deliveries.get_mut(key)?;
        if let Some(over) = delivery.episode.take_if(|episode| episode.is_over(now))
            && !over.is_counted
        {
            ready.counters.count_failure(over.failure());
        }
        let episode = delivery.episode.get_or_insert_with(|| {
            ready.counters.notifications.inc();
            Episode::begin(now, route.route.group_interval)
        });
        episode.attempts += 1;
        let cut = Arc::new(Notify::new());
        delivery.request = Some(Request { began: now, content_of, cut: cut.clone() });
        Some(cut)
    }

    fn show_route_labels(&self, key: &LogKey, content: &Content) {
        let group = self.core().deliveries.get(key).map(|delivery| delivery.group.clone());
        if let Some(group) = group {
            group.lock().route_labels = content.notification.route_labels.clone();
        }
    }

    fn note_success(
        &self,
        route: &RouteInfo,
        ready: &Ready,
        key: &LogKey,
        content: Content,
        sent: Time,
        receipt: Receipt,
    ) -> Arc<LogEntry> {
        let done = self.clock.now();
        let entry = self.write_down(key, &content.tell(sent, done, receipt.memory, route));
        let attempts = self.core().deliveries.get(key).and_then(|d| d.episode.as_ref().map(|e| e.attempts));
        let attempts = attempts.unwrap_or(1);
        if attempts > 1 {
            tracing::info!(
                component = "dispatcher",
                receiver = &*ready.lane.receiver,
                integration = ready.name(),
                aggrGroup = &*key.group_key,
                attempts,
                "Notify success"
            );
        } else {
            tracing::debug!(
                component = "dispatcher",
                receiver = &*ready.lane.receiver,
                integration = ready.name(),
                aggrGroup = &*key.group_key,
                attempts,
                "Notify success"
            );
        }
        entry
    }

    fn write_down(&self, key: &LogKey, tell: &Tell) -> Arc<LogEntry> {
        // Visible at once. Nothing waits for the disk: a crash before it is written may tell twice, waiting could
        // tell twice as well.
        let _span = trace::child("notify.SetNotifiesStage.Exec");
        let (entry, durable) = self.nflog.record(key, tell);
        drop(durable);
        entry
    }
}

fn panicked(engine: &Engine) -> Outcome {
    let error = NotifyError {
        message: "the integration broke down (a fault of the program)".to_owned(),
        retry: false,
        reason: FailureReason::Other,
        progress: Progress::Ambiguous,
        retry_after: None,
        counts_at_once: false,
    };
    Outcome::Failed { error, began: engine.clock.monotonic(), cut_off: None }
}
