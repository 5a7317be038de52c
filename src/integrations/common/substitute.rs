//! Substitute texts for fields whose template fails or whose text the service refuses, so that the notification is
//! still sent.

use std::fmt::Write as _;

use crate::{
    alert::Alert,
    integrations::{Degradation, Form, Notification},
    template::TemplateError,
};

/// The maximum number of alerts in the built-in list that replaces a failed or refused message text.
const ALERTS_MAX: usize = 20;
const REFUSED: &str = "The service refused the usual text.";
/// The annotations that describe an alert in a sentence, in order of preference.
const SUMMARY_ANNOTATIONS: [&str; 3] = ["summary", "description", "message"];
/// The configuration keys of optional message fields that neither describe the problem nor add a recipient. After a
/// service has refused a message repeatedly, the last try ([`Form::Subject`]) leaves them empty, in case one of them
/// was the cause.
const DISPENSABLE: [&str; 22] = [
    "actions",
    "author_icon",
    "author_link",
    "card",
    "client_url",
    "color",
    "device",
    "emoji",
    "footer_icon",
    "icon_emoji",
    "icon_url",
    "image src",
    "image_url",
    "link href",
    "note",
    "sound",
    "thumb_url",
    "title_link",
    "type",
    "url",
    "url_title",
    "username",
];

/// The kind of text that replaces a field when its template fails or the service refuses the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubstituteText {
    /// The field is replaced by one line that names the alert group, such as `[FIRING:2] DiskFull`.
    Subject,
    /// The field is replaced by one line for each alert, followed by the reason why the configured text is not used.
    Alerts,
    /// There is no fallback text: if the field's template fails, the field is left empty. If the service refuses the
    /// message, the resend keeps the field as configured.
    Nothing,
    /// The field is optional, and is left empty if its template fails. It is also left empty in the last try to send a
    /// message that the service keeps refusing ([`Form::Subject`]).
    Dispensable,
}

impl SubstituteText {
    /// Returns the kind of fallback text that suits the configuration key `field`, such as a subject line for `title`.
    #[must_use]
    pub fn of(field: &str) -> Self {
        match field {
            "title" | "summary" | "subject" | "fallback" => SubstituteText::Subject,
            "text" | "message" | "html" | "state_message" | "description" => SubstituteText::Alerts,
            _ if DISPENSABLE.contains(&field) => SubstituteText::Dispensable,
            _ => SubstituteText::Nothing,
        }
    }

    /// Returns the text that replaces a field when a refused message is resent in the plainer `notification.form`.
    /// Returns `None` if the field keeps its configured text.
    #[must_use]
    pub fn in_form(self, notification: &Notification) -> Option<String> {
        match (self, notification.form) {
            (SubstituteText::Nothing, _) | (_, Form::Configured) | (SubstituteText::Dispensable, Form::Plain) => None,
            (SubstituteText::Dispensable, Form::Subject) => Some(String::new()),
            (SubstituteText::Subject, _) => Some(subject(notification)),
            (SubstituteText::Alerts, Form::Plain) => Some(alerts(notification) + REFUSED),
            (SubstituteText::Alerts, Form::Subject) => Some(format!("{}\n{REFUSED}", subject(notification))),
        }
    }

    /// Records in `notification` that the template of `field` failed with `error`, so that the delivery counts as
    /// degraded. Logs a warning unless the same failure is already recorded.
    pub fn note(self, notification: &Notification, integration: &str, field: &str, error: &TemplateError) {
        let degradation = format!("the template of {integration} {field} fails: {error}");
        let is_new = notification.degradations.note(Degradation::Template, degradation);
        if is_new {
            tracing::warn!(component = "dispatcher", receiver = &*notification.receiver, integration, field, err = %error,
                "Template failed, sending a fallback text");
        }
    }

    /// Records in `notification` which alerts this fallback text leaves out. Call it if no other field of the message
    /// lists the alerts.
    pub fn note_cut(self, notification: &Notification) {
        match (self, notification.form) {
            (SubstituteText::Alerts, Form::Subject) => notification.note_shortened(),
            (SubstituteText::Alerts, _) => notification.note_listed(ALERTS_MAX),
            _ => {}
        }
    }

    /// Returns the text that replaces `field` after its template has failed with `error`.
    #[must_use]
    pub fn text(self, notification: &Notification, field: &str, error: &TemplateError) -> String {
        match self {
            SubstituteText::Subject => format!("{} (the template of {field} fails)", subject(notification)),
            SubstituteText::Alerts => format!("{}\nThe template of {field} fails: {error}", alerts(notification)),
            SubstituteText::Nothing | SubstituteText::Dispensable => String::new(),
        }
    }
}

/// Returns one line with the group's status and label values, such as `[FIRING:2] DiskFull eu-1`.
#[must_use]
pub fn subject(notification: &Notification) -> String {
    let firing = notification.alerts.iter().filter(|alert| !alert.resolved_at(notification.now)).count();
    let mut out = if firing == 0 { "[RESOLVED]".to_owned() } else { format!("[FIRING:{firing}]") };

    for (_, value) in notification.group_labels.iter() {
        out.extend([" ", value]);
    }
    if notification.group_labels.is_empty()
        && let Some(name) = notification.alerts.first().map(Alert::name)
    {
        out.extend([" ", name]);
    }
    out
}

fn alerts(notification: &Notification) -> String {
    let listed: Vec<&Alert> = if notification.alerts.len() > ALERTS_MAX {
        notification.ranked().take(ALERTS_MAX).map(|(_, alert)| alert).collect()
    } else {
        notification.alerts.iter().collect()
    };

    let mut out = String::new();
    for alert in listed {
        out.push_str(if alert.resolved_at(notification.now) { "RESOLVED " } else { "FIRING " });
        out.push_str(alert.name());
        for (name, value) in alert.labels.iter().filter(|(name, _)| *name != "alertname") {
            // Writing to a String does not fail.
            let _ = write!(out, " {name}={value}");
        }

        if let Some(sentence) = SUMMARY_ANNOTATIONS.iter().find_map(|name| alert.annotations.get(name)) {
            out.extend([": ", sentence]);
        }
        out.push('\n');
    }

    if notification.alerts.len() > ALERTS_MAX {
        let _ = writeln!(out, "and {} more", notification.alerts.len() - ALERTS_MAX);
    }
    out
}
