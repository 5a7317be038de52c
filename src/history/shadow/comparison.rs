//! Judges each firing for each receiver. Pure.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{Line, Notices, Reading, SeenFiring};
use crate::{
    alert::{Fingerprint, Labels},
    base::clock::Time,
    history::{account::report::Terms, decision_log::Query},
};

const DIFFERENCES_MAX: usize = 200;
const GAPS_MAX: usize = 10;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Comparison {
    pub of: String,
    /// Alertmanager's notification log could be read at some time of the period.
    pub compared: bool,
    pub receivers: Vec<Tally>,
    /// The worst kind first, then the newest; at most [`DIFFERENCES_MAX`].
    pub differences: Vec<Difference>,
    pub gaps: Vec<String>,
}

/// Numbers of firings.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tally {
    pub receiver: String,
    pub both: usize,
    pub only_alertmanager: usize,
    pub only_carillon: usize,
    /// Both have notified it, more than a flush apart.
    pub apart: usize,
    /// It fired, or was not suppressed, for less than a flush. Whether such a firing is notified is luck.
    pub short: usize,
    /// It falls into a gap, or the other program's flush is still to come.
    pub undecided: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Difference {
    pub fingerprint: String,
    pub labels: BTreeMap<String, String>,
    pub receiver: String,
    pub integration: String,
    pub alertmanager: Option<Time>,
    pub carillon: Option<Time>,
}

/// The worst comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    OnlyAlertmanager,
    Apart,
    OnlyCarillon,
    Undecided,
    Short,
    Both,
}

/// A time in which nothing could be compared.
struct Gap {
    from: Time,
    until: Time,
    /// `None`: the shadow did not run.
    trouble: Option<String>,
}

/// The firings of a period, by their start and their alert.
type Firings = BTreeMap<(Time, Fingerprint), SeenFiring>;

/// The worst verdict on one firing among the integrations of one receiver.
struct Judged<'a> {
    verdict: Verdict,
    fingerprint: Fingerprint,
    firing: &'a SeenFiring,
    receiver: &'a str,
    notices: &'a Notices,
    integration: &'a str,
}

impl Judged<'_> {
    fn difference(&self) -> Difference {
        Difference {
            fingerprint: self.fingerprint.to_string(),
            labels: self.firing.labels.clone(),
            receiver: self.receiver.to_owned(),
            integration: self.integration.to_owned(),
            alertmanager: self.notices.alertmanager.get(self.integration).copied(),
            carillon: self.notices.carillon.get(self.integration).copied(),
        }
    }
}

impl Tally {
    pub const HEADS: [&str; 6] =
        ["Both", "Only Alertmanager", "Only Carillon", "Over a flush apart", "Short", "Undecided"];

    /// In the order of [`Tally::HEADS`].
    #[must_use]
    pub fn counts(&self) -> [usize; 6] {
        [self.both, self.only_alertmanager, self.only_carillon, self.apart, self.short, self.undecided]
    }

    fn add(&mut self, verdict: Verdict) {
        let count = match verdict {
            Verdict::Both => &mut self.both,
            Verdict::OnlyAlertmanager => &mut self.only_alertmanager,
            Verdict::OnlyCarillon => &mut self.only_carillon,
            Verdict::Apart => &mut self.apart,
            Verdict::Short => &mut self.short,
            Verdict::Undecided => &mut self.undecided,
        };
        *count += 1;
    }
}

impl Difference {
    #[must_use]
    pub fn text(&self, terms: &Terms) -> String {
        let who = match [self.alertmanager, self.carillon].map(|at| at.map(|at| terms.time(at))) {
            [Some(theirs), Some(ours)] => format!("by Alertmanager at {theirs}, by Carillon at {ours}"),
            [Some(theirs), None] => format!("only by Alertmanager, at {theirs}"),
            [None, ours] => format!("only by Carillon, at {}", ours.unwrap_or_default()),
        };
        format!("{} {}: {who}", self.receiver, self.integration)
    }
}

impl Comparison {
    pub(super) fn new(lines: impl Iterator<Item = Line>, query: &Query, terms: &Terms, now: Time) -> Self {
        let since = query.since.unwrap_or_default();
        let until = query.until.unwrap_or(now);

        let mut readings = Vec::new();
        let mut firings = Firings::new();
        for line in lines {
            match line {
                Line::Reading(reading) => readings.push(reading),
                Line::Firing(firing) => {
                    let labels = Labels::from_pairs(&firing.labels);
                    if (since..=until).contains(&firing.from) && query.matches(&labels) {
                        firings.insert((firing.from, labels.fingerprint()), firing);
                    }
                }
            }
        }

        let mut gaps = gaps(&readings, now);
        let (receivers, differences) = judge_all(&firings, query, &gaps, now);

        gaps.retain(|gap| since <= gap.until && gap.from <= until);
        let began = readings.first().map_or(now, |first| first.at);
        let blind: i64 =
            gaps.iter().map(|gap| (gap.until.min(until) - gap.from.max(since)).num_milliseconds() + 1).sum();

        Comparison {
            of: String::new(),
            compared: blind < (until.min(now) - began.max(since)).num_milliseconds(),
            receivers,
            differences,
            gaps: texts((began > since).then_some(began), &gaps, terms),
        }
    }

    /// The answer to "would Carillon have missed a page?"
    #[must_use]
    pub fn headline(&self) -> String {
        if !self.compared {
            return "Nothing was compared: Alertmanager's notification log was not read in this period.".to_owned();
        }

        let sum = |of: fn(&Tally) -> usize| self.receivers.iter().map(of).sum::<usize>();
        let missed = sum(|it| it.only_alertmanager);
        match sum(|it| it.only_alertmanager + it.both + it.apart) {
            0 => "Alertmanager has sent no page that could be compared.".to_owned(),
            all => format!("Of Alertmanager's pages, Carillon would have missed {missed} of {all}."),
        }
    }
}

/// The tally of each receiver that the query asks for, and the worst differences.
fn judge_all(firings: &Firings, query: &Query, gaps: &[Gap], now: Time) -> (Vec<Tally>, Vec<Difference>) {
    let is_wanted = |name: &str| query.receiver.as_ref().is_none_or(|wanted| wanted.is_match(name));
    let mut tallies = BTreeMap::<&str, Tally>::new();
    let mut different = Vec::new();

    for (&(_, fingerprint), firing) in firings.iter().rev() {
        for (receiver, notices) in firing.receivers.iter().filter(|(name, _)| is_wanted(name)) {
            let integrations = notices.alertmanager.keys().chain(notices.carillon.keys());
            let worst = integrations.map(|name| (judge(firing, notices, name, gaps, now), name)).min();
            let Some((verdict, integration)) = worst else { continue };

            tallies.entry(receiver).or_default().add(verdict);
            if verdict < Verdict::Undecided {
                different.push(Judged { verdict, fingerprint, firing, receiver, notices, integration });
            }
        }
    }

    different.sort_by_key(|judged| judged.verdict);
    let differences = different.iter().take(DIFFERENCES_MAX).map(Judged::difference).collect();
    let tallies = tallies.into_iter().map(|(name, tally)| Tally { receiver: name.to_owned(), ..tally }).collect();
    (tallies, differences)
}

fn texts(began: Option<Time>, gaps: &[Gap], terms: &Terms) -> Vec<String> {
    let mut texts = Vec::new();
    if let Some(at) = began {
        texts.push(format!("Firings that began before {} are not compared.", terms.time(at)));
    }

    let older = gaps.len().saturating_sub(GAPS_MAX);
    if older > 0 {
        texts.push(format!("Earlier gaps are not listed: {older}."));
    }

    for gap in gaps.iter().skip(older) {
        let trouble = gap.trouble.as_deref().unwrap_or("the shadow did not run");
        texts.push(format!("From {} to {}, {trouble}.", terms.time(gap.from), terms.time(gap.until)));
    }
    texts
}

fn gaps(readings: &[Reading], now: Time) -> Vec<Gap> {
    let mut all: Vec<Gap> = Vec::new();
    for (index, reading) in readings.iter().enumerate() {
        let next = readings.get(index + 1);
        let was_down = next.is_some_and(|next| next.is_first);
        if !was_down && reading.trouble.is_none() {
            continue;
        }

        let until = next.map_or(now, |next| next.at);
        let trouble = if was_down { None } else { reading.trouble.clone() };
        match all.last_mut() {
            Some(last) if last.until == reading.at && trouble.is_some() && last.trouble.is_some() => last.until = until,
            _ => all.push(Gap { from: reading.at, until, trouble }),
        }
    }

    all
}

fn judge(firing: &SeenFiring, notices: &Notices, integration: &str, gaps: &[Gap], now: Time) -> Verdict {
    let theirs = notices.alertmanager.get(integration).copied();
    let ours = notices.carillon.get(integration).copied();
    let is_within_flush = |from: Time, to: Time| (to - from).num_seconds() <= notices.flush_seconds;

    // A shadow that starts again does not go on with the firings of its last run.
    let stop = gaps.iter().find(|gap| gap.trouble.is_none() && gap.until > firing.from).map(|gap| gap.from);
    let watched_until = stop.unwrap_or(now);

    let last = theirs.max(ours).unwrap_or(firing.from);
    let active =
        firing.active_since.map_or(0, |since| (watched_until - since).num_seconds()).max(firing.active_seconds);
    let has_gap = gaps.iter().any(|gap| gap.until >= firing.from && is_within_flush(last, gap.from));

    match (theirs, ours) {
        _ if firing.until.is_some_and(|until| is_within_flush(firing.from, until)) => Verdict::Short,
        (Some(theirs), Some(ours)) if is_within_flush(theirs.min(ours), last) => Verdict::Both,
        _ if has_gap => Verdict::Undecided,
        (Some(_), Some(_)) => Verdict::Apart,
        _ if is_within_flush(last, watched_until) => Verdict::Undecided,
        (None, _) if active == 0 || active > notices.flush_seconds => Verdict::OnlyCarillon,
        _ if active <= notices.flush_seconds => Verdict::Short,
        _ => Verdict::OnlyAlertmanager,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Time {
        Time::from_timestamp(second, 0).unwrap()
    }

    #[test]
    fn only_a_long_firing_outside_all_gaps_is_a_difference() {
        use Verdict::*;
        // It begins at 100, a flush takes 60 s, and now is 1000.
        for (until, active, theirs, ours, gap, wanted) in [
            (900, 800, Some(130), Some(190), None, Both),
            (900, 800, Some(130), Some(191), None, Apart),
            (900, 800, Some(130), None, None, OnlyAlertmanager),
            (900, 800, Some(130), None, Some((500, 600)), OnlyAlertmanager),
            (900, 800, Some(130), None, Some((50, 100)), Undecided),
            (900, 800, Some(130), Some(131), Some((50, 100)), Both),
            (999, 899, Some(950), None, None, Undecided),
            (160, 60, Some(130), None, None, Short),
            (900, 40, Some(130), None, None, Short),
            (900, 0, None, Some(130), None, OnlyCarillon),
            (900, 800, None, Some(130), None, OnlyCarillon),
        ] {
            let side = |second: Option<i64>| second.map(|second| (String::new(), at(second))).into_iter().collect();
            let notices = Notices { flush_seconds: 60, alertmanager: side(theirs), carillon: side(ours) };
            let firing =
                SeenFiring { from: at(100), until: Some(at(until)), active_seconds: active, ..SeenFiring::default() };
            let gaps = gap.map(|(from, until)| Gap { from: at(from), until: at(until), trouble: Some(String::new()) });

            assert_eq!(
                judge(&firing, &notices, "", gaps.as_slice(), at(1000)),
                wanted,
                "{until} {active} {theirs:?} {ours:?} {gap:?}"
            );
        }
    }
}
