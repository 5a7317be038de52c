//! Plays a life. The models go first and give each step a time that is apart from their flushes; Carillon gets the same times.

use std::collections::BTreeMap;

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

/// What a model has of one alert at one moment.
#[derive(Clone, Copy, Default)]
pub struct View {
    pub fires: Option<bool>,
    pub is_muted: bool,
    /// Its group was flushed in this beat.
    pub is_flushed: bool,
}

/// What a model did.
pub struct Course {
    pub deliveries: Vec<Delivery>,
    /// Its alerts at the end of each beat.
    pub views: BTreeMap<Ms, [View; ALERTS.len()]>,
}

struct Lead<'a> {
    life: &'a Life,
    models: Vec<(Stage<'a>, Course)>,
    timeline: Timeline,
}

/// The times of the steps, and the course of the steady model. That of the restarted one follows if all nodes go down.
pub fn lead(life: &Life, switches: Differences) -> (Timeline, Vec<Course>) {
    let players = [Player::Steady(switches)].into_iter().chain(life.goes_down().then_some(Player::Restarted(switches)));
    let model = |player| (Stage::new(life, player), Course { deliveries: Vec::new(), views: BTreeMap::new() });
    let mut lead = Lead { life, models: players.map(model).collect(), timeline: Timeline::default() };
    // Two groups may leave no gap that is long enough for a step. The life ends there.
    let _ = life.steps.iter().all(|step| lead.play(*step));
    lead.finish();
    let course = |(stage, course): (Stage<'_>, Course)| Course {
        deliveries: stage.around.destinations.deliveries.lock().clone(),
        ..course
    };
    (lead.timeline, lead.models.into_iter().map(course).collect())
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

impl Lead<'_> {
    fn steady(&self) -> &Stage<'_> {
        &self.models[0].0
    }

    /// Returns `false` if there is no time for the step.
    fn play(&mut self, step: Step) -> bool {
        let now = self.steady().now;
        let to_flush = self.flush_times().into_iter().filter(|at| *at > now).min().map(|next| next - now);
        match step {
            Step::Flush => self.wait(to_flush.map_or(GROUP_INTERVAL, |time| time + TURNS)),
            Step::Approach => self.wait(to_flush.unwrap_or(0).saturating_sub(self.time_for(step))),
            Step::Wait => self.wait(30 * SECOND),
            Step::Answer(index, status) if self.steady().around.destinations.status_of(index) == status => {}
            Step::Takes(index, pace) if self.steady().around.destinations.pace_of(index) == pace => {}
            _ if !self.wait_for_gap(step) => return false,
            _ => {
                let (now, needs) = (self.steady().now, self.time_for(step));
                self.timeline.returns.extend((matches!(step, Step::Answer(_, 200)) && needs == RETRIES).then_some(now));
                self.timeline.steps.push((now, step));
                self.models.iter_mut().for_each(|(stage, _)| stage.take(step));
                self.wait(needs);
            }
        }
        true
    }

    /// At the end the receiver and some node work again, and two flushes show what was left.
    fn finish(&mut self) {
        let back = |fault: &Fault| self.steady().nodes.iter().all(|state| *state == fault.states().0);
        let back = [Fault::Start, Fault::Resume].into_iter().find(back).map(|fault| Step::Node(fault, None));
        let mended = (0..2).flat_map(|index| [Step::Answer(index, 200), Step::Takes(index, Pace::Quick)]);
        let mut ending = mended.chain(back).chain([Step::Flush; 2]);
        self.timeline.is_mended = ending.all(|step| self.play(step));

        // A request that hangs is cut off sooner than a hold ends.
        let may_wait = self.life.goes_down() || self.timeline.doubt.is_some() || self.life.has_slow_receiver();
        if self.timeline.is_mended && may_wait {
            self.wait(HOLD + 2 * GROUP_INTERVAL);
        }
        self.wait_for_gap(Step::Flush);
        self.timeline.end = self.steady().now;
    }

    fn wait(&mut self, time: Ms) {
        for _ in 0..time / BEAT {
            for (stage, course) in &mut self.models {
                stage.wait(BEAT);
                let view = |alert: usize| {
                    let view = stage.in_model(|model| model.view_of(&stage.around.life.problems[alert].labels(0)));
                    view.map(|(fires, is_muted, flushed_at)| View {
                        fires,
                        is_muted,
                        is_flushed: flushed_at >= Some((stage.now - BEAT).cast_signed()),
                    })
                    .unwrap_or_default()
                };
                course.views.insert(stage.now, std::array::from_fn(view));
            }
            if self.timeline.doubt.is_none() && self.has_doubt() {
                self.timeline.doubt = Some(self.steady().now - BEAT);
            }
        }
    }

    /// A majority of nodes that have got all posts themselves has no doubt.
    fn has_doubt(&self) -> bool {
        let silent = self.steady().nodes.iter().filter(|state| **state != NodeState::Up).count();
        let was_away =
            |(_, step): &(Ms, Step)| matches!(step, Step::Node(fault, _) if fault.states().0 != NodeState::Up);
        let missed_posts = self.life.has(Setting::LoadBalancer) || self.timeline.steps.iter().any(was_away);
        silent > usize::from(!missed_posts) && self.steady().in_model(Alertmanager::has_expired_alert) == Some(true)
    }

    /// The beats of the last and the next flush of the models' groups.
    fn flush_times(&self) -> Vec<Ms> {
        let beat = |at: Wall| FIRST_BEAT + (at.cast_unsigned() - FIRST_BEAT) / BEAT * BEAT;
        self.models
            .iter()
            .filter_map(|(stage, _)| stage.in_model(Alertmanager::flush_times))
            .flatten()
            .map(beat)
            .collect()
    }

    /// How long it takes until everybody has seen the step.
    fn time_for(&self, step: Step) -> Ms {
        let is_retried = (0..2).any(|index| matches!(self.steady().around.destinations.status_of(index), 429 | 503));
        let more = match step {
            Step::Expire(_) => rhythm(self.life).1,
            // A node that returns has the state only when it has settled.
            Step::Node(Fault::Start | Fault::StartEmpty | Fault::Resume, _) if self.life.nodes() > 1 => BEAT,
            _ => 0,
        };
        more + if is_retried { RETRIES } else { BEAT }
    }

    fn wait_for_gap(&mut self, step: Step) -> bool {
        for _ in 0..2 * GROUP_INTERVAL / BEAT {
            let Stage { now, sources, .. } = self.steady();
            let is_near = |flush: &Ms| *now < flush + TURNS && *flush < now + self.time_for(step);
            // A silence of exactly `group_interval` is on the edge of getting a reminder.
            let is_on_edge =
                matches!(step, Step::EndSilence(alert) if sources[alert].silenced_at + GROUP_INTERVAL == *now);
            let meets_quiet_hours = self.life.has(Setting::QuietHours) && is_near(&QUIET_FROM);
            if !meets_quiet_hours && !is_on_edge && !self.flush_times().iter().any(is_near) {
                return true;
            }
            self.wait(BEAT);
        }
        false
    }
}
