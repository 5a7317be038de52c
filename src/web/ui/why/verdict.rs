//! The answer at the top of the Why page: which receivers were notified, which were not, and what comes next.

use std::collections::BTreeMap;

use super::{explanation::Explanation, story};
use crate::{
    base::clock::Time,
    history::{
        account::What,
        decision_log::{Answered, Status, Why},
    },
    pipeline::dispatch::IntegrationStatus,
    web::ui::{
        html::{Html, Icon, Shown, bdi, count, cut, html, join, listing, tag},
        severities::Severity,
        shared::{
            cause::Cause,
            forecast::{self, Forecast},
            receivers,
            silence_text::note_of,
        },
        snapshot::{AlertState, Group, ShownAlert},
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
        verdict.texts.retain(|text| !text.is_empty());
        verdict
    }

    /// When each integration first got this firing, as HTML: `at 02:40:02: pager; at 02:49:52: second`.
    fn notified(&self) -> Option<Html> {
        let mut by_second: BTreeMap<i64, (Time, Vec<Html>)> = BTreeMap::new();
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

        let parts: Vec<Html> = by_second
            .into_values()
            .map(|(at, names)| html!("at {}: {}", self.request.time.clock(at), listing(names.into_iter())))
            .collect();
        (!parts.is_empty()).then(|| join(parts, "; "))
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
                .map(|at| html!(" The next try is at {}.", time.clock(at)));

            texts.push(html!(
                "<bdi>{}</bdi>: {}{} since {}. {}: <b>{}</b>.{}",
                Shown(&group.info.receiver.name),
                tries,
                here,
                time.short(delivery.since),
                cause,
                Shown(&cut(delivery.error.as_deref().unwrap_or("no answer"), 300)),
                next
            ));
        }

        if !texts.is_empty() {
            texts.push(html!("Carillon keeps trying as long as the alert fires."));
        }
        texts
    }

    fn active(&self, shown: &ShownAlert) -> Verdict {
        if self.integrations().next().is_none() {
            return Verdict {
                class: " w",
                icon: Icon("warn", "f warn"),
                title: html!("Nobody is notified: the receiver has no integration."),
                texts: vec![html!("Its route ends at a receiver that notifies nobody.")],
            };
        }

        let time = &self.request.time;
        let failing = names(self.groups.iter().map(|(group, _)| *group).filter(|group| group.failure.is_some()));
        let (sending, waiting): (Vec<_>, Vec<_>) = self
            .integrations()
            .filter(|(group, each)| group.failure.is_none() && each.notified_firing().is_none())
            .partition(|(_, each)| each.delivery.is_some());

        let (class, icon) = match failing {
            Some(_) => (" c", Icon("fail", "crit")),
            None if !sending.is_empty() || !waiting.is_empty() => (" w", Icon("wait", "warn")),
            None if shown.severity == Severity::Critical => (" c", Icon("bell", "crit")),
            None => (" w", Icon("bell", "warn")),
        };

        let title = [
            self.notified().map(|times| html!("Notified {}.", times)),
            failing.map(|to| html!("Not delivered to {}.", to)),
            names(sending.iter().map(|(group, _)| *group)).map(|to| html!("Being sent to {}.", to)),
            names(waiting.iter().map(|(group, _)| *group)).map(|to| html!("Not notified yet: {}.", to)),
        ];

        let mut texts = self.failures();
        if let Some(until) = shown.unconfirmed_until
            && (!waiting.is_empty() || shown.entry.needs_post())
        {
            texts.push(html!(
                "It may have resolved while this node was down. The node waits until {} for it to be posted again.",
                time.clock(until)
            ));
        }

        let is_idle = |group: &Group| group.failure.is_none() && sending.iter().all(|(other, _)| other.id != group.id);
        texts.push(Forecast::new(self.cx, self.dispatcher).text_for(&[shown], time.now, is_idle));
        Verdict { class, icon, title: join(title.into_iter().flatten(), " "), texts }
    }

    fn suppressed(&self, shown: &ShownAlert) -> Verdict {
        let state = shown.state();
        let group = self.groups.first().map(|(group, _)| *group);
        let by = group.and_then(|group| Cause::of(self.cx, shown, group));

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
        if let Some(times) = &notified {
            texts.push(html!("Before that it was notified {}.", times));
        }

        if let Some(silence) = self.cx.snapshot.acknowledgement(shown) {
            let time = &self.request.time;
            let since = time.short(silence.starts_at);
            let until = time.short(forecast::latest_end(silence));
            let note = note_of(silence).map(|note| html!("“{}”. ", Shown(note))).unwrap_or_default();
            texts.insert(0, html!("{}Acknowledged until it resolves, {} at the latest.", note, until));
            let title = html!("<bdi>{}</bdi> is on it since {}.", Shown(&silence.created_by), since);
            return Verdict { class: " q", icon: Icon(state.id(), "suppressed"), title, texts };
        }

        if shown.inhibited_by.is_none() {
            texts.push(Forecast::new(self.cx, self.dispatcher).text(&[shown], self.request.time.now));
        } else if let Some(names) = receivers::of_alerts(self.cx.snapshot, &[shown]) {
            let next = if notified.is_some() { "it is in the next notification to" } else { "the next check notifies" };
            texts.push(html!("Once nothing suppresses it, {} {}.", next, names));
        }
        Verdict { class: " q", icon: Icon(state.id(), "suppressed"), title: html!("{} {}.", title, by), texts }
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
            html!("It waits for the alert’s sender, whose posts a node may have missed")
        } else {
            let names = listing(silent.iter().map(|node| bdi(&node.node)));
            html!("It waits for {}, which cannot be reached and may still get the alert", names)
        };
        Some(html!("The “resolved” is held until {}. {}.", time.short(until), cause))
    }

    /// For each integration: whether its last delivery failed, and a tag that says what happened.
    fn last_deliveries(&self) -> BTreeMap<Html, (bool, Html)> {
        let mut last = BTreeMap::new();
        for event in self.account.events(self.fingerprint, &[]) {
            let (target, class, icon, words) = match event.what {
                What::Notified(sent, Status::Firing, _) => (&sent.target, "good", "ok", "notified"),
                What::Notified(sent, Status::Resolved, _) => (&sent.target, "good", "ok", "notified as resolved"),
                What::Failed(failure) => (&failure.target, "crit", "fail", "not delivered"),
                What::NeverDelivered(lost) => (&lost.target, "crit", "fail", "never delivered"),
                _ => continue,
            };

            let outcome = tag(class, icon, html!("{} {}", words, self.request.time.short(event.at)));
            last.insert(story::target(target), (icon == "fail", outcome));
        }
        last
    }

    /// The verdict for an alert that no longer fires.
    fn resolved(&self) -> Verdict {
        let time = &self.request.time;
        let title = match &self.alert {
            Some(alert) => html!("Resolved since {}.", time.clock(alert.ends_at.unwrap_or(alert.updated_at))),
            None => html!("Resolved; only the decision log still has it."),
        };

        let last = self.last_deliveries();
        let mut texts: Vec<_> = last.iter().map(|(target, (_, tag))| html!("{}: {}", target, tag)).collect();
        let reasons = self.last_firing().map(|firing| story::reasons(self.fates, firing)).unwrap_or_default();
        texts.splice(0..0, reasons.into_iter().map(|reason| html!("{}.", reason)));

        let mut receivers = self.routes.iter().filter_map(|route| self.cx.config.receiver(&route.receiver));
        if receivers.all(|receiver| receiver.integrations.is_empty()) {
            texts.push(html!("Its route ends at a receiver that notifies nobody."));
        }

        if !self.dropped.is_empty() {
            texts.splice(0..0, self.dropped.iter().map(|text| Html::of(Shown(text))));
            return Verdict {
                class: " c",
                icon: Icon("fail", "crit"),
                title: html!("It was dropped, and may still fire."),
                texts,
            };
        }

        let doubt = || html!("The “resolved” is held, because this node may have missed a post.");
        if let Some(held) = self.held().or(self.is_held.then(doubt)) {
            texts.insert(0, held);
            let title = html!("It has expired, and is not notified as resolved yet.");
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
                title: html!("{} That is not notified yet.", title),
                texts,
            };
        }

        let (class, icon) = if has_failed { (" c", Icon("fail", "crit")) } else { ("", Icon("ok", "good")) };
        Verdict { class, icon, title, texts }
    }
}

fn integration_name(group: &Group, integration: &IntegrationStatus) -> Html {
    html!("<bdi>{}</bdi> ({}[{}])", Shown(&group.info.receiver.name), integration.kind, integration.index)
}

/// Lists the receivers of the groups; `None` without groups.
fn names<'g>(groups: impl Iterator<Item = &'g Group>) -> Option<Html> {
    let mut names: Vec<_> = groups.map(|group| bdi(&group.info.receiver.name)).collect();
    names.dedup();
    (!names.is_empty()).then(|| listing(names.into_iter()))
}
