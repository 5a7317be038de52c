//! Plays a life (generated test case). Its steps have no times, and one that met a flush could fall on either side of
//! it. So the models lead: they give each step a time that is apart from their flushes. Carillon follows with the same
//! times.

use std::{collections::BTreeMap, ops::RangeBounds};

use super::{
    life::{ALERTS, Fault, GROUP_INTERVAL, Life, NodeState, QUIET_FROM, Setting, Step},
    stage::{BEAT, FIRST_BEAT, Player, Stage, rhythm},
};
use crate::{
    alertmanager::{Alertmanager, Differences},
    process::Wall,
    scenario::{Ms, SECOND},
    twin::{
        destinations::{Delivery, Pace},
        life::MINUTE,
    },
};

/// Within this time after a flush, each node has had its turn.
pub const TURNS: Ms = 15 * SECOND;
/// Where a node has failed, a message may be later by this much.
pub const TAKEOVER: Ms = 10 * SECOND;
/// Within this time, a failed request is tried again.
pub const RETRIES: Ms = 40 * SECOND;
/// The longest time for which the "resolved" of an expired alert is held.
pub const HOLD: Ms = 15 * MINUTE;

/// When the steps of a life were taken.
#[derive(Default)]
pub struct Timeline {
    pub steps: Vec<(Ms, Step)>,
    /// When a receiver came back whose requests were being retried.
    pub returns: Vec<Ms>,
    /// The first moment with an expired alert whose later posts may have gone to a node that does not answer.
    pub doubt: Option<Ms>,
    /// The receivers and some node work at the end.
    pub is_mended: bool,
    pub end: Ms,
}

impl Timeline {
    pub fn is_silenced(&self, alert: usize, at: Ms) -> bool {
        let changes = [Step::Silence(alert), Step::EndSilence(alert)];
        let last = self.steps.iter().rfind(|(when, step)| *when <= at && changes.contains(step));
        last.is_some_and(|(_, step)| *step == Step::Silence(alert))
    }
}

/// What a model has of one alert at one moment.
#[derive(Clone, Copy, Default)]
pub struct View {
    /// `None` if the model does not have the alert.
    pub fires: Option<bool>,
    pub is_muted: bool,
    /// Its group was flushed in this beat.
    pub is_flushed: bool,
}

impl View {
    pub fn is_firing(self) -> bool {
        self.fires == Some(true)
    }

    pub fn fires_unmuted(self) -> bool {
        self.is_firing() && !self.is_muted
    }
}

/// What a model did.
pub struct Course {
    pub deliveries: Vec<Delivery>,
    /// Its alerts at the end of each beat.
    pub views: BTreeMap<Ms, [View; ALERTS.len()]>,
}

impl Course {
    pub fn views_of(&self, alert: usize, span: impl RangeBounds<Ms>) -> impl Iterator<Item = View> {
        self.views.range(span).map(move |(_, views)| views[alert])
    }

    pub fn last_view_of(&self, alert: usize) -> Option<View> {
        self.views.last_key_value().map(|(_, views)| views[alert])
    }
}

/// A model that is being played, and looked at after each beat.
struct Model<'a> {
    stage: Stage<'a>,
    views: BTreeMap<Ms, [View; ALERTS.len()]>,
}

impl<'a> Model<'a> {
    fn new(life: &'a Life, player: Player) -> Self {
        Model { stage: Stage::new(life, player), views: BTreeMap::new() }
    }

    fn pass_beat(&mut self) {
        self.stage.wait(BEAT);

        let views = std::array::from_fn(|alert| self.view_of(alert));
        self.views.insert(self.stage.now, views);
    }

    fn wait_until(&mut self, until: Ms) {
        while self.stage.now < until {
            self.pass_beat();
        }
    }

    fn view_of(&self, alert: usize) -> View {
        let problem = &self.stage.around.life.problems[alert];
        let Some((fires, is_muted, flushed_at)) = self.stage.in_model(|model| model.view_of(&problem.labels(0))) else {
            return View::default();
        };

        let beat_began_at = (self.stage.now - BEAT).cast_signed();
        View { fires, is_muted, is_flushed: flushed_at >= Some(beat_began_at) }
    }

    fn into_course(self) -> Course {
        let deliveries = self.stage.around.destinations.deliveries.lock().clone();
        Course { deliveries, views: self.views }
    }
}

/// Plays the models side by side, and writes the timeline.
struct Lead<'a> {
    life: &'a Life,
    /// The steady model comes first.
    models: Vec<Model<'a>>,
    timeline: Timeline,
}

/// The times of the steps, and the course of the steady model. That of the restarted one follows if all nodes go down.
pub fn lead(life: &Life, switches: Differences) -> (Timeline, Vec<Course>) {
    let mut models = vec![Model::new(life, Player::Steady(switches))];
    if life.goes_down() {
        models.push(Model::new(life, Player::Restarted(switches)));
    }

    let mut lead = Lead { life, models, timeline: Timeline::default() };
    for step in &life.steps {
        // Two groups may leave no gap that is long enough for a step. The life ends there.
        if !lead.play(*step) {
            break;
        }
    }
    lead.finish();

    (lead.timeline, lead.models.into_iter().map(Model::into_course).collect())
}

/// The messages of another program.
pub fn follow(life: &Life, timeline: &Timeline, player: Player) -> Vec<Delivery> {
    let mut stage = Stage::new(life, player);
    for (at, step) in &timeline.steps {
        stage.wait(at - stage.now);
        stage.take(*step);
    }
    stage.wait(timeline.end - stage.now);

    crate::record::print(&stage.around.destinations.deliveries.lock());
    stage.around.destinations.deliveries.lock().clone()
}

/// The course of a further model, which takes the steps at the same times.
pub fn watch(life: &Life, timeline: &Timeline, player: Player) -> Course {
    let mut model = Model::new(life, player);
    for (at, step) in &timeline.steps {
        model.wait_until(*at);
        model.stage.take(*step);
    }
    model.wait_until(timeline.end);

    model.into_course()
}

impl Lead<'_> {
    fn steady(&self) -> &Stage<'_> {
        &self.models[0].stage
    }

    /// Returns `false` if there is no time for the step.
    fn play(&mut self, step: Step) -> bool {
        let now = self.steady().now;
        let next_flush = self.flush_times().into_iter().filter(|at| *at > now).min();
        let to_flush = next_flush.map(|next| next - now);

        match step {
            Step::Flush => self.wait(to_flush.map_or(GROUP_INTERVAL, |time| time + TURNS)),
            Step::Approach => self.wait(to_flush.unwrap_or(0).saturating_sub(self.time_for(step))),
            Step::Wait => self.wait(30 * SECOND),
            Step::Answer(index, status) if self.steady().around.destinations.status_of(index) == status => {}
            Step::Takes(index, pace) if self.steady().around.destinations.pace_of(index) == pace => {}
            _ => {
                if !self.wait_for_gap(step) {
                    return false;
                }
                self.take(step);
            }
        }
        true
    }

    /// Takes the step now, and waits until everybody has seen it.
    fn take(&mut self, step: Step) {
        let now = self.steady().now;
        let needs = self.time_for(step);

        self.timeline.steps.push((now, step));
        if matches!(step, Step::Answer(_, 200)) && needs == RETRIES {
            self.timeline.returns.push(now);
        }

        for model in &mut self.models {
            model.stage.take(step);
        }
        self.wait(needs);
    }

    /// At the end the receiver and some node work again, and two flushes show what was left.
    fn finish(&mut self) {
        self.timeline.is_mended = self.ending().into_iter().all(|step| self.play(step));

        // A request that hangs is cut off sooner than a hold ends.
        let may_wait = self.life.goes_down() || self.timeline.doubt.is_some() || self.life.has_slow_receiver();
        if self.timeline.is_mended && may_wait {
            self.wait(HOLD + 2 * GROUP_INTERVAL);
        }

        self.wait_for_gap(Step::Flush);
        self.timeline.end = self.steady().now;
    }

    fn ending(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for index in 0..2 {
            steps.extend([Step::Answer(index, 200), Step::Takes(index, Pace::Quick)]);
        }

        let are_all = |state| self.steady().nodes.iter().all(|node| *node == state);
        if are_all(NodeState::Down) {
            steps.push(Step::Node(Fault::Start, None));
        } else if are_all(NodeState::Paused) {
            steps.push(Step::Node(Fault::Resume, None));
        }

        steps.extend([Step::Flush; 2]);
        steps
    }

    fn wait(&mut self, time: Ms) {
        for _ in 0..time / BEAT {
            for model in &mut self.models {
                model.pass_beat();
            }
            if self.timeline.doubt.is_none() && self.has_doubt() {
                self.timeline.doubt = Some(self.steady().now - BEAT);
            }
        }
    }

    /// A majority of nodes that have got all posts themselves has no doubt.
    fn has_doubt(&self) -> bool {
        let silent = self.steady().nodes.iter().filter(|state| **state != NodeState::Up).count();
        let was_away = self.timeline.steps.iter().any(|(_, step)| step.brings_node_back());
        let missed_posts = self.life.has(Setting::LoadBalancer) || was_away;
        let silent_max = if missed_posts { 0 } else { 1 };

        silent > silent_max && self.steady().in_model(Alertmanager::has_expired_alert) == Some(true)
    }

    /// The beats of the last and the next flush of the models' groups.
    fn flush_times(&self) -> Vec<Ms> {
        let beat = |at: Wall| FIRST_BEAT + (at.cast_unsigned() - FIRST_BEAT) / BEAT * BEAT;
        let times = self.models.iter().filter_map(|model| model.stage.in_model(Alertmanager::flush_times));
        times.flatten().map(beat).collect()
    }

    /// How long it takes until everybody has seen the step.
    fn time_for(&self, step: Step) -> Ms {
        let is_retried = (0..2).any(|index| matches!(self.steady().around.destinations.status_of(index), 429 | 503));
        let more = match step {
            Step::Expire(_) => rhythm(self.life).ends_after,
            // A node that returns has the state only when it has settled.
            Step::Node(Fault::Start | Fault::StartEmpty | Fault::Resume, _) if self.life.nodes() > 1 => BEAT,
            _ => 0,
        };
        more + if is_retried { RETRIES } else { BEAT }
    }

    /// Returns `false` if no moment in two intervals suits the step.
    fn wait_for_gap(&mut self, step: Step) -> bool {
        for _ in 0..2 * GROUP_INTERVAL / BEAT {
            if self.is_gap_for(step) {
                return true;
            }
            self.wait(BEAT);
        }
        false
    }

    fn is_gap_for(&self, step: Step) -> bool {
        let Stage { now, sources, .. } = self.steady();
        let is_near = |flush: &Ms| *now < flush + TURNS && *flush < now + self.time_for(step);

        // A silence of exactly `group_interval` is on the edge of getting a reminder.
        let is_on_edge = matches!(step, Step::EndSilence(alert) if sources[alert].silenced_at + GROUP_INTERVAL == *now);
        let meets_quiet_hours = self.life.has(Setting::QuietHours) && is_near(&QUIET_FROM);

        !meets_quiet_hours && !is_on_edge && !self.flush_times().iter().any(is_near)
    }
}
