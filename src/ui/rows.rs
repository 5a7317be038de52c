//! Builds the data of `group.html` and `row.html`.

use std::fmt::Write as _;

use super::{
    html::{
        Html, Icon, Label, LabelLink, Linked, NamedIcon, Plain, Prose, Shown, count, cut, is_web_url, label,
        matcher_text, number, shown_text,
    },
    list_query::{ListQuery, View},
    request::{PageRequest, escaped},
    severities::Severity,
    snapshot::{AlertState, Delivery, DeliveryState, Group, ShownAlert, Snapshot},
    times::{LocalTime, Moment},
    title::{self, Title},
};
use crate::{
    alert::{Labels, matcher::MatchOp},
    clock::Time,
    config::Config,
    dispatch::Dispatcher,
    notify::mute::Suppression,
    silence::Silence,
    timeinterval::TimeInterval,
};

/// Rows of one group that are sent at once.
pub const ROWS_MAX: usize = 50;

/// Builds the groups and rows of one list.
pub struct RowWriter<'s> {
    pub dispatcher: &'s Dispatcher,
    pub config: &'s Config,
    pub request: &'s PageRequest,
    pub query: &'s ListQuery,
    pub snapshot: &'s Snapshot,
    /// Node names, to show which node notified.
    pub nodes: Vec<String>,
}

/// For `group.html`.
pub struct GroupView {
    pub id: String,
    pub is_critical: bool,
    pub is_open: bool,
    pub mark: Html,
    pub name: Html,
    /// Without tags.
    pub plain_name: String,
    pub labels: Vec<Html>,
    /// The text of the first alert, while the group is closed.
    pub hint: String,
    pub meta: Html,
    pub rows: Vec<RowView>,
    pub more: Option<(String, String)>,
    /// URL and text of the link that opens a closed group.
    pub closed: (String, String),
    pub silence: Option<String>,
    pub why: Option<String>,
    /// If all alerts are suppressed, the reason, with links.
    pub suppressed: Option<Html>,
    /// Where its rows come from, for the script.
    pub fragment: String,
}

/// For `row.html`.
pub struct RowView {
    pub id: String,
    pub mark: Html,
    pub is_suppressed: bool,
    pub title: Vec<Html>,
    /// Without tags.
    pub plain_title: String,
    pub since: Moment,
    pub ago: String,
    pub text: Html,
    /// Why the alert is suppressed, without and with links.
    pub by: Option<Html>,
    pub by_linked: Option<Html>,
    pub annotations: Vec<(Html, Html)>,
    pub labels: Vec<Html>,
    pub silence: Option<String>,
    pub why: String,
    pub source: Option<String>,
}

/// The members of a group that are shown, in their order.
pub struct Members<'s> {
    pub group: &'s Group,
    /// Active alerts first, then by severity, then the newest.
    pub alerts: Vec<&'s ShownAlert>,
    pub active: usize,
    pub worst: Severity,
    pub newest: i64,
}

impl<'s> Members<'s> {
    pub fn of(query: &'s ListQuery, snapshot: &'s Snapshot, group: &'s Group) -> Option<Self> {
        let alerts: Vec<&ShownAlert> = query.filter.members(snapshot, group).collect();
        let active = alerts.iter().filter(|alert| group.state(alert) == AlertState::Active);
        let (mut count, mut worst, mut newest) = (0, None::<&Severity>, i64::MIN);
        for alert in active {
            count += 1;
            worst = Some(worst.map_or(&alert.severity, |worst| worst.min(&alert.severity)));
            newest = newest.max(alert.starts_at.timestamp_millis());
        }
        let first = alerts.first()?;
        let worst = worst
            .unwrap_or_else(|| alerts.iter().map(|alert| &alert.severity).min().unwrap_or(&first.severity))
            .clone();
        if newest == i64::MIN {
            newest = alerts.iter().map(|alert| alert.starts_at.timestamp_millis()).max().unwrap_or_default();
        }
        Some(Members { group, alerts, active: count, worst, newest })
    }

    /// Puts the first [`ROWS_MAX`] in order.
    fn sort(&mut self) {
        let group = self.group;
        let key = |alert: &&ShownAlert| {
            let state = group.state(alert) != AlertState::Active;
            (state, alert.severity.rank(), -alert.starts_at.timestamp_millis(), alert.entry.fingerprint())
        };
        if self.alerts.len() > ROWS_MAX {
            self.alerts.select_nth_unstable_by_key(ROWS_MAX, key);
            if let Some(first) = self.alerts.get_mut(..ROWS_MAX) {
                first.sort_unstable_by_key(key);
            }
        } else {
            self.alerts.sort_unstable_by_key(key);
        }
    }
}

impl RowWriter<'_> {
    fn time(&self) -> &LocalTime {
        &self.request.time
    }

    /// `open`: with its rows.
    pub fn group(&self, mut members: Members<'_>, open: bool) -> GroupView {
        members.sort();
        let group = members.group;
        let id = group.id.to_string();
        let title = Title::of(&members, group);
        let rows = if open {
            let shown = members.alerts.iter().take(ROWS_MAX);
            shown.map(|alert| self.row(alert, group, group.state(alert), &title)).collect()
        } else {
            Vec::new()
        };
        let total = members.alerts.len();
        let here = self.query.here(self.request).done();
        let more = (open && total > ROWS_MAX).then(|| {
            let mut address = self.query.here(self.request).with("view", "flat");
            for (name, value) in group.info.labels.iter() {
                address = address.with("filter", &matcher_text(MatchOp::Equal, name, value));
            }
            (address.done(), format!("and {} more, as a table", number(total - ROWS_MAX)))
        });
        let to_open =
            if total == 1 { "Show the alert".to_owned() } else { format!("Show the {} alerts", number(total)) };
        let join = if here.contains('?') { '&' } else { '?' };
        GroupView {
            is_critical: members.active > 0 && members.worst == Severity::Critical,
            is_open: open,
            mark: self.group_mark(&members),
            name: title.name(),
            plain_name: title.plain_name(),
            labels: group
                .info
                .labels
                .iter()
                .filter(|(name, _)| *name != "alertname")
                .map(|(n, v)| Html::of(label(n, &cut(v, 56))))
                .collect(),
            hint: members.alerts.first().map(|alert| self.hint(alert, &title)).unwrap_or_default(),
            meta: self.meta(&members),
            rows,
            more,
            closed: (format!("{here}{join}open={id}#g-{id}"), to_open),
            silence: self
                .request
                .may_write()
                .then(|| self.request.to("silences/new").with("from", &format!("g-{id}")).done()),
            why: members.alerts.first().map(|alert| self.why(alert)),
            suppressed: members
                .alerts
                .first()
                .filter(|_| members.active == 0)
                .map(|alert| Html(format!("{} {}", group.state(alert).word(), self.suppressed_by(alert, group)))),
            fragment: self.query.fragment(self.request, "ui/group").with("g", &id).done(),
            id,
        }
    }

    fn why(&self, alert: &ShownAlert) -> String {
        self.request.to(&format!("why/{}", alert.entry.fingerprint())).done()
    }

    fn group_mark(&self, members: &Members<'_>) -> Html {
        if members.active > 0 {
            return members.worst.mark();
        }
        let state = members.alerts.iter().map(|alert| members.group.state(alert)).min().unwrap_or(AlertState::Silenced);
        Html::of(NamedIcon(state.id(), "suppressed", state.word().to_owned()))
    }

    fn hint(&self, alert: &ShownAlert, title: &Title) -> String {
        let text = summary(&alert.entry.lock().annotations);
        let value = title.labels(alert.labels()).next().map(|(_, value)| cut(value, 40));
        match (value, text.is_empty()) {
            (Some(value), false) => format!("{value}: {text}"),
            (Some(value), true) => value,
            (None, _) => text,
        }
    }

    /// The group's counts and delivery state.
    pub fn meta(&self, members: &Members<'_>) -> Html {
        let mut out = String::from("<span class=\"cnt\">");
        let mut by_rank = [0usize; 4];
        let mut by_state = [0usize; 3];
        for alert in &members.alerts {
            let slot = match members.group.state(alert) {
                AlertState::Active => by_rank.get_mut(usize::from(alert.severity.rank())),
                AlertState::Silenced => by_state.get_mut(0),
                AlertState::Inhibited => by_state.get_mut(1),
                AlertState::Muted => by_state.get_mut(2),
            };
            if let Some(slot) = slot {
                *slot += 1;
            }
        }
        for (n, word) in by_rank.into_iter().zip(["critical", "warning", "info", "other"]) {
            if n > 0 {
                let _ = write!(out, "<span>{} {word}</span>", number(n));
            }
        }
        for (n, word) in by_state.into_iter().zip(["silenced", "inhibited", "muted by time"]) {
            if n > 0 {
                let _ = write!(out, "<span class=\"suppressed\">{} {word}</span>", number(n));
            }
        }
        out.push_str("</span>");
        if members.active == 0 {
            let by = members.alerts.first().map(|alert| self.suppressed_by_unlinked(alert, members.group));
            let _ = write!(out, "<span class=\"delivery\">{}</span>", by.unwrap_or_default());
        } else if self.query.view != View::Custom {
            self.push_delivery(
                &mut out,
                &Delivery::of(self.dispatcher, &members.group.info, self.snapshot.now, &self.nodes),
            );
        }
        Html(out)
    }

    fn push_delivery(&self, out: &mut String, delivery: &Delivery) {
        let time = self.time();
        let (class, words) = match &delivery.kind {
            DeliveryState::Notified { at, by } => {
                let by = by.as_ref().map(|by| format!("<span class=\"byn\"> by {}</span>", Shown(by)));
                let icon = Icon("ok", "good");
                let next = time.clock(delivery.next_flush);
                (
                    " ok",
                    format!(
                        "{icon} notified {}{} <span class=\"dim nx\">· next check {next}</span>",
                        time.clock(*at),
                        by.unwrap_or_default()
                    ),
                )
            }
            DeliveryState::Failing { since, error, tries, next } => {
                let next = next.map(|next| format!(" <span class=\"dim nx\">· next try {}</span>", time.clock(next)));
                let (icon, tries) = (Icon("fail", "crit"), count(*tries as usize, "try", "tries"));
                let error = cut(error, 90);
                (
                    " fail",
                    format!(
                        "{icon} not delivered since {} ({tries}): {}{}",
                        time.short(*since),
                        Shown(&error),
                        next.unwrap_or_default()
                    ),
                )
            }
            DeliveryState::Sending => ("", format!("{} sending now", Icon("wait", "info"))),
            DeliveryState::Waiting => (
                "",
                format!("{} not sent yet; first check at {}", Icon("wait", "info"), time.clock(delivery.next_flush)),
            ),
            DeliveryState::NoIntegration => {
                ("", format!("{} notifies nobody: it has no integration", Icon("none", "dim")))
            }
            DeliveryState::NotSent => (
                "",
                format!(
                    "{} not sent yet <span class=\"dim nx\">· next check {}</span>",
                    Icon("wait", "info"),
                    time.clock(delivery.next_flush)
                ),
            ),
        };
        let _ = write!(
            out,
            "<span class=\"delivery{class}\"><span class=\"rcv\">{}</span> {words}</span>",
            Shown(&delivery.receiver)
        );
    }

    /// [`Self::suppressed_by`] without links, for use inside clickable elements.
    pub fn suppressed_by_unlinked(&self, alert: &ShownAlert, group: &Group) -> Html {
        let linked = self.suppressed_by(alert, group).0;
        let mut parts = linked.split("<a href=\"");
        let mut out = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            out.push_str(part.split_once("\">").map_or(part, |(_, words)| words));
        }
        Html(out.replace("</a>", ""))
    }

    /// The silence, alert or interval that suppresses an alert, with a link; empty if there is none.
    pub fn suppressed_by(&self, alert: &ShownAlert, group: &Group) -> Html {
        let time = self.time();
        let mut out = String::new();
        if let Some(id) = alert.silenced_by.first() {
            let href = self.request.to(&format!("silences/{}", escaped(id.as_str()))).done();
            let text = self
                .snapshot
                .silences
                .get(id)
                .map_or_else(|| Html("a silence".into()), |silence| silence_summary(silence));
            let _ = write!(out, "by <a href=\"{}\">{text}</a>", Plain(&href));
            if let Some(silence) = self.snapshot.silences.get(id) {
                let _ = write!(out, ", until {}", time.short(silence.ends_at));
            }
            if alert.silenced_by.len() > 1 {
                let _ = write!(out, " and {} more", alert.silenced_by.len() - 1);
            }
        } else if let Some((source, rule)) = alert.inhibited_by {
            let href = self.request.to(&format!("why/{source}")).done();
            let name =
                self.snapshot.find(source).map_or_else(|| "an alert".to_owned(), |alert| alert_summary(alert.labels()));
            let _ = write!(out, "by <a href=\"{}\">{}</a>, rule {}", Plain(&href), Shown(&name), rule + 1);
        } else if let Some((suppression, names)) = &group.info.muted_by {
            let href = self.request.to("routes").done();
            let named = names.iter().map(|name| Shown(name).to_string()).collect::<Vec<_>>().join(", ");
            let outside = *suppression == Suppression::ActiveTimeInterval;
            let _ = write!(
                out,
                "{} <a href=\"{}#intervals\">{named}</a>",
                if outside { "outside" } else { "by interval" },
                Plain(&href)
            );
            let intervals: Vec<&TimeInterval> =
                names.iter().filter_map(|name| self.config.time_intervals.get(&**name)).map(|i| &**i).collect();
            if let Some(end) = next_change(&intervals, self.snapshot.now, outside) {
                let _ = write!(out, ", until {}", time.short(end));
            }
        }
        Html(out)
    }

    /// For the table: why the alert is suppressed, or else the delivery state of each receiver.
    pub fn status_cell(&self, alert: &ShownAlert, group: &Group) -> Html {
        let state = alert.state();
        if state != AlertState::Active {
            return Html(format!(
                "<span class=\"suppressed\">{} {}</span>",
                state.word(),
                self.suppressed_by(alert, group)
            ));
        }
        let mut groups = self.snapshot.groups_of(alert);
        if groups.iter().any(|group| group.has_integrations()) {
            groups.retain(|group| group.has_integrations());
        }
        Html(groups.into_iter().map(|group| self.short_delivery(group).0).collect::<Vec<_>>().join("<br>"))
    }

    fn short_delivery(&self, group: &Group) -> Html {
        let delivery = Delivery::of(self.dispatcher, &group.info, self.snapshot.now, &self.nodes);
        let (icon, word) = match delivery.kind {
            _ if group.info.muted_by.is_some() => (Icon("muted", "suppressed"), "muted by time"),
            DeliveryState::Notified { .. } => (Icon("ok", "good"), "notified"),
            DeliveryState::Failing { .. } => (Icon("fail", "crit"), "not delivered"),
            DeliveryState::Sending => (Icon("wait", "info"), "sending"),
            DeliveryState::Waiting => (Icon("wait", "info"), "not sent yet"),
            DeliveryState::NotSent => (Icon("wait", "info"), "not sent"),
            DeliveryState::NoIntegration => (Icon("none", "dim"), "notifies nobody"),
        };
        Html(format!(
            "<span class=\"two\">{}</span> {icon} <span class=\"dim\">{word}</span>",
            Shown(&delivery.receiver)
        ))
    }

    /// The alert's icon, and why it is suppressed, without links.
    pub fn state_of(&self, alert: &ShownAlert, group: &Group, state: AlertState) -> (Html, Option<Html>) {
        if state == AlertState::Active {
            return (alert.severity.mark(), None);
        }
        let mark = NamedIcon(state.id(), "suppressed", state.word().to_owned());
        (Html::of(mark), Some(Html(format!("{} {}", state.word(), self.suppressed_by_unlinked(alert, group)))))
    }

    pub fn row(&self, alert: &ShownAlert, group: &Group, state: AlertState, title: &Title) -> RowView {
        let content = alert.entry.alert();
        let fingerprint = alert.entry.fingerprint();
        let (pairs, more) = title.shown(alert.labels());
        let (mark, by) = self.state_of(alert, group, state);
        // Two values, because many alerts share a name.
        let plain_title = pairs.iter().take(2).map(|(_, value)| cut(value, 80)).collect::<Vec<_>>().join(" ");
        let mut words: Vec<Html> = pairs.iter().map(|(name, value)| title::word(name, value)).collect();
        if more > 0 {
            words.push(Html(format!("<span class=\"dim\">and {more} more</span>")));
        }
        RowView {
            id: fingerprint.to_string(),
            mark,
            is_suppressed: state != AlertState::Active,
            title: words,
            plain_title: shown_text(&plain_title),
            since: self.time().short(alert.starts_at),
            ago: self.time().ago(alert.starts_at),
            text: Html::of(Prose(&cut(&summary(&content.annotations), 400))),
            by,
            by_linked: (state != AlertState::Active)
                .then(|| Html(format!("{} {}", state.word(), self.suppressed_by(alert, group)))),
            annotations: annotations(&content.annotations),
            labels: alert
                .labels()
                .iter()
                .map(|(name, value)| {
                    Html::of(LabelLink { name, value, href: &self.query.with_label(self.request, name, value) })
                })
                .collect(),
            silence: self
                .request
                .may_write()
                .then(|| self.request.to("silences/new").with("from", &fingerprint.to_string()).done()),
            why: self.why(alert),
            source: Some(&*content.generator_url).filter(|url| is_web_url(url)).map(str::to_owned),
        }
    }
}

/// A silence's comment and author.
pub fn silence_summary(silence: &Silence) -> Html {
    let comment = silence.comment.trim();
    let what = if comment.is_empty() { "no comment".to_owned() } else { format!("“{}”", Shown(&cut(comment, 60))) };
    if silence.created_by.is_empty() {
        Html(what)
    } else {
        Html(format!("{what} ({})", Shown(&cut(&silence.created_by, 40))))
    }
}

/// An alert's name and one identifying label.
pub fn alert_summary(labels: &Labels) -> String {
    let name = labels.get("alertname").unwrap_or("an alert");
    match labels
        .get("instance")
        .map(|value| ("instance", value))
        .or_else(|| labels.iter().find(|(n, _)| !matches!(*n, "alertname" | "severity")))
    {
        Some((label, value)) => format!("{} {label}={}", cut(name, 60), cut(value, 60)),
        None => cut(name, 60),
    }
}

/// The annotation that best summarizes an alert.
pub fn summary(annotations: &Labels) -> String {
    let named = ["summary", "message", "description", "title"].into_iter().find_map(|name| annotations.get(name));
    let text = named.or_else(|| annotations.iter().next().map(|(_, value)| value)).unwrap_or_default();
    text.trim().to_owned()
}

/// All annotations, URLs as links.
pub fn annotations(annotations: &Labels) -> Vec<(Html, Html)> {
    let value = |text: &str| {
        let links = Html::of(Linked(text));
        let scheme = text.split_once(':').is_some_and(|(scheme, _)| {
            matches!(scheme.trim().to_ascii_lowercase().as_str(), "javascript" | "data" | "vbscript" | "file")
        });
        if scheme {
            Html(format!("<span class=\"m\">{links}</span> <span class=\"dim s\">not a web link, shown as text</span>"))
        } else {
            links
        }
    };
    annotations.iter().map(|(name, text)| (Html::of(Shown(name)), value(text))).collect()
}

/// When the intervals next end or, with `outside`, begin. Searches two weeks ahead.
pub fn next_change(intervals: &[&TimeInterval], now: Time, outside: bool) -> Option<Time> {
    let holds = |at| intervals.iter().any(|interval| interval.contains(at)) != outside;
    let minute = chrono::DurationRound::duration_trunc(now, chrono::TimeDelta::minutes(1)).ok()?;
    let near = (1..=1_440).map(chrono::TimeDelta::minutes);
    let far = (97..=14 * 96).map(|quarter| chrono::TimeDelta::minutes(quarter * 15));
    near.chain(far).map(|ahead| minute + ahead).find(|at| !holds(*at))
}

/// The matchers of a silence, formatted like labels.
pub fn matchers(silence: &Silence) -> Vec<Html> {
    let sets = silence.matcher_sets.iter().flat_map(|set| set.iter());
    sets.map(|m| Html::of(Label { name: m.name(), op: m.op().as_str(), value: m.value() })).collect()
}
