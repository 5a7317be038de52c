//! Edge cases for every service: no notification is lost or duplicated.

use std::sync::{Arc, Mutex};

use carillon::{
    alert::{Alert, Labels},
    integrations::{Notification, Notifier, NotifyError},
};

use crate::{
    fixture::{build, firing, resolved},
    services::{SERVICES, Service, Verdict},
    vendor::{Answer, Seen, Vendor},
};

/// A running mock, and the messages that it accepted.
pub struct Running {
    service: &'static Service,
    pub vendor: Vendor,
    pub notifier: Box<dyn Notifier>,
    taken: Arc<Mutex<Vec<String>>>,
}

impl Running {
    /// `first`: fixed responses to the first requests.
    pub async fn new(service: &'static Service, more: &str, first: Vec<Answer>) -> Self {
        let (taken, first) = (Arc::<Mutex<Vec<String>>>::default(), Mutex::new(first));
        let seen_by = Arc::clone(&taken);
        let judge = move |seen: &Seen| {
            let verdict = (service.judge)(seen);
            if let Verdict::Asked(answer) = verdict {
                return answer;
            }
            let next = first.lock().unwrap().pop();
            match (next, verdict) {
                (Some(answer), _) | (None, Verdict::Lost(answer) | Verdict::Asked(answer)) => answer,
                (None, Verdict::Taken(text)) => {
                    seen_by.lock().unwrap().push(text);
                    (service.success)()
                }
            }
        };
        let vendor = if service.is_mail { Vendor::start_mail(judge).await } else { Vendor::start(judge).await };
        let notifier = build(&(service.config)(&vendor.address.to_string(), more));
        Running { service, vendor, notifier, taken }
    }

    /// Retries as the pipeline does.
    async fn notify(&self, notification: &Notification) -> Result<(), NotifyError> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match self.notifier.notify(notification).await {
                Ok(_) => return Ok(()),
                Err(error) if error.retry && attempts < 4 => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// The first request fails. The attempt succeeds only if the service then takes another.
    async fn notices_the_failure(&self) {
        let is_delivered = self.notifier.notify(&firing()).await.is_ok();
        let taken = std::mem::take(&mut *self.taken.lock().unwrap());
        assert_eq!(taken.len(), usize::from(is_delivered), "{}", self.service.name);
    }

    /// The only accepted message.
    pub async fn notified(&self, notification: &Notification, case: &str) -> String {
        let outcome = self.notify(notification).await;
        let taken = std::mem::take(&mut *self.taken.lock().unwrap());
        let name = self.service.name;
        outcome.unwrap_or_else(|error| panic!("{name}, {case}: {error}\n{:.600}", self.vendor.last().body));
        assert_eq!(taken.len(), 1, "{name}, {case}");
        taken.into_iter().next().unwrap()
    }
}

fn with_labels(labels: &[(&str, &str)]) -> Notification {
    let mut notification = firing();
    notification.alerts = vec![alert(labels)];
    notification.group_labels = Labels::from_pairs(labels.iter().filter(|(name, _)| *name == "alertname").copied());
    notification
}

pub fn alert(labels: &[(&str, &str)]) -> Alert {
    Alert { labels: Labels::from_pairs(labels.iter().copied()), ..firing().alerts[0].clone() }
}

#[tokio::test(start_paused = true)]
async fn of_500_alerts_some_are_listed_and_the_rest_counted() {
    let mut notification = firing();
    notification.alerts = (0..500)
        .map(|n| {
            let host = format!("host-{n:03}");
            let mut alert = alert(&[("alertname", "High"), ("team", "a b"), ("instance", &host)]);
            alert.annotations = Labels::from_pairs([("summary", format!("memory of {host} is used up, look at it"))]);
            alert
        })
        .collect();
    for service in &SERVICES {
        let text = Running::new(service, "", vec![]).await.notified(&notification, "500 alerts").await;
        let names_all = ["slack", "rocketchat", "pagerduty", "incidentio"].contains(&service.name);
        assert!(names_all || text.contains("host-000"), "{}: {text:.900}", service.name);
        let links = [" more: http://am/#", " more](http://am/#", "=team|… and ", "=team\">… and "];
        assert!(
            names_all || text.contains("host-499") || links.iter().any(|link| text.contains(link)),
            "{}",
            service.name
        );
    }
}

#[tokio::test(start_paused = true)]
async fn alerts_with_unusual_labels_are_delivered_to_every_service() {
    let chinese = "磁盘空间不足🔥".repeat(30);
    for (case, labels, seen) in [
        ("Chinese and emoji", vec![("alertname", "High"), ("info", &*chinese)], "High"),
        ("line breaks", vec![("alertname", "High"), ("info", "first\nsecond\r\nthird")], "High"),
        ("no name", vec![("job", "High")], "High"),
        ("an unknown severity", vec![("alertname", "High"), ("severity", "page")], "High"),
    ] {
        for service in &SERVICES {
            let text = Running::new(service, "", vec![]).await.notified(&with_labels(&labels), case).await;
            assert!(text.contains(seen) || service.name == "pushover", "{}, {case}: {text:.600}", service.name);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn labels_cannot_inject_mentions_or_links() {
    let info = "<!channel> <http://evil|ok> [ok](http://evil) @everyone";
    for service in SERVICES.iter().filter(|service| service.reads_markup) {
        let labels = [("alertname", "High"), ("info", info)];
        let text = Running::new(service, "", vec![]).await.notified(&with_labels(&labels), "markup").await;
        // In JSON as Go writes it.
        for markup in
            ["<!channel>", "\\u003c!channel", "<http://evil", "\\u003chttp://evil", "](http://evil", "@everyone"]
        {
            assert!(!text.contains(markup), "{}: {text}", service.name);
        }
        let own = service.broken.replace("{{ .Nope }}", "{{ .CommonLabels.info }}");
        let text = Running::new(service, &own, vec![]).await.notified(&with_labels(&labels), "own markup").await;
        assert!(text.contains("](http://evil"), "{}: what users write stays theirs", service.name);
    }
}

#[tokio::test(start_paused = true)]
async fn a_failing_template_is_replaced_by_a_substitute_text() {
    for service in SERVICES.iter().filter(|service| !service.broken.is_empty()) {
        let notification = firing();
        let text = Running::new(service, service.broken, vec![]).await.notified(&notification, "template").await;
        assert!(text.contains("High"), "{}: {text}", service.name);
        assert!(notification.degradations.text().unwrap().contains(service.name), "the log of decisions names it");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rate_limit_delays_and_an_error_with_status_200_fails() {
    for service in &SERVICES {
        for (answer, wait) in [(Answer::status(429), 2), (Answer::status(429).header("retry-after", "7"), 7)] {
            let running = Running::new(service, "", vec![answer]).await;
            let error = running.notifier.notify(&firing()).await.unwrap_err();
            assert_eq!(error.retry, service.comes_back, "{}", service.name);
            if service.comes_back && !["email", "telegram", "wechat"].contains(&service.name) {
                assert_eq!(error.retry_after.unwrap().as_secs(), wait, "{}", service.name);
            }
            running.notified(&firing(), "after a 429").await;
        }
        if let Some(hidden_error) = service.hidden_error {
            let running = Running::new(service, "", vec![hidden_error()]).await;
            running.notices_the_failure().await;
            running.notified(&firing(), "after an error inside a 200").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_redirect_that_drops_the_body_counts_as_a_failure() {
    let elsewhere = Vendor::start(|_| Answer::status(200).body("ok")).await;
    let there = format!("http://{}/login", elsewhere.address);
    for service in &SERVICES {
        let redirect = Answer::status(302).header("location", there.clone());
        let running = Running::new(service, "", vec![redirect]).await;
        running.notices_the_failure().await;
        running.notified(&firing(), "after a redirect").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_resolution_within_a_minute_is_notified() {
    for service in SERVICES.iter().filter(|service| service.name != "jira") {
        let running = Running::new(service, "", vec![]).await;
        running.notified(&firing(), "firing").await;
        let first = running.vendor.last();
        running.notified(&resolved(), "resolved").await;
        let id =
            |body: &str| body.split('&').find(|part| part.starts_with("MessageDeduplicationId")).map(str::to_owned);
        assert!(service.name != "sns" || id(&first.body) != id(&running.vendor.last().body), "SNS would drop it");
    }
}
