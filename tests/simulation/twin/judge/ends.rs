//! Finds the firings whose end the other program has notified, and this one later or never.

use super::{Finding, Harm, Judge, RETRY_PHASE, SLACK};
use crate::{
    scenario::Ms,
    twin::{
        account::Account,
        trades::Trade,
        truth::{Case, Span, without},
    },
};

impl Judge<'_> {
    pub(super) fn ends(&self, other: &Account) -> Vec<Finding> {
        let mut findings = self.left_open(other);
        for (case, ours) in &self.account.closed {
            let Some(theirs) = other.closed.get(case) else { continue };
            findings.extend(self.late_end(case, *theirs, *ours));
        }
        findings
    }

    fn left_open(&self, other: &Account) -> Vec<Finding> {
        let theirs: Vec<Case> = other.open(self.truth, self.end).collect();
        let was_closed =
            |case: &Case| other.closed.contains_key(case) && !theirs.iter().any(|open| open.shares_alert_and_url(case));

        let open = self.account.open(self.truth, self.end);
        open.filter(was_closed).map(|case| Finding::of(Harm::LeftOpen, &case, self.end)).collect()
    }

    /// An end is late if more than a flush interval has passed before it without a fault or a mute.
    fn late_end(&self, case: &Case, theirs: Ms, ours: Ms) -> Option<Finding> {
        let ways = self.truth.ways_of(case);
        let phase = ways.iter().map(|way| way.route.group_interval).max().unwrap_or(0) + SLACK;

        let mut holes: Vec<Span> =
            self.truth.faults_of(case).map(|event| (event.at, event.end() + RETRY_PHASE)).collect();
        holes.extend(ways.iter().flat_map(|way| self.truth.mutes(case.alert, way, &self.heard.silences).perhaps));

        let since = theirs.max(self.account.told[case]).max(self.truth.firing_of(case).said_over);
        let undisturbed = without((since, ours), &holes).into_iter().map(|(from, to)| to - from).max()?;
        if undisturbed <= phase {
            return None;
        }

        let trade = Trade::for_late_end(self.truth, case, ours, undisturbed - phase);
        Some(Finding { trade, ..Finding::of(Harm::LateResolved, case, ours) })
    }
}
