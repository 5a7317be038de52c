//! The verdict at the top of the Why page: which receivers were notified, which were not, and what comes next.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    decision_text,
    explanation::{Explanation, Got, addressee},
    outcomes::Addressee,
    story,
};
use crate::{
    base::clock::Time,
    history::{decision_log::Standing, merged::Firing},
    pipeline::dispatch::{DeliveryStatus, IntegrationStatus},
    web::ui::{
        html::{Html, Icon, Shown, bdi, count, cut, html, join, listing},
        shared::{
            cause::Cause,
            forecast::{self, Forecast},
            receivers,
            silence_text::note_of,
        },
        snapshot::{
            AlertState, Group, ShownAlert,
            failing::{on_one_line, plain_error},
        },
    },
};

pub struct Verdict {
    pub class: &'static str,
    pub icon: Icon,
    pub title: Html,
    pub texts: Vec<Html>,
}

impl Explanation<'_> {
    /// Returns the verdict for an alert that currently fires.
    pub(super) fn verdict(&self, shown: &ShownAlert) -> Verdict {
        let mut verdict = if shown.state() == AlertState::Active { self.active(shown) } else { self.suppressed(shown) };
        verdict.texts.extend(self.unverified());
        verdict
    }

    /// Adds to `verdict`, the summary at the top of the Why page, the remarks that apply whatever the outcome, such as
    /// on shortened or duplicate notifications.
    pub(super) fn add_remarks(&self, verdict: &mut Verdict) {
        verdict.texts.extend(self.shortened());
        verdict.texts.extend(
            [self.degradations(), self.moved_by_reloads(), self.duplicates(), self.possible_duplicates()].concat(),
        );
        verdict.texts.extend(self.search_for_peers());
        if self.cx.shadow().is_some() {
            verdict.texts.push(html!("This is a shadow: it says what it would have done, and sends nothing."));
        }
        verdict.texts.retain(|text| !text.is_empty());
    }

    /// Returns a warning for each integration whose notifications of this firing all had their text shortened, and so
    /// may not have named the alert.
    fn shortened(&self) -> Vec<Html> {
        let notifications = || self.last_notifications().filter(|sent| sent.cut.is_empty());
        let mut targets: BTreeMap<_, _> =
            notifications().map(|sent| ((&sent.target.receiver, &sent.target.integration), &sent.target)).collect();
        for sent in notifications().filter(|sent| !sent.is_shortened) {
            targets.remove(&(&sent.target.receiver, &sent.target.integration));
        }

        let was = self.cx.or_shadow("was", "would have been");
        let names = targets.into_values().map(|target| story::target(self.cx, target));
        names.map(|to| html!("The text for {} {} shortened, so it may not name this alert.", to, was)).collect()
    }

    /// Returns a sentence for each integration whose last notification of this firing was degraded, that is, not sent
    /// as configured.
    pub(super) fn degradations(&self) -> Vec<Html> {
        let last: BTreeMap<_, _> =
            self.last_notifications().map(|sent| ((&sent.target.receiver, &sent.target.integration), sent)).collect();
        let was_not = self.cx.or_shadow("was not", "would not have been");

        let texts = last.values().filter_map(|sent| {
            let degradation = cut(sent.degradation.as_deref()?, 200);
            Some(html!(
                "The message to {} {} sent as configured: {}.",
                story::target(self.cx, &sent.target),
                was_not,
                Shown(&degradation)
            ))
        });
        texts.collect()
    }

    /// Returns a warning if the alert may have been cut from a notification. Only the sending node's log says which
    /// alerts of a group a notification included, and that log may be missing.
    fn unverified(&self) -> Option<Html> {
        let unverified = self.integrations().filter(|(group, integration)| {
            let outcome = self.outcome_at(group, integration);
            let is_recorded = outcome.is_some_and(|it| it.standing != Standing::Logged);
            group.members.len() > 1 && integration.notified_firing().is_some() && !is_recorded
        });

        let to = names(unverified.map(|(group, _)| group))?;
        Some(html!("No record says whether it was cut from the message to {}, by {}.", to, decision_text::CUT_BY))
    }

    /// Returns when each integration of the alert's current groups was first notified of this firing.
    fn first_deliveries(&self) -> Vec<(Addressee, Time)> {
        let notifications = self.integrations().filter_map(|(group, integration)| match self.got(group, integration) {
            Got::Notified(at) => Some((addressee(group, integration), at)),
            Got::Cut | Got::Nothing => None,
        });
        notifications.collect()
    }

    /// Says who got the current firing, even by a former route. Returns `None` if nobody did.
    fn earlier(&self) -> Option<Html> {
        let recorded = self.last_outcomes().filter_map(|it| Some((it.to.clone(), *it.result.as_ref().ok()?)));
        let times = self.times(self.first_deliveries().into_iter().chain(recorded))?;
        Some(html!("Before that it {} notified {}.", self.cx.or_shadow("was", "would have been"), times))
    }

    /// Returns the verdict for `firing`, which is not the alert's last.
    pub(super) fn earlier_firing(&self, firing: &Firing) -> Verdict {
        let time = &self.request.time;
        let outcomes = self.record.outcomes_of(firing);
        let sent = self.times(outcomes.iter().filter_map(|it| Some((it.to.clone(), *it.result.as_ref().ok()?))));

        let (class, icon) = if outcomes.iter().any(|it| it.standing.is_loss()) {
            (" c", Icon("fail", "crit"))
        } else if sent.is_some() && outcomes.iter().all(|it| it.result.is_ok()) {
            ("", Icon("ok", "good"))
        } else {
            (" q", Icon("none", "dim"))
        };
        let notified = self.cx.or_shadow("was notified", "would have been notified");
        let what = sent.map_or_else(|| html!("has no recorded notification"), |sent| html!("{} {}", notified, sent));

        let reasons = story::reasons(self.cx, &outcomes, firing);
        let mut texts = Vec::from_iter(reasons.iter().map(|reason| html!("{}.", reason)));
        texts.push(html!("The alert has fired again since. The rest of this page begins with its latest firing."));
        Verdict { class, icon, title: html!("The firing from {} {}.", time.clock(firing.start), what), texts }
    }

    /// Lists who was notified when, grouped by minute, as in `at 02:40: pager, chat; at 02:49: second`. Other parts of
    /// the page show the seconds. Returns `None` if `notifications` is empty.
    fn times(&self, notifications: impl IntoIterator<Item = (Addressee, Time)>) -> Option<Html> {
        let mut by_minute: BTreeMap<i64, (Time, Vec<Addressee>)> = BTreeMap::new();
        for (to, at) in notifications {
            let (_, all) = by_minute.entry(at.timestamp().div_euclid(60)).or_insert((at, Vec::new()));
            if !all.contains(&to) {
                all.push(to);
            }
        }

        let parts: Vec<Html> = by_minute
            .into_values()
            .map(|(at, all)| html!("at {}: {}", self.request.time.short(at), self.receivers_among(&all)))
            .collect();
        (!parts.is_empty()).then(|| join(parts, "; "))
    }

    /// Lists the receivers of the integrations in `all`, each once. If `all` has only some of a receiver's
    /// integrations, those are named in brackets.
    fn receivers_among(&self, all: &[Addressee]) -> Html {
        let config = self.cx.config;
        let name = |to: &Addressee| {
            let configured = config.receiver(&to.receiver).into_iter().flat_map(|receiver| &receiver.integrations);
            let mut configured = configured.map(|one| Addressee::new(&to.receiver, one.kind, one.index));
            if configured.all(|one| all.contains(&one)) {
                return bdi(&to.receiver);
            }

            let slots = all.iter().filter(|one| one.receiver == to.receiver).filter_map(|one| one.integration.as_ref());
            let slots = slots.map(|slot| decision_text::slot_name(config, &to.receiver, slot));
            html!("{} ({})", bdi(&to.receiver), listing(slots))
        };

        let mut named = BTreeSet::new();
        listing(all.iter().filter(|to| named.insert(&to.receiver)).map(name))
    }

    fn integrations(&self) -> impl Iterator<Item = (&Group, &IntegrationStatus)> {
        self.groups
            .iter()
            .flat_map(|(group, integrations)| integrations.iter().map(|integration| (*group, integration)))
    }

    /// Returns the failing integrations that lack the alert's current firing. For a group without any, the second list
    /// has the integrations to which only a later notification fails.
    fn failing_integrations(&self) -> (Vec<Addressee>, Vec<Addressee>) {
        let mut lacking = Vec::new();
        let mut served = Vec::new();
        for (group, integrations) in self.groups.iter().filter(|(group, _)| group.failure.is_some()) {
            let fails = |each: &&IntegrationStatus| {
                group.failed_tries.is_empty() || group.failed_delivery(each.kind, each.index).is_some()
            };
            let (with, without): (Vec<_>, Vec<_>) =
                integrations.iter().filter(fails).partition(|each| self.has_firing(group, each));

            if without.is_empty() {
                served.extend(with.into_iter().map(|each| addressee(group, each)));
            }
            lacking.extend(without.into_iter().map(|each| addressee(group, each)));
        }
        (lacking, served)
    }

    /// A line for each integration whose delivery fails.
    fn failures(&self) -> Vec<Html> {
        let mut texts = Vec::new();
        for (group, integrations) in &self.groups {
            let Some(oldest) = &group.failure else { continue };

            let line = |each: &IntegrationStatus| {
                let delivery = with_name(self.failed_delivery(group, each)?, each, integrations);
                Some(self.failure_line(group, &delivery, self.recorded_failure(group, each).is_some()))
            };
            let tried: Vec<_> = integrations.iter().filter_map(line).collect();
            if tried.is_empty() {
                texts.push(self.failure_line(group, oldest, false));
            }
            texts.extend(tried);
        }

        if !texts.is_empty() {
            texts.push(html!("Carillon keeps trying as long as the alert fires."));
        }
        texts
    }

    /// Describes the failing `delivery`. `is_of_all_nodes` says whether it counts the attempts of the peers too.
    fn failure_line(&self, group: &Group, delivery: &DeliveryStatus, is_of_all_nodes: bool) -> Html {
        let time = &self.request.time;
        let at_least = if self.has_peers && !is_of_all_nodes && delivery.failures > 0 { "at least " } else { "" };
        let (tries, cause) = match delivery.failures {
            0 => ("queued".to_owned(), "Reason"),
            n => (count(n as usize, "failed try", "failed tries"), "Last error"),
        };
        let next =
            delivery.next_try.filter(|at| *at > time.now).map(|at| html!(" The next try is at {}.", time.clock(at)));

        html!(
            "<bdi>{}</bdi>: {}{} since {}. {}: <b>{}</b>.{}",
            Shown(&group.info.receiver.name),
            at_least,
            tries,
            time.short(delivery.since),
            cause,
            Shown(&cut(&on_one_line(delivery.error.as_deref().unwrap_or("no answer")), 300)),
            next
        )
    }

    fn active(&self, shown: &ShownAlert) -> Verdict {
        if self.integrations().next().is_none() {
            return Verdict {
                class: " w",
                icon: Icon("warn", "f warn"),
                title: html!("Nobody is notified: the receiver has no integration."),
                texts: [html!("Its route ends at a receiver that notifies nobody.")]
                    .into_iter()
                    .chain(self.earlier())
                    .collect(),
            };
        }

        let time = &self.request.time;
        let (lacking, served) = self.failing_integrations();
        let [failing, fails_later] = [lacking, served].map(|all| (!all.is_empty()).then(|| self.receivers_among(&all)));
        let (sending, waiting): (Vec<_>, Vec<_>) = self
            .integrations()
            .filter(|(group, each)| group.failure.is_none() && self.got(group, each) == Got::Nothing)
            .partition(|(_, each)| each.delivery.is_some());

        let cut_from: Vec<&Group> = self
            .integrations()
            .filter(|(group, each)| self.got(group, each) == Got::Cut)
            .map(|(group, _)| group)
            .collect();

        let (class, icon) = match failing.as_ref().or(fails_later.as_ref()) {
            Some(_) => (" c", Icon("fail", "crit")),
            None if !sending.is_empty() || !waiting.is_empty() => (" w", Icon("wait", "warn")),
            None if shown.severity.level().is_serious() => (" c", Icon("bell", "crit")),
            None => (" w", Icon("bell", "warn")),
        };

        let cx = self.cx;
        let notified = cx.or_shadow("Notified", "Carillon would have notified");
        let title = [
            self.times(self.first_deliveries()).map(|times| html!("{} {}.", notified, times)),
            names(cut_from.iter().copied()).map(|to| html!("{}.", decision_text::cut_from(cx, &to))),
            failing.map(|to| html!("{} to {}.", cx.or_shadow("Not delivered", "It would have failed to get"), to)),
            fails_later.map(|to| html!("A later message to {} {}.", to, cx.or_shadow("fails", "would fail"))),
            names(sending.iter().map(|(group, _)| *group))
                .map(|to| html!("{} to {}.", cx.or_shadow("Being sent", "It would now be sent"), to)),
            names(waiting.iter().map(|(group, _)| *group))
                .map(|to| html!("{} yet: {}.", cx.or_shadow("Not notified", "Would not have notified"), to)),
        ];

        let mut texts = self.failures();
        if !cut_from.is_empty() {
            texts.push(html!("It counts as sent all the same, so it causes no further message."));
        }
        if let Some(until) = shown.unconfirmed_until
            && (!waiting.is_empty() || shown.entry.needs_post())
        {
            texts.push(html!(
                "It may have resolved while this node was down. The node waits until {} for it to be posted again.",
                time.clock(until)
            ));
        }

        let is_idle = |group: &Group| {
            let mut explained = sending.iter().map(|(other, _)| other).chain(&cut_from);
            group.failure.is_none() && explained.all(|other| other.id != group.id)
        };
        texts.push(Forecast::new(self.cx, self.dispatcher).text_for(&[shown], time.now, is_idle));
        Verdict { class, icon, title: join(title.into_iter().flatten(), " "), texts }
    }

    fn suppressed(&self, shown: &ShownAlert) -> Verdict {
        let state = shown.state();
        let group = self.groups.first().map(|(group, _)| *group);
        let by = group.and_then(|group| Cause::of(self.cx, shown, group));

        let notified = self.earlier();
        let outcome = match notified {
            None => self.cx.or_shadow("Not notified", "Would not have been notified"),
            Some(_) => self.cx.or_shadow("No longer notified", "Would no longer be notified"),
        };
        let title = match state {
            AlertState::Silenced => html!("{}: silenced", outcome),
            AlertState::Inhibited => html!("{}: inhibited", outcome),
            _ => html!("{}: muted by time", outcome),
        };

        let mut texts = Vec::from_iter(notified);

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
            let next = if self.first_deliveries().is_empty() {
                self.cx.or_shadow("the next flush notifies", "the next flush would notify")
            } else {
                self.cx.or_shadow("it is in the next notification to", "it would be in the next notification to")
            };
            texts.push(html!("Once nothing suppresses it, {} {}.", next, names));
        }

        let title = html!("{} <span class=\"cause\">{}.</span>", title, by);
        Verdict { class: " q", icon: Icon(state.id(), "suppressed"), title, texts }
    }
}

/// Lists the receivers of the groups; `None` without groups.
fn names<'g>(groups: impl Iterator<Item = &'g Group>) -> Option<Html> {
    let mut names: Vec<_> = groups.map(|group| bdi(&group.info.receiver.name)).collect();
    names.dedup();
    (!names.is_empty()).then(|| listing(names.into_iter()))
}

/// Makes the error of `delivery` begin with the name of `integration`, such as `webhook`. The name has an index, as in
/// `webhook[1]`, if the receiver's integrations (`all`) include several of that kind.
fn with_name(delivery: DeliveryStatus, integration: &IntegrationStatus, all: &[IntegrationStatus]) -> DeliveryStatus {
    let IntegrationStatus { kind, index, .. } = *integration;
    let is_one_of_several = all.iter().any(|other| other.kind == kind && other.index != index);
    let name = if is_one_of_several { format!("{kind}[{index}]") } else { kind.to_owned() };

    let error = plain_error(delivery.error.as_deref().unwrap_or("no answer"));
    DeliveryStatus { error: Some(format!("{name}: {error}")), ..delivery }
}
