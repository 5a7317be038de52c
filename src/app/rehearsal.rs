//! Rehearses a configuration in virtual time: scripted alerts and silences go in, and notifications come out.
//!
//! A rehearsal runs the server's own [`Node`] without a cluster, on an in-memory disk, with receivers that accept
//! everything. Its runtime has no I/O driver, so nothing can be sent.

use std::{
    collections::HashMap,
    ops::ControlFlow,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{self, RecvTimeoutError, SyncSender},
    },
    time::Duration,
};

use chrono::TimeDelta;

use super::{Machine, Node, StartError};
use crate::{
    alert::{
        Alert, Entry, Labels, Posted, Zones,
        matcher::{Matcher, ParseMode},
    },
    base::{
        clock::{Clock, Time},
        storage::MemoryDisk,
    },
    config::{Config, Loaded, server_flags::Options},
    history::decision_log::Decision,
    integrations::{IntegrationConfig, Notification, Notifier, NotifyFuture, Receipt},
    pipeline::inhibit::Inhibitor,
    state::silence::{ACK_PREFIX, Draft, MatcherText, Schedule, SilenceId, User},
};

pub const EXTERNAL_URL: &str = "http://alertmanager.example.org";
const GENERATOR_URL: &str = "http://prometheus.example.org/graph";
/// In a rehearsal (a simulated run of a configuration), silences are changed this long before their scripted time. They
/// thus precede the alerts and flushes scripted for the same time.
const AHEAD: TimeDelta = TimeDelta::milliseconds(1);
/// The longest step by which a rehearsal advances virtual time, before it checks whether the caller's callback has
/// asked it to stop.
const STRIDE: TimeDelta = TimeDelta::minutes(10);

/// The input of a rehearsal: its period, and which alerts fire and which silences exist at which times.
#[derive(Clone, Debug, Default)]
pub struct Script {
    pub start: Time,
    /// The end of the rehearsal. Events at exactly this time are still included.
    pub end: Time,
    pub firings: Vec<Firing>,
    pub silences: Vec<ScriptedSilence>,
    /// Whether the node runs with `--no-silences.send-resolved`.
    pub silences_hold_ends: bool,
    /// The maximum real time that the rehearsal may take, or `None` for no limit.
    pub time_limit: Option<Duration>,
}

#[derive(Clone, Debug)]
pub struct Firing {
    pub labels: Labels,
    pub annotations: Labels,
    pub from: Time,
    /// When the alert is posted as resolved, or `None` if it fires until the end.
    pub until: Option<Time>,
}

#[derive(Clone, Debug)]
pub struct ScriptedSilence {
    pub matchers: Vec<Matcher>,
    pub comment: String,
    pub from: Time,
    pub until: Option<Time>,
}

pub enum Event {
    Sent(Box<Sent>),
    Decided(Box<Decision>),
}

/// A notification that an integration would have sent.
#[derive(Clone, Debug)]
pub struct Sent {
    pub integration: IntegrationConfig,
    pub notification: Notification,
}

#[derive(Debug, thiserror::Error)]
pub enum RehearsalError {
    #[error(transparent)]
    Start(#[from] StartError),
    #[error("silences[{index}]: {reason}")]
    Silence { index: usize, reason: String },
    #[error("the rehearsal takes longer than --timeout")]
    Timeout,
    #[error("{0}")]
    Other(String),
}

impl Firing {
    #[must_use]
    pub fn fires_at(&self, at: Time) -> bool {
        self.from <= at && self.until.is_none_or(|until| at < until)
    }
}

/// Plays `script` against the configuration `loaded`, and passes each notification and decision to `listen` in order.
/// Stops early if `listen` returns `Break`.
///
/// # Errors
/// Fails if the server would reject the configuration or a silence, or if the script's time limit is exceeded.
pub fn rehearse(
    loaded: &Loaded,
    mode: ParseMode,
    script: &Script,
    mut listen: impl FnMut(Event) -> ControlFlow<()>,
) -> Result<(), RehearsalError> {
    let (sender, events) = mpsc::sync_channel(256);
    let is_closed = Arc::<AtomicBool>::default();
    let clock = Clock::system();
    let sink = EventSink { sender, is_closed: Arc::clone(&is_closed) };
    let began = clock.monotonic();
    let failed = |error: std::io::Error| RehearsalError::Other(format!("the rehearsal cannot start: {error}"));

    // The rehearsal's runtime needs its own thread, because the caller may already be inside a runtime.
    std::thread::scope(|scope| {
        let player = std::thread::Builder::new().name("rehearsal".to_owned()).spawn_scoped(scope, move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
            let end_guard = EndGuard(sink);
            runtime.map_err(failed)?.block_on(play(loaded, mode, script, &end_guard.0))
        });
        let player = player.map_err(failed)?;

        let listened = loop {
            let time_limit = script.time_limit.unwrap_or(Duration::MAX);
            let Some(left) = time_limit.checked_sub(clock.monotonic() - began) else {
                break Err(RehearsalError::Timeout);
            };
            let event = match events.recv_timeout(left) {
                Ok(Some(event)) => event,
                Ok(None) | Err(RecvTimeoutError::Disconnected) => break Ok(()),
                Err(RecvTimeoutError::Timeout) => break Err(RehearsalError::Timeout),
            };
            if listen(event).is_break() {
                break Ok(());
            }
        };

        is_closed.store(true, Ordering::Relaxed);
        drop(events);
        player.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).and(listened)
    })
}

/// Returns an inhibitor with the rules of `config`, for which the alerts with the labels in `firing` fire at `now`.
pub fn inhibitor<'l>(config: &Config, firing: impl IntoIterator<Item = &'l Labels>, now: Time) -> Inhibitor {
    let inhibitor = Inhibitor::new(&config.inhibit_rules);
    for labels in firing {
        inhibitor.observe(&Arc::new(Entry::new(Alert {
            labels: labels.clone(),
            annotations: Labels::default(),
            generator_url: "".into(),
            starts_at: now,
            ends_at: Some(now + STRIDE),
            updated_at: now,
            timeout: false,
            firing_number: 1,
            accepted_at: now,
            explicit: false,
            zones: Zones::default(),
            bounds: None,
        })));
    }
    inhibitor
}

/// Returns a copy of `loaded` without inhibition rules, and without time intervals on its routes.
#[must_use]
pub fn unmuted(loaded: &Loaded) -> Loaded {
    fn always(route: &crate::config::Route) -> Arc<crate::config::Route> {
        Arc::new(crate::config::Route {
            mute_time_intervals: Vec::new(),
            active_time_intervals: Vec::new(),
            routes: route.routes.iter().map(|child| always(child)).collect(),
            ..route.clone()
        })
    }

    let config = Config { route: always(&loaded.config.route), inhibit_rules: Vec::new(), ..(*loaded.config).clone() };
    Loaded { config: Arc::new(config), ..loaded.clone() }
}

/// Merges the `firings` that have equal labels and overlap or touch. The result is sorted by start.
#[must_use]
pub fn joined(firings: &[Firing]) -> Vec<Firing> {
    let mut sorted: Vec<&Firing> = firings.iter().collect();
    sorted.sort_by_key(|firing| firing.from);

    let mut all = Vec::<Firing>::new();
    let mut last = HashMap::new();
    for firing in sorted {
        let before = last.get(&firing.labels.fingerprint()).and_then(|index: &usize| all.get_mut(*index));
        match before.filter(|before| before.until.is_none_or(|until| firing.from <= until)) {
            Some(before) => before.until = before.until.zip(firing.until).map(|(a, b)| a.max(b)),
            None => {
                last.insert(firing.labels.fingerprint(), all.len());
                all.push(firing.clone());
            }
        }
    }
    all
}

/// The channel that carries a rehearsal's notifications and decisions to the caller's callback. Sending `None` marks
/// the end.
#[derive(Clone)]
struct EventSink {
    sender: SyncSender<Option<Event>>,
    is_closed: Arc<AtomicBool>,
}

impl EventSink {
    fn send(&self, event: Option<Event>) {
        // Sending fails if the listener has stopped the rehearsal.
        drop(self.sender.send(event));
    }
}

/// A guard that signals the end of a simulated run's events when it is dropped. The caller thus stops waiting for
/// events even after a panic.
struct EndGuard(EventSink);

impl Drop for EndGuard {
    fn drop(&mut self) {
        self.0.send(None);
    }
}

struct Recorder {
    integration: IntegrationConfig,
    sink: EventSink,
}

impl Notifier for Recorder {
    fn notify<'a>(&'a self, notification: &'a Notification) -> NotifyFuture<'a> {
        let sent = Sent { integration: self.integration.clone(), notification: notification.clone() };
        self.sink.send(Some(Event::Sent(Box::new(sent))));
        Box::pin(std::future::ready(Ok(Receipt::default())))
    }
}

/// One action in a rehearsal's script, with the index of the scripted silence or alert that it concerns. Steps at the
/// same time run in the variants' order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Silence(usize),
    EndSilence(usize),
    Fire(usize),
    Resolve(usize),
    End,
}

fn steps(script: &Script, firings: &[Firing]) -> Vec<(Time, Step)> {
    let mut steps = vec![(script.end + AHEAD, Step::End)];

    for (index, silence) in script.silences.iter().enumerate() {
        steps.push((silence.from.max(script.start) - AHEAD, Step::Silence(index)));
        if let Some(until) = silence.until
            && renews(silence)
        {
            steps.push((until - AHEAD, Step::EndSilence(index)));
        }
    }

    for (index, firing) in firings.iter().enumerate() {
        steps.push((firing.from.max(script.start), Step::Fire(index)));
        if let Some(until) = firing.until {
            steps.push((until.max(script.start), Step::Resolve(index)));
        }
    }

    steps.retain(|(at, step)| *at <= script.end || *step == Step::End);
    steps.sort_unstable();
    steps
}

fn renews(silence: &ScriptedSilence) -> bool {
    silence.comment.starts_with(ACK_PREFIX) || Schedule::parse(&silence.comment).is_ok_and(|found| found.is_some())
}

async fn play(loaded: &Loaded, mode: ParseMode, script: &Script, sink: &EventSink) -> Result<(), RehearsalError> {
    let clock = Clock::simulated(script.start - AHEAD);
    let node = open(&clock, mode, script, isolated(loaded), sink)?.start().await?;
    let firings = joined(&script.firings);
    let mut ids: HashMap<usize, SilenceId> = HashMap::new();

    for (at, step) in steps(script, &firings) {
        // A runtime polls this future before its tasks, so a step comes before the flushes of its moment.
        while clock.now() < at {
            if sink.is_closed.load(Ordering::Relaxed) {
                return Ok(());
            }
            tokio::time::sleep_until(clock.instant_of(at.min(clock.now() + STRIDE))).await;
        }

        match step {
            Step::Silence(index) => {
                let set = node.api.silences.set(draft(&script.silences[index], script), &User::default()).await;
                ids.insert(index, set.map_err(|error| RehearsalError::Silence { index, reason: error.to_string() })?);
            }
            Step::EndSilence(index) => end_silence(&node, ids.get(&index), &script.silences[index]).await,
            Step::Fire(index) => post(&node, &firings[index], script.end + TimeDelta::days(1)),
            Step::Resolve(index) => post(&node, &firings[index], at),
            Step::End => {}
        }
    }
    Ok(())
}

/// Returns a copy of `loaded` without tracing and the event recorder, the only outputs besides the receivers. The copy
/// has no secret files to check either, since nothing is sent with it.
pub(super) fn isolated(loaded: &Loaded) -> Loaded {
    let config = Config { tracing: None, event_recorder: None, ..(*loaded.config).clone() };
    Loaded { config: Arc::new(config), secret_files: Arc::default(), ..loaded.clone() }
}

fn open(
    clock: &Clock,
    mode: ParseMode,
    script: &Script,
    file: Loaded,
    sink: &EventSink,
) -> Result<Node, RehearsalError> {
    let feature = match mode {
        ParseMode::Classic => "classic-mode",
        ParseMode::Utf8 => "utf8-strict-mode",
        ParseMode::Fallback => "",
    };
    let flags = format!("--cluster.listen-address= --data.maintenance-interval=12h --enable-feature={feature}");
    let mut options = Options::of_line(&flags).map_err(|error| RehearsalError::Other(error.to_string()))?;
    options.silences_send_resolved = !script.silences_hold_ends;

    let sent = sink.clone();
    let decided = sink.clone();
    let machine = Machine {
        config: Arc::new(move |_, _| Ok(file.clone())),
        notifiers: Arc::new(move |_, config, _| {
            Ok(Arc::new(Recorder { integration: config.clone(), sink: sent.clone() }))
        }),
        ..Machine::in_memory(clock.clone(), 0, MemoryDisk::new(), String::new)
    };

    let node = Node::open(options, machine, EXTERNAL_URL)?;
    node.opened.decisions.divert(Box::new(move |decision| decided.send(Some(Event::Decided(decision)))));
    Ok(node)
}

fn post(node: &Node, firing: &Firing, ends_at: Time) {
    let posted = Posted {
        fingerprint: firing.labels.fingerprint(),
        labels: firing.labels.iter().map(|(name, value)| (name.into(), value.into())).collect(),
        annotations: firing.annotations.iter().map(|(name, value)| (name.into(), value.into())).collect(),
        generator_url: GENERATOR_URL.into(),
        starts_at: firing.from,
        ends_at,
        timeout: false,
        start_given: true,
        zones: Zones::default(),
    };

    node.api.alerts.note_post();
    node.api.intake.accept(&[posted], node.api.clock.now());
}

fn draft(silence: &ScriptedSilence, script: &Script) -> Draft {
    let text = |matcher: &Matcher| MatcherText {
        op: matcher.op(),
        name: matcher.name().to_owned(),
        value: matcher.value().to_owned(),
    };
    let matchers = silence.matchers.iter().map(text).collect();
    let from = silence.from.max(script.start);
    let acknowledgement = Draft::acknowledgement(matchers, "rehearsal".to_owned(), "", from);

    let ends_at = match silence.until {
        _ if silence.comment.starts_with(ACK_PREFIX) => acknowledgement.ends_at,
        Some(until) => Some(until),
        None => Some(script.end + TimeDelta::days(1)),
    };
    Draft { starts_at: Some(from), ends_at, comment: silence.comment.clone(), ..acknowledgement }
}

/// Ends a self-renewing silence of a simulated run, which `scripted` describes. For an acknowledgement (`ACK!`), it
/// ends the silence `id`. For a recurring silence (`EVERY!`), it ends every occurrence.
async fn end_silence(node: &Node, id: Option<&SilenceId>, scripted: &ScriptedSilence) {
    let schedule = scripted.comment.strip_prefix("EVERY!").map(str::trim);
    for silence in node.api.silences.all() {
        let is_window = silence.matchers() == Some(&scripted.matchers)
            && schedule.is_some_and(|schedule| silence.comment.trim_end().ends_with(schedule));
        if is_window || Some(&silence.id) == id {
            // The silence may have expired already.
            let _ = node.api.silences.expire(silence.id.as_str(), &User::default()).await;
        }
    }
}
