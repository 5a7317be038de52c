//! `--shadow.of`: a node beside an Alertmanager that only reads (docs/migrate.md).
//!
//! It is an ordinary [`Node`] without a cluster, on a [`Machine`] whose integrations cannot send (`notifier`). `source`
//! reads Alertmanager, `copy` feeds the node with its alerts and silences, and `tracker` notes who has notified which
//! firing.

mod copy;
mod error;
mod notifier;
mod source;
mod tracker;

use std::{sync::Arc, time::Duration};

use chrono::TimeDelta;
use parking_lot::Mutex;
use tokio::task::JoinSet;

pub use self::error::ShadowError;
use self::{copy::Copier, source::Source, tracker::Tracker};
use super::{Machine, Node, Opened, rehearsal};
use crate::{
    base::{
        blocking,
        clock::{Time, delta},
        tasks::lasting,
    },
    config::{Loaded, server_flags::Options},
    history::{
        decision_log::DecisionsConfig,
        shadow::{Line, Reading, ShadowLog},
    },
    web::api::Api,
};

/// All data of a shadow is in this folder of `--storage.path`, where no real node looks for a notification log.
const DIRECTORY: &str = "shadow";
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(120);
/// The pause is so many times as long as Alertmanager took to answer.
const PAUSE_FACTOR: u32 = 40;

pub(super) struct Shadow {
    source: Source,
    tracker: Arc<Mutex<Tracker>>,
}

/// `None` on a real node.
pub(super) fn log(opened: &Opened) -> Option<Arc<ShadowLog>> {
    let options = &opened.env.options;
    Some(Arc::new(ShadowLog {
        of: options.shadow.as_ref()?.shown_url.clone(),
        unreachable: Mutex::default(),
        disk: Arc::clone(opened.store.disk()),
        limits: DecisionsConfig { bytes_max: options.decisions_bytes_max, age_max: options.decisions_age_max },
    }))
}

impl Shadow {
    /// If the flags ask for a shadow, checks that its Alertmanager answers, and takes all outputs from the machine.
    pub async fn prepare(options: &mut Options, machine: &mut Machine) -> Result<Option<Self>, ShadowError> {
        let path = options.storage_path.join(DIRECTORY);
        let Some(flags) = &options.shadow else {
            if path.is_dir() {
                tracing::warn!(path = %path.display(), "a shadow has run here; its notification log and its other data are not used, and can be deleted");
            }
            return Ok(None);
        };

        let shadow = Shadow { source: Source::new(flags, machine)?, tracker: Arc::default() };
        shadow.source.status().await?;
        tracing::info!(of = flags.shown_url, "this is a shadow: it only reads, and sends no notification");

        options.storage_path = path;
        let load = Arc::clone(&machine.config);
        machine.config = Arc::new(move |path, options| {
            Ok(Loaded { absent_files: Vec::new(), ..rehearsal::isolated(&load(path, options)?) })
        });
        machine.notifiers = notifier::dropping(Arc::clone(&shadow.tracker));
        Ok(Some(shadow))
    }

    /// Reads until the result is dropped.
    pub fn start(self, node: &Node) -> JoinSet<()> {
        let mut task = JoinSet::new();
        if let Some(log) = node.api.shadow.clone() {
            task.spawn(lasting("shadow", self.run(Arc::clone(&node.api), log)));
        }
        task
    }

    async fn run(mut self, api: Arc<Api>, log: Arc<ShadowLog>) {
        let mut copier = Copier::default();
        let mut pause = PAUSE_MIN;
        let mut last = None::<Reading>;

        loop {
            let read = self.source.read(api.body_bytes_max).await;
            let now = api.clock.now();
            *log.unreachable.lock() = read.as_ref().err().map(ShadowError::to_string);

            let trouble = match read {
                Ok(state) => {
                    // An alert may have begun a whole pause before it is seen, and Alertmanager's log is read as late.
                    self.tracker.lock().observe(&state, &api, delta(2 * pause), now);
                    copier.copy(&state, &api, now).await;
                    pause = (state.took * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX);
                    state.log.err().map(|error| format!("Alertmanager's notification log could not be read: {error}"))
                }
                Err(error) => {
                    copier.keep_alive(&api, now);
                    pause = pause.max((2 * pause).min(5 * PAUSE_MIN));
                    Some(format!("Alertmanager could not be read: {error}"))
                }
            };

            self.record(&log, &mut last, trouble, now);
            tokio::time::sleep(pause).await;
        }
    }

    /// Logs a change of `trouble`, and writes the firings that have changed. `last` is the last reading that was
    /// written.
    fn record(&self, log: &ShadowLog, last: &mut Option<Reading>, trouble: Option<String>, now: Time) {
        let has_changed = last.as_ref().is_none_or(|last| last.trouble != trouble);
        match &trouble {
            Some(trouble) if has_changed => tracing::warn!(component = "shadow", "{trouble}"),
            None if has_changed => {
                tracing::info!(component = "shadow", "reading Alertmanager's alerts, silences and notification log")
            }
            _ => {}
        }

        let mut lines = self.tracker.lock().take_changes(now);
        let is_due = last.as_ref().is_some_and(|last| now - last.at >= TimeDelta::seconds(10));
        if !has_changed && !is_due && lines.is_empty() {
            return;
        }

        let reading = Reading { at: now, is_first: last.is_none(), trouble };
        lines.insert(0, Line::Reading(last.insert(reading).clone()));
        if let Err(error) = blocking::run(|| log.write(&lines, now)) {
            tracing::error!(component = "shadow", err = %error, "the record of firings cannot be written");
            *last = None;
        }
    }
}
