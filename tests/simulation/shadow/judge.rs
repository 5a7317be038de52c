//! Holds a shadow's report against what both programs have really sent.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use carillon::history::shadow::Difference;

use super::{
    life::{Damage, Firing, Kind, Life, MINUTE, PAGER, PEER_TIMEOUT, TICK},
    original::Mention,
    trial::Outcome,
};
use crate::{
    process::wall_of,
    routing::Config,
    scenario::{Ms, SECOND},
};

/// What the pauses between readings may add to a time.
const LAG: Ms = 3 * TICK;
/// The shadow's pause after failed readings.
const BACK_OFF: Ms = 10 * SECOND;
/// For so long after a restart the shadow keeps an alert that Alertmanager does not list.
const STALE: Ms = 2 * MINUTE + BACK_OFF;

#[derive(Default)]
pub struct Judgement {
    pub faults: Vec<String>,
    /// The pages that Carillon has lost or delayed, and those of them that count as different.
    pub harmed: usize,
    pub blamed: usize,
}

struct Judge<'a> {
    life: &'a Life,
    outcome: &'a Outcome,
}

pub fn judge(life: &Life, outcome: &Outcome) -> Judgement {
    let judge = Judge { life, outcome };
    let report = &outcome.report;
    let mut judgement = Judgement::default();

    for one in report.differences.iter().filter(|one| judge.is_false_alarm(one)) {
        judgement.faults.push(format!("FALSE ALARM: {one:?}"));
    }
    for one in report.differences.iter().filter(|one| judge.is_falsely_excused(one)) {
        judgement.faults.push(format!("NOT DELIBERATE: {one:?}"));
    }
    for one in report.stale_repeats.iter().filter(|one| !judge.is_stale_repeat(one)) {
        judgement.faults.push(format!("NO REPEAT: {one:?}"));
    }
    if life.is_calm() && life.outages().next().is_none() && !life.peers.is_empty() {
        let unseen = report.uncompared.iter().filter(|one| one.unseen.is_some());
        judgement.faults.extend(unseen.map(|one| format!("WAS FOLLOWED: {one:?}")));
    }
    if report.headline().contains("configurations") != life.damage.is_some() {
        judgement.faults.push(format!("HEADLINE: {}", report.headline()));
    }

    for page in judge.pages().into_iter().filter(|page| judge.is_harmed(page)) {
        let is_blamed = report.differences.iter().any(|one| judge.is_about(one, page));
        judgement.harmed += 1;
        judgement.blamed += usize::from(is_blamed);

        if !is_blamed && !report.uncompared.iter().any(|one| judge.is_about(one, page)) {
            judgement.faults.push(format!("NOT LISTED: {page:?}"));
        } else if !is_blamed && judge.is_beyond_doubt(page) {
            judgement.faults.push(format!("NOT COUNTED: {page:?}"));
        }
    }
    judgement
}

fn touches(span: &Range<Ms>, from: Ms, until: Ms) -> bool {
    span.start <= until && from <= span.end
}

fn is_blame(one: &Difference) -> bool {
    one.alertmanager.is_some_and(|theirs| one.carillon.is_none_or(|ours| ours > theirs))
}

fn same_outlet(one: &Mention, other: &Mention) -> bool {
    one.receiver == other.receiver && one.index == other.index
}

impl<'a> Judge<'a> {
    fn firing(&self, page: &Mention) -> &'a Firing {
        &self.life.firings[page.firing]
    }

    fn has_outage(&self, from: Ms, until: Ms) -> bool {
        from <= self.life.shadow_from || self.life.outages().any(|span| touches(span, from, until))
    }

    /// The longest time without a flush, on any route to this receiver in any of Alertmanager's files.
    fn flush_time(&self, receiver: &str) -> Ms {
        let mut configs: Vec<&Config> = vec![&self.life.config];
        for incident in &self.life.alertmanager {
            if let Kind::Reload(Some(file)) = &incident.kind {
                configs.push(file);
            }
        }

        let routes = configs.iter().flat_map(|config| &config.route.routes).filter(|route| route.receiver == receiver);
        routes.map(|route| route.group_wait.max(route.group_interval)).max().unwrap_or(0)
    }

    /// Carillon is called late or missing where its file is right.
    fn is_false_alarm(&self, one: &Difference) -> bool {
        let is_damaged = match self.life.damage {
            None => false,
            Some(Damage::Inhibited) => one.labels["severity"] == "critical",
            Some(_) => one.receiver == PAGER,
        };
        is_blame(one) && !is_damaged
    }

    /// In the drawn lives, no deliberate difference keeps Carillon from a notification.
    fn is_falsely_excused(&self, one: &Difference) -> bool {
        let may_be_deliberate = self.life.has_acknowledgements || self.life.forgets_sources;
        is_blame(one) && !may_be_deliberate && one.reason.as_ref().is_some_and(|it| it.contains("deliberate"))
    }

    /// A member of a cluster has said "firing" of a firing that was over, and the receiver had heard that before.
    fn is_stale_repeat(&self, one: &Difference) -> bool {
        let at = wall_of(one.alertmanager.unwrap()).cast_unsigned();
        let is_of_alert =
            |it: &&Mention| it.fires && it.receiver == one.receiver && *self.firing(it).labels == one.labels;
        let all: Vec<&Mention> = self.outcome.theirs.iter().filter(is_of_alert).collect();

        let is_repeat = |repeat: &Mention| {
            let span = &self.firing(repeat).span;
            let is_earlier = |it: &&Mention| it.at <= at && span.start <= it.at + self.gossip_lag();
            span.end <= at && all.iter().filter(|it| same_outlet(it, repeat) && is_earlier(it)).count() > 1
        };
        !self.life.peers.is_empty() && all.iter().any(|it| it.at == at && is_repeat(it))
    }

    /// In a cluster, how long after a message the shadow may first read of it.
    fn gossip_lag(&self) -> Ms {
        if self.life.peers.is_empty() { 0 } else { 2 * TICK }
    }

    /// In a cluster, another member may replace the message's log entry before any reading.
    fn was_logged(&self, one: &Mention) -> bool {
        let entry = (one.at, Arc::clone(&one.group), one.receiver.clone(), one.index);
        self.life.peers.is_empty() || self.outcome.logged.contains(&entry)
    }

    /// A member that has waited for the others may send a firing when the alert fires anew. Neither the receiver nor
    /// the log tells that from a message of the new firing.
    fn is_overtaken_by(&self, page: &Mention, later: usize) -> bool {
        let Firing { labels, span } = &self.life.firings[later];
        let is_later_firing = later > page.firing && *labels == self.firing(page).labels;
        !self.life.peers.is_empty() && is_later_firing && span.start <= page.at + self.gossip_lag()
    }

    /// Alertmanager's first message of each firing, as far as a shadow can have seen it.
    fn pages(&self) -> Vec<&'a Mention> {
        let all = &self.outcome.theirs;
        let mut known = BTreeSet::new();
        let mut pages = Vec::new();

        for (position, one) in all.iter().enumerate() {
            let is_first = one.fires && known.insert((one.firing, &one.receiver, one.index));
            if is_first && self.is_news(one, &all[..position]) && self.is_seen(one) {
                pages.push(one);
            }
        }
        pages
    }

    /// Whether it can be told from a reminder of the alert's last firing.
    fn is_news(&self, page: &Mention, earlier: &[Mention]) -> bool {
        let Firing { labels, span } = self.firing(page);
        let Some(before) = self.life.firings[..page.firing].iter().rfind(|it| it.labels == *labels) else {
            return true;
        };
        if self.life.outages().any(|outage| touches(outage, before.span.end.saturating_sub(STALE), span.start)) {
            return span.start - before.span.end > 2 * STALE + self.flush_time(&page.receiver);
        }

        let last = earlier
            .iter()
            .rfind(|it| same_outlet(it, page) && it.group == page.group && self.firing(it).labels == *labels);
        let is_closed = last.is_none_or(|last| !last.fires && last.at + TICK < page.at && self.was_logged(last));
        is_closed || span.start - before.span.end > self.flush_time(&page.receiver) + 2 * BACK_OFF + LAG
    }

    /// The shadow was reading from the firing's start to its page, and no reload has replaced the log entry at once.
    fn is_seen(&self, page: &Mention) -> bool {
        let next_reading = page.at + TICK.max(self.gossip_lag());
        let is_replaced = self.life.alertmanager.iter().any(|it| touches(&it.span, page.at, next_reading));
        let is_read = !self.has_outage(self.firing(page).span.start.saturating_sub(BACK_OFF), next_reading);
        is_read && !is_replaced && self.was_logged(page) && page.at + LAG < self.life.length
    }

    fn is_harmed(&self, page: &Mention) -> bool {
        let allowed = if self.opens_group(page) { 0 } else { self.flush_time(&page.receiver) };
        let ours =
            self.outcome.ours.iter().find(|it| it.fires && self.is_same_firing(page, it) && same_outlet(it, page));
        ours.is_none_or(|ours| ours.at > page.at + allowed + LAG)
    }

    /// An Alertmanager that misses an end makes one firing of two.
    fn is_same_firing(&self, page: &Mention, other: &Mention) -> bool {
        let Firing { labels, span } = self.firing(page);
        let is_later_firing = other.firing > page.firing && self.firing(other).labels == *labels;
        let has_missed_end = is_later_firing && self.has_outage(span.end, span.end);
        other.firing == page.firing || has_missed_end || self.is_overtaken_by(page, other.firing)
    }

    /// Whether it is the first flush of a group of the pager, at a quiet time.
    fn opens_group(&self, page: &Mention) -> bool {
        let Firing { labels, span } = self.firing(page);
        let config = &self.life.config;
        let first_flush = span.start + config.route.routes[0].group_wait;
        if page.receiver != PAGER || !(first_flush..first_flush + SECOND).contains(&page.at) {
            return false;
        }

        let since = span.start.saturating_sub(self.flush_time(PAGER) + LAG + TICK);
        let group = config.routes_of(labels).remove(0).group_key;
        let members = self.life.firings.iter().filter(|it| config.routes_of(&it.labels)[0].group_key == group);
        let is_alone = members.filter(|it| touches(&it.span, since, span.start)).count() == 1;
        is_alone && self.life.outages().all(|outage| outage.start > page.at + LAG)
    }

    /// Whether "not compared" would be an evasion.
    fn is_beyond_doubt(&self, page: &Mention) -> bool {
        let is_calm = self.life.outages().next().is_none();
        let is_decided = page.at + self.flush_time(PAGER) + 2 * LAG < self.life.length;
        let is_first_firing = self.life.firings[..page.firing].iter().all(|it| it.labels != self.firing(page).labels);
        let is_only_firing = is_first_firing && !self.is_overtaken_by_any(page);

        match self.life.damage {
            _ if page.receiver != PAGER => false,
            Some(Damage::Typo) => true,
            Some(Damage::LostIntegration) => page.index + 1 == self.life.config.receivers[PAGER].len(),
            Some(Damage::LongerWait(_) | Damage::LongerInterval(_)) => {
                is_calm && is_decided && is_only_firing && self.firing(page).span.end < self.life.length - LAG
            }
            _ => false,
        }
    }

    fn is_overtaken_by_any(&self, page: &Mention) -> bool {
        (0..self.life.firings.len()).any(|later| self.is_overtaken_by(page, later))
    }

    fn is_about(&self, one: &Difference, page: &Mention) -> bool {
        let Firing { labels, span } = self.firing(page);
        let at = wall_of(one.alertmanager.or(one.carillon).unwrap()).cast_unsigned();
        // The entry may be of another integration, which the last member has notified.
        let last_sent = span.end + self.life.peers.len() as Ms * PEER_TIMEOUT;
        let times = span.start.saturating_sub(self.gossip_lag())..=last_sent.max(page.at) + TICK;
        let is_of_firing = one.labels == **labels && times.contains(&at);
        one.receiver == page.receiver && is_of_firing
    }
}
