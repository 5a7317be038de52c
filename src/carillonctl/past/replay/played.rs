//! Runs past alerts through one configuration in virtual time, and records which integration was notified of which
//! alert, and when.

use std::{collections::HashMap, ops::ControlFlow, sync::Arc};

use crate::{
    alert::Fingerprint,
    app::rehearsal::{self, Event, Firing, Script, Sent},
    base::clock::{Time, delta},
    carillonctl::{
        context::Context,
        error::CtlError,
        rehearsing::{destinations::Outlet, wording::length},
        terminal::Progress,
    },
    config::Loaded,
    history::{
        decision_log::{Muted, Query},
        merged::{
            Collector, MergedHistory,
            report::{Report, ReportOptions},
        },
    },
    pipeline::Router,
};

/// An integration, identified by its receiver's name, its kind and its index.
pub type Target = (Arc<str>, &'static str, usize);

/// For each past firing of an alert, identified by fingerprint and start, when each integration was first notified of
/// it.
type Notified = HashMap<(Fingerprint, Time), Vec<(Target, Time)>>;

/// The notifications that one configuration would have sent in a replay.
pub struct Played<'l> {
    pub file: &'l Loaded,
    router: Router,
    history: MergedHistory,
    pub report: Report,
    pub notified: Notified,
}

impl Played<'_> {
    /// Returns a short reason, such as "silenced", why the new configuration does not send a past alert (`firing`) to
    /// an address that used to get it. `receiver` sent there in the old configuration, and `outlets` are the new
    /// integrations with that address.
    pub fn reason(&self, firing: &Firing, receiver: &str, outlets: &[Outlet<'_>]) -> String {
        let routes = self.router.targets(&firing.labels);
        let leading_there = routes.iter().filter(|route| outlets.iter().any(|one| *one.receiver == *route.receiver));
        let Some(wait) = leading_there.map(|route| route.group_wait).min() else {
            if routes.iter().any(|route| *route.receiver == *receiver) {
                return "the integration is gone".to_owned();
            }
            return format!("goes to {}", routes.iter().map(|route| &*route.receiver).collect::<Vec<_>>().join(", "));
        };

        let mutes =
            self.history.alerts.get(&firing.labels.fingerprint()).into_iter().flat_map(|timeline| &timeline.mutes);
        let mut mutes =
            mutes.filter(|mute| firing.from <= mute.last && firing.until.is_none_or(|until| mute.from < until));

        match mutes.next().map(|mute| &*mute.by) {
            Some(Muted::Silences(_)) => "silenced".to_owned(),
            Some(Muted::Inhibited { rule, .. }) => format!("inhibited by inhibit_rules[{rule}]"),
            Some(Muted::MuteIntervals(names)) => format!("muted by {}", names.join(", ")),
            Some(Muted::OutsideActiveIntervals(names)) => format!("outside of {}", names.join(", ")),
            None if firing.until.is_some_and(|until| until - firing.from <= delta(wait)) => {
                format!("over before group_wait ({})", length(wait))
            }
            None => "over before the next flush of its group, or muted then".to_owned(),
        }
    }
}

pub fn play<'l>(
    file: &'l Loaded,
    script: &Script,
    (from, until): (Time, Time),
    options: &ReportOptions,
    context: &Context,
) -> Result<Played<'l>, CtlError> {
    let mut collector = Collector::new(&Query { since: Some(from), ..Query::default() }, until);
    let mut progress = Progress::new("replaying hours", hours(script.start, script.end), &context.clock);
    let mut hours_done = 0;
    let mut notified = Notified::new();

    rehearsal::rehearse(file, context.mode, script, |event| {
        match event {
            Event::Sent(sent) => note_first(&mut notified, &sent),
            Event::Decided(decision) => {
                let hour = hours(script.start, decision.at);
                for _ in hours_done..hour {
                    progress.step();
                }
                hours_done = hour;

                collector.add(&decision);
            }
        }
        ControlFlow::Continue(())
    })?;

    let history = collector.finish(&[]);
    Ok(Played {
        report: Report::of(&history, from, options, &[], from),
        file,
        router: Router::new(&file.config.route),
        history,
        notified,
    })
}

/// Records in `notified` when an integration first heard of each firing alert in the notification `sent`. Repeated
/// notifications about the same firing leave the recorded time unchanged.
fn note_first(notified: &mut Notified, sent: &Sent) {
    let notification = &sent.notification;

    for (fingerprint, alert) in notification.fingerprinted() {
        if alert.resolved_at(notification.now) {
            continue;
        }

        let target = (Arc::clone(&notification.receiver), sent.integration.kind, sent.integration.index);
        let first = notified.entry((fingerprint, alert.starts_at)).or_default();
        if first.iter().all(|(known, _)| *known != target) {
            first.push((target, notification.now));
        }
    }
}

pub fn key(firing: &Firing) -> (Fingerprint, Time) {
    (firing.labels.fingerprint(), firing.from)
}

pub fn hours(from: Time, until: Time) -> usize {
    usize::try_from((until - from).num_hours()).unwrap_or(0)
}
