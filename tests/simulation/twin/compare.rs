//! Runs one life on Carillon and on the model, and judges it.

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
    let settled = |calm: Ms| calm + 2 * life.longest_interval() + 2 * MINUTE;
    let horizon = settled(life.calm() + 5 * MINUTE) + CLOSES_WITHIN;
    let reports: Vec<Reports> = life.problems.iter().map(|problem| senders::reports(&life, problem, horizon)).collect();
    let truth = Truth::new(&life, &reports);
    let ends = reports.iter().flat_map(|reports| &reports.firings).map(|firing| firing.said_over);
    let calm = ends.filter(|end| *end <= life.calm() + 5 * MINUTE).fold(life.calm(), Ms::max);

    let mut run = Run::new(&life, &reports, Program::Carillon, 0);
    run.until(settled(calm));
    while run.now < horizon && Account::of(&truth, &run.heard()).open(&truth, calm + 1).next().is_some() {
        run.until(run.now + MINUTE);
    }
    let (heard, end) = (run.heard(), run.now);
    drop(run);
    crate::record::print(&heard.deliveries);
    let model = |luck: Luck, dice: u64| -> Heard {
        let mut run = Run::new(&life, &reports, Program::Model(luck), dice);
        run.until(end);
        run.heard()
    };

    let (account, theirs) = (Account::of(&truth, &heard), model(Luck::Usual, 0));
    let (judge, their_account) =
        (Judge { truth: &truth, heard: &heard, account: &account, end }, Account::of(&truth, &theirs));
    let mut findings = judge.compare(&their_account);
    // What the model does too, with other luck, is no finding.
    let shifted = (1..=PHASES)
        .map(|phase| Luck::Shifted { lag: phase % 4 * 1000, percent: (phase * 3 % PHASES * 100 + 50) / PHASES });
    for (dice, luck) in (1..).zip(shifted.chain([Luck::EveryPhase])) {
        let is_untrue = |harm| matches!(harm, Harm::FalseResolved | Harm::FalseFiring | Harm::Muted);
        let is_tried =
            |finding: &Finding| finding.trade.is_none() && (luck != Luck::EveryPhase || is_untrue(finding.harm));
        if findings.iter().any(is_tried) {
            let again = judge.compare(&Account::of(&truth, &model(luck, dice)));
            findings.retain(|finding| {
                !is_tried(finding) || again.iter().any(|other| other.trade.is_none() && other.is_same(finding))
            });
        }
    }
    // What the steady model does too is Carillon's specification, and no harm.
    if findings.iter().any(|finding| finding.trade.is_none()) {
        let mut run = Run::steady(&life, &reports, &heard);
        run.until(end);
        let heard = run.heard();
        let steady = Account::of(&truth, &heard);
        let (shared, worse) = (
            Judge { truth: &truth, heard: &heard, account: &steady, end }.compare(&their_account),
            judge.compare(&steady),
        );
        let has = |list: &[Finding], finding: &Finding| list.iter().any(|other| other.is_same(finding));
        findings.retain(|finding| finding.trade.is_some() || !has(&shared, finding) || has(&worse, finding));
    }
    let no_start = |(host, why): (&usize, &String)| Finding {
        harm: Harm::NoStart,
        url: format!("n{host}"),
        alert: (0, 0),
        about: why.clone(),
        at: 0,
        trade: None,
    };
    findings.extend(heard.refusals.iter().map(no_start));
    findings.sort_by_key(|finding| (finding.harm, finding.at));

    let reversed = Judge { truth: &truth, heard: &theirs, account: &their_account, end }.compare(&account);
    Verdict {
        story: story::tell(&life, &reports, [&heard, &theirs], &findings),
        findings,
        model_worse: reversed.iter().filter(|finding| finding.trade.is_none()).map(|finding| finding.harm).collect(),
        notified: account.told.len(),
    }
}
