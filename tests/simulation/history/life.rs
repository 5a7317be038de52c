//! What a seed decides: the configuration, and when senders post, people act, a node fails and questions are asked.

use super::{
    alerts::{Alert, CHAT, Filter, NOBODY, PAGER, TICKETS},
    receivers::{HANGS, Outage},
    senders::{self, Plan},
    span::{MINUTE, Ms, SECOND, Span},
};
use crate::chance::Rng;

pub const QUIET_HOURS: &str = "quiet";

pub struct Life {
    pub nodes: usize,
    pub group_wait: Ms,
    pub group_interval: Ms,
    pub repeat_interval: Ms,
    /// Whole minutes, in which the chat is muted.
    pub quiet: Option<Span>,
    pub has_fallback: bool,
    pub chat_gets_ends: bool,
    pub outages: Vec<Outage>,
    pub moved: Option<Move>,
    /// The name whose groups get more alerts than a decision lists.
    pub crowded: Option<&'static str>,
    /// In the order of their times, which are whole seconds.
    pub steps: Vec<(Ms, Step)>,
}

/// A reload that routes the alerts of one name to one receiver.
#[derive(Clone, Copy, Debug)]
pub struct Move {
    pub at: Ms,
    pub name: &'static str,
    pub to: &'static str,
}

#[derive(Clone, Copy)]
pub enum Step {
    Post(Plan),
    /// Makes the silence with this number.
    Silence {
        number: usize,
        filter: Filter,
        length: Ms,
        is_acknowledgement: bool,
    },
    Edit(usize, Edit),
    Down {
        node: usize,
        is_kill: bool,
    },
    Up,
    Reload,
    /// Posts 300 more alerts of this name, which fire to the end.
    Crowd(&'static str),
    Ask(Question),
}

#[derive(Clone, Copy)]
pub enum Edit {
    Comment,
    Extend(Ms),
    Matchers(Filter),
    Expire,
}

#[derive(Clone, Copy, Debug)]
pub struct Question {
    pub node: usize,
    pub filter: Filter,
    pub receiver: Option<&'static str>,
    pub since: Ms,
    pub until: Option<Ms>,
}

/// Whole seconds from `low` to `high`.
pub fn between(rng: &mut Rng, low: Ms, high: Ms) -> Ms {
    rng.between((low / SECOND).cast_unsigned(), (high / SECOND).cast_unsigned()).cast_signed() * SECOND
}

impl Life {
    /// One node with default timers, on which nothing happens.
    pub fn plain() -> Life {
        Life {
            nodes: 1,
            group_wait: 30 * SECOND,
            group_interval: 5 * MINUTE,
            repeat_interval: 240 * MINUTE,
            quiet: None,
            has_fallback: false,
            chat_gets_ends: true,
            outages: Vec::new(),
            moved: None,
            crowded: None,
            steps: Vec::new(),
        }
    }

    pub fn drawn(seed: u64) -> Life {
        let rng = &mut Rng::new(seed, 1);
        let group_interval = rng.pick(&[5, 5, 5, 5, 7, 16]) * MINUTE;
        let mut life = Life {
            nodes: rng.pick(&[1, 1, 3]),
            group_wait: rng.pick(&[30, 30, 30, 120]) * SECOND,
            group_interval,
            repeat_interval: rng.pick(&[240 * MINUTE, 2 * group_interval, 3 * group_interval]),
            has_fallback: rng.chance(60),
            chat_gets_ends: rng.chance(75),
            ..Life::plain()
        };

        let mut alerts = Vec::from_iter(Alert::ALL.into_iter().filter(|_| rng.chance(55)));
        if alerts.is_empty() {
            alerts.push(Alert::ALL[0]);
        }
        for alert in &alerts {
            let posts = senders::posts(rng, *alert, group_interval, life.length());
            life.steps.extend(posts.into_iter().map(|(at, plan)| (at, Step::Post(plan))));
        }

        life.draw_mutes(rng, &alerts);
        life.draw_outages(rng);
        life.draw_questions(rng, &alerts);
        life.steps.sort_by_key(|(at, _)| *at);
        life
    }

    /// Perhaps adds a reload, lets receivers hang and crowds a group, and asks about single receivers.
    pub fn twisted(mut self, seed: u64) -> Life {
        let rng = &mut Rng::new(seed, 2);
        let posts = Vec::from_iter(self.steps.iter().filter_map(|(at, step)| match step {
            Step::Post(plan) => Some((*at, plan.alert.name)),
            _ => None,
        }));

        for outage in self.outages.iter_mut().filter(|_| rng.chance(20)) {
            outage.status = HANGS;
        }

        let questions = Vec::from_iter(self.steps.iter().filter_map(|(at, step)| match step {
            Step::Ask(question) => Some((*at, *question)),
            _ => None,
        }));
        for (at, question) in questions.into_iter().filter(|_| rng.chance(20)).collect::<Vec<_>>() {
            let receiver = Some(rng.pick(&[PAGER, PAGER, CHAT, CHAT, TICKETS, NOBODY]));
            self.steps.push((at, Step::Ask(Question { receiver, ..question })));
        }

        if !posts.is_empty() && rng.chance(25) {
            let (posted, name) = rng.pick(&posts);
            let at = posted + rng.pick(&[2 * SECOND, 17 * SECOND, 47 * SECOND, 197 * SECOND]);
            self.moved = Some(Move { at, name, to: rng.pick(&[PAGER, CHAT, NOBODY]) });
            self.steps.push((at, Step::Reload));
        }

        if !posts.is_empty() && rng.chance(5) {
            let (posted, name) = rng.pick(&posts);
            self.crowd(name, posted + 2 * SECOND);
        }
        self.steps.sort_by_key(|(at, _)| *at);
        self
    }

    fn crowd(&mut self, name: &'static str, at: Ms) {
        // The mock decides by the position in the message what `max_alerts` cuts.
        if Alert::new(name, "a").receivers() == [TICKETS] {
            return;
        }

        self.crowded = Some(name);
        self.steps.push((at, Step::Crowd(name)));
        for (_, step) in &mut self.steps {
            // The judge does not know the crowd, so no question may select it.
            if let Step::Ask(Question { filter: filter @ (Filter::All | Filter::Name(_)), .. }) = step {
                *filter = Filter::Instance("a");
            }
        }
    }

    /// When `alert` is routed to `receiver`.
    pub fn routed(&self, alert: Alert, receiver: &str) -> Span {
        let is_first = alert.receivers().contains(&receiver);
        match self.moved.filter(|moved| moved.name == alert.name) {
            Some(moved) if is_first && moved.to != receiver => Span { until: moved.at, ..Span::ALL },
            Some(moved) if !is_first && moved.to == receiver => Span { from: moved.at, ..Span::ALL },
            _ if is_first => Span::ALL,
            _ => Span::EMPTY,
        }
    }

    fn length(&self) -> Ms {
        20 * MINUTE + 2 * self.group_interval
    }

    pub fn has_fault(&self) -> bool {
        self.steps.iter().any(|(_, step)| matches!(step, Step::Down { .. }))
    }

    fn draw_mutes(&mut self, rng: &mut Rng, alerts: &[Alert]) {
        let filter = |rng: &mut Rng| {
            let alert = rng.pick(alerts);
            rng.pick(&[Filter::Name(alert.name), Filter::Instance(alert.instance), Filter::One(alert)])
        };

        for number in 0..rng.below(4) {
            let at = between(rng, SECOND, self.length() / 2);
            let is_acknowledgement = rng.chance(20);
            // An acknowledgement that is about to end would be renewed.
            let length = if is_acknowledgement { 120 * MINUTE } else { between(rng, MINUTE, self.length()) };
            self.steps.push((at, Step::Silence { number, filter: filter(rng), length, is_acknowledgement }));

            for _ in 0..rng.below(3) {
                let edits = [Edit::Comment, Edit::Extend(6 * MINUTE), Edit::Matchers(filter(rng)), Edit::Expire];
                let edit = if is_acknowledgement { Edit::Expire } else { rng.pick(&edits) };
                self.steps.push((between(rng, at + 10 * SECOND, self.length()), Step::Edit(number, edit)));
            }
        }

        if rng.chance(40) {
            let from = rng.pick(&[0, 3, 8, 15]) * MINUTE;
            self.quiet = Some(Span::new(from, from + rng.pick(&[4, 12, 25, 40]) * MINUTE));
        }
    }

    fn draw_outages(&mut self, rng: &mut Rng) {
        for (receiver, percent) in [(PAGER, 55), (CHAT, 20)] {
            let mut from = between(rng, 0, self.length() / 3);
            for _ in 0..if rng.chance(percent) { rng.between(1, 3) } else { 0 } {
                let until = from + between(rng, 40 * SECOND, 7 * MINUTE);
                let status = rng.pick(&[401, 500, 503]);
                self.outages.push(Outage { receiver, during: Span::new(from, until), status });
                from = until + rng.pick(&[0, 0, 2 * MINUTE]);
            }
        }
    }

    /// Also draws the fault, since questions follow it.
    fn draw_questions(&mut self, rng: &mut Rng, alerts: &[Alert]) {
        let events = Vec::from_iter(self.steps.iter().map(|(at, _)| *at).chain([MINUTE]));
        let mut times = Vec::new();
        for _ in 0..3 {
            times.push(rng.pick(&events) + rng.pick(&[0, 0, SECOND]));
            times.push(between(rng, MINUTE, self.length()));
        }

        if rng.chance(30) {
            let down = between(rng, MINUTE, self.length() - 5 * MINUTE);
            let up = down + between(rng, 2 * SECOND, 100 * SECOND);
            let step = Step::Down { node: rng.below(self.nodes), is_kill: rng.chance(50) };
            self.steps.extend([(down, step), (up, Step::Up)]);
            times.extend([between(rng, down, up), between(rng, up, up + MINUTE)]);
        }
        times.extend(std::iter::repeat_n(self.length(), self.nodes));

        for (index, at) in times.into_iter().filter(|at| *at >= 5 * SECOND).enumerate() {
            let bound = |rng: &mut Rng, low: Ms, high: Ms| {
                let after_an_event = rng.pick(&events) + 3 * SECOND;
                let any = between(rng, low, high);
                if (low..high).contains(&after_an_event) { after_an_event } else { any }
            };
            let since = if rng.chance(35) { 0 } else { bound(rng, 0, at - 4 * SECOND) };
            let until = rng.chance(40).then(|| bound(rng, since + 2 * SECOND, at));

            let alert = rng.pick(alerts);
            let some = rng.pick(&[Filter::Name(alert.name), Filter::Instance(alert.instance)]);
            let filter = rng.pick(&[Filter::All, Filter::All, some, Filter::One(alert), Filter::One(alert)]);
            self.steps
                .push((at, Step::Ask(Question { node: index % self.nodes, filter, receiver: None, since, until })));
        }
    }

    /// [`Life::routed`] and [`Alert::inhibits`] say the same.
    pub fn config(&self, is_reloaded: bool) -> String {
        let Life { group_wait, group_interval, repeat_interval, chat_gets_ends, .. } = self;
        let fallback = if self.has_fallback {
            "- {matchers: [alertname=NotificationUndelivered, receiver=pager], receiver: sms, group_by: ['...'], \
             group_wait: 45s}"
        } else {
            ""
        };
        let moved = self.moved.filter(|_| is_reloaded).map_or_else(String::new, |Move { name, to, .. }| {
            let intervals = if to == CHAT { QUIET_HOURS } else { "" };
            format!("- {{matchers: [alertname={name}], receiver: {to}, mute_time_intervals: [{intervals}]}}")
        });
        let (from, until) = self.quiet.map_or(("03:00".to_owned(), "04:00".to_owned()), |quiet| {
            (format!("12:{:02}", quiet.from / MINUTE), format!("12:{:02}", quiet.until / MINUTE))
        });

        format!(
            "
route:
  receiver: pager
  group_by: [alertname]
  group_wait: {group_wait}ms
  group_interval: {group_interval}ms
  repeat_interval: {repeat_interval}ms
  routes:
  {fallback}
  {moved}
  - {{matchers: [alertname=Disk], receiver: pager, continue: true}}
  - {{matchers: ['alertname=~\"Disk|Load\"'], receiver: chat, mute_time_intervals: [{QUIET_HOURS}]}}
  - {{matchers: [alertname=Queue], receiver: tickets}}
  - {{matchers: [alertname=Rack], receiver: nobody}}
inhibit_rules:
- source_matchers: ['alertname=~\"NodeDown|Rack\"']
  target_matchers: ['alertname=~\"Disk|Job|Load\"']
  equal: [instance]
time_intervals: [{{name: {QUIET_HOURS}, time_intervals: [{{times: [{{start_time: '{from}', end_time: '{until}'}}]}}]}}]
receivers:
- {{name: pager, webhook_configs: [{{url: 'http://127.0.0.1/'}}]}}
- {{name: chat, webhook_configs: [{{url: 'http://127.0.0.1/', send_resolved: {chat_gets_ends}}}]}}
- {{name: tickets, webhook_configs: [{{url: 'http://127.0.0.1/', max_alerts: 1}}]}}
- {{name: sms, webhook_configs: [{{url: 'http://127.0.0.1/', send_resolved: false}}]}}
- {{name: nobody}}
"
        )
    }
}
