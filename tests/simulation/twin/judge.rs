//! Says where one program is worse than another. It sees the truth and two accounts, and knows neither program.
//!
//! The run that is judged is "ours", and the other one "theirs". [`pages`] finds firings that we notified late or
//! never, and [`ends`] does the same for resolutions. Untrue messages and copies are compared here.

mod ends;
mod pages;

use serde::{Deserialize, Serialize};

use super::{
    account::Account,
    destinations::AlertId,
    life::What,
    play::Heard,
    trades::Trade,
    truth::{Case, Span, Truth, Way},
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
    fn of(harm: Harm, Case { url, alert, firing }: &Case, at: Ms) -> Self {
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

impl Judge<'_> {
    /// Where this run is worse than the other one.
    pub fn compare(&self, other: &Account) -> Vec<Finding> {
        let mut findings = self.pages(other);
        findings.extend(self.untruths(other));
        findings.extend(self.ends(other));
        findings.extend(self.incidents(&other.incidents));
        findings.extend(self.copies(other));
        findings
    }

    /// The untrue things that only this program has said. Of each, the first message that no trade pays for is shown.
    fn untruths(&self, other: &Account) -> Vec<Finding> {
        let mut findings = Vec::new();
        for ((harm, case), times) in self.account.untrue.iter().filter(|(key, _)| !other.untrue.contains_key(key)) {
            let trades: Vec<_> = times.iter().map(|at| Trade::for_untrue(self.truth, *harm, case, *at)).collect();
            let worst = trades.iter().position(Option::is_none).unwrap_or(0);
            findings.push(Finding { trade: trades[worst], ..Finding::of(*harm, case, times[worst]) });
        }
        findings
    }

    /// The groups that got more copies from this program than from the other.
    fn copies(&self, other: &Account) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (group, copies) in &self.account.copies {
            let theirs = other.copies.get(group).map_or(0, Vec::len);
            if copies.len() <= theirs {
                continue;
            }

            let trades = Trade::for_copies(self.truth, self.heard, &group.url, copies);
            let unpaid: Vec<usize> = (0..copies.len()).filter(|copy| trades[*copy].is_none()).collect();
            let worst = if unpaid.len() > theirs { Some(unpaid[0]) } else { trades.iter().position(Option::is_some) };
            let Some(worst) = worst else { continue };

            findings.push(Finding {
                harm: Harm::Copies,
                url: group.url.clone(),
                alert: copies[worst].alert,
                about: group.key.clone(),
                at: copies[worst].sent,
                trade: trades[worst],
            });
        }
        findings
    }

    /// When the alert may be muted, or a fault may keep a flush from getting through.
    pub fn disturbances(&self, alert: AlertId, way: &Way<'_>) -> Vec<Span> {
        let mut holes = self.truth.mutes(alert, way, &self.heard.silences).perhaps;

        let faults = self.truth.faults_on(alert, std::slice::from_ref(way));
        let disturbing = faults.filter(|event| !matches!(event.what, What::Remove { .. } | What::Add { .. }));
        holes.extend(disturbing.map(|event| (event.at, event.end() + RETRY_PHASE)));
        holes
    }
}
