//! A text that is cut names the alert that has caused it, and records what it lacks.

use carillon::integrations::{Cut, Form, Notification};

use super::{LIST, TEXTS, outage, sent, with_little_memory};
use crate::{edge_cases::Running, services::named, vendor::Answer};

/// The last `count` alerts of an outage. Only the very last, `host0999`, is new.
fn joined(count: usize) -> Notification {
    let mut notification = with_little_memory(outage(1000));
    notification.alerts.drain(..1000 - count);
    notification.known = vec![true; count - 1];
    notification
}

/// No alert of the text is recorded as cut, and none is missing without a record.
fn check(name: &str, text: &str, notification: &Notification) -> Cut {
    assert!(text.contains("host0999"), "{name}: {text:.2000}");

    let cut = notification.degradations.take_cut();
    for alert in &notification.alerts {
        let host = alert.labels.get("instance").unwrap();
        let is_cut = cut.alerts.contains(&alert.fingerprint());
        assert!(if text.contains(host) { !is_cut } else { is_cut || cut.is_shortened }, "{name}: {host}");
    }
    cut
}

#[tokio::test(start_paused = true)]
async fn a_default_text_names_the_new_alert() {
    // These two have no default text.
    let names = TEXTS.iter().map(|(name, _)| *name).filter(|name| !["slack", "rocketchat"].contains(name));
    for name in names.chain(["email"]) {
        let notification = joined(1000);
        let cut = check(name, &sent(name, "", &notification).await, &notification);

        let counts_alerts = ["wechat", "email"].contains(&name);
        assert_eq!(cut.is_shortened, counts_alerts, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_users_text_names_the_new_alert_and_counts_it() {
    for (name, key) in TEXTS.into_iter().chain([("pagerduty", "description")]) {
        let notification = joined(900);
        let text = sent(name, &format!("{key}: '{{{{ len .Alerts.New }}}} new {LIST}'"), &notification).await;

        assert!(text.contains("1 new host0999"), "{name}: {text:.2000}");
        assert_eq!(notification.degradations.take_cut(), Cut { alerts: vec![], is_shortened: true }, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_plain_text_retry_and_a_substitute_text_name_the_new_alert() {
    for (name, key) in TEXTS {
        for (form, count) in [(Form::Plain, 18), (Form::Plain, 30), (Form::Configured, 18), (Form::Configured, 30)] {
            let notification = Notification { form, ..joined(count) };
            let text = sent(name, &format!("{key}: '{{{{ .Nope }}}}'"), &notification).await;
            check(name, &text, &notification);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_text_that_fits_keeps_its_order() {
    for (name, key) in TEXTS {
        for form in [Form::Configured, Form::Plain] {
            let notification = Notification { form, ..joined(2) };
            let text = sent(name, &format!("{key}: '{LIST}'"), &notification).await;

            assert!(text.find("host0998").unwrap() < text.find("host0999").unwrap(), "{name}: {text}");
            assert_eq!(notification.degradations.take_cut(), Cut::default(), "{name}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn no_alert_is_reported_as_cut_if_the_shortened_text_was_refused() {
    let notification = joined(8);
    let settings = format!("message: '{LIST}{LIST}'");
    let discord = Running::new(named("discord"), &settings, vec![Answer::status(400)]).await;

    let text = discord.notified(&notification, "refused").await;
    assert_eq!(check("discord", &text, &notification), Cut::default());
}

#[tokio::test(start_paused = true)]
async fn it_is_not_known_what_a_message_lacks_if_another_field_may_name_its_alerts() {
    let hosts = "content: '{{ range .Alerts }}{{ .Labels.instance }} {{ end }}'";
    let too_large = format!("details: {{all: '{}'}}", "{{ toJson .Alerts }}".repeat(40));
    for (name, settings) in [("discord", hosts), ("pagerduty", &too_large)] {
        let notification = joined(100);
        sent(name, settings, &notification).await;
        assert_eq!(notification.degradations.take_cut(), Cut { alerts: vec![], is_shortened: true }, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_text_about_the_first_alert_stays_with_that_alert() {
    for (name, key) in [("discord", "message"), ("pagerduty", "description")] {
        let long = "word ".repeat(1000);
        let template = r#"{{ with (index .Alerts 0).Labels.instance }}about {{ . }} {{ if eq . "host0998" }}"#;
        let text = sent(name, &format!("{key}: '{template}{long}{{{{ end }}}}{{{{ end }}}}'"), &joined(2)).await;
        assert!(text.contains("about host0998"), "{name}: {text:.2000}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_text_about_the_first_alert_stays_with_it_if_the_new_one_is_as_long() {
    for (name, key) in [("discord", "message"), ("pagerduty", "description")] {
        let setting = format!("{key}: 'about {{{{ (index .Alerts 0).Labels.instance }}}} {}'", "word ".repeat(1000));
        let text = sent(name, &setting, &joined(2)).await;
        assert!(text.contains("about host0998"), "{name}: {text:.2000}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_text_that_keeps_its_order_keeps_its_footer_and_tells_the_total() {
    let long = "word ".repeat(1000);
    let first = r"{{ with (index .Alerts 0).Labels.instance }}about {{ . }} {{ if eq . `host0998` }}";
    let setting = format!(r#"message: "{first}{long}{{{{ end }}}}{{{{ end }}}}\nSee the runbook""#);

    let text = sent("discord", &setting, &joined(2)).await;

    for part in ["about host0998", "See the runbook", "2 alerts in all"] {
        assert!(text.contains(part), "{part}: {text}");
    }
}
