//! Gives the node the alerts and silences that Alertmanager lists, and ends those that have vanished.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;

use super::source::{ListedMatcher, ListedSilence, State};
use crate::{
    alert::{Alert, Fingerprint, Labels, Posted, Zones, matcher::MatchOp},
    base::{clock::Time, durations::GRACE_MAX},
    pipeline::on_call::MISSING_ALERT,
    state::silence::{Draft, MatcherText, User},
    web::api::Api,
};

/// A copy lasts for longer than the slowest reading, so it never expires by itself.
const LIFE: TimeDelta = TimeDelta::minutes(6);

#[derive(Default)]
pub struct Copier {
    /// For each alert, the start of the process that last listed it, and its end there.
    alerts: BTreeMap<Fingerprint, (Time, Time)>,
    /// The last update of each listed silence.
    silences: BTreeMap<String, Time>,
}

fn posted<'a>(labels: &'a Labels, annotations: &'a Labels, url: &'a str, starts_at: Time, ends_at: Time) -> Posted<'a> {
    let pairs = |labels: &'a Labels| labels.iter().map(|(name, value)| (name.into(), value.into())).collect();
    Posted {
        fingerprint: labels.fingerprint(),
        labels: pairs(labels),
        annotations: pairs(annotations),
        generator_url: url.into(),
        starts_at: starts_at.min(ends_at),
        ends_at,
        timeout: false,
        start_given: true,
        zones: Zones::default(),
    }
}

fn post_again(api: &Api, alert: &Alert, ends_at: Time, now: Time) {
    let again = posted(&alert.labels, &alert.annotations, &alert.generator_url, alert.starts_at, ends_at);
    api.intake.accept(&[again], now);
}

impl Copier {
    pub async fn copy(&mut self, state: &State, api: &Api, now: Time) {
        // A new process knows an alert only when it is posted again, and a silence perhaps only from its peers.
        let is_young = now - state.started_at < GRACE_MAX;
        self.copy_silences(&state.silences, api, is_young).await;

        let listed = state.alerts.iter().filter(|alert| !alert.labels.is_empty());
        let batch: Vec<_> = listed
            .clone()
            .map(|it| posted(&it.labels, &it.annotations, &it.generator_url, it.starts_at.min(now), now + LIFE))
            .collect();
        api.alerts.note_post();
        api.intake.accept(&batch, now);

        let now_listed = listed.map(|it| (it.labels.fingerprint(), (state.started_at, it.ends_at))).collect();
        let before = std::mem::replace(&mut self.alerts, now_listed);
        for entry in api.alerts.snapshot() {
            if self.alerts.contains_key(&entry.fingerprint()) || entry.lock().explicit {
                continue;
            }

            match before.get(&entry.fingerprint()) {
                Some(&known @ (started_at, end)) if started_at != state.started_at && (is_young || now < end) => {
                    self.alerts.insert(entry.fingerprint(), known);
                    post_again(api, &entry.alert(), now + LIFE, now);
                }
                // It is from the shadow's last run, or the shadow has raised it.
                None if is_young || entry.name() == MISSING_ALERT => {}
                _ => post_again(api, &entry.alert(), now, now),
            }
        }
    }

    /// No alert ends because Alertmanager does not answer.
    pub fn keep_alive(&self, api: &Api, now: Time) {
        for entry in self.alerts.keys().filter_map(|alert| api.alerts.get(*alert)) {
            post_again(api, &entry.alert(), now + LIFE, now);
        }
    }

    async fn copy_silences(&mut self, listed: &[ListedSilence], api: &Api, is_young: bool) {
        for silence in listed {
            let copied_update = self.silences.insert(silence.id.clone(), silence.updated_at);
            if copied_update != Some(silence.updated_at)
                && let Err(error) = api.silences.merge_listed(draft(silence), silence.updated_at)
            {
                tracing::warn!(component = "shadow", silence = silence.id, err = %error, "a silence cannot be copied");
            }
        }
        if is_young {
            return;
        }

        let ids: BTreeSet<&String> = listed.iter().map(|silence| &silence.id).collect();
        let gone: Vec<String> = self.silences.keys().filter(|id| !ids.contains(id)).cloned().collect();
        for id in gone {
            self.silences.remove(&id);
            // Most have run out long ago.
            let _ = api.silences.expire(&id, &User::default()).await;
        }
    }
}

fn draft(listed: &ListedSilence) -> Draft {
    let text = |matcher: &ListedMatcher| MatcherText {
        op: MatchOp::from_flags(matcher.is_regex, matcher.is_equal.unwrap_or(true)),
        name: matcher.name.clone(),
        value: matcher.value.clone(),
    };

    Draft {
        id: Some(listed.id.clone()),
        matchers: listed.matchers.iter().map(text).collect(),
        starts_at: Some(listed.starts_at),
        ends_at: Some(listed.ends_at),
        created_by: listed.created_by.clone(),
        comment: listed.comment.clone(),
        annotations: listed.annotations.clone().unwrap_or_default(),
    }
}
