//! Runs one life (generated test case) on Carillon and on the model of Alertmanager, and says where Carillon is worse.
//!
//! One run of the model may have been lucky. So a finding stands only if it outlasts further runs of the model.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{
    account::Account,
    hosts::Program,
    judge::{Finding, Harm, Judge},
    life::{Life, MINUTE},
    play::{Heard, Run},
    senders::{self, Reports},
    story,
    truth::Truth,
};
use crate::{alertmanager::Luck, scenario::Ms};

/// How long an open incident is waited for.
const CLOSES_WITHIN: Ms = 20 * MINUTE;
/// How many phases of the model's flushes a finding has to outlast.
const PHASES: u64 = 8;

#[derive(Default, Serialize, Deserialize)]
pub struct Verdict {
    /// With those that are accepted trades.
    pub findings: Vec<Finding>,
    /// Where the model is worse than Carillon, by the same judge and one run.
    pub model_worse: Vec<Harm>,
    /// Firings that Carillon notified, counted for each destination.
    pub notified: usize,
    pub story: String,
}

impl Verdict {
    /// What is no accepted trade.
    pub fn faults(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| finding.trade.is_none())
    }
}

pub fn compare(life: Life) -> Verdict {
    let life = Arc::new(life);
    let calm_at_latest = life.calm() + 5 * MINUTE;
    let horizon = settled(&life, calm_at_latest) + CLOSES_WITHIN;
    let reports: Vec<Reports> = life.problems.iter().map(|problem| senders::reports(&life, problem, horizon)).collect();
    let truth = Truth::new(&life, &reports);

    let ends = reports.iter().flat_map(|reports| &reports.firings).map(|firing| firing.said_over);
    let calm = ends.filter(|end| *end <= calm_at_latest).fold(life.calm(), Ms::max);

    // Carillon runs until it has closed what is over. Each run of the model is then as long.
    let mut run = Run::new(&life, &reports, Program::Carillon, 0);
    run.until(settled(&life, calm));
    while run.now < horizon && Account::of(&truth, &run.heard()).open(&truth, calm + 1).next().is_some() {
        run.until(run.now + MINUTE);
    }
    let comparison = Comparison { life: &life, reports: &reports, truth: &truth, end: run.now };
    let heard = run.heard();
    drop(run);
    crate::record::print(&heard.deliveries);

    comparison.verdict(heard)
}

/// When the last messages should be out, if nothing happens after `calm`.
fn settled(life: &Life, calm: Ms) -> Ms {
    calm + 2 * life.longest_interval() + 2 * MINUTE
}

/// What all runs of one life have in common.
struct Comparison<'a> {
    life: &'a Arc<Life>,
    reports: &'a [Reports],
    truth: &'a Truth<'a>,
    end: Ms,
}

/// What came of one run.
struct Outcome {
    heard: Heard,
    account: Account,
}

impl Comparison<'_> {
    fn verdict(&self, heard: Heard) -> Verdict {
        let ours = self.outcome(heard);
        let theirs = self.run_model(Luck::Usual, 0);

        let mut findings = self.where_worse(&ours, &theirs);
        self.excuse_by_luck(&mut findings, &ours);
        self.excuse_by_specification(&mut findings, &ours, &theirs);
        findings.extend(ours.heard.refusals.iter().map(|(host, why)| no_start(*host, why)));
        findings.sort_by_key(|finding| (finding.harm, finding.at));

        let reversed = self.where_worse(&theirs, &ours);
        Verdict {
            story: story::tell(self.life, self.reports, [&ours.heard, &theirs.heard], &findings),
            findings,
            model_worse: reversed
                .iter()
                .filter(|finding| finding.trade.is_none())
                .map(|finding| finding.harm)
                .collect(),
            notified: ours.account.told.len(),
        }
    }

    /// What the model does too, with other luck, is no finding.
    fn excuse_by_luck(&self, findings: &mut Vec<Finding>, ours: &Outcome) {
        for (dice, luck) in (1..).zip(other_lucks()) {
            if !findings.iter().any(|finding| may_excuse(luck, finding)) {
                continue;
            }

            let mut again = self.where_worse(ours, &self.run_model(luck, dice));
            again.retain(|finding| finding.trade.is_none());
            findings.retain(|finding| !may_excuse(luck, finding) || has(&again, finding));
        }
    }

    /// What the steady model does too is Carillon's specification, and no harm.
    fn excuse_by_specification(&self, findings: &mut Vec<Finding>, ours: &Outcome, theirs: &Outcome) {
        if findings.iter().all(|finding| finding.trade.is_some()) {
            return;
        }

        let mut run = Run::steady(self.life, self.reports, &ours.heard);
        run.until(self.end);
        let steady = self.outcome(run.heard());

        let shared = self.where_worse(&steady, theirs);
        let worse = self.where_worse(ours, &steady);
        findings.retain(|finding| finding.trade.is_some() || !has(&shared, finding) || has(&worse, finding));
    }

    fn run_model(&self, luck: Luck, dice: u64) -> Outcome {
        let mut run = Run::new(self.life, self.reports, Program::Model(luck), dice);
        run.until(self.end);
        self.outcome(run.heard())
    }

    fn outcome(&self, heard: Heard) -> Outcome {
        Outcome { account: Account::of(self.truth, &heard), heard }
    }

    fn where_worse(&self, judged: &Outcome, other: &Outcome) -> Vec<Finding> {
        let judge = Judge { truth: self.truth, heard: &judged.heard, account: &judged.account, end: self.end };
        judge.compare(&other.account)
    }
}

fn other_lucks() -> impl Iterator<Item = Luck> {
    let shifted = (1..=PHASES)
        .map(|phase| Luck::Shifted { lag: phase % 4 * 1000, percent: (phase * 3 % PHASES * 100 + 50) / PHASES });
    shifted.chain([Luck::EveryPhase])
}

/// Whether a run of the model with this luck can clear the finding.
fn may_excuse(luck: Luck, finding: &Finding) -> bool {
    let is_untrue = matches!(finding.harm, Harm::FalseResolved | Harm::FalseFiring | Harm::Muted);
    finding.trade.is_none() && (luck != Luck::EveryPhase || is_untrue)
}

fn has(list: &[Finding], finding: &Finding) -> bool {
    list.iter().any(|other| other.is_same(finding))
}

fn no_start(host: usize, why: &str) -> Finding {
    Finding { harm: Harm::NoStart, url: format!("n{host}"), alert: (0, 0), about: why.to_owned(), at: 0, trade: None }
}
