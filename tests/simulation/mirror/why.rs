//! What Why says about the lives (generated test cases) of the mirror (the differential test) is what the receivers
//! got, and each reason is the one that the steps of the life and the model's flushes give.

use std::{collections::BTreeMap, ops::Range};

use carillon::{alert::Labels, pipeline::notify::FailureReason};
use serde_json::Value;

use super::{
    life::{ALERTS, Edition, GROUP_INTERVAL, Life, Setting, Step},
    play::{self, Course, RETRIES, TURNS, Timeline},
    stage::{BEAT, Player, Stage},
};
use crate::{
    alertmanager::Differences,
    chance::Rng,
    child,
    process::wall_of,
    routing::{self, Config, Route},
    scenario::{Ms, SECOND},
    twin::destinations::Delivery,
};

/// The kind of a statement that is true, or what is wrong.
type Finding = Result<&'static str, String>;

#[test]
#[ignore = "a sweep of random cases: see .ci/simulations"]
fn why_gives_each_firing_its_real_time_or_the_true_reason() {
    sweep(Life::calm);
}

#[test]
#[ignore = "a sweep of random cases: see .ci/simulations"]
fn why_stays_true_across_reloads_that_change_routes_and_receivers() {
    sweep(edited);
}

/// In the first, an alert fires again while equal failures are only counted. In the second, an integration comes and
/// goes while all of its group is muted.
#[test]
fn lives_that_once_got_a_wrong_reason_get_the_true_one() {
    let findings = [20, 22].into_iter().flat_map(|seed| check(edited(seed)));
    assert_eq!(findings.filter_map(Result::err).collect::<Vec<String>>(), [""; 0]);
}

fn sweep(draw: fn(u64) -> Life) {
    let seeds = crate::number("CARILLON_SEEDS").unwrap_or(60);
    let lives = child::on_all_processors((0..seeds).collect(), |seed: u64| check(draw(seed)));

    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut mistakes = Vec::new();
    for (seed, findings) in lives.into_iter().enumerate() {
        for finding in findings {
            match finding {
                Ok(kind) => *counts.entry(kind).or_default() += 1,
                Err(mistake) => mistakes.push(format!("seed {seed}: {mistake}")),
            }
        }
    }

    println!("{seeds} lives: {counts:?}");
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n\n"));
    assert!(counts.contains_key("time") && counts.contains_key("forecast") && counts.len() > 2);
}

/// The calm life of the seed, with edits from a stream of their own.
fn edited(seed: u64) -> Life {
    use Edition::{First, NoChat, NullRoute, OtherGroups, OtherReceiver};
    let calm = Life::calm(seed);
    let mut rng = Rng::new(seed, 45);

    let mut life = Life { settings: calm.settings, steps: Vec::new() };
    for step in calm.steps {
        life = life.then([step]);
        if rng.chance(15) {
            // With an alert younger than `group_wait`, chance decides when an Alertmanager flushes the new group.
            let edition = rng.pick(&[First, First, OtherReceiver, OtherReceiver, OtherGroups, NullRoute, NoChat]);
            life = life.then([Step::Wait, Step::Edit(edition)]);
        }
    }
    life
}

fn moment(text: &str) -> Ms {
    wall_of(text.parse().unwrap()).max(0).cast_unsigned()
}

fn check(mut life: Life) -> Vec<Finding> {
    life.settings.extend([Setting::Decisions]);
    let (timeline, models) = play::lead(&life, Differences::ALL);
    let mut stage = Stage::new(&life, Player::Carillon);
    for (at, step) in &timeline.steps {
        stage.wait(at - stage.now);
        stage.take(*step);
    }

    // The last step has had all its effects then, so nothing else happens after the forecasts.
    let is_slow = matches!(timeline.steps.last(), Some((_, Step::Expire(_) | Step::Answer(..))));
    stage.wait(if is_slow { RETRIES } else { BEAT });

    let labels: [routing::Labels; ALERTS.len()] =
        std::array::from_fn(|alert| stage.around.life.problems[alert].labels(0));
    let paths = labels.each_ref().map(|labels| format!("/why/{}", labels.iter().collect::<Labels>().fingerprint()));
    let pages = stage.pages(paths.clone());
    stage.wait(3 * GROUP_INTERVAL);

    let end = stage.now;
    let deliveries = stage.around.destinations.deliveries.lock().clone();
    let answers = stage.pages(paths.map(|path| path + "?format=json"));

    let mut findings = Vec::new();
    for (alert, labels) in labels.iter().enumerate() {
        let truth =
            Truth { life: &life, timeline: &timeline, model: &models[0], deliveries: &deliveries, alert, labels, end };
        let answer: Value = serde_json::from_str(&answers[alert]).unwrap_or_default();
        let mut outcomes = answer["firings"].as_array().cloned().unwrap_or_default();
        outcomes.retain(|entry| entry["receiver"].is_string());

        let all = truth.judge_outcomes(&outcomes).into_iter().chain(truth.judge_forecast(&pages[alert]));
        findings.extend(all.map(|finding| finding.map_err(|mistake| truth.story(&mistake))));
    }
    findings
}

/// A receiver, and the index of its integration unless all are meant.
#[derive(Clone, Copy)]
struct To<'a>(&'a str, Option<usize>);

impl<'a> To<'a> {
    fn of(outcome: &'a Value) -> Self {
        To(
            outcome["receiver"].as_str().unwrap(),
            (0..2).find(|index| outcome["integration"] == format!("webhook[{index}]")),
        )
    }

    fn covers(self, receiver: &str, index: usize) -> bool {
        self.0 == receiver && self.1.is_none_or(|own| own == index)
    }

    fn got(self, delivery: &Delivery) -> bool {
        self.covers(delivery.url.split('/').nth(1).unwrap(), delivery.integration())
    }
}

/// What has really happened to one alert.
struct Truth<'a> {
    life: &'a Life,
    timeline: &'a Timeline,
    model: &'a Course,
    deliveries: &'a [Delivery],
    alert: usize,
    labels: &'a routing::Labels,
    end: Ms,
}

impl Truth<'_> {
    fn story(&self, mistake: &str) -> String {
        let pages: Vec<_> = self.pages().map(|page| (page.sent, &page.url)).collect();
        let flushes = self.flushes(&(0..self.end));
        let Truth { life, timeline, alert, .. } = self;
        format!(
            "{}: {mistake}\n{:?} {:?}\npages {pages:?}, flushes {flushes:?}",
            ALERTS[*alert], life.settings, timeline.steps
        )
    }

    /// Whether the message has the alert as firing; `None` if it lacks the alert.
    fn fires_in(&self, delivery: &Delivery) -> Option<bool> {
        delivery.alerts.iter().find(|said| said.alert.0 == self.alert).map(|said| said.fires)
    }

    fn pages(&self) -> impl Iterator<Item = &Delivery> {
        self.deliveries.iter().filter(|delivery| self.fires_in(delivery) == Some(true))
    }

    /// The beats in which the model has flushed the alert as firing.
    fn flushes(&self, span: &Range<Ms>) -> Vec<Ms> {
        let views = self.model.views.iter().map(|(over, views)| (over - BEAT, views[self.alert]));
        let flushed = views.filter(|(at, view)| span.contains(at) && view.is_flushed && view.fires == Some(true));
        flushed.map(|(at, _)| at).collect()
    }

    /// What `pick` finds in the latest step up to this moment.
    fn latest<T>(&self, at: Ms, pick: impl Fn(Step) -> Option<T>) -> Option<T> {
        self.timeline.steps.iter().rev().filter(|(taken, _)| *taken <= at).find_map(|(_, step)| pick(*step))
    }

    /// The moments at which something may have changed.
    fn moments(&self, span: Range<Ms>) -> impl Iterator<Item = Ms> {
        let first = span.start;
        self.timeline.steps.iter().map(|(at, _)| *at).filter(move |at| span.contains(at)).chain([first])
    }

    fn file(&self, at: Ms) -> Config {
        let edition = self.latest(at, |step| if let Step::Edit(edition) = step { Some(edition) } else { None });
        edition.unwrap_or(Edition::First).of(self.life.file(true))
    }

    fn route(&self, at: Ms) -> Route {
        self.file(at).routes_of(self.labels)[0].route.clone()
    }

    fn is_routed(&self, To(receiver, index): To<'_>, at: Ms) -> bool {
        self.route(at).receiver == receiver && index.is_none_or(|index| index < self.file(at).receivers[receiver].len())
    }

    fn is_silenced(&self, at: Ms) -> bool {
        let steps = [Step::Silence(self.alert), Step::EndSilence(self.alert)];
        self.latest(at, |step| steps.contains(&step).then_some(step)) == Some(steps[0])
    }

    fn is_inhibited(&self, flush: Ms) -> bool {
        let toggles = self.timeline.steps.iter().filter(|(at, step)| *at <= flush && *step == Step::ReloadRule);
        let [_, _, inhibitor, ..] = self.model.views[&(flush + BEAT)];
        ALERTS[self.alert] == "A" && inhibitor.fires == Some(true) && toggles.count().is_multiple_of(2)
    }

    /// The errors with which the integration answered in this time.
    fn errors(&self, to: To<'_>, span: Range<Ms>) -> Vec<&'static str> {
        let status = |step: Step| match step {
            Step::Answer(index, status) if Some(index) == to.1 => Some(status),
            _ => None,
        };
        let statuses = self.moments(span).filter_map(|at| self.latest(at, status));
        statuses.filter(|status| *status != 200).map(|status| FailureReason::from_status(status).as_str()).collect()
    }

    fn judge_outcomes(&self, outcomes: &[Value]) -> Vec<Finding> {
        let start = |outcome: &Value| moment(outcome["startsAt"].as_str().unwrap());
        let span = |outcome: &Value| {
            start(outcome)..outcomes.iter().map(start).find(|next| *next > start(outcome)).unwrap_or(self.end)
        };
        let mut findings: Vec<Finding> =
            outcomes.iter().map(|outcome| self.judge_outcome(outcome, span(outcome))).collect();

        for page in self.pages() {
            if !outcomes.iter().any(|outcome| To::of(outcome).got(page) && span(outcome).contains(&page.sent)) {
                findings.push(Err(format!("the page at {} is missing", page.sent)));
            }
        }

        // Silence is no answer either: a firing that was flushed and is over has an outcome for each integration.
        let is_over =
            |flush: &Ms| self.model.views.range(flush + BEAT..).any(|(_, all)| all[self.alert].fires != Some(true));
        for flush in self.flushes(&(0..self.end)).into_iter().filter(is_over) {
            let receiver = self.route(flush).receiver;
            for index in 0..self.file(flush).receivers[&receiver].len() {
                if !outcomes
                    .iter()
                    .any(|outcome| To::of(outcome).covers(&receiver, index) && span(outcome).contains(&flush))
                {
                    findings.push(Err(format!("the flush at {flush} has no fate for {receiver} {index}")));
                }
            }
        }
        findings
    }

    /// `span` lasts until the next firing that Why knows.
    fn judge_outcome(&self, outcome: &Value, span: Range<Ms>) -> Finding {
        let to = To::of(outcome);
        let real = self.pages().find(|page| to.got(page) && span.contains(&page.sent));
        if let Some(said) = outcome["notifiedAt"].as_str().map(moment) {
            let is_right = said >= self.end || real.is_some_and(|real| real.sent.abs_diff(said) < BEAT);
            return if is_right { Ok("time") } else { Err(format!("{outcome} is the wrong time")) };
        }

        let firing = span.start..outcome["endsAt"].as_str().map_or(span.end, moment);
        match self.judge_reason(outcome["reason"].as_str().unwrap(), to, &firing) {
            Some((kind, true)) if real.is_none() => Ok(kind),
            _ => Err(format!("{outcome} is the wrong reason for {firing:?}")),
        }
    }

    /// The kind of the reason, and whether it is true. No record is lost in these lives, so "not recorded" is no kind.
    fn judge_reason(&self, reason: &str, to: To<'_>, firing: &Range<Ms>) -> Option<(&'static str, bool)> {
        let mut flushes = self.flushes(firing);
        flushes.retain(|at| self.is_routed(to, *at));
        let at_a_flush = |holds: &dyn Fn(Ms) -> bool| flushes.iter().any(|at| holds(*at));

        let errors = self.errors(to, firing.start..firing.end + BEAT);
        let was_routed = self.moments(firing.clone()).any(|at| self.is_routed(to, at));
        let was_retried = was_routed && !self.errors(to, firing.start.saturating_sub(RETRIES)..firing.end).is_empty();

        let wait = format!("within group_wait ({} s)", self.route(firing.end).group_wait / SECOND);
        let interval = format!("within group_interval ({} min)", GROUP_INTERVAL / (60 * SECOND));
        let names_timer = reason.contains(&wait) || reason.contains(&interval);
        let only_timers = self.flushes(firing).is_empty() && self.is_routed(to, firing.end) && names_timer;
        let has_no_integration = |at: Ms| self.route(at).receiver == to.0 && self.file(at).receivers[to.0].is_empty();

        let earlier = self.deliveries.iter().rev().filter(|one| to.got(one) && one.sent < firing.start);
        let still_had_it = earlier.filter_map(|one| self.fires_in(one)).take(1).eq([true]);

        let kinds = [
            ("silenced by", at_a_flush(&|at| self.is_silenced(at))),
            ("inhibited by", at_a_flush(&|at| self.is_inhibited(at))),
            ("muted by", at_a_flush(&|at| self.route(at).is_muted(at.cast_signed()))),
            ("delivery failed", was_routed && errors.iter().any(|error| reason.ends_with(*error))),
            ("did not get through", was_retried),
            ("before its group was flushed", only_timers),
            ("has no integration", self.moments(firing.clone()).any(has_no_integration)),
            ("still had it", still_had_it),
        ];
        kinds.into_iter().find(|(words, _)| reason.contains(*words))
    }

    fn judge_forecast(&self, page: &str) -> Option<Finding> {
        let forecast = page.split_once("If nothing else changes")?.1.split("</p>").next()?;
        let said = moment(forecast.split('"').nth(1)?);
        if forecast.contains("currently fails") || said + TURNS >= self.end {
            return None;
        }

        let came_true = self.pages().any(|page| (said - BEAT..said + TURNS).contains(&page.sent));
        Some(if came_true { Ok("forecast") } else { Err(format!("the forecast was {said}")) })
    }
}
