//! How far an alert got: one step for each stage of the pipeline.

use std::sync::Arc;

use super::{
    decision_text,
    explanation::{Explanation, GROUPS_MAX, Got, addressee},
};
use crate::{
    alert::{Labels, Source, matcher::MatchOp},
    base::clock::delta,
    config::Route,
    history::decision_log::Status,
    pipeline::dispatch::{IntegrationStatus, Mismatch},
    web::ui::{
        html::{Html, Shown, bdi, count, cut, html, join, listing, matcher, matcher_text},
        node_names::node_name,
        shared::cause::Cause,
        snapshot::{AlertState, Group, ShownAlert, failing::plain_error},
        times::length,
    },
};

/// The maximum number of receivers for which the page explains why the alert is not routed to them.
const MISMATCHES_MAX: usize = 3;

/// One stage of the pipeline, as the page lists it. The stage that stopped the alert is marked.
pub struct Step {
    pub class: &'static str,
    pub icon: &'static str,
    pub title: String,
    pub texts: Vec<Html>,
    /// The URL of the alert's path on the Routes page.
    pub tree: Option<String>,
}

impl Step {
    fn new(class: &'static str, icon: &'static str, title: &str, texts: Vec<Html>) -> Self {
        Step { class, icon, title: title.to_owned(), texts, tree: None }
    }
}

impl Explanation<'_> {
    pub(super) fn steps(&self, labels: &Labels, paths: &[Vec<Arc<Route>>]) -> Vec<Step> {
        let mut steps = vec![self.received(), self.routed(labels, paths)];
        let Some(shown) = self.shown else { return steps };

        steps.push(self.grouped());
        steps.push(self.suppression(shown));

        let is_suppressed = shown.state() != AlertState::Active;
        if self.has_peers {
            steps.push(self.node_order(is_suppressed));
        }
        steps.push(self.outcome(is_suppressed));
        steps
    }

    fn received(&self) -> Step {
        let time = &self.request.time;
        let texts = match &self.alert {
            Some(alert) if self.is_bare_end() => vec![html!(
                "First at {}. The last post, {} ago, was an end without an earlier start, which is no new firing.",
                time.clock(alert.accepted_at),
                time.ago(alert.updated_at)
            )],
            Some(alert) => {
                let end = match alert.ends_at {
                    Some(end) if end <= time.now => html!(
                        "It ended {}{}.",
                        time.clock(end),
                        if alert.explicit { ", as its sender said" } else { ", since nobody refreshed it" }
                    ),
                    Some(end) => html!("If nobody refreshes it, it ends at {}.", time.clock(end)),
                    None => Html::default(),
                };
                vec![html!(
                    "First at {}, refreshed {} ago; fires since {}. {}",
                    time.clock(alert.accepted_at),
                    time.ago(alert.updated_at),
                    time.clock(alert.shown_start()),
                    end
                )]
            }
            None => vec![html!("This node does not have the alert itself, only records of it.")],
        };

        Step::new("ok", "in", "Received", texts)
    }

    fn routed(&self, labels: &Labels, paths: &[Vec<Arc<Route>>]) -> Step {
        let mut texts: Vec<Html> = paths.iter().take(GROUPS_MAX).map(|path| path_text(path)).collect();
        let config = self.cx.config;
        let has_integrations = config.receivers.iter().any(|it| !it.integrations.is_empty());
        let notifies = |receiver: &str| {
            !has_integrations || config.receiver(receiver).is_some_and(|it| !it.integrations.is_empty())
        };
        if !paths.iter().filter_map(|path| path.last()).any(|route| notifies(&route.receiver)) {
            texts.extend(paths.iter().take(GROUPS_MAX).filter_map(|path| dropped_by_child(path, notifies)));
        }
        // Nobody has meant an alert for a receiver that drops it.
        let mismatches = self.dispatcher.mismatches_of(labels, MISMATCHES_MAX);
        texts.extend(mismatches.iter().filter(|mismatch| notifies(&mismatch.receiver)).map(mismatch_text));

        let is_certain = self.shown.is_some() || self.last_firing().is_none() || self.had_this_config();
        if !is_certain {
            let loaded = self.request.time.clock(self.cx.loaded_at());
            texts.insert(0, html!("By the configuration loaded at {}, which may not be that of this firing:", loaded));
        }

        let pairs: Vec<String> = labels.iter().map(|(name, value)| matcher_text(MatchOp::Equal, name, value)).collect();
        let href = self.request.to("routes").with("labels", &pairs.join(" ")).build();
        Step { tree: Some(href), ..Step::new(if is_certain { "ok" } else { "off" }, "route", "Routed", texts) }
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

            html!(
                "For <bdi>{}</bdi>: {}, grouped by {}. Wait {}, then every {}; repeat after {}. Next flush at {}.",
                Shown(&group.info.receiver.name),
                count(group.members.len(), "alert", "alerts"),
                Shown(&by),
                length(delta(route.group_wait)),
                length(delta(route.group_interval)),
                length(delta(route.repeat_interval)),
                time.clock(group.info.next_flush)
            )
        });

        Step::new("ok", "group", "Grouped", texts.collect())
    }

    fn suppression(&self, shown: &ShownAlert) -> Step {
        let state = shown.state();
        let Some((group, _)) = self.groups.first() else {
            return Step::new("off", "ok", "Not suppressed", Vec::new());
        };

        if state == AlertState::Active && self.groups.iter().any(|(group, _)| group.is_muted()) {
            let texts = self.groups.iter().filter(|(group, _)| group.is_muted()).map(|(group, _)| {
                let by = Cause::of(self.cx, shown, group);
                html!("For <bdi>{}</bdi>: muted {}.", Shown(&group.info.receiver.name), by)
            });
            return Step::new("stop", "muted", "Partly muted", texts.collect());
        }

        if state == AlertState::Active {
            let text = html!(
                "No silence, no inhibiting alert, no muting interval applies now, {}.",
                self.request.time.clock(self.request.time.now)
            );
            return Step::new("ok", "ok", "Not suppressed", vec![text]);
        }

        let (named, by) = match self.cx.snapshot.acknowledgement(shown) {
            Some(silence) => {
                (AlertState::Acknowledged, html!("by {}", decision_text::silence(self.cx, silence.id.as_str())))
            }
            None => (state, Html::of(Cause::of(self.cx, shown, group))),
        };
        let mut texts = vec![html!("{} {}.", capital(named.word()), by)];

        // An inhibition still applies after the silence ends.
        if state == AlertState::Silenced && shown.inhibited_by.is_some() {
            let only = ShownAlert { silenced_by: Vec::new(), ..shown.clone() };
            texts.push(html!("It is also inhibited {}.", Cause::of(self.cx, &only, group)));
        }
        if group.info.muted_by.is_some() && state != AlertState::Muted {
            texts.push(html!("Its route is muted by time as well."));
        }

        Step::new("stop", named.id(), &capital(named.word()), texts)
    }

    fn node_order(&self, is_suppressed: bool) -> Step {
        let cluster = self.cx.cluster();
        let order = self
            .groups
            .iter()
            .flat_map(|(_, integrations)| integrations)
            .map(|integration| &integration.order)
            .find(|order| !order.is_empty());
        let mut texts = match order {
            _ if is_suppressed => vec![html!("Not reached.")],
            Some(order) => {
                let names: Vec<Html> = order.iter().map(|name| node_name(&cluster, name)).collect();
                // A node knows only whether it got the post itself, and not which of its peers did.
                let is_from_peer = self.shown.is_some_and(|shown| shown.entry.source() == Source::Peer);
                let not_here = is_from_peer.then_some(" This node has it only from a peer.");
                vec![
                    html!("The nodes to which the alert was posted go first.{}", not_here),
                    html!("The order is otherwise {}.", join(names, ", ")),
                ]
            }
            None => vec![html!("There is no other node to ask.")],
        };

        let holder = self
            .groups
            .iter()
            .flat_map(|(_, integrations)| integrations)
            .find_map(|integration| integration.holder.as_ref());
        if let Some((name, _)) = holder
            && !is_suppressed
        {
            texts.push(html!("{} is trying to send it.", node_name(&cluster, name)));
        }

        Step::new(if is_suppressed { "off" } else { "ok" }, "nodes", "Which node sends", texts)
    }

    fn outcome(&self, is_suppressed: bool) -> Step {
        let mut texts = Vec::new();
        let mut notified = 0;
        let mut failed = false;
        for (group, integrations) in &self.groups {
            for integration in integrations {
                let got = self.got(group, integration);
                notified += usize::from(matches!(got, Got::Notified(_)));
                failed |= got == Got::Cut || group.failed_delivery(integration.kind, integration.index).is_some();
                let name = addressee(group, integration).name(self.cx.config);
                texts.push(html!("{}: {}", name, self.state_of(group, integration)));
            }
        }

        let (class, title) = match notified {
            0 => (if is_suppressed { "off" } else { "" }, self.cx.or_shadow("Not notified", "Would not have notified")),
            _ if notified < texts.len() => ("", self.cx.or_shadow("Partly notified", "Would have notified some")),
            _ => ("ok", self.cx.or_shadow("Notified", "Would have notified")),
        };
        if texts.is_empty() {
            texts.push(html!("Nobody, by its present route."));
        }
        Step::new(if failed { "bad" } else { class }, "bell", title, texts)
    }

    fn state_of(&self, group: &Group, integration: &IntegrationStatus) -> Html {
        if let Some(delivery) = self.failed_delivery(group, integration) {
            let tries = count(delivery.failures as usize, "try failed", "tries failed");
            let later = self.has_firing(group, integration).then(|| html!("has this alert; for a later message, "));
            return html!(
                "{}{}, {}",
                later,
                tries,
                Shown(&cut(&plain_error(delivery.error.as_deref().unwrap_or_default()), 200))
            );
        }

        let to = addressee(group, integration);
        let last = self.last_notifications().filter(|sent| to.got(sent)).last();
        let is_cut = last.is_some_and(|sent| !sent.cut.is_empty()) || self.got(group, integration) == Got::Cut;

        let time = &self.request.time;
        match (integration.fired, integration.resolved) {
            (Some(fired), Some(resolved)) if resolved > fired => {
                html!("not notified since it fired again; its last end was logged at {}", time.clock(resolved))
            }
            (Some(at), _) if is_cut => html!("cut from the message at {}", time.clock(at)),
            (Some(at), _) => html!("{} at {}", decision_text::notified(self.cx, Status::Firing), time.clock(at)),
            (None, _) => html!("not notified"),
        }
    }
}

/// Renders an alert's way through the routing tree: the matchers of each route in `path`, and then the receiver.
fn path_text(path: &[Arc<Route>]) -> Html {
    let routes = path.iter().enumerate().map(|(depth, route)| {
        let words = if depth == 0 {
            html!("all")
        } else if route.matchers.is_empty() {
            html!("the rest")
        } else {
            join(route.matchers.iter().map(matcher), " ")
        };
        html!("<span>{}</span>", words)
    });

    let receiver = path.last().map_or("", |route| &*route.receiver);
    html!("<span class=\"path\">{}</span> → <b>{}</b>", join(routes, Html::text_only(" › ")), bdi(receiver))
}

fn capital(word: &str) -> String {
    let mut chars = word.chars();
    chars.next().map(|first| first.to_uppercase().collect::<String>() + chars.as_str()).unwrap_or_default()
}

/// Names the last receiver on `path` that `notifies`, and its child route that takes the alert away from it.
fn dropped_by_child(path: &[Arc<Route>], notifies: impl Fn(&str) -> bool) -> Option<Html> {
    let step = path.windows(2).rfind(|step| notifies(&step[0].receiver))?;
    Some(html!("Not to {}: its child route {} takes the alert.", bdi(&step[0].receiver), route_name(&step[1])))
}

fn mismatch_text(mismatch: &Mismatch) -> Html {
    let to = bdi(&mismatch.receiver);
    let earlier = listing(mismatch.taken_by.iter().map(|route| route_name(route)));
    let verbs = if mismatch.taken_by.len() == 1 { "comes first and has" } else { "come first and have" };
    let order = html!("{} {} no <code>continue</code>", earlier, verbs);

    match mismatch.needs.as_ref().map(matcher) {
        None => html!("Not to {}: its route matches, but {}.", to, order),
        Some(needs) if mismatch.taken_by.is_empty() => html!("Not to {}: its route needs {}.", to, needs),
        Some(needs) => html!("Not to {}: its route needs {}. Even then, {}.", to, needs, order),
    }
}

fn route_name(route: &Route) -> Html {
    if route.matchers.is_empty() {
        return html!("the route to {} without matchers", bdi(&route.receiver));
    }
    join(route.matchers.iter().map(matcher), " ")
}
