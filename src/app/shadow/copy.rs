//! Copies the alerts and silences that Alertmanager lists into the shadow's node, and ends the copies of those that
//! Alertmanager no longer lists.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;

use super::{
    error::Trouble,
    source::{ListedAlert, ListedMatcher, ListedSilence, State},
};
use crate::{
    alert::{Alert, Fingerprint, Labels, Posted, Zones, matcher::MatchOp},
    base::{clock::Time, durations::GRACE_MAX},
    pipeline::on_call::MISSING_ALERT,
    state::silence::{Draft, MatcherText, User},
    web::api::Api,
};

/// How far ahead `endsAt` is set on an alert copied from Alertmanager. It exceeds the longest time between two polls of
/// Alertmanager, so a copy never expires by itself.
const LIFETIME: TimeDelta = TimeDelta::minutes(6);
/// How long after a restart of Alertmanager the senders may need to post again the alerts that it lost in the restart.
const REPOST_MAX: TimeDelta = TimeDelta::minutes(5);
const BATCH_MAX: usize = 2000;

#[derive(Default)]
pub struct Copier {
    /// For each copied alert, the start time of the Alertmanager process that last listed it, and its listed `endsAt`.
    alerts: BTreeMap<Fingerprint, (Time, Time)>,
    /// The `updatedAt` of each silence that Alertmanager lists, by id.
    silences: BTreeMap<String, Time>,
    /// The latest start time of any Alertmanager process that was read. A load balancer may have several behind it.
    restarted_at: Time,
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
    /// Copies Alertmanager's alerts and silences from `state` into this node, and ends the copies that Alertmanager no
    /// longer lists. Fails if this node still differs from Alertmanager afterwards. That happens if copies did not fit,
    /// or were kept because Alertmanager may only have lost the originals in a restart.
    pub async fn copy(&mut self, state: &State, api: &Api, now: Time) -> Result<(), Trouble> {
        // A restarted Alertmanager has an alert only after its next post, and may get silences only from its peers.
        let is_young = now - state.started_at < GRACE_MAX;
        self.restarted_at = self.restarted_at.max(state.started_at);

        self.copy_silences(&state.silences, api);
        let keeps_silences = self.end_vanished_silences(&state.silences, api, is_young, now).await;

        // End the vanished alerts first, or they would inhibit a new alert that is flushed at once.
        api.alerts.note_post();
        let keeps_alerts = self.end_vanished_alerts(state, api, is_young, now);
        post_listed(&state.alerts, api, now)?;

        if keeps_alerts || keeps_silences { Err(Trouble::StaleCopy) } else { Ok(()) }
    }

    /// Resolves the copied alerts that Alertmanager's `state` no longer lists. An alert is kept if Alertmanager may
    /// only have lost it in a restart. Returns whether any alert was kept. `is_young` says that Alertmanager has just
    /// started.
    fn end_vanished_alerts(&mut self, state: &State, api: &Api, is_young: bool, now: Time) -> bool {
        let listed = state.alerts.iter().map(|it| (it.labels.fingerprint(), (state.started_at, it.ends_at)));
        let before = std::mem::replace(&mut self.alerts, listed.collect());
        let is_recent = now - self.restarted_at < REPOST_MAX;
        let may_return = |end: Time| is_young || (is_recent && now < end);

        let mut keeps_some = false;
        for entry in api.alerts.snapshot() {
            if self.alerts.contains_key(&entry.fingerprint()) || entry.lock().explicit {
                continue;
            }

            match before.get(&entry.fingerprint()) {
                Some(&known @ (started_at, end)) if started_at != state.started_at && may_return(end) => {
                    self.alerts.insert(entry.fingerprint(), known);
                    post_again(api, &entry.alert(), now + LIFETIME, now);
                    keeps_some = true;
                }
                // The shadow has raised this alarm itself, so Alertmanager never lists it.
                None if entry.name() == MISSING_ALERT => {}
                // The alert is left from the shadow's previous run.
                None if is_young => keeps_some = true,
                _ => post_again(api, &entry.alert(), now, now),
            }
        }
        keeps_some
    }

    /// Extends the lifetime of all copied alerts, so that none expires while Alertmanager does not answer.
    pub fn keep_alive(&self, api: &Api, now: Time) {
        for entry in self.alerts.keys().filter_map(|alert| api.alerts.get(*alert)) {
            post_again(api, &entry.alert(), now + LIFETIME, now);
        }
    }

    fn copy_silences(&mut self, listed: &[ListedSilence], api: &Api) {
        for silence in listed {
            if self.silences.insert(silence.id.clone(), silence.updated_at) == Some(silence.updated_at) {
                continue;
            }

            // An Alertmanager that was killed may revert to an older version of a silence, which must replace the copy.
            let updated_at = match api.silences.find(&silence.id) {
                Some(copy) if copy.updated_at > silence.updated_at => {
                    copy.updated_at.checked_add_signed(TimeDelta::milliseconds(1)).unwrap_or(copy.updated_at)
                }
                _ => silence.updated_at,
            };
            if let Err(error) = api.silences.merge_listed(draft(silence), updated_at) {
                tracing::warn!(component = "shadow", silence = silence.id, err = %error, "a silence cannot be copied");
            }
        }
    }

    /// Expires the copied silences that Alertmanager no longer has in `listed`. If Alertmanager has just started
    /// (`is_young`), they are kept instead. Returns whether any silence was kept.
    async fn end_vanished_silences(&mut self, listed: &[ListedSilence], api: &Api, is_young: bool, now: Time) -> bool {
        let ids: BTreeSet<&str> = listed.iter().map(|silence| silence.id.as_str()).collect();
        self.silences.retain(|id, _| ids.contains(id.as_str()));

        let mut gone = api.silences.all();
        gone.retain(|silence| silence.ends_at > now && !ids.contains(silence.id.as_str()));
        if is_young {
            return !gone.is_empty();
        }

        for silence in gone {
            // If this fails, the next reading tries again.
            let _ = api.silences.expire(silence.id.as_str(), &User::default()).await;
        }
        false
    }
}

fn post_listed(alerts: &[ListedAlert], api: &Api, now: Time) -> Result<(), Trouble> {
    let evicted = api.metrics.alerts_evicted_total.get();
    let mut refused = 0;

    for part in alerts.chunks(BATCH_MAX) {
        let batch: Vec<_> = part
            .iter()
            .filter(|alert| !alert.labels.is_empty())
            .map(|it| posted(&it.labels, &it.annotations, &it.generator_url, it.starts_at.min(now), now + LIFETIME))
            .collect();
        refused += api.intake.accept(&batch, now);
    }

    let has_all = refused == 0 && api.metrics.alerts_evicted_total.get() == evicted;
    if has_all { Ok(()) } else { Err(Trouble::Storm) }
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
