//! The main loop of `cluster drill`, a failover test. It checks the nodes' configurations, and then posts test alerts
//! every second while it handles the nodes' responses, their notifications to the drill's webhook, and signals.

use std::{collections::BTreeMap, io, time::Duration};

use tokio::{
    sync::mpsc,
    time::{MissedTickBehavior, interval},
};

use super::{
    live::Live,
    nodes::{DrillNodes, Visited},
    record::{PROBE, RESEND, Record, Silence, State, alert_name},
    run::Run,
    safety::Refusal,
    script::{Phase, STEP, Script},
    show::length,
    signals::{Stop, StopSignals},
    visit::Answer,
    webhook::Delivery,
};
use crate::carillonctl::error::{CtlError, ServerError};

/// The longest tolerated stall of the drill's own process, since a stall distorts the notification delays that the
/// drill measures. If half of `--max-delay` is longer, that is the limit instead.
const OWN_PAUSE_MAX: Duration = Duration::from_secs(5);

pub struct Drill<'a> {
    pub run: &'a Run,
    pub record: Record,
    pub nodes: DrillNodes<'a>,
    pub script: Script,
    /// The URL of the drill's listener, which the nodes' webhook must point to.
    pub webhook: String,
    pub live: Live,
    pub troubles: Troubles,
}

/// The errors that have occurred while running a failover drill. They may make it impossible to say whether the cluster
/// passed or failed.
#[derive(Default)]
pub struct Troubles {
    /// Why the drill was aborted. Once this is set, the cluster neither passes nor fails, whatever notifications arrive
    /// later.
    fatal: Option<String>,
    last_post_error: Option<String>,
    last_silence_error: Option<String>,
    has_unreadable_request: bool,
}

impl Drill<'_> {
    /// Checks the configuration of each node before any alert is posted.
    ///
    /// # Errors
    /// It is not certain that the drill's alerts would reach only the drill's webhook.
    pub async fn check_nodes(&mut self) -> Result<(), CtlError> {
        self.nodes.visit_all(&[], None, &self.record);

        let mut visits = BTreeMap::new();
        while self.nodes.is_busy() {
            if let Some(visited) = self.nodes.next(&mut self.record).await? {
                visits.insert(visited.index, visited.answer);
            }
        }

        let is_any_answering = visits.values().any(Result::is_ok);
        let mut peers = BTreeMap::new();
        for (index, answer) in visits {
            let answer = match answer {
                Ok(answer) => answer,
                // A DNS cache may still list a pod that is gone.
                Err(ServerError::NoAnswer { .. }) if self.nodes.is_from_dns(index) && is_any_answering => continue,
                Err(ServerError::Refused { status: status @ (401 | 403), .. }) => {
                    let node = self.record.nodes[index].label();
                    return Err(CtlError::Text(format!(
                        "{node} answers {status}; give a login with --http.config.file"
                    )));
                }
                Err(error) => return Err(CtlError::Text(format!("a node cannot be checked: {error}"))),
            };

            let timers = answer.check.map_err(|refusal| CtlError::Text(self.refused(index, &refusal)))?;
            self.record.timers = self.record.timers.widest(timers);
            peers.extend(answer.identity.peers);
        }

        self.check_all_are_named(peers)
    }

    /// Fails if the user has not given the drill a URL for each of `peers`, the cluster's members. The drill cannot
    /// check the routes of such a node, yet the node could get the test alerts from its peers or through a load
    /// balancer.
    fn check_all_are_named(&self, mut peers: BTreeMap<String, String>) -> Result<(), CtlError> {
        peers.retain(|name, _| self.record.nodes.iter().all(|node| node.name != *name));
        if peers.is_empty() {
            return Ok(());
        }

        let unnamed: Vec<String> = peers.iter().map(|(name, address)| format!("{name} ({address})")).collect();
        Err(CtlError::Text(format!(
            "no URL leads to these members of the cluster, so they cannot be checked: {}\n\
             Give the URL of each node, and none of a load balancer. For a name with several addresses, such as a \
             headless Service, write dns+http://NAME:9093.",
            unnamed.join(", ")
        )))
    }

    fn refused(&self, index: usize, refusal: &Refusal) -> String {
        let what = format!("on {}, {refusal}", self.record.nodes[index].label());
        refusal.advice(&self.webhook).map_or_else(|| what.clone(), |advice| format!("{what}.\n{advice}"))
    }

    /// Runs the drill to its end. Returns `None` if the cluster can be judged as passed or failed, or else the reason
    /// why it cannot.
    ///
    /// # Errors
    /// A signal handler cannot be installed.
    pub async fn play(&mut self, mut deliveries: mpsc::Receiver<Delivery>) -> io::Result<Option<String>> {
        let mut signals = StopSignals::new()?;
        let mut steps = interval(STEP);
        steps.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut last_step = self.run.now();

        loop {
            tokio::select! {
                biased;
                stop = signals.next() => {
                    if stop == Stop::Asked && self.script.phase() == Phase::Stopped {
                        return Ok(self.why_no_verdict().or_else(|| Some("it was interrupted twice".to_owned())));
                    }
                    self.interrupt();
                    steps.reset_immediately();
                }
                _ = steps.tick() => {
                    let now = self.run.now();
                    self.watch(now, now - last_step);
                    last_step = now;

                    if self.script.over_at(&self.record).is_some_and(|over| now >= over) {
                        return Ok(self.why_no_verdict());
                    }
                    self.step(now);
                }
                next = self.nodes.next(&mut self.record) => match next {
                    Ok(Some(visited)) => self.on_visit(visited),
                    Ok(None) => {}
                    Err(error) => self.give_up(error.to_string()),
                },
                Some(delivery) = deliveries.recv() => self.on_delivery(&delivery),
            }
        }
    }

    fn step(&mut self, now: Duration) {
        let due = self.script.step(&mut self.record, now);
        let silence_action = self.script.silence_action(&self.record, now);

        self.nodes.visit_all(&due, silence_action, &self.record);
        self.nodes.look_up_names();
        self.live.update(&self.record, self.script.phase(), now);
    }

    /// Aborts the drill if its own process has stalled, or if its first alert, which tests the way to the webhook, has
    /// not been accepted or notified in time.
    fn watch(&mut self, now: Duration, since_last_step: Duration) {
        if since_last_step > OWN_PAUSE_MAX.max(self.record.max_delay / 2) {
            self.give_up(format!("the drill's own process was held up for {}", length(since_last_step)));
        }

        let Some(probe) = self.record.alerts.get(&PROBE).map(|probe| probe.firing) else { return };
        let allowed = self.record.allowed(State::Firing);
        if self.script.phase() != Phase::Probing || probe.arrived.is_some() {
            return;
        }

        match (probe.accepted, &self.troubles.last_post_error) {
            (None, Some(error)) if now >= probe.at + RESEND => {
                self.give_up(format!("no node has accepted the probe: {error}"));
            }
            (Some(accepted), _) if now > accepted + allowed && self.troubles.has_unreadable_request => {
                self.give_up("a request came that is not a webhook's usual message; remove `payload`".to_owned());
            }
            (Some(accepted), _) if now > accepted + allowed => self.give_up(format!(
                "the probe has not arrived within {}. The webhook of the receiver \"drill\" must lead from each node \
                 to this program, which listens at {}. The nodes' logs say why a notification fails",
                length(allowed),
                self.webhook
            )),
            _ => {}
        }
    }

    fn on_visit(&mut self, visited: Visited) {
        let Answer { check, post, muted, silence_action, .. } = match visited.answer {
            Ok(answer) => answer,
            Err(error) => {
                self.troubles.last_post_error = Some(error.to_string());
                return;
            }
        };

        match check {
            Ok(timers) => self.record.timers = self.record.timers.widest(timers),
            Err(refusal) => {
                let warning = "If that node had alerts of this drill, it may have sent them already.";
                self.give_up(format!("{}\n\n{warning}", self.refused(visited.index, &refusal)));
            }
        }

        match post {
            Some(Ok(accepted)) => {
                for (number, state) in accepted.alerts {
                    self.record.accept(number, state, accepted.at);
                }
            }
            Some(Err(error)) => self.troubles.last_post_error = Some(error.to_string()),
            None => {}
        }

        if let Some(number) = muted {
            let node = self.record.nodes[visited.index].label();
            self.give_up(format!("on {node}, another silence or an inhibition mutes {}", alert_name(number)));
        }
        if let Some(silence_action) = silence_action {
            self.on_silence_action(silence_action);
        }
    }

    fn on_silence_action(&mut self, silence_action: Result<Silence, ServerError>) {
        match (silence_action, &self.record.silence) {
            (Ok(silence), Some(earlier)) => self.record.silence = Some(Silence { made: earlier.made, ..silence }),
            (Ok(silence), None) => self.record.silence = Some(silence),
            (Err(error @ ServerError::Refused { status: 400..=403, .. }), None) => {
                self.give_up(format!("the drill's silence is refused: {error}"));
            }
            (Err(error), _) => self.troubles.last_silence_error = Some(error.to_string()),
        }
    }

    fn on_delivery(&mut self, delivery: &Delivery) {
        let Some(notification) = &delivery.notification else {
            self.troubles.has_unreadable_request = true;
            return;
        };
        let Some(message) = notification.message(&self.run.id, delivery.from, &self.record.nodes, self.run.now())
        else {
            return;
        };

        self.record.receive(message);
        if notification.truncated > 0 {
            self.give_up("the webhook's max_alerts has cut alerts from a message; remove it".to_owned());
        }
    }

    fn interrupt(&mut self) {
        if self.script.phase() == Phase::Probing {
            self.troubles.fatal = Some("it was interrupted before the probe had arrived".to_owned());
        }
        self.script.stop();
    }

    /// Aborts the drill, so that the cluster neither passes nor fails. If called again, keeps the first `reason`.
    fn give_up(&mut self, reason: String) {
        if self.troubles.fatal.is_none() {
            self.live.say(self.run.now(), &format!("The drill stops: {}", reason.lines().next().unwrap_or_default()));
            self.troubles.fatal = Some(reason);
        }
        self.script.stop();
    }

    fn why_no_verdict(&self) -> Option<String> {
        if self.troubles.fatal.is_some() {
            return self.troubles.fatal.clone();
        }

        let mut after_probe = self.record.alerts.range(PROBE + 1..).map(|(_, alert)| alert);
        if after_probe.all(|alert| alert.firing.accepted.is_none()) {
            return Some("no node has accepted an alert after the probe".to_owned());
        }
        if self.record.silence.is_none() {
            let why = self.troubles.last_silence_error.as_deref().unwrap_or("no node answered");
            return Some(format!("the drill's silence could not be made: {why}"));
        }
        None
    }
}
