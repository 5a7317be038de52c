//! The effects of a configuration change on each alert and receiver, ranked by severity and formatted for output.
//! `diff` and `replay` both use them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use super::{
    destinations::{Destinations, Routes},
    wording::length,
};
use crate::{
    alert::{Labels, has_heartbeat_name, label_set},
    carillonctl::{configuration::heartbeats::is_heartbeat_route, terminal::wrapped},
    config::{Config, Route},
};

/// The maximum number of receivers that one output line lists by name. Further ones are only counted.
const NAMED_MAX: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Weight {
    /// The alert reached somebody, and now reaches nobody.
    Nobody,
    /// The alert's quickest pager is gone, or gets it more than --max-delay later. Or an alert with a pager is newly
    /// inhibited, or its pager's receiver loses one of two pagers.
    Pager,
    /// The receiver loses the alert, or gets it later. Or it gets no "resolved", a slower heartbeat, or a broken
    /// message.
    Worse,
    /// The alert goes to other receivers, and nobody loses a notification.
    Rerouted,
    #[value(skip)]
    Harmless,
}

impl Weight {
    pub fn of_delay(old: Duration, new: Duration, delay_max: Duration) -> Self {
        if new > old.saturating_add(delay_max) { Weight::Worse } else { Weight::Harmless }
    }
}

/// One consequence of a configuration change for one alert, such as `no longer sent to team slack[0]`. Its text is the
/// concatenation of the fields `before`, `receiver` and `after`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Effect {
    pub weight: Weight,
    before: &'static str,
    after: String,
    receiver: String,
    /// Another alert that must be firing for the effect to occur, such as the source of an inhibition.
    beside: Option<Labels>,
    /// An explanation with advice, which is printed below the example alert. May be empty.
    explanation: String,
    /// Whether the effect is printed separately for each receiver, instead of in one line for all of them.
    is_apart: bool,
    /// Whether only the timing changes, and the alert still goes to this receiver.
    is_timing: bool,
}

impl Effect {
    pub fn new(weight: Weight, before: &'static str, receiver: &str, after: impl Into<String>) -> Self {
        Effect {
            weight,
            before,
            after: after.into(),
            receiver: receiver.to_owned(),
            beside: None,
            explanation: String::new(),
            is_apart: false,
            is_timing: false,
        }
    }

    pub fn beside(self, other: &Labels) -> Self {
        Effect { beside: Some(other.clone()), ..self }
    }

    pub fn explained(self, explanation: String) -> Self {
        Effect { explanation, ..self }
    }

    pub fn apart(self) -> Self {
        Effect { is_apart: true, ..self }
    }

    pub fn timing(self) -> Self {
        Effect { is_timing: true, ..self }
    }

    pub fn text(&self) -> String {
        self.text_for(&self.receiver)
    }

    fn text_for(&self, receivers: &str) -> String {
        let beside = self.beside.as_ref().map(|other| format!(", for example while {} fires", label_set(other)));
        format!("{}{receivers}{}{}", self.before, self.after, beside.unwrap_or_default())
    }

    fn line_for(&self, receivers: &str) -> String {
        let symbol = match self.weight {
            Weight::Nobody | Weight::Pager | Weight::Worse => '!',
            Weight::Rerouted => '+',
            Weight::Harmless => '-',
        };
        wrapped(&format!("{symbol} {}", self.text_for(receivers)), "  ")
    }

    fn explanation_lines(&self) -> String {
        self.explanation.lines().map(|line| format!("    {}", wrapped(line, "    "))).collect()
    }
}

/// The effects of a configuration change, by the labels of the affected alert.
#[derive(Default)]
pub struct Effects(pub BTreeMap<Labels, BTreeSet<Effect>>);

impl Effects {
    pub fn add(&mut self, alert: &Labels, effect: Effect) {
        self.0.entry(alert.clone()).or_default().insert(effect);
    }

    /// Returns the alerts for which the configuration change has an effect that is not rated `Harmless`.
    pub fn failing(&self) -> impl Iterator<Item = &Labels> {
        self.0.keys().filter(|alert| self.fails(alert))
    }

    /// Returns the number of alerts for which the configuration change has an effect of one of the severities
    /// `weights`.
    pub fn count(&self, weights: &[Weight]) -> usize {
        self.0.values().filter(|effects| effects.iter().any(|effect| weights.contains(&effect.weight))).count()
    }

    pub fn fails(&self, alert: &Labels) -> bool {
        self.0.get(alert).and_then(BTreeSet::first).is_some_and(|worst| worst.weight != Weight::Harmless)
    }

    /// Whether the configuration change has an effect on `alert` that is neither harmless nor only a change of timing.
    pub fn goes_elsewhere(&self, alert: &Labels) -> bool {
        self.0.get(alert).into_iter().flatten().any(|effect| effect.weight != Weight::Harmless && !effect.is_timing)
    }

    /// Formats a summary of the configuration change's effects, the worst first. Equal effects are printed once, with
    /// their receivers and, as an example, the affected alert with the fewest labels.
    pub fn folded(&self) -> String {
        let mut equal: BTreeMap<_, Vec<(&Labels, &Effect)>> = BTreeMap::new();
        for (alert, effects) in &self.0 {
            for effect in effects {
                let own = effect.is_apart.then_some(&effect.receiver);
                equal.entry((effect.weight, effect.before, &effect.after, own)).or_default().push((alert, effect));
            }
        }

        equal.values().filter_map(|cases| folded_lines(cases)).collect()
    }

    /// Formats each alert followed by all its effects, for `-o extended`.
    pub fn listed(&self) -> String {
        let mut text = String::new();
        for (alert, effects) in &self.0 {
            text += &wrapped(&label_set(alert), "    ");
            text.extend(effects.iter().map(|effect| effect.line_for(&effect.receiver) + &effect.explanation_lines()));
        }
        text
    }

    /// Records how the configuration change affects the follow-up notifications of `alert`: a "resolved" is no longer
    /// sent, or the repeat interval differs. Slower repeats count as harmful only for a heartbeat such as `Watchdog`.
    pub fn add_ends_and_heartbeats(&mut self, destinations: &Destinations<'_>, alert: &Labels) {
        for (id, routes) in destinations.reached_by(alert) {
            if let Some(effect) = other_repeats(destinations.configs[0], &routes, alert) {
                self.add(alert, effect);
            }

            let outlets = destinations.outlets(id, &routes);
            let [resolved, resolves] =
                outlets.each_ref().map(|all| all.iter().any(|one| one.integration.send_resolved));
            if resolved && !resolves {
                for outlet in &outlets[1] {
                    self.add(alert, Effect::new(Weight::Worse, "no longer resolved at ", &outlet.name(), ""));
                }
            }
        }
    }
}

fn other_repeats(old_config: &Config, [old, new]: &Routes<'_>, alert: &Labels) -> Option<Effect> {
    let period = |routes: &[&Route]| routes.iter().copied().map(repeat_period).min();
    let before = period(old)?;
    let after = period(new)?;
    if before == after {
        return None;
    }

    let has_name = alert.get("alertname").is_some_and(has_heartbeat_name);
    let is_heartbeat = || has_name || old.iter().any(|route| is_heartbeat_route(old_config, route));
    let receiver = &new.first()?.receiver;
    let every = format!(" is repeated every {}, not {}", length(after), length(before));

    if after > before && is_heartbeat() {
        Some(Effect::new(Weight::Worse, "the heartbeat to ", receiver, every).timing())
    } else {
        Some(Effect::new(Weight::Harmless, "the message to ", receiver, every))
    }
}

/// Formats one effect that all `cases` share, with one of their alerts as an example.
fn folded_lines(cases: &[(&Labels, &Effect)]) -> Option<String> {
    let size = |(alert, effect): &&(&Labels, &Effect)| alert.len() + effect.beside.as_ref().map_or(0, Labels::len);
    let (example, effect) = cases.iter().min_by_key(size)?;

    let alerts: BTreeSet<_> = cases.iter().map(|(alert, _)| alert).collect();
    let receivers = some_of(&cases.iter().map(|(_, effect)| &*effect.receiver).collect());
    let which = match alerts.len() {
        1 => format!("for {}", label_set(example)),
        count => format!("for {count} alerts, such as {}", label_set(example)),
    };

    Some(format!("{}    {}{}", effect.line_for(&receivers), wrapped(&which, "    "), effect.explanation_lines()))
}

/// Joins `names` as `a`, `a and b`, or `a, b, c, d and 7 more`.
pub fn some_of(names: &BTreeSet<&str>) -> String {
    let mut named: Vec<&str> = names.iter().copied().take(NAMED_MAX).collect();
    let last = match names.len() - named.len() {
        0 => named.pop().unwrap_or_default().to_owned(),
        more => format!("{more} more"),
    };
    if named.is_empty() { last } else { format!("{} and {last}", named.join(", ")) }
}

/// Returns the actual time between two repeats of `route`: `repeat_interval` rounded up to a multiple of
/// `group_interval`, since a repeat waits for a flush.
fn repeat_period(route: &Route) -> Duration {
    let flushes = route.repeat_interval.as_millis().div_ceil(route.group_interval.as_millis().max(1));
    route.group_interval.saturating_mul(u32::try_from(flushes).unwrap_or(u32::MAX))
}

pub fn notifies(config: &Config, route: &Route) -> bool {
    config.receiver(&route.receiver).is_some_and(|receiver| !receiver.integrations.is_empty())
}

/// Returns `labels` with the label `name` set to `value`. An empty `value` removes the label.
pub fn with_label(labels: &Labels, name: &str, value: &str) -> Labels {
    let others = labels.iter().filter(|(other, _)| *other != name);
    others.chain([(name, value)]).filter(|(_, value)| !value.is_empty()).collect()
}
