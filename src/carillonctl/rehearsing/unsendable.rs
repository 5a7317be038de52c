//! Finds the notification messages that the old configuration can render and the new one cannot, as when a changed
//! template fails.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::ControlFlow,
    sync::Arc,
    time::Duration,
};

use chrono::TimeDelta;

use super::{
    destinations::Destinations,
    effects::{Effect, Effects, Weight, with_label},
    rendered::Renderer,
    wording::name_of,
};
use crate::{
    alert::Labels,
    app::rehearsal::{self, Event, Firing, Script, Sent},
    carillonctl::{context::Context, error::CtlError},
    config::{Loaded, Route},
};

/// `diff` and `replay` take samples from at most this many similar alerts when they look for failing templates. Alerts
/// are similar if they go to the same address, through the same receivers and with the same `group_by` labels.
const SAMPLES_MAX: usize = 3;
/// Made-up values for the `group_by` labels of sample alerts. A template may put a label anywhere, so they are valid as
/// a mail recipient, as a channel and in a URL.
const VALUES: [&str; 2] = ["one@example.org", "other@example.org"];

/// Identifies a notification message by its alert's labels, the id of the address that it goes to, and whether it says
/// "firing" rather than "resolved".
type Message = (Labels, usize, bool);

/// For each message that cannot be built, the name of its receiver and integration, and the error.
type Failures = BTreeMap<Message, (String, String)>;

/// Records in `effects` each notification message that the old configuration can render and the new one cannot. Only a
/// sample of `alerts` is rendered.
///
/// # Errors
/// The server would refuse one of the configurations.
pub async fn add_to(
    effects: &mut Effects,
    [old, new]: [&Loaded; 2],
    destinations: &Destinations<'_>,
    alerts: &BTreeSet<Labels>,
    context: &Context,
) -> Result<(), CtlError> {
    let samples = samples(destinations, alerts);
    let failing = failures(new, sent(new, &samples, context)?, destinations, 1).await?;
    if failing.is_empty() {
        return Ok(());
    }

    let failed_before = failures(old, sent(old, &samples, context)?, destinations, 0).await?;
    for ((sample, ..), (target, error)) in failing.iter().filter(|(message, _)| !failed_before.contains_key(message)) {
        if let Some(alert) = samples.get(sample) {
            effects.add(
                alert,
                Effect::new(Weight::Worse, "the message to ", target, format!(" cannot be built: {error}")),
            );
        }
    }
    Ok(())
}

/// Builds the sample alerts whose messages are rendered, each mapped to the one of `alerts` that it was made from.
///
/// Templates rely on the labels that a group has in common. So each sample gets all `group_by` labels. Extra samples
/// vary each label that only the old configuration groups by, since that label may no longer be common.
fn samples<'a>(destinations: &Destinations<'_>, alerts: &'a BTreeSet<Labels>) -> BTreeMap<Labels, &'a Labels> {
    let mut samples = BTreeMap::new();
    let mut counts = BTreeMap::new();

    for alert in alerts {
        for (id, routes) in destinations.reached_by(alert) {
            let [old, new] =
                routes.each_ref().map(|all| all.iter().flat_map(|route| &route.group_by).collect::<BTreeSet<_>>());
            let receivers =
                routes.map(|all| all.iter().map(|route| (&route.receiver, &route.labels)).collect::<Vec<_>>());
            let count: &mut usize = counts.entry((id, old.clone(), new.clone(), receivers)).or_default();
            *count += 1;
            if *count > SAMPLES_MAX {
                continue;
            }

            let lacking = old.union(&new).filter(|name| alert.get(name).is_none());
            let filled = lacking.fold(alert.clone(), |alert, name| with_label(&alert, name, VALUES[0]));
            samples.extend(old.difference(&new).map(|name| (with_label(&filled, name, VALUES[1]), alert)));

            let arrives = destinations.reached_by(&filled).contains_key(&id);
            samples.insert(if arrives { filled } else { alert.clone() }, alert);
        }
    }

    samples
}

fn sent(loaded: &Loaded, samples: &BTreeMap<Labels, &Labels>, context: &Context) -> Result<Vec<Sent>, CtlError> {
    let annotations = Labels::from_pairs([("description", "A sample"), ("summary", "A sample")]);
    let firing = |labels: &Labels| Firing {
        labels: labels.clone(),
        annotations: annotations.clone(),
        from: context.clock.now(),
        until: None,
    };
    first_messages(loaded, samples.keys().map(firing).collect(), context)
}

/// Simulates the configuration `loaded` with all alerts in `firings` starting at once and then resolving, and nothing
/// muted. Returns the notifications that it would send.
pub(super) fn first_messages(
    loaded: &Loaded,
    mut firings: Vec<Firing>,
    context: &Context,
) -> Result<Vec<Sent>, CtlError> {
    fn hurried(route: &Route) -> Arc<Route> {
        let routes = route.routes.iter().map(|child| hurried(child)).collect();
        let minute = Duration::from_secs(60);
        Arc::new(Route { group_wait: minute, group_interval: minute, routes, ..route.clone() })
    }

    let mut loaded = rehearsal::unmuted(loaded);
    Arc::make_mut(&mut loaded.config).route = hurried(&loaded.config.route);

    let start = context.clock.now();
    for firing in &mut firings {
        firing.from = start;
        firing.until = Some(start + TimeDelta::seconds(90));
    }
    let script = Script { start, end: start + TimeDelta::minutes(3), firings, ..Script::default() };

    let mut all = Vec::new();
    rehearsal::rehearse(&loaded, context.mode, &script, |event| {
        if let Event::Sent(sent) = event {
            all.push(*sent);
        }
        ControlFlow::Continue(())
    })?;
    Ok(all)
}

async fn failures(
    loaded: &Loaded,
    all: Vec<Sent>,
    destinations: &Destinations<'_>,
    side: usize,
) -> Result<Failures, CtlError> {
    let renderer = Renderer::of(loaded)?;

    let mut found = BTreeMap::new();
    for sent in all {
        let Some(error) = renderer.failure(&sent).await else { continue };
        let receiver = &sent.notification.receiver;
        let integration = &sent.integration;
        let Some(id) = destinations.of_integration(side, receiver, integration.kind, integration.index) else {
            continue;
        };

        let target = format!("{receiver} {}", name_of(integration));
        for alert in &sent.notification.alerts {
            found.insert((alert.labels.clone(), id, sent.notification.is_firing()), (target.clone(), error.clone()));
        }
    }
    Ok(found)
}
