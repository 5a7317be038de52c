//! Finds the firings that the other program has notified, and this one late or never.
//!
//! The programs flush a group at different moments, which is called their phase. A deadline allows for the worst phase.

use std::collections::BTreeMap;

use super::{Finding, Harm, Judge, RETRY_PHASE, SLACK};
use crate::{
    scenario::Ms,
    twin::{
        account::Account,
        destinations::AlertId,
        life::{Event, What},
        trades::Trade,
        truth::{Case, Span, Way, without},
    },
};

/// By when a firing has to be notified.
struct Deadline {
    at: Ms,
    /// Some phase of the flushes would never have seen it.
    may_be_missed: bool,
}

impl Judge<'_> {
    pub(super) fn pages(&self, other: &Account) -> Vec<Finding> {
        other.told.keys().filter_map(|case| self.page(case, *other.learned.get(case)?)).collect()
    }

    /// The other program made the destination learn of this firing at `theirs`.
    fn page(&self, case: &Case, theirs: Ms) -> Option<Finding> {
        let Deadline { at, may_be_missed } = self.deadline(case, theirs)?;
        if self.is_covered_by_earlier_firing(case, at) {
            return None;
        }

        let Some(&ours) = self.account.learned.get(case).or(self.account.told.get(case)) else {
            let is_lost = !may_be_missed && at < self.end;
            return is_lost.then(|| Finding::of(Harm::Lost, case, at));
        };
        if ours <= at || (may_be_missed && ours > self.truth.firing_of(case).to) {
            return None;
        }

        let trade = Trade::for_late_page(self.truth, case, theirs, at, ours);
        Some(Finding { trade, ..Finding::of(Harm::Late, case, at) })
    }

    /// A destination that was not notified of the end of an earlier firing still has the alert as firing. That is
    /// enough if no flush had to see a gap since.
    fn is_covered_by_earlier_firing(&self, case: &Case, deadline: Ms) -> bool {
        let mut earlier = (0..case.firing).rev().map(|firing| case.with_firing(firing));
        let Some(told) = earlier.find(|earlier| self.account.told.contains_key(earlier)) else { return false };

        let meanwhile = self.account.told[&told]..=deadline.min(self.truth.firing_of(case).to);
        let was_told_of_end =
            self.account.ended.iter().any(|(ended, at)| ended.shares_alert_and_url(case) && meanwhile.contains(at));
        if was_told_of_end {
            return false;
        }

        let firings = &self.truth.firings(case.alert)[told.firing..=case.firing];
        let fired: Vec<_> = firings.iter().filter(|firing| firing.from < firing.to).collect();
        let gaps = || fired.windows(2).map(|pair| (pair[0].said_over, pair[1].from));
        self.truth.ways_of(case).iter().any(|way| !gaps().any(|gap| self.must_see(case.alert, way, gap)))
    }

    /// Whether every phase has an undisturbed flush within the span.
    fn must_see(&self, alert: AlertId, way: &Way<'_>, span: Span) -> bool {
        let undisturbed = without(span, &self.disturbances(alert, way));
        undisturbed.iter().any(|(from, to)| to - from > way.route.group_interval + SLACK)
    }

    /// Within a configuration file the earliest route counts, and of the files the latest. `None` unless each file
    /// has a deadline.
    fn deadline(&self, case: &Case, theirs: Ms) -> Option<Deadline> {
        let files = self.truth.life.files_of(self.truth.life.problems[case.alert.0].site);

        let mut by_file: BTreeMap<usize, Deadline> = BTreeMap::new();
        for way in self.truth.ways_of(case) {
            let Some(deadline) = self.deadline_on(case, way, theirs) else { continue };
            let file = files.iter().position(|file| std::ptr::eq(*file, way.file))?;
            if by_file.get(&file).is_none_or(|known| deadline.at < known.at) {
                by_file.insert(file, deadline);
            }
        }
        if by_file.len() != files.len() {
            return None;
        }

        let at = by_file.values().map(|deadline| deadline.at).max()?;
        let may_be_missed = by_file.values().any(|deadline| deadline.may_be_missed);
        Some(Deadline { at, may_be_missed })
    }

    /// `None` if the firing is too short, or too much muted, for every phase of the flushes to see it.
    fn deadline_on(&self, case: &Case, way: &Way<'_>, theirs: Ms) -> Option<Deadline> {
        let firing = self.truth.firing_of(case);
        let mutes = self.truth.mutes(case.alert, way, &self.heard.silences).perhaps;
        let (due, unmuted_until) = self.due_span(case, way, &mutes)?;

        let mut faults: Vec<&Event> = self.truth.faults_on(case.alert, std::slice::from_ref(way)).collect();
        faults.sort_by_key(|event| event.at);

        let made_them_retry = |event: &&Event| is_outage(event, way) && event.at < theirs && firing.from < event.end();
        let mut at = if theirs <= due {
            due.max(theirs + SLACK)
        } else if faults.iter().any(made_them_retry) {
            theirs + SLACK + way.longest_wait().max(RETRY_PHASE)
        } else {
            theirs + SLACK + way.longest_wait()
        };

        // A fault that begins between their message and ours did not hit them.
        let mut is_interrupted = false;
        for event in faults {
            if theirs.min(due) < event.at + SLACK && event.at < at {
                at = at.max(event.end() + SLACK + way.longest_wait() + RETRY_PHASE);
                is_interrupted |= !is_outage(event, way);
            }
        }

        let is_muted_meanwhile = mutes.iter().any(|(from, to)| *from < at && unmuted_until < *to);
        if is_muted_meanwhile {
            return None;
        }

        Some(Deadline { at, may_be_missed: is_interrupted && unmuted_until < at })
    }

    /// From when a flush must have seen the firing unmuted, until it is muted again or over.
    fn due_span(&self, case: &Case, way: &Way<'_>, mutes: &[Span]) -> Option<Span> {
        let firing = self.truth.firing_of(case);
        let is_first = self.truth.is_first_of_group(way, &case.url, firing.from);

        for (from, to) in without((firing.from, firing.to), mutes) {
            let opens_group = is_first && from == firing.from;
            let wait = if opens_group { way.route.group_wait } else { way.longest_wait() };
            let due = from + SLACK + wait;
            if due < to {
                return Some((due, to));
            }
        }
        None
    }
}

fn is_outage(event: &Event, way: &Way<'_>) -> bool {
    matches!(&event.what, What::Outage { receiver, .. } if *receiver == way.route.receiver)
}
