//! Says where one program is worse than another. It sees the truth and two accounts, and knows neither program.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{
    account::{Account, Case},
    destinations::AlertId,
    life::What,
    play::Heard,
    trades::Trade,
    truth::{Span, Truth, Way, without},
};
use crate::scenario::{Ms, SECOND};

/// Smaller differences in time are none.
pub const SLACK: Ms = 6 * SECOND;
/// When a receiver is back, the next attempt of either program may be this far away.
pub const RETRY_PHASE: Ms = 30 * SECOND;

/// In the order of harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Harm {
    /// The program panicked or hung.
    Crash,
    Lost,
    LeftClosed,
    Late,
    Misdelivered,
    Muted,
    FalseResolved,
    FalseFiring,
    LeftOpen,
    LateResolved,
    Copies,
    NoStart,
}

impl Harm {
    pub fn text(self) -> &'static str {
        match self {
            Harm::Crash => "a crash",
            Harm::Lost => "a firing is never notified",
            Harm::LeftClosed => "an incident stays closed while its alert fires",
            Harm::Late => "a firing is notified late",
            Harm::Misdelivered => "an alert reaches somebody else",
            Harm::Muted => "a muted alert is notified",
            Harm::FalseResolved => "\"resolved\" while it fires",
            Harm::FalseFiring => "\"firing\" when it is over",
            Harm::LeftOpen => "an incident is left open",
            Harm::LateResolved => "a resolution is notified late",
            Harm::Copies => "more copies",
            Harm::NoStart => "a node does not start",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Finding {
    pub harm: Harm,
    pub url: String,
    pub alert: AlertId,
    /// The firing, or for copies the group.
    pub about: String,
    pub at: Ms,
    /// Why it is accepted, if it is.
    pub trade: Option<Trade>,
}

impl Finding {
    fn of(harm: Harm, (url, alert, firing): &Case, at: Ms) -> Self {
        Finding { harm, url: url.clone(), alert: *alert, about: format!("firing {firing}"), at, trade: None }
    }

    pub fn is_same(&self, other: &Finding) -> bool {
        (self.harm, &self.url, self.alert, &self.about) == (other.harm, &other.url, other.alert, &other.about)
    }
}

/// The run that is judged.
pub struct Judge<'a> {
    pub truth: &'a Truth<'a>,
    pub heard: &'a Heard,
    pub account: &'a Account,
    pub end: Ms,
}

/// By when a firing has to be notified.
struct Deadline {
    at: Ms,
    /// Some phase of the flushes would never have seen it.
    may_be_missed: bool,
}

impl Judge<'_> {
    /// Where this run is worse than the other one.
    pub fn compare(&self, other: &Account) -> Vec<Finding> {
        let mut findings: Vec<Finding> =
            other.told.keys().filter_map(|case| self.notice(case, *other.learned.get(case)?)).collect();
        for ((harm, case), times) in self.account.untrue.iter().filter(|(key, _)| !other.untrue.contains_key(key)) {
            let trades: Vec<_> = times.iter().map(|at| Trade::for_untrue(self.truth, *harm, case, *at)).collect();
            let worst = trades.iter().position(Option::is_none).unwrap_or(0);
            findings.push(Finding { trade: trades[worst], ..Finding::of(*harm, case, times[worst]) });
        }
        findings.extend(self.ends(other));
        findings.extend(self.incidents(&other.incidents));
        for (group, copies) in &self.account.copies {
            let theirs = other.copies.get(group).map_or(0, Vec::len);
            let trades = Trade::for_copies(self.truth, self.heard, &group.0, copies);
            let unpaid: Vec<usize> = (0..copies.len()).filter(|copy| trades[*copy].is_none()).collect();
            let worst = if unpaid.len() > theirs { Some(unpaid[0]) } else { trades.iter().position(Option::is_some) };
            if let Some(worst) = worst.filter(|_| copies.len() > theirs) {
                let ((at, alert), (url, about)) = (copies[worst], group.clone());
                findings.push(Finding { harm: Harm::Copies, url, alert, about, at, trade: trades[worst] });
            }
        }
        findings
    }

    /// The other program made the destination learn of this firing at `theirs`.
    fn notice(&self, case: &Case, theirs: Ms) -> Option<Finding> {
        let (url, alert, number) = case;
        let firings = self.truth.firings(*alert);
        let ways = self.truth.ways_to(*alert, url);
        let learned = self.account.learned.get(case).or(self.account.told.get(case)).copied();
        // The earliest of the routes of a file; the latest of the files.
        let mut by_file: BTreeMap<usize, Deadline> = BTreeMap::new();
        let files = self.truth.life.files_of(self.truth.life.problems[alert.0].site);
        for way in ways {
            let Some(deadline) = self.deadline(case, way, theirs) else { continue };
            let file = files.iter().position(|file| std::ptr::eq(*file, way.file))?;
            if by_file.get(&file).is_none_or(|known| deadline.at < known.at) {
                by_file.insert(file, deadline);
            }
        }
        let at = by_file.values().map(|deadline| deadline.at).max().filter(|_| by_file.len() == files.len())?;
        // A destination that was not told of the end of an earlier firing still has the alert as firing. That is enough
        // if no flush had to see a gap since.
        let earlier = |before: usize| (url.clone(), *alert, before);
        if let Some(told) = (0..*number).rev().find(|before| self.account.told.contains_key(&earlier(*before))) {
            let fired: Vec<_> = firings[told..=*number].iter().filter(|firing| firing.from < firing.to).collect();
            let gaps = || fired.windows(2).map(|pair| (pair[0].said_over, pair[1].from));
            let was_told_of_end = self.account.ended.iter().any(|(case, sent)| {
                (&case.0, case.1) == (url, *alert)
                    && (self.account.told[&earlier(told)]..=at.min(firings[*number].to)).contains(sent)
            });
            if !was_told_of_end && ways.iter().any(|way| !gaps().any(|gap| self.must_see(*alert, way, gap))) {
                return None;
            }
        }
        let may_be_missed = by_file.values().any(|deadline| deadline.may_be_missed);
        match learned {
            Some(ours) if ours <= at || (may_be_missed && ours > firings[*number].to) => None,
            Some(ours) => {
                let trade = Trade::for_late_page(self.truth, case, &ways[0], (theirs, at), ours);
                Some(Finding { trade, ..Finding::of(Harm::Late, case, at) })
            }
            None => (!may_be_missed && at < self.end).then(|| Finding::of(Harm::Lost, case, at)),
        }
    }

    /// Whether every phase has an undisturbed flush within the span.
    fn must_see(&self, alert: AlertId, way: &Way<'_>, span: Span) -> bool {
        without(span, &self.disturbances(alert, way))
            .iter()
            .any(|(from, to)| to - from > way.route.group_interval + SLACK)
    }

    /// When the alert may be muted, or a fault may keep a flush from getting through.
    pub fn disturbances(&self, alert: AlertId, way: &Way<'_>) -> Vec<Span> {
        let mut holes = self.truth.mutes(alert, way, &self.heard.silences).perhaps;
        let disturbs = |what: &What| !matches!(what, What::Remove { .. } | What::Add { .. });
        holes.extend(
            self.truth
                .faults_on(alert, std::slice::from_ref(way))
                .filter(|event| disturbs(&event.what))
                .map(|event| (event.at, event.end() + RETRY_PHASE)),
        );
        holes
    }

    /// `None` if the firing is too short, or too much muted, for every phase of the flushes to see it.
    fn deadline(&self, (url, alert, number): &Case, way: &Way<'_>, theirs: Ms) -> Option<Deadline> {
        let firing = self.truth.firings(*alert)[*number];
        let mutes = self.truth.mutes(*alert, way, &self.heard.silences).perhaps;
        let (route, is_first) = (way.route, self.truth.is_first_of_group(way, url, firing.from));
        let phase = route.group_interval.max(route.group_wait);
        let due = |(from, to): Span| {
            let due = from + SLACK + if is_first && from == firing.from { route.group_wait } else { phase };
            (due < to).then_some((due, to))
        };
        let (due, unmuted_until) = without((firing.from, firing.to), &mutes).into_iter().find_map(due)?;
        let is_outage = |what: &What| matches!(what, What::Outage { receiver, .. } if *receiver == route.receiver);
        let retries = self
            .truth
            .faults_on(*alert, std::slice::from_ref(way))
            .any(|event| is_outage(&event.what) && event.at < theirs && firing.from < event.end());
        let mut at = if theirs <= due {
            due.max(theirs + SLACK)
        } else {
            theirs + SLACK + phase.max(if retries { RETRY_PHASE } else { 0 })
        };
        // A fault that begins between their message and ours did not hit them.
        let (mut is_interrupted, mut faults) =
            (false, self.truth.faults_on(*alert, std::slice::from_ref(way)).collect::<Vec<_>>());
        faults.sort_by_key(|event| event.at);
        for event in faults {
            if theirs.min(due) < event.at + SLACK && event.at < at {
                at = at.max(event.end() + SLACK + phase + RETRY_PHASE);
                is_interrupted |= !is_outage(&event.what);
            }
        }
        let is_muted_meanwhile = mutes.iter().any(|(from, to)| *from < at && unmuted_until < *to);
        (!is_muted_meanwhile).then_some(Deadline { at, may_be_missed: is_interrupted && unmuted_until < at })
    }

    /// Incidents that the other program has closed, and this one later or never.
    fn ends(&self, other: &Account) -> Vec<Finding> {
        let theirs: Vec<Case> = other.open(self.truth, self.end).collect();
        let open = self.account.open(self.truth, self.end);
        let was_closed = |case: &Case| {
            other.closed.contains_key(case) && !theirs.iter().any(|open| (&open.0, open.1) == (&case.0, case.1))
        };
        let mut findings: Vec<Finding> =
            open.filter(was_closed).map(|case| Finding::of(Harm::LeftOpen, &case, self.end)).collect();
        for (case, ours) in &self.account.closed {
            let Some(theirs) = other.closed.get(case) else { continue };
            let ways = self.truth.ways_to(case.1, &case.0);
            let phase = ways.iter().map(|way| way.route.group_interval).max().unwrap_or(0) + SLACK;
            let mut holes: Vec<Span> =
                self.truth.faults_on(case.1, ways).map(|event| (event.at, event.end() + RETRY_PHASE)).collect();
            holes.extend(ways.iter().flat_map(|way| self.truth.mutes(case.1, way, &self.heard.silences).perhaps));
            let since = *theirs.max(&self.account.told[case]).max(&self.truth.firings(case.1)[case.2].said_over);
            let waits = without((since, *ours), &holes).into_iter().map(|(from, to)| (to - from).saturating_sub(phase));
            if let Some(wait) = waits.max().filter(|wait| *wait > 0) {
                findings.push(Finding {
                    trade: Trade::for_late_end(self.truth, case, *ours, wait),
                    ..Finding::of(Harm::LateResolved, case, *ours)
                });
            }
        }
        findings
    }
}
