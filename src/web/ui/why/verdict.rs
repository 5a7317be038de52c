//! The answer at the top of the Why page: which receivers were notified, which were not, and what comes next.

use std::collections::BTreeMap;

use super::Explanation;
use crate::{
    base::clock::Time,
    history::{
        account::What,
        decision_log::{Answered, Status, Why},
    },
    pipeline::dispatch::IntegrationStatus,
    web::ui::{
        alerts::{receivers, rows::note_of},
        html::{Html, Icon, Shown, count, cut, listing},
        severities::Severity,
        silences::forecast::{self, Forecast},
        snapshot::{AlertState, Group, ShownAlert},
        why::story,
    },
};

pub struct Verdict {
    pub class: &'static str,
    pub icon: Icon,
    pub title: Html,
    pub texts: Vec<Html>,
}

impl Explanation<'_> {
    pub(super) fn verdict(&self) -> Verdict {
        let mut verdict = match self.shown {
            None => self.resolved(),
            Some(shown) if shown.state() == AlertState::Active => self.active(shown),
            Some(shown) => self.suppressed(shown),
        };
        verdict.texts.extend(self.left_by_edits().into_iter().chain(self.duplicates()));
        verdict.texts.retain(|text| !text.0.is_empty());
        verdict
    }

    /// When each integration first got this firing, as HTML: `at 02:40:02: pager; at 02:49:52: second`.
    fn notified(&self) -> Option<String> {
        let mut by_second: BTreeMap<i64, (Time, Vec<String>)> = BTreeMap::new();
        for (group, integration) in self.integrations() {
            let Some(last) = integration.notified_firing() else { continue };
            let fate = self.fates.iter().rfind(|fate| {
                Some(&fate.firing) == self.last_firing()
                    && fate.receiver == group.info.receiver.name
                    && (&*fate.integration.kind, fate.integration.index as usize)
                        == (integration.kind, integration.index)
            });
            let at = *fate.and_then(|fate| fate.outcome.as_ref().ok()).unwrap_or(&last);
            by_second.entry(at.timestamp()).or_insert((at, Vec::new())).1.push(integration_name(group, integration));
        }
        let parts: Vec<String> = by_second
            .into_values()
            .map(|(at, names)| format!("at {}: {}", self.request.time.clock(at), listing(names.into_iter())))
            .collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    fn integrations(&self) -> impl Iterator<Item = (&Group, &IntegrationStatus)> {
        self.groups
            .iter()
            .flat_map(|(group, integrations)| integrations.iter().map(|integration| (*group, integration)))
    }

    /// A line for each group whose delivery fails.
    fn failures(&self) -> Vec<Html> {
        let time = &self.request.time;
        // Other nodes try too, and count for themselves.
        let here = if self.cx.cluster().members.len() > 1 { " on this node" } else { "" };
        let mut texts = Vec::new();
        for (group, _) in &self.groups {
            let Some(delivery) = &group.failure else { continue };
            let (tries, cause) = match delivery.failures {
                0 => ("queued".to_owned(), "Reason"),
                n => (count(n as usize, "failed try", "failed tries"), "Last error"),
            };
            let next = delivery
                .next_try
                .filter(|at| *at > time.now)
                .map(|at| format!(" The next try is at {}.", time.clock(at)));
            texts.push(Html(format!(
                "<bdi>{}</bdi>: {tries}{here} since {}. {cause}: <b>{}</b>.{}",
                Shown(&group.info.receiver.name),
                time.short(delivery.since),
                Shown(&cut(delivery.error.as_deref().unwrap_or("no answer"), 300)),
                next.unwrap_or_default()
            )));
        }
        if !texts.is_empty() {
            texts.push(Html("Carillon keeps trying as long as the alert fires.".to_owned()));
        }
        texts
    }

    fn active(&self, shown: &ShownAlert) -> Verdict {
        if self.integrations().next().is_none() {
            return Verdict {
                class: " w",
                icon: Icon("warn", "f warn"),
                title: Html("Nobody is notified: the receiver has no integration.".to_owned()),
                texts: vec![Html("Its route ends at a receiver that notifies nobody.".to_owned())],
            };
        }
        let time = &self.request.time;
        let failing = names(self.groups.iter().map(|(group, _)| *group).filter(|group| group.failure.is_some()));
        let (sending, waiting): (Vec<_>, Vec<_>) = (self.integrations())
            .filter(|(group, each)| group.failure.is_none() && each.notified_firing().is_none())
            .partition(|(_, each)| each.delivery.is_some());
        let (class, icon) = match failing {
            Some(_) => (" c", Icon("fail", "crit")),
            None if !sending.is_empty() || !waiting.is_empty() => (" w", Icon("wait", "warn")),
            None if shown.severity == Severity::Critical => (" c", Icon("bell", "crit")),
            None => (" w", Icon("bell", "warn")),
        };
        let title = [
            self.notified().map(|times| format!("Notified {times}.")),
            failing.map(|to| format!("Not delivered to {to}.")),
            names(sending.iter().map(|(group, _)| *group)).map(|to| format!("Being sent to {to}.")),
            names(waiting.iter().map(|(group, _)| *group)).map(|to| format!("Not notified yet: {to}.")),
        ];
        let mut texts = self.failures();
        if let Some(until) = shown.unconfirmed_until.filter(|_| !waiting.is_empty() || shown.entry.needs_post()) {
            texts.push(Html(format!(
                "It may have resolved while this node was down. The node waits until {} for it to be posted again.",
                time.clock(until)
            )));
        }
        let is_idle = |group: &Group| group.failure.is_none() && sending.iter().all(|(other, _)| other.id != group.id);
        texts.push(Forecast::new(self.cx, self.writer.dispatcher).text_for(&[shown], time.now, is_idle));
        Verdict { class, icon, title: Html(Vec::from_iter(title.into_iter().flatten()).join(" ")), texts }
    }

    fn suppressed(&self, shown: &ShownAlert) -> Verdict {
        let state = shown.state();
        let group = self.groups.first().map(|(group, _)| *group);
        let by = group.map(|group| self.writer.suppressed_by(shown, group)).unwrap_or_default();
        let notified = self.notified();
        let title = match (state, &notified) {
            (AlertState::Silenced, None) => "Not notified: silenced",
            (AlertState::Inhibited, None) => "Not notified: inhibited",
            (AlertState::Muted, None) => "Not notified: muted by time",
            (AlertState::Silenced, Some(_)) => "No longer notified: silenced",
            (AlertState::Inhibited, Some(_)) => "No longer notified: inhibited",
            _ => "No longer notified: muted by time",
        };
        let mut texts = Vec::new();
        texts.extend(notified.iter().map(|times| Html(format!("Before that it was notified {times}."))));
        if let Some(silence) = self.cx.snapshot.acknowledgement(shown) {
            let time = &self.request.time;
            let since = time.short(silence.starts_at);
            let until = time.short(forecast::latest_end(silence));
            let note = note_of(silence).map(|note| format!("“{}”. ", Shown(note))).unwrap_or_default();
            texts.insert(0, Html(format!("{note}Acknowledged until it resolves, {until} at the latest.")));
            let title = Html(format!("<bdi>{}</bdi> is on it since {since}.", Shown(&silence.created_by)));
            return Verdict { class: " q", icon: Icon(state.id(), "suppressed"), title, texts };
        }
        if shown.inhibited_by.is_none() {
            texts.push(Forecast::new(self.cx, self.writer.dispatcher).text(&[shown], self.request.time.now));
        } else if let Some(names) = receivers::of_alerts(self.cx.snapshot, &[shown]) {
            let next = if notified.is_some() { "it is in the next notification to" } else { "the next check notifies" };
            texts.push(Html(format!("Once nothing suppresses it, {next} {names}.")));
        }
        Verdict { class: " q", icon: Icon(state.id(), "suppressed"), title: Html(format!("{title} {by}.")), texts }
    }

    /// Says what the "resolved" of an expired alert waits for, if it is held.
    fn held(&self) -> Option<Html> {
        let time = &self.request.time;
        let end = self.alert.as_ref().filter(|alert| !alert.explicit)?.ends_at?;
        if self.account.notifications.iter().any(|sent| sent.at >= end && sent.resolved.contains(&self.fingerprint)) {
            return None;
        }
        let holding = self.found.decisions.iter().filter(|each| each.why == Why::PeersUnreachable && each.last >= end);
        let until = holding.filter_map(|each| each.until).max().filter(|until| *until > time.now)?;
        let silent: Vec<_> = self.found.nodes.iter().filter(|node| node.state == Answered::No).collect();
        let cause = if silent.is_empty() {
            "It waits for the alert’s sender, whose posts a node may have missed".to_owned()
        } else {
            let names = listing(silent.iter().map(|node| format!("<bdi>{}</bdi>", Shown(&node.node))));
            format!("It waits for {names}, which cannot be reached and may still get the alert")
        };
        Some(Html(format!("The “resolved” is held until {}. {cause}.", time.short(until))))
    }

    /// The verdict for an alert that no longer fires.
    fn resolved(&self) -> Verdict {
        let time = &self.request.time;
        let title = match &self.alert {
            Some(alert) => format!("Resolved since {}.", time.clock(alert.ends_at.unwrap_or(alert.updated_at))),
            None => "Resolved; only the decision log still has it.".to_owned(),
        };
        let mut last = BTreeMap::new();
        for event in self.account.events(self.fingerprint, &[]) {
            let (target, class, icon, words) = match event.what {
                What::Notified(sent, Status::Firing, _) => (&sent.target, "good", "ok", "notified"),
                What::Notified(sent, Status::Resolved, _) => (&sent.target, "good", "ok", "notified as resolved"),
                What::Failed(failure) => (&failure.target, "crit", "fail", "not delivered"),
                What::NeverDelivered(lost) => (&lost.target, "crit", "fail", "never delivered"),
                _ => continue,
            };
            let tag = format!("<span class=\"tag {class}\">{}{words} {}</span>", Icon(icon, ""), time.short(event.at));
            last.insert(story::target(target), (icon == "fail", tag));
        }
        let mut texts: Vec<_> = last.iter().map(|(target, (_, tag))| Html(format!("{target}: {tag}"))).collect();
        let reasons = self.last_firing().map(|firing| story::reasons(self.fates, firing)).unwrap_or_default();
        texts.splice(0..0, reasons.into_iter().map(|reason| Html(reason + ".")));
        if self
            .routes
            .iter()
            .filter_map(|route| self.cx.config.receiver(&route.receiver))
            .all(|receiver| receiver.integrations.is_empty())
        {
            texts.push(Html("Its route ends at a receiver that notifies nobody.".to_owned()));
        }
        if !self.dropped.is_empty() {
            texts.splice(0..0, self.dropped.iter().map(|text| Html::of(Shown(text))));
            return Verdict {
                class: " c",
                icon: Icon("fail", "crit"),
                title: Html("It was dropped, and may still fire.".to_owned()),
                texts,
            };
        }
        let doubt = || Html("The “resolved” is held, because this node may have missed a post.".to_owned());
        if let Some(held) = self.held().or(self.is_held.then(doubt)) {
            texts.insert(0, held);
            let title = Html("It has expired, and is not notified as resolved yet.".to_owned());
            return Verdict { class: " w", icon: Icon("wait", "warn"), title, texts };
        }
        let has_failed = last.values().any(|(has_failed, _)| *has_failed);
        let unsent = self.unsent_ends();
        let is_open = unsent.iter().any(|(_, is_due)| *is_due);
        texts.splice(0..0, unsent.into_iter().map(|(text, _)| text));
        if is_open && !has_failed {
            return Verdict {
                class: " w",
                icon: Icon("wait", "warn"),
                title: Html(title + " That is not notified yet."),
                texts,
            };
        }
        let (class, icon) = if has_failed { (" c", Icon("fail", "crit")) } else { ("", Icon("ok", "good")) };
        Verdict { class, icon, title: Html(title), texts }
    }
}

fn integration_name(group: &Group, integration: &IntegrationStatus) -> String {
    format!("<bdi>{}</bdi> ({}[{}])", Shown(&group.info.receiver.name), integration.kind, integration.index)
}

/// Lists the receivers of the groups; `None` without groups.
fn names<'g>(groups: impl Iterator<Item = &'g Group>) -> Option<String> {
    let mut names: Vec<_> = groups.map(|group| format!("<bdi>{}</bdi>", Shown(&group.info.receiver.name))).collect();
    names.dedup();
    (!names.is_empty()).then(|| listing(names.into_iter()))
}
