//! Sends test notifications to a receiver of the running configuration. They bypass groups, the notification log and
//! metrics, so real notifications are not affected.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use arc_swap::ArcSwap;
use futures_util::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::BUILD;
use crate::{
    alert::Labels,
    base::{clock::Clock, random::Random},
    config::{Loaded, Route},
    integrations::{
        Degradations, IntegrationConfig, Notification, Notifier, Pacers,
        trial::{self, Trial},
    },
    net::http_client::DryRun,
    pipeline::Router,
    template::Templates,
    web::api::{TEST_TIME_MAX, TestAttempt, TestError, TestOutcome, TestReceiver, TestReport, TestRequest},
};

const ALERTNAME: &str = "CarillonReceiverTest";
/// The maximum number of attempts for each integration. A second attempt shows whether a failure is transient.
const ATTEMPTS_MAX: usize = 2;
const ATTEMPT_TIME_MAX: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_secs(1);

/// Sends test notifications to the receivers of the running configuration.
#[derive(Clone)]
pub(super) struct Tester {
    pub current: Arc<ArcSwap<Loaded>>,
    pub clock: Clock,
    pub random: Random,
    pub pacers: Pacers,
    pub external_url: Arc<str>,
}

impl Tester {
    pub fn into_handle(self) -> TestReceiver {
        Arc::new(move |receiver, request| {
            let tester = self.clone();
            Box::pin(async move { tester.run(receiver, &request).await })
        })
    }

    async fn run(&self, name: String, request: &TestRequest) -> Result<TestReport, TestError> {
        let loaded = self.current.load_full();
        let receiver = loaded.config.receiver(&name).cloned();
        let receiver = receiver.ok_or_else(|| TestError::NoSuchReceiver(name.clone()))?;
        let templates = Templates::load(&loaded.config.templates).map_err(|error| unusable(&error))?;
        let templates = Arc::new(templates.with_clock(self.clock.clone()));

        let mut notification = self.notification(&name, request);
        notification.route_labels = route_labels(&loaded.config.route, &templates, &notification);

        tracing::info!(component = "api", receiver = name, dry_run = request.dry_run, "a receiver is tested");
        let tests =
            receiver.integrations.iter().map(|config| self.integration(config, &templates, &notification, request));
        let mut attempts = join_all(tests).await.concat();

        for attempt in &mut attempts {
            attempt.message = loaded.expansion.hide(&attempt.message);
        }
        Ok(TestReport { receiver: name, attempts })
    }

    /// Sends the test `notification` through the integration `config`, with retries. Returns the result of each
    /// attempt.
    async fn integration(
        &self,
        config: &IntegrationConfig,
        templates: &Arc<Templates>,
        notification: &Notification,
        request: &TestRequest,
    ) -> Vec<TestAttempt> {
        let started = self.clock.monotonic();
        let report = |attempt, outcome, message: String| TestAttempt {
            integration: config.kind,
            index: config.index,
            attempt,
            outcome,
            message,
            seconds: (self.clock.monotonic() - started).as_secs_f64(),
        };

        if request.resolved && !config.send_resolved {
            let reason = "send_resolved is false: resolved alerts are not sent";
            return vec![report(1, TestOutcome::Skipped, reason.to_owned())];
        }

        let dry_run = request.dry_run.then(DryRun::default);
        let notifier = match self.build(config, templates, dry_run.clone()) {
            Ok(notifier) => notifier,
            Err(error) => return vec![report(1, TestOutcome::Failed, error)],
        };

        let mut attempts = Vec::new();
        for attempt in 1..=ATTEMPTS_MAX {
            let (outcome, message, again) = self.attempt(&*notifier, notification, dry_run.as_ref(), started).await;
            attempts.push(report(attempt, outcome, message));
            if !again || attempt == ATTEMPTS_MAX {
                break;
            }
            sleep(PAUSE).await;
        }
        attempts
    }

    /// Makes one attempt to send. Returns its outcome, a message for the user, and whether a retry may help.
    async fn attempt(
        &self,
        notifier: &dyn Notifier,
        notification: &Notification,
        dry_run: Option<&DryRun>,
        started: Instant,
    ) -> (TestOutcome, String, bool) {
        // Each integration records its own degradations.
        let notification = &Notification { degradations: Degradations::default(), ..notification.clone() };

        let left = TEST_TIME_MAX.saturating_sub(self.clock.monotonic() - started);
        match timeout(left.min(ATTEMPT_TIME_MAX), notifier.notify(notification)).await {
            Ok(Ok(_)) => (TestOutcome::Sent, notification.degradations.text().unwrap_or_default(), false),
            Ok(Err(error)) if dry_run.is_some_and(DryRun::happened) => (TestOutcome::Rehearsed, error.message, false),
            Ok(Err(error)) => (TestOutcome::Failed, error.message, error.retry && dry_run.is_none()),
            Err(_) => (TestOutcome::Failed, "no answer in time".to_owned(), false),
        }
    }

    fn build(
        &self,
        config: &IntegrationConfig,
        templates: &Arc<Templates>,
        dry_run: Option<DryRun>,
    ) -> Result<Box<dyn Notifier>, String> {
        let user_agent = format!("Alertmanager/{}", BUILD.version);
        trial::integration(config, templates, (&self.clock, &self.random), self.pacers.clone(), user_agent, dry_run)
    }

    /// Builds the test notification for `receiver`. It always has the same group, so that a resolved test closes the
    /// incident that a firing test opened.
    fn notification(&self, receiver: &str, request: &TestRequest) -> Notification {
        let mut labels = request.labels.clone();
        labels.insert("alertname".to_owned(), ALERTNAME.to_owned());
        let mut annotations = BTreeMap::from([
            ("summary".to_owned(), format!("Test of the receiver {receiver:?}: nothing is wrong")),
            ("description".to_owned(), "Somebody has asked this Alertmanager for a test notification.".to_owned()),
        ]);
        annotations.extend(request.annotations.clone());

        let trial = Trial {
            receiver,
            labels: Labels::from_pairs(labels),
            annotations: Labels::from_pairs(annotations),
            generator_url: Arc::clone(&self.external_url),
            external_url: Arc::clone(&self.external_url),
            is_resolved: request.resolved,
        };
        trial.notification(self.clock.now())
    }
}

/// Renders the labels that a route defines for its notifications, for use in a test `notification`. It uses the route
/// that would take the test's alert to the receiver, or else the receiver's first route.
fn route_labels(root: &Arc<Route>, templates: &Templates, notification: &Notification) -> Labels {
    let router = Router::new(root);
    let matching = notification.alerts.iter().flat_map(|alert| router.targets(&alert.labels));
    let route = matching.chain(root.all_routes()).find(|route| route.receiver == notification.receiver);
    let Some(route) = route else { return Labels::default() };

    let (labels, errors) = templates.route_labels(&route.label_templates(), &notification.template_data());
    for (name, error) in errors {
        tracing::error!(component = "api", route = %route.id, label = name, err = %error,
            "route label cannot be rendered");
    }
    labels
}

fn unusable(error: &dyn std::fmt::Display) -> TestError {
    TestError::Unusable(format!("failed to parse templates: {error}"))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::{
        config::{self, LoadOptions},
        net::http_client::tests::support::{Answer, Server},
    };

    fn tester(receiver: &str) -> Tester {
        routed_tester("{receiver: r}", receiver)
    }

    fn routed_tester(route: &str, receiver: &str) -> Tester {
        let text = format!("route: {route}\nreceivers:\n- name: r\n{receiver}");
        let loaded = config::parse(&text, Path::new("/"), &LoadOptions::default()).unwrap();
        Tester {
            current: Arc::new(ArcSwap::from_pointee(loaded)),
            clock: Clock::system(),
            random: Random::seeded(1),
            pacers: Pacers::default(),
            external_url: "http://am.example".into(),
        }
    }

    #[tokio::test]
    async fn a_test_is_really_sent_and_marked() {
        let server = Server::start(|_| Answer::ok()).await;
        let tester = tester(&format!("  webhook_configs: [{{url: '{}'}}]\n", server.url("/hook")));
        let request = TestRequest { labels: BTreeMap::from([("team".into(), "a".into())]), ..TestRequest::default() };

        let report = tester.run("r".into(), &request).await.unwrap();
        assert_eq!(report.attempts.len(), 1);
        assert_eq!(report.attempts[0].outcome, TestOutcome::Sent);
        let body = server.last().body;
        assert!(
            body.contains(ALERTNAME) && body.contains("nothing is wrong") && body.contains(r#""team":"a""#),
            "{body}"
        );
    }

    #[tokio::test]
    async fn a_test_has_the_labels_of_the_route_that_it_matches_or_else_of_the_first() {
        let tester = routed_tester(
            "{receiver: other, labels: {team: root}, routes: [{receiver: r, matchers: [app=web], labels: {team: ops}}, \
             {receiver: r, matchers: [app=db], labels: {team: '{{ .CommonLabels.app }}a'}}]}",
            "  email_configs: [{to: '{{ .RouteLabels.team }}@example.org', from: b@example.org, \
             smarthost: '127.0.0.1:1'}]\n- name: other\n",
        );

        for (app, team) in [("db", "dba"), ("unknown", "ops")] {
            let labels = BTreeMap::from([("app".into(), app.into())]);
            let request = TestRequest { labels, dry_run: true, ..TestRequest::default() };

            let report = tester.run("r".into(), &request).await.unwrap();
            let message = &report.attempts[0].message;
            assert!(message.contains(&format!("RCPT TO:<{team}@example.org>")), "{message}");
        }
    }

    #[tokio::test]
    async fn a_dry_run_sends_nothing_and_shows_no_secret() {
        let tester = tester(
            "  webhook_configs: [{url: 'http://127.0.0.1:1/token-in-path'}]\n  pagerduty_configs: [{routing_key: key-of-ours}]\n  \
             email_configs: [{to: a@example.org, from: b@example.org, smarthost: '127.0.0.1:1', auth_password: hush-hush}]\n",
        );

        let report = tester.run("r".into(), &TestRequest { dry_run: true, ..TestRequest::default() }).await.unwrap();
        assert_eq!(report.attempts.len(), 3);
        for attempt in &report.attempts {
            assert_eq!(attempt.outcome, TestOutcome::Rehearsed, "{}", attempt.message);
            assert!(attempt.message.contains(ALERTNAME), "{}", attempt.message);
            for secret in ["token-in-path", "key-of-ours", "hush-hush"] {
                assert!(!attempt.message.contains(secret), "{}", attempt.message);
            }
        }
    }

    #[tokio::test]
    async fn a_resolved_test_is_skipped_without_send_resolved() {
        let tester = tester("  webhook_configs: [{url: 'http://127.0.0.1:1/', send_resolved: false}]\n");
        let report = tester.run("r".into(), &TestRequest { resolved: true, ..TestRequest::default() }).await.unwrap();
        assert_eq!(report.attempts[0].outcome, TestOutcome::Skipped);
        let nobody = tester.run("nobody".into(), &TestRequest::default()).await.unwrap_err();
        assert_eq!(nobody, TestError::NoSuchReceiver("nobody".into()));
    }

    #[tokio::test]
    async fn a_failure_is_reported_with_its_reason() {
        // Bound but not listening, so connections are refused.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let tester = tester(&format!("  webhook_configs: [{{url: 'http://{}/'}}]\n", socket.local_addr().unwrap()));

        let report = tester.run("r".into(), &TestRequest::default()).await.unwrap();
        assert_eq!(report.attempts.len(), ATTEMPTS_MAX);
        assert!(report.attempts[1].message.contains("connection refused"), "{:?}", report.attempts);
    }
}
