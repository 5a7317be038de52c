//! Builds the data of `group.html` and `row.html`.

use std::{collections::BTreeSet, fmt::Write as _};

use super::{
    actions, deliveries,
    grouping::{ListGroup, Member, ROWS_MAX},
    list_query::ListQuery,
    overview::Counts,
    title::{self, Title},
};
use crate::{
    alert::{
        Fingerprint, Labels,
        matcher::{MatchOp, Matcher},
        timeinterval::TimeInterval,
    },
    base::clock::Time,
    config::Config,
    history::decision_log::Reader,
    pipeline::{dispatch::Dispatcher, notify::mute::Suppression},
    state::silence::{Silence, limits_label_names},
    web::ui::{
        context::Context,
        editor::lines::no_further_labels,
        html::{
            Breakable, Html, Icon, LabelLink, Linked, Plain, Prose, Shown, count, cut, is_web_url, label, listing,
            matcher, matcher_text, number, shown_text,
        },
        request::{PageRequest, escaped},
        snapshot::{AlertState, Group, ShownAlert, Snapshot},
        strip,
        times::{LocalTime, Moment},
    },
};

/// The room for labels in a closed row, in characters.
const LABELS_WIDTH: usize = 50;
/// Characters of a label's value in a row. The names of Kubernetes objects and of hosts fit.
const VALUE_MAX: usize = 256;
/// Characters of the summary in a closed row.
const SUMMARY_MAX: usize = 400;
/// An annotation becomes a button if it is a URL and its name contains one of these words.
const LINK_BUTTONS: [(&str, &str); 3] = [("runbook", "Runbook"), ("playbook", "Playbook"), ("dashboard", "Dashboard")];

/// Builds the groups and rows of one list.
pub struct RowWriter<'s> {
    pub dispatcher: &'s Dispatcher,
    pub config: &'s Config,
    pub request: &'s PageRequest,
    pub query: &'s ListQuery,
    pub snapshot: &'s Snapshot,
    /// Node names, to show which node notified.
    pub nodes: Vec<String>,
    pub history: &'s Reader,
}

/// For `line.html`: the columns that groups and alerts have alike.
#[derive(Default)]
pub struct Line {
    /// It is critical, and nobody is on it.
    pub is_critical: bool,
    pub mark: Html,
    /// The alert name, unless the group above shows it.
    pub name: Option<Html>,
    pub text: Html,
    /// The labels that distinguish it, and how many others it has.
    pub labels: Vec<Html>,
    pub more_labels: usize,
    pub time: Html,
    /// Its notifications, or why there are none.
    pub status: Html,
}

impl Line {
    /// The alert's mark and summary.
    pub fn of(member: Member<'_>) -> Self {
        Line {
            is_critical: member.is_urgent(),
            mark: member.alert.severity.mark(),
            text: Html::of(Prose(&cut(&summary(&member.alert.entry.lock().annotations), SUMMARY_MAX))),
            ..Line::default()
        }
    }
}

/// For `group.html`.
pub struct GroupView {
    pub id: String,
    pub is_open: bool,
    pub line: Line,
    /// Without tags.
    pub plain_name: String,
    /// The alert of a group of one. The head of the group is its row.
    pub only: Option<RowView>,
    pub rows: Vec<RowView>,
    /// The suppressed rows of a group that also has others.
    pub folded: Vec<RowView>,
    pub more: Option<(String, String)>,
    /// URL and text of the link that opens a closed group.
    pub closed: (String, String),
    pub actions: Option<Html>,
    pub why: Option<String>,
    /// If all alerts are suppressed, the reason for the first, with links.
    pub suppressed: Option<Html>,
    /// Where its rows come from, for the script.
    pub fragment: String,
}

/// For `row.html`.
pub struct RowView {
    pub id: String,
    pub line: Line,
    /// Without tags.
    pub plain_title: String,
    pub since: Moment,
    /// Why the alert is suppressed, with links.
    pub by_linked: Option<Html>,
    pub annotations: Vec<(Html, Html)>,
    pub labels: Vec<Html>,
    /// The buttons that change something. Without them, the row cannot be selected either.
    pub actions: Option<Html>,
    pub why: String,
    /// Text and URL of the runbook, the dashboard and the source.
    pub links: Vec<(&'static str, String)>,
}

impl<'s> RowWriter<'s> {
    pub fn new(cx: &Context<'s>, dispatcher: &'s Dispatcher, query: &'s ListQuery) -> Self {
        let Context { config, request, snapshot, .. } = *cx;
        RowWriter { dispatcher, config, request, query, snapshot, nodes: cx.node_names(), history: cx.decisions() }
    }

    fn time(&self) -> &LocalTime {
        &self.request.time
    }

    /// The members must be in order. `open`: with its rows. `heads` chooses among the labels of the page's groups.
    pub fn group(&self, group: &ListGroup<'_>, open: bool, heads: &Title<'_>) -> GroupView {
        let id = group.id.to_string();
        let first = group.members.first();
        let total = group.members.len();
        let mut rows = Vec::new();
        let mut folded = Vec::new();
        let only = first.filter(|_| total == 1).map(|only| self.row(only.alert, only.group, only.state(), heads));
        if open && only.is_none() {
            let is_pinned = |member: &&Member<'_>| member.is_just_acknowledged(self.query);
            let others = group.members.iter().filter(|member| !is_pinned(member));
            let title = Title::of(group);
            let shown = group.members.iter().filter(is_pinned).chain(others).take(ROWS_MAX);
            // Folding a single silenced row would save no line, and hide its buttons.
            let is_lone_silence =
                group.members.iter().filter(|member| !member.is_firing()).map(Member::state).eq([AlertState::Silenced]);
            // The page that confirms a new silence shows its rows.
            let folds = first.is_some_and(Member::is_firing)
                && self.query.filter.states.is_empty()
                && self.query.created.is_none()
                && !is_lone_silence;
            for member in shown {
                let list = if folds && !member.is_firing() { &mut folded } else { &mut rows };
                list.push(self.row(member.alert, member.group, member.state(), &title));
            }
        }
        let more = (open && total > ROWS_MAX).then(|| {
            let mut address = self.query.here(self.request).with("view", "flat");
            for (name, value) in group.labels.iter() {
                address = address.with("filter", &matcher_text(MatchOp::Equal, name, value));
            }
            (address.done(), format!("and {} more, as a table", number(total - ROWS_MAX)))
        });
        let here = self.query.after.iter().fold(self.query.here(self.request), |to, key| to.with("after", &key.text()));
        let line = first
            .map(|first| self.line(*first, &group.members, heads.of_head(group, LABELS_WIDTH)))
            .unwrap_or_default();
        let line = self.head(group, line);
        GroupView {
            is_open: open,
            plain_name: line.name.as_ref().map(Html::text).unwrap_or_default(),
            line,
            only,
            rows,
            folded,
            more,
            closed: (
                format!("{}#g-{id}", here.with("open", &id).done()),
                format!("Show {}", count(total, "alert", "alerts")),
            ),
            actions: actions::of_group(self, group, open),
            why: first.map(|first| self.why(first.alert)),
            suppressed: first.filter(|_| !open).and_then(|first| self.reason(*first)),
            fragment: self.query.fragment(self.request, "ui/group").with("g", &id).done(),
            id,
        }
    }

    /// Completes the `line` of a group's first member. A closed group hides no name of an urgent alert.
    pub fn head(&self, group: &ListGroup<'_>, line: Line) -> Line {
        let urgent = group.members.iter().take(ROWS_MAX).filter(|member| member.is_urgent());
        let mut names: BTreeSet<&str> = urgent.map(|member| member.alert.name()).collect();
        names.remove(group.members.first().map_or("", |first| first.alert.name()));
        let others = listing(names.iter().map(|name| format!("<bdi>{}</bdi>", Breakable(name))));
        let text = if names.is_empty() { line.text } else { Html(format!("<b class=\"crit\">also {others}</b>")) };
        Line { name: Some(title::group_name(group)), status: self.meta(group), text, ..line }
    }

    /// The line of `members`, without name and status. `first` is the most urgent of them.
    fn line(
        &self,
        first: Member<'_>,
        members: &[Member<'_>],
        (pairs, more_labels): (Vec<(&str, &str)>, usize),
    ) -> Line {
        let time = self.time();
        let firings = members
            .iter()
            .take(ROWS_MAX)
            .filter(|each| title::is_like(first, each))
            .map(|each| (self.history.recent_firings(each.id()), each.alert.starts_at));
        let since = title::since(first, members);
        let age = format!("<span class=\"since\">{} <span>{}</span></span>", time.short(since), time.ago(since));
        Line {
            labels: pairs.into_iter().map(tinted_label).collect(),
            more_labels,
            time: Html(strip::of_row(time.now, firings).0 + &age),
            ..Line::of(first)
        }
    }

    pub fn why(&self, alert: &ShownAlert) -> String {
        self.request.to(&format!("why/{}", alert.entry.fingerprint())).done()
    }

    /// The group's counts, and its receivers or why it is suppressed.
    fn meta(&self, group: &ListGroup<'_>) -> Html {
        let counts = Counts::of(&group.members);
        let mut out = String::from("<span class=\"cnt\">");
        // The mark and the reason say all of a group of one.
        let has_several = group.members.len() > 1;
        for (_, name, n) in counts.severities().filter(|_| has_several) {
            let text = if name == "other" && n == counts.active() {
                count(n, "alert", "alerts")
            } else {
                format!("{} {name}", number(n))
            };
            let _ = write!(out, "<span>{text}</span> ");
        }
        for (state, n) in counts.states().filter(|_| has_several) {
            let _ = write!(out, "<span class=\"suppressed\">{} {}</span> ", number(n), state.word());
        }
        let status = match group.members.first().and_then(|first| self.reason(*first)) {
            Some(reason) => format!("<span class=\"delivery\">{}</span>", without_links(&reason)),
            None => deliveries::of(self, &group.members).0,
        };
        Html(format!("{out}</span><span class=\"deliveries\">{status}</span>"))
    }

    /// The state of a suppressed alert and its cause, with a link.
    pub fn reason(&self, member: Member<'_>) -> Option<Html> {
        let state = Some(member.state()).filter(|state| *state != AlertState::Active)?;
        let text = match self.snapshot.acknowledgement(member.alert) {
            Some(silence) => self.acknowledged_by(silence),
            None => format!("{} {}", state.word(), self.suppressed_by(member.alert, member.group)),
        };
        Some(Html(format!("{} {text}", Icon(state.id(), "suppressed"))))
    }

    fn acknowledged_by(&self, silence: &Silence) -> String {
        let href = self.request.to(&format!("silences/{}", escaped(silence.id.as_str()))).done();
        let name = if silence.created_by.is_empty() { "somebody" } else { &*silence.created_by };
        let note = note_of(silence);
        format!(
            "<a href=\"{}\"><b><bdi>{}</bdi> is on it</b></a> since {}{}",
            Plain(&href),
            Shown(&cut(name, 40)),
            self.time().short(silence.starts_at),
            note.map(|note| format!(" · {}", Shown(&cut(note, 80)))).unwrap_or_default()
        )
    }

    /// Names the source by the labels that the rule compares, and the rule by its name if it has one.
    fn inhibited_by(&self, source: Fingerprint, rule_index: usize) -> String {
        let rule = self.config.inhibit_rules.get(rule_index);
        let text = self
            .snapshot
            .find(source)
            .map_or("an alert".to_owned(), |alert| title::inhibition_source(alert.labels(), rule));
        let rule = match rule.filter(|rule| !rule.name.is_empty()) {
            Some(rule) => format!("“{}”", Shown(&cut(&rule.name, 60))),
            None => (rule_index + 1).to_string(),
        };
        let href = self.request.to(&format!("why/{source}")).done();
        format!("by <a href=\"{}\">{}</a>, rule {rule}", Plain(&href), Shown(&text))
    }

    /// The silence, alert or interval that suppresses an alert, with a link; empty if there is none.
    pub fn suppressed_by(&self, alert: &ShownAlert, group: &Group) -> Html {
        let time = self.time();
        let mut out = String::new();
        let last = self.snapshot.silences_of(alert).max_by_key(|silence| silence.ends_at);
        if let Some(id) = last.map(|silence| &silence.id).or(alert.silenced_by.first()) {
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
            out = self.inhibited_by(source, rule);
        } else if let Some((suppression, names)) = &group.info.muted_by {
            let href = self.request.to("routes").done();
            let named = names.iter().map(|name| Shown(name).to_string()).collect::<Vec<_>>().join(", ");
            let outside = *suppression == Suppression::ActiveTimeInterval;
            let _ = write!(
                out,
                "{} <a href=\"{}#intervals\">{named}</a>",
                if outside { "outside" } else { "during" },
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
    pub fn status_cell(&self, member: Member<'_>) -> Html {
        match self.reason(member) {
            Some(reason) => Html(format!("<span class=\"suppressed\">{reason}</span>")),
            None => deliveries::of(self, &[member]),
        }
    }

    pub fn row(&self, alert: &ShownAlert, group: &Group, state: AlertState, title: &Title<'_>) -> RowView {
        let content = alert.entry.alert();
        let member = Member { alert, group };
        let text = cut(&summary(&content.annotations), SUMMARY_MAX);
        let (pairs, more_labels) = title.fitting(alert.labels(), LABELS_WIDTH);
        // A row is never empty.
        let name = title.name(alert.labels()).or((text.is_empty() && pairs.is_empty()).then(|| alert.name()));
        let plain_title = format!("{} {}", alert.name(), pairs.first().map_or("", |(_, value)| value));
        let reason = self.reason(member).filter(|_| state != AlertState::Active);
        let (mut links, others) = split_annotations(&content.annotations);
        links.extend(is_web_url(&content.generator_url).then(|| ("Source", content.generator_url.to_string())));
        RowView {
            id: member.id().to_string(),
            line: Line {
                name: name.map(|name| Html(format!("<bdi>{}</bdi>", Breakable(name)))),
                status: reason.as_ref().map(without_links).unwrap_or_default(),
                ..self.line(member, &[member], (pairs, more_labels))
            },
            plain_title: shown_text(&cut(plain_title.trim(), 120)),
            since: self.time().short(alert.starts_at),
            by_linked: reason,
            annotations: annotations(&others),
            labels: alert
                .labels()
                .iter()
                .map(|(name, value)| {
                    Html::of(LabelLink { name, value, href: &self.query.with_label(self.request, name, value) })
                })
                .collect(),
            actions: actions::of_alert(self, member),
            why: self.why(alert),
            links,
        }
    }
}

/// Equal values have the same colour, so that the eye finds what rows share.
fn tinted_label((name, value): (&str, &str)) -> Html {
    let tint = xxhash_rust::xxh64::xxh64(value.as_bytes(), 0) % 8;
    Html(format!("<span data-tint=\"{tint}\">{}</span>", label(name, &cut(value, VALUE_MAX))))
}

/// For use inside clickable elements.
fn without_links(html: &Html) -> Html {
    let mut parts = html.0.split("<a href=\"");
    let mut out = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        out.push_str(part.split_once("\">").map_or(part, |(_, text)| text));
    }
    Html(out.replace("</a>", ""))
}

/// The annotations that become buttons, and the rest. The summary is repeated only if it has links.
pub fn split_annotations(annotations: &Labels) -> (Vec<(&'static str, String)>, Labels) {
    let summary = cut(&summary(annotations), SUMMARY_MAX);
    let mut links = Vec::new();
    let mut others = Vec::new();
    for (name, value) in annotations.iter() {
        let button = LINK_BUTTONS.into_iter().find(|(word, _)| name.to_ascii_lowercase().contains(word));
        let button = button.filter(|(_, text)| links.iter().all(|(used, _)| used != text));
        match button {
            Some((_, text)) if !value.contains(' ') && is_web_url(value) => links.push((text, value.to_owned())),
            _ if value.trim() == summary && !value.contains("://") => {}
            _ => others.push((name, value)),
        }
    }
    (links, Labels::from_pairs(others))
}

/// What the author of an acknowledgement has written, if anything.
pub fn note_of(silence: &Silence) -> Option<&str> {
    silence.acknowledgement().filter(|note| !matches!(*note, "" | "acknowledged"))
}

/// A silence's comment and author.
pub fn silence_summary(silence: &Silence) -> Html {
    if silence.acknowledgement().is_some() {
        let name = if silence.created_by.is_empty() { "somebody" } else { &silence.created_by };
        let note = note_of(silence).map(|note| format!(" (“{}”)", Shown(&cut(note, 60))));
        return Html(format!("<bdi>{}</bdi>{}", Shown(&cut(name, 40)), note.unwrap_or_default()));
    }
    let comment = silence.free_text();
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
    let pairs = title::identifying(labels);
    // A mount point says nothing without its host.
    let shown = 1 + usize::from(pairs.first().is_some_and(|(label, _)| *label == "mountpoint"));
    pairs.iter().take(shown).fold(cut(name, 60), |text, (label, value)| format!("{text} {label}={}", cut(value, 60)))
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
    let quarter = chrono::DurationRound::duration_trunc(now, chrono::TimeDelta::minutes(15)).ok()?;
    let far = (97..=14 * 96).map(|n| quarter + chrono::TimeDelta::minutes(n * 15));
    near.map(|ahead| minute + ahead).chain(far).find(|at| !holds(*at))
}

/// The matchers of a silence, formatted like labels.
pub fn matchers(silence: &Silence) -> Vec<Html> {
    let sets = silence.matcher_sets.iter().flat_map(|set| set.iter());
    let names = sets.clone().map(Matcher::name);
    sets.map(|m| {
        if limits_label_names(m.name(), m.op(), m.value()) {
            no_further_labels(m.value(), names.clone())
        } else {
            matcher(m)
        }
    })
    .collect()
}
