//! How far an alert got: one step for each stage of the pipeline.

use std::{fmt::Write as _, sync::Arc};

use super::{Explanation, GROUPS_MAX, decision_text};
use crate::{
    alert::Labels,
    base::clock::delta,
    config::Route,
    web::ui::{
        html::{Html, Plain, Shown, count, cut, matcher},
        routes::missed_routes,
        snapshot::{AlertState, ShownAlert},
        status::failing::plain_error,
        times::length,
    },
};

/// A stage of the pipeline. The one that stopped the alert is marked.
pub struct Step {
    pub class: &'static str,
    pub icon: &'static str,
    pub title: String,
    pub texts: Vec<Html>,
}

impl Explanation<'_> {
    pub(super) fn steps(&self, labels: &Labels, paths: &[Vec<Arc<Route>>]) -> Vec<Step> {
        let mut steps = vec![self.received(), self.routed(labels, paths)];
        let Some(shown) = self.shown else { return steps };
        steps.push(self.grouped());
        let state = shown.state();
        steps.push(self.suppression(shown));
        let is_suppressed = state != AlertState::Active;
        if self.writer.nodes.len() > 1 {
            steps.push(self.node_order(is_suppressed));
        }
        steps.push(self.outcome(is_suppressed));
        steps
    }

    fn received(&self) -> Step {
        let time = &self.request.time;
        let texts = match &self.alert {
            Some(alert) => {
                let end = match alert.ends_at {
                    Some(end) if end <= time.now => format!(
                        "It ended {}{}.",
                        time.clock(end),
                        if alert.explicit { ", as its sender said" } else { ", since nobody refreshed it" }
                    ),
                    Some(end) => format!("If nobody refreshes it, it ends at {}.", time.clock(end)),
                    None => String::new(),
                };
                vec![Html(format!(
                    "First at {}, refreshed {} ago; fires since {}. {end}",
                    time.clock(alert.accepted_at),
                    time.ago(alert.updated_at),
                    time.clock(if alert.starts_at > alert.updated_at { alert.accepted_at } else { alert.starts_at })
                ))]
            }
            None => vec![Html("Long ago; the alert itself is forgotten.".to_owned())],
        };
        Step { class: "ok", icon: "in", title: "Received".to_owned(), texts }
    }

    fn routed(&self, labels: &Labels, paths: &[Vec<Arc<Route>>]) -> Step {
        let mut texts = Vec::new();
        for path in paths.iter().take(GROUPS_MAX) {
            let mut out = String::from("<span class=\"path\">");
            for (depth, route) in path.iter().enumerate() {
                let matchers: Vec<String> = route.matchers.iter().map(|m| matcher(m).0).collect();
                let words = if depth == 0 {
                    "all".to_owned()
                } else if matchers.is_empty() {
                    "the rest".to_owned()
                } else {
                    matchers.join(" ")
                };
                let _ = write!(out, "<span>{words}</span>");
            }
            let receiver = path.last().map(|route| route.receiver.to_string()).unwrap_or_default();
            let _ = write!(out, "</span> → <b><bdi>{}</bdi></b>", Shown(&receiver));
            texts.push(Html(out));
        }
        texts.extend(missed_routes(labels, paths));
        let pairs: Vec<String> = labels
            .iter()
            .map(|(name, value)| format!("{}={}", crate::go::text::quote(name), crate::go::text::quote(value)))
            .collect();
        let href = self.request.to("routes").with("labels", &pairs.join(" ")).done();
        texts.push(Html(format!("<a href=\"{}\">Show in the tree</a>", Plain(&href))));
        Step { class: "ok", icon: "route", title: "Routed".to_owned(), texts }
    }

    fn grouped(&self) -> Step {
        let time = &self.request.time;
        let texts = self.groups.iter().map(|(group, _)| {
            let route = &group.info.route;
            let by = if route.group_by_all {
                "all labels".to_owned()
            } else if route.group_by.is_empty() {
                "nothing".to_owned()
            } else {
                route.group_by.join(", ")
            };
            Html(format!(
                "For <bdi>{}</bdi>: {}, grouped by {}. Wait {}, then every {}; repeat after {}. Next check at {}.",
                Shown(&group.info.receiver.name),
                count(group.members.len(), "alert", "alerts"),
                Shown(&by),
                length(delta(route.group_wait)),
                length(delta(route.group_interval)),
                length(delta(route.repeat_interval)),
                time.clock(group.info.next_flush)
            ))
        });
        Step { class: "ok", icon: "group", title: "Grouped".to_owned(), texts: texts.collect() }
    }

    fn suppression(&self, shown: &ShownAlert) -> Step {
        let state = shown.state();
        let Some((group, _)) = self.groups.first() else {
            return Step { class: "off", icon: "ok", title: "Not suppressed".to_owned(), texts: Vec::new() };
        };
        if state == AlertState::Active && self.groups.iter().any(|(group, _)| group.is_muted()) {
            let texts = self.groups.iter().filter(|(group, _)| group.is_muted()).map(|(group, _)| {
                let by = self.writer.suppressed_by(shown, group);
                Html(format!("For <bdi>{}</bdi>: muted {by}.", Shown(&group.info.receiver.name)))
            });
            return Step { class: "stop", icon: "muted", title: "Partly muted".to_owned(), texts: texts.collect() };
        }
        if state == AlertState::Active {
            let text = format!(
                "No silence, no inhibiting alert, no muting interval applies now, {}.",
                self.request.time.clock(self.request.time.now)
            );
            return Step { class: "ok", icon: "ok", title: "Not suppressed".to_owned(), texts: vec![Html(text)] };
        }
        let (named, by) = match self.cx.snapshot.acknowledgement(shown) {
            Some(silence) => {
                (AlertState::Acknowledged, Html(format!("by {}", decision_text::silence(self.cx, silence.id.as_str()))))
            }
            None => (state, self.writer.suppressed_by(shown, group)),
        };
        let mut texts = vec![Html(format!("{} {by}.", capital(named.word())))];
        // An inhibition still applies after the silence ends.
        if state == AlertState::Silenced && shown.inhibited_by.is_some() {
            let only = ShownAlert { silenced_by: Vec::new(), ..shown.clone() };
            texts.push(Html(format!("It is also inhibited {}.", self.writer.suppressed_by(&only, group))));
        }
        if group.info.muted_by.is_some() && state != AlertState::Muted {
            texts.push(Html("Its route is muted by time as well.".to_owned()));
        }
        Step { class: "stop", icon: named.id(), title: capital(named.word()), texts }
    }

    fn node_order(&self, is_suppressed: bool) -> Step {
        let order = self
            .groups
            .iter()
            .flat_map(|(_, integrations)| integrations)
            .map(|integration| &integration.order)
            .find(|order| !order.is_empty());
        let mut texts = match order {
            _ if is_suppressed => vec![Html("Not reached.".to_owned())],
            Some(order) => {
                let names: Vec<String> = order.iter().map(|name| format!("<bdi>{}</bdi>", Shown(name))).collect();
                vec![Html(format!("The order is {}.", names.join(", ")))]
            }
            None => vec![Html("There is no other node to ask.".to_owned())],
        };
        let holder = self
            .groups
            .iter()
            .flat_map(|(_, integrations)| integrations)
            .find_map(|integration| integration.holder.as_ref());
        if let Some((name, _)) = holder.filter(|_| !is_suppressed) {
            texts.push(Html(format!("<bdi>{}</bdi> is sending it.", Shown(name))));
        }
        Step {
            class: if is_suppressed { "off" } else { "ok" },
            icon: "nodes",
            title: "Which node sends".to_owned(),
            texts,
        }
    }

    fn outcome(&self, is_suppressed: bool) -> Step {
        let time = &self.request.time;
        let mut texts = Vec::new();
        let mut notified = false;
        let mut failed = false;
        for (group, integrations) in &self.groups {
            for integration in integrations {
                let name = format!(
                    "<bdi>{}</bdi> {}[{}]",
                    Shown(&group.info.receiver.name),
                    integration.kind,
                    integration.index
                );
                notified |= integration.notified_firing().is_some();
                if let Some(delivery) = integration.delivery.as_ref().filter(|delivery| delivery.failures > 0) {
                    failed = true;
                    texts.push(Html(format!(
                        "{name}: {}, {}",
                        count(delivery.failures as usize, "try failed", "tries failed"),
                        Shown(&cut(&plain_error(delivery.error.as_deref().unwrap_or_default()), 200))
                    )));
                } else {
                    let words = match (integration.fired, integration.resolved) {
                        (Some(at), None) => format!("notified at {}", time.clock(at)),
                        (Some(fired), Some(resolved)) if resolved > fired => {
                            format!("notified as resolved at {}, before it fired again", time.clock(resolved))
                        }
                        (Some(at), Some(_)) => format!("notified at {}", time.clock(at)),
                        (None, _) => "not notified".to_owned(),
                    };
                    texts.push(Html(format!("{name}: {words}")));
                }
            }
        }
        if texts.is_empty() {
            texts.push(Html("Nobody, so far.".to_owned()));
        }
        let class = if failed {
            "bad"
        } else if notified {
            "ok"
        } else if is_suppressed {
            "off"
        } else {
            ""
        };
        Step { class, icon: "bell", title: if notified { "Notified" } else { "Not notified" }.to_owned(), texts }
    }
}

fn capital(word: &str) -> String {
    let mut chars = word.chars();
    chars.next().map(|first| first.to_uppercase().collect::<String>() + chars.as_str()).unwrap_or_default()
}
