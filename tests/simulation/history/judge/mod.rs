//! Holds the answers of one round against the truth.

mod failures;
mod firings;
mod lines;
mod mutes;
mod notifications;
mod reasons;
mod report;
mod summary;
mod tests;
mod untold;
mod why;

use std::fmt;

use self::lines::Line;
use super::{
    play::{Answer, Course, Round},
    span::Span,
    truth::{TURNS, Truth},
};

/// An event at the wrong time is both lost and invented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    FiringLost,
    FiringInvented,
    EndLost,
    EndInvented,
    NotificationLost,
    NotificationInvented,
    /// A notification or a failure is listed with other alerts than it had.
    WrongAlerts,
    WrongAttempts,
    WrongError,
    MuteLost,
    MuteInvented,
    SpansDelivery,
    SpansEnd,
    /// A period's timeline is not that part of the whole one.
    PartDiffers,
    WhyDiffers,
    ReportDiffers,
    WrongRepeats,
    NeedlessGap,
    WrongSummary,
    UntoldLost,
    UntoldInvented,
    UntoldOutOfOrder,
    WrongCause,
    /// Why gives a firing a false time or reason for a receiver, or none.
    WrongReason,
    WrongReload,
    /// Nobody was told of a firing, and the judge knows no reason. Then a page is lost, whatever the answer says.
    NoTrueCause,
    /// An answer has no `summary` or no `untold`.
    NoOutcome,
    /// A line has only in its text what it should have as a field.
    FieldAbsent,
    Panic,
}

pub struct Finding {
    pub harm: Harm,
    pub text: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.harm, self.text)
    }
}

/// The findings in one answer.
struct Verdict<'c> {
    answer: &'c Answer,
    may_lack: bool,
    findings: Vec<Finding>,
}

impl Verdict<'_> {
    fn wrong(&mut self, harm: Harm, what: impl fmt::Debug) {
        self.findings.push(Finding { harm, text: format!("{}: {what:?}", self.answer) });
    }

    fn lacks(&mut self, harm: Harm, what: impl fmt::Debug) {
        if !self.may_lack {
            self.wrong(harm, what);
        }
    }
}

fn findings(course: &Course, answer: &Answer, check: impl FnOnce(&Truth<'_>, &mut Verdict<'_>)) -> Vec<Finding> {
    let truth = Truth::at(course, answer);
    let mut verdict = Verdict { answer, may_lack: truth.may_lack, findings: Vec::new() };
    check(&truth, &mut verdict);
    verdict.findings
}

pub fn judge(course: &Course, round: &Round) -> Vec<Finding> {
    let mut all = findings(course, &round.timeline, timeline);

    if let Some(answer) = &round.report {
        all.extend(findings(course, answer, |truth, verdict| {
            if truth.lists_all() {
                report::check(truth, verdict);
            }
            untold::check(truth, verdict);
            gaps(truth, verdict);
        }));
    }

    if let Some([whole, why]) = &round.whole_and_why {
        let lines = Line::all_of(&whole.body);
        all.extend(findings(course, whole, timeline));
        all.extend(findings(course, why, reasons::check));
        if Truth::at(course, why).lists_all() {
            all.extend(findings(course, &round.timeline, |truth, verdict| mutes::check_part(truth, &lines, verdict)));
            all.extend(findings(course, why, |truth, verdict| why::check(truth, &lines, verdict)));
        }
    }
    all
}

fn timeline(truth: &Truth<'_>, verdict: &mut Verdict<'_>) {
    let lines = Line::all_of(&truth.answer.body);
    firings::check(truth, &lines, verdict);
    // The events of a large group may lack alerts, but none may be false.
    let may_lack = verdict.may_lack;
    verdict.may_lack |= !truth.lists_all();
    notifications::check(truth, &lines, verdict);
    failures::check(truth, &lines, verdict);
    mutes::check(truth, &lines, verdict);
    verdict.may_lack = may_lack;
    reloads(truth, &lines, verdict);
    summary::check(truth, verdict);
    untold::check(truth, verdict);
    gaps(truth, verdict);
}

fn reloads(truth: &Truth<'_>, lines: &[Line<'_>], verdict: &mut Verdict<'_>) {
    let reload = truth.course.life.moved.map(|moved| moved.at);
    let listed = Vec::from_iter(lines.iter().filter(|line| line.kind == "reloaded"));
    // Questions before it delay a step.
    let is_true = |line: &&Line<'_>| reload.is_some_and(|at| (at..=at + TURNS).contains(&line.at));
    if !listed.iter().all(is_true) {
        verdict.wrong(Harm::WrongReload, &listed);
    }

    let is_in_period = reload.is_some_and(|at| truth.sure_period().has_all_of(Span::new(at, at + TURNS)));
    let has_firing = lines.iter().any(|line| ["fired", "firing"].contains(&line.kind));
    if is_in_period && has_firing && truth.fault.is_none() && listed.is_empty() {
        verdict.wrong(Harm::WrongReload, reload);
    }
}

/// No question reaches back to before the start of the nodes.
fn gaps(truth: &Truth<'_>, verdict: &mut Verdict<'_>) {
    let gaps = &truth.answer.body["gaps"];
    if truth.fault.is_none() && truth.lists_all() && gaps.as_array().is_none_or(|gaps| !gaps.is_empty()) {
        verdict.wrong(Harm::NeedlessGap, gaps);
    }
}
