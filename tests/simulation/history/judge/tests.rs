//! The judge passes right answers about a life that is written by hand, and finds each harm that is planted in them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Harm, judge};
use crate::history::{
    alerts::{Alert, FALLBACK, Filter, NOBODY, PAGER},
    life::{Life, Question},
    play::{Answer, Course, Fault, Post, Round, Silence},
    receivers::{Mention, Request, error_text},
    span::{Ms, SECOND, Span, written},
};

const JOB: Alert = Alert::new("Job", "a");
const RACK: Alert = Alert::new("Rack", "b");
/// When the questions are asked, in seconds like all times here.
const NOW: Ms = 2000;

// The places of the lines in `timeline`.
const FIRED: usize = 0;
const REFUSED: usize = 1;
const FAILED: usize = 2;
const MUTED: usize = 4;
const NOTIFIED: usize = 6;
const RESOLVED: usize = 7;
const MUTED_AGAIN: usize = 10;

/// `Job` fires from 10 to 1000 and is silenced for a part of that, and fires again under another silence. Before its
/// first message is accepted, the fallback is told. `Rack` has no integration.
fn course() -> Course {
    let mut course = Course::new(Life::plain());
    for (at, alert, starts_at, ends_at) in [
        (10, JOB, Some(10), 3000),
        (20, RACK, Some(20), 100),
        (1000, JOB, None, 1000),
        (1100, JOB, None, 1100),
        (1300, JOB, Some(1300), 1900),
    ] {
        let (starts_at, ends_at) = (starts_at.map(|at: Ms| at * SECOND), Some(ends_at * SECOND));
        course.posts.push(Post { at: at * SECOND, alert, starts_at, ends_at, node: None });
    }

    for (at, receiver, refusal, fires) in [
        (40, PAGER, Some(401), true),
        (50, PAGER, Some(503), true),
        (60, PAGER, Some(503), true),
        (70, PAGER, Some(503), true),
        (90, FALLBACK, None, true),
        (100, PAGER, None, true),
        (940, PAGER, None, true),
        (1240, PAGER, None, false),
    ] {
        let starts_at = if receiver == FALLBACK { 45 } else { 10 } * SECOND;
        let mentions = vec![Mention { alert: JOB, fires, starts_at, is_cut: false }];
        course.requests.push(Request { at: at * SECOND, receiver, refusal, says_repeat: at == 940, mentions });
    }

    for (number, from, until) in [(0, 200, 700), (1, 1250, 5000)] {
        let (id, during) = (format!("s{number}"), Span::new(from * SECOND, until * SECOND));
        let filter = Filter::One(JOB);
        course.silences.push(Silence { number, id, author: "minh", filter, during, is_acknowledgement: false });
    }
    course
}

fn time(second: Ms) -> Value {
    json!(written(second * SECOND))
}

fn line(at: Ms, kind: &str, mut fields: Value) -> Value {
    fields["at"] = time(at);
    fields["kind"] = json!(kind);
    fields["count"] = json!(1);
    fields["alerts"] = json!([{"labels": JOB.labels()}]);
    fields
}

fn untold() -> Value {
    json!([{
        "labels": JOB.labels(), "startsAt": time(1300), "endsAt": time(1900),
        "cause": "silence", "receiver": PAGER, "silence": "s1", "author": "minh",
    }])
}

fn timeline() -> Value {
    let failed = |at, last, attempts, status| {
        let error = error_text(status);
        line(at, "failed", json!({"receiver": PAGER, "last": time(last), "attempts": attempts, "error": error}))
    };
    let muted = |at, last, id| {
        line(at, "muted", json!({"receiver": PAGER, "last": time(last), "mutedBy": {"kind": "silence", "names": [id]}}))
    };
    let notified = |at, receiver| line(at, "notified", json!({"receiver": receiver}));
    let plain = |at, kind| line(at, kind, json!({}));

    json!({
        "gaps": [],
        "summary": [{
            "alertname": "Job", "severity": "warning", "firings": 2, "firstFiredAt": time(10),
            "notifiedAt": time(100), "receiver": PAGER, "lastEndedAt": time(1900),
        }],
        "untold": untold(),
        "untoldCount": 1,
        "untoldSections": [{"lines": [{"count": 1}]}],
        "events": [
            plain(10, "fired"), failed(40, 40, 1, 401), failed(50, 70, 3, 503), notified(90, FALLBACK),
            muted(340, 640, "s0"), notified(100, PAGER), notified(940, PAGER), plain(1000, "resolved"),
            notified(1240, PAGER), plain(1300, "fired"), muted(1330, 1630, "s1"), plain(1900, "resolved"),
        ],
    })
}

fn report() -> Value {
    let mut untold = untold();
    let rack = json!({
        "labels": RACK.labels(), "startsAt": time(20), "endsAt": time(100), "cause": "no integration", "receiver": NOBODY,
    });
    untold.as_array_mut().unwrap().insert(0, rack);

    json!({
        "gaps": [],
        "untold": untold,
        "untoldCount": 2,
        "untoldSections": [{"lines": [{"count": 2}]}],
        "total": {"firing": 3, "resolved": 1, "failedAttempts": 4},
        "receivers": [
            {"receiver": PAGER, "firing": 2, "resolved": 1, "failedAttempts": 4},
            {"receiver": FALLBACK, "firing": 1},
        ],
    })
}

fn why() -> Value {
    let events = [
        (10, "Fired"),
        (90, "Delivered to sms"),
        (100, "Delivered to pager"),
        (200, "Silenced by minh"),
        (940, "Delivered to pager"),
        (1000, "Resolved after 16 min"),
        (1240, "Delivered to pager as resolved"),
        (1300, "Fired"),
        (1900, "Resolved after 10 min"),
    ];
    json!({
        "gaps": [],
        "events": events.map(|(at, text)| json!({"timestamp": time(at), "text": text})),
        "firings": [
            {"startsAt": time(10), "endsAt": time(1000), "receiver": PAGER, "notifiedAt": time(100)},
            {"startsAt": time(1300), "endsAt": time(1900), "receiver": PAGER, "reason": "silenced by minh"},
        ],
    })
}

struct Case {
    course: Course,
    timeline: Value,
    report: Value,
    why: Value,
}

impl Case {
    fn line(&mut self, index: usize) -> &mut Value {
        &mut self.timeline["events"][index]
    }

    fn remove(&mut self, index: usize) {
        remove(&mut self.timeline["events"], index);
    }

    fn add(&mut self, at: Ms, kind: &str) {
        self.timeline["events"].as_array_mut().unwrap().push(line(at, kind, json!({"receiver": PAGER})));
    }

    fn kill(&mut self) {
        self.course.fault = Some(Fault { node: 0, is_kill: true, down: Span::at(941 * SECOND) });
    }
}

fn remove(list: &mut Value, index: usize) {
    list.as_array_mut().unwrap().remove(index);
}

fn harms(tamper: impl FnOnce(&mut Case)) -> BTreeSet<Harm> {
    let mut case = Case { course: course(), timeline: timeline(), report: report(), why: why() };
    tamper(&mut case);

    let posts = case.course.posts.len();
    let answer = |source, filter, body| {
        let question = Question { node: 0, filter, receiver: None, since: 0, until: None };
        Answer { source, question, asked: Span::at(NOW * SECOND), posts, body }
    };
    let job = Filter::One(JOB);
    let round = Round {
        timeline: answer("timeline", job, case.timeline),
        report: Some(answer("report", Filter::All, case.report)),
        whole_and_why: Some([answer("timeline", job, timeline()), answer("why", job, case.why)]),
    };

    let findings = judge(&case.course, &round);
    findings.iter().for_each(|finding| println!("{finding}"));
    findings.iter().map(|finding| finding.harm).collect()
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn the_judge_passes_right_answers_and_finds_each_harm() {
    assert_eq!(harms(|_| {}), BTreeSet::new());

    type Tamper = fn(&mut Case);
    let cases: &[(Harm, Tamper)] = &[
        (Harm::FiringLost, |case| case.remove(FIRED)),
        (Harm::FiringLost, |case| case.line(FIRED)["at"] = time(12)),
        (Harm::FiringInvented, |case| case.add(10, "fired")),
        (Harm::FiringInvented, |case| case.line(FIRED)["kind"] = json!("firing")),
        (Harm::EndLost, |case| case.remove(RESOLVED)),
        (Harm::EndInvented, |case| case.line(RESOLVED)["at"] = time(1100)),
        (Harm::NotificationLost, |case| case.remove(NOTIFIED)),
        (Harm::NotificationInvented, |case| case.add(640, "notified")),
        (Harm::WrongAlerts, |case| case.line(NOTIFIED)["alerts"] = json!([])),
        (Harm::WrongAttempts, |case| case.remove(REFUSED)),
        (Harm::WrongAttempts, |case| case.line(FAILED)["attempts"] = json!(4)),
        (Harm::WrongAttempts, |case| case.line(FAILED)["last"] = time(80)),
        (Harm::WrongError, |case| case.line(REFUSED)["error"] = json!(error_text(503))),
        (Harm::MuteLost, |case| case.remove(MUTED_AGAIN)),
        (Harm::MuteLost, |case| case.line(MUTED)["last"] = time(340)),
        (Harm::MuteInvented, |case| case.line(MUTED)["at"] = time(150)),
        (Harm::MuteInvented, |case| case.line(MUTED)["mutedBy"]["names"] = json!(["s1"])),
        (Harm::SpansDelivery, |case| case.course.requests[5].at = 400 * SECOND),
        (Harm::SpansEnd, |case| {
            case.line(MUTED)["mutedBy"]["names"] = json!(["s0", "s1"]);
            case.line(MUTED)["last"] = time(1630);
        }),
        (Harm::PartDiffers, |case| case.line(MUTED_AGAIN)["at"] = time(1400)),
        (Harm::WhyDiffers, |case| remove(&mut case.why["events"], 1)),
        (Harm::WhyDiffers, |case| remove(&mut case.why["events"], 3)),
        (Harm::WhyDiffers, |case| remove(&mut case.why["events"], 7)),
        (Harm::ReportDiffers, |case| case.report["total"]["failedAttempts"] = json!(5)),
        (Harm::ReportDiffers, |case| case.report["receivers"][0]["firing"] = json!(1)),
        (Harm::WrongRepeats, |case| case.report["total"]["repeats"] = json!(1)),
        (Harm::NeedlessGap, |case| case.timeline["gaps"] = json!(["Something is missing."])),
        (Harm::WrongSummary, |case| case.timeline["summary"] = json!([])),
        (Harm::WrongSummary, |case| case.timeline["summary"][0]["firings"] = json!(3)),
        (Harm::WrongSummary, |case| case.timeline["summary"][0]["firstFiredAt"] = time(1300)),
        (Harm::WrongSummary, |case| case.timeline["summary"][0]["receiver"] = json!(FALLBACK)),
        (Harm::WrongSummary, |case| case.timeline["summary"][0]["lastEndedAt"] = time(1000)),
        (Harm::WrongSummary, |case| case.timeline["summary"][0]["acknowledgedBy"] = json!("minh")),
        (Harm::WrongSummary, |case| case.course.silences[0].is_acknowledgement = true),
        (Harm::UntoldLost, |case| {
            remove(&mut case.report["untold"], 0);
            case.report["untoldCount"] = json!(1);
            case.report["untoldSections"][0]["lines"][0]["count"] = json!(1);
        }),
        // The pager refuses the first firing throughout, and the fallback's message does not hide that.
        (Harm::UntoldLost, |case| case.course.requests[5..7].iter_mut().for_each(|it| it.refusal = Some(401))),
        (Harm::WrongReason, |case| case.why["firings"][0]["notifiedAt"] = time(940)),
        (Harm::WrongReason, |case| case.why["firings"][1]["reason"] = json!("the delivery failed")),
        (Harm::WrongReason, |case| remove(&mut case.why["firings"], 0)),
        (Harm::WrongReload, |case| case.add(500, "reloaded")),
        (Harm::WrongCause, |case| case.report["untold"][0]["receiver"] = json!(PAGER)),
        (Harm::UntoldInvented, |case| {
            case.timeline["untold"][0]["startsAt"] = time(10);
            case.timeline["untold"][0]["endsAt"] = time(1000);
        }),
        (Harm::UntoldOutOfOrder, |case| case.report["untold"].as_array_mut().unwrap().reverse()),
        (Harm::WrongCause, |case| case.timeline["untold"][0]["cause"] = json!("ended before flush")),
        (Harm::WrongCause, |case| case.timeline["untold"][0]["cause"] = json!("not known")),
        (Harm::WrongCause, |case| case.timeline["untold"][0]["silence"] = json!("s0")),
        (Harm::NoTrueCause, |case| case.course.silences.truncate(1)),
        (Harm::NoOutcome, |case| case.timeline["summary"] = Value::Null),
        (Harm::FieldAbsent, |case| case.line(MUTED)["last"] = Value::Null),
    ];
    for (index, (harm, tamper)) in cases.iter().enumerate() {
        assert!(harms(tamper).contains(harm), "case {index} shows no {harm:?}");
    }
}

#[test]
#[ignore = "tests a judge or the model: see .ci/simulations"]
fn after_a_kill_an_answer_may_lack_something_only_if_it_says_so_and_may_invent_nothing() {
    let after_a_kill = |gaps: Value, tamper: fn(&mut Case)| {
        Vec::from_iter(harms(|case| {
            case.kill();
            case.timeline["gaps"] = gaps;
            tamper(case);
        }))
    };

    assert_eq!(after_a_kill(json!([]), |case| case.remove(NOTIFIED)), [Harm::NotificationLost]);
    assert_eq!(after_a_kill(json!(["n0 was killed."]), |case| case.remove(NOTIFIED)), []);
    assert_eq!(after_a_kill(json!(["n0 was killed."]), |case| case.add(1100, "fired")), [Harm::FiringInvented]);
}
