//! Builds what the list of alerts shows for each group and each alert: name, labels, age, status and buttons. The
//! templates `group.html`, `row.html` and `table_row.html` render it, for the page and for its live updates.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashSet},
};

use askama::Template;

use super::{
    actions,
    content::Content,
    deliveries,
    folding::Folding,
    grouping::{Counts, ListGroup, Member, ROWS_MAX},
    list_query::View,
    texts::RowText,
    title::{self, LabelChooser},
    writer::RowWriter,
};
use crate::{
    alert::matcher::MatchOp,
    web::ui::{
        html::{
            Breakable, Html, Icon, LabelLink, Prose, bdi, count, cut, cut_link, html, is_web_url, join, label, listing,
            matcher_text, number, push_html, shown_text,
        },
        shared::{
            annotation_text::{SUMMARY_MAX, annotations, summary},
            cause::Cause,
            distinct::VALUE_MAX,
            strip,
        },
        snapshot::{AlertState, Group, ShownAlert},
        times::{LocalTime, Moment},
    },
};

/// The width available for labels in a collapsed row, in characters.
const LABELS_WIDTH: usize = 50;
/// The width available in a group's head for the labels that its alerts share, in characters.
const SHARED_LABELS_WIDTH: usize = 80;
/// The width of the table's column for labels, in characters. The first label is shown even if it is wider.
const TABLE_LABELS_WIDTH: usize = 31;

/// The columns that a group's head and an alert's row have in common, for `line.html`.
#[derive(Default)]
pub struct Line {
    /// Whether the alert is critical, and neither acknowledged nor suppressed.
    pub is_critical: bool,
    /// Whether the alert is active or acknowledged.
    pub is_firing: bool,
    pub mark: Html,
    /// The name of the severity. Empty if the severity's icon says enough.
    pub severity: Html,
    /// In an alert's row, the alert name, or `None` if the group's header already shows it. In a group's header, the
    /// group labels.
    pub name: Option<Html>,
    /// The number of a group's alerts as text, such as `5 alerts`. Empty in an alert's row.
    pub size: String,
    pub text: Html,
    /// The labels that distinguish the alert or group. `more_labels` counts those that are left out.
    pub labels: Vec<Html>,
    pub more_labels: usize,
    pub time: Html,
    /// The state of the notifications, or the reason why they are suppressed.
    pub status: Html,
}

impl Line {
    fn of(member: Member<'_>) -> Self {
        Line {
            is_critical: member.is_urgent(),
            is_firing: member.is_firing(),
            mark: member.alert.severity.mark(),
            severity: member.alert.severity.tag(),
            ..Line::default()
        }
    }
}

/// One group of the list, for `group.html`.
pub struct GroupView {
    pub id: String,
    pub content: Content,
    pub is_open: bool,
    pub line: Line,
    /// The group's name as plain text.
    pub plain_name: String,
    /// The row of the group's alert, if it has only one. The head of the group then serves as that row.
    pub only: Option<RowView>,
    pub rows: Vec<RowView>,
    /// The rows that a long group folds away. `rest_names` lists their alert names.
    pub rest: Vec<RowView>,
    pub rest_names: Html,
    /// The suppressed rows of a group that also has firing ones. They are folded separately.
    pub folded: Vec<RowView>,
    pub more: Option<(String, String)>,
    /// URL and text of the link that opens a closed group.
    pub closed: (String, String),
    pub actions: Option<Html>,
    pub why: Option<String>,
    /// If the group is collapsed and all its alerts are suppressed for one reason, that reason with its link.
    pub suppressed: Option<Html>,
    /// The URL from which the script fetches the group's rows.
    pub fragment: String,
}

#[derive(Template)]
#[template(path = "group_status.html")]
struct GroupStatus {
    counts: Counts,
    /// Whether the group has firing alerts beside suppressed ones or heartbeats. Its header then already counts the
    /// suppressed ones.
    is_mixed: bool,
    status: Html,
}

impl GroupStatus {
    fn severities(&self) -> impl Iterator<Item = String> {
        let counts = &self.counts.by_severity;
        let named = counts.named().filter(|_| !counts.are_unlabelled());
        named.map(|(severity, n)| format!("{} {}", number(n), severity.counted_word())).chain(counts.rest())
    }

    fn states(&self) -> impl Iterator<Item = (String, &'static str)> {
        let states = self.counts.states().filter(|(state, _)| !self.is_mixed || *state == AlertState::Acknowledged);
        states.map(|(state, n)| (number(n), state.word()))
    }
}

/// One alert of the list, for `row.html`.
pub struct RowView {
    pub id: String,
    pub line: Line,
    /// The alert's name and the label values that identify it, as plain text for screen readers.
    pub plain_title: String,
    /// The alert's name, for the script, which counts the folded rows by name.
    pub name: String,
    pub since: Moment,
    /// Why the alert is suppressed, with links.
    pub by_linked: Option<Html>,
    pub annotations: Vec<(Html, Html)>,
    pub labels: Vec<Html>,
    /// The buttons that change silences. `None` if the user may not silence the alert, and then the row has no checkbox
    /// either.
    pub actions: Option<Html>,
    pub why: String,
    /// Text and URL of the runbook, the dashboard and the source.
    pub links: Vec<(&'static str, String)>,
}

impl RowView {
    pub fn runbook(&self) -> Option<&str> {
        self.links.iter().find(|(text, _)| matches!(*text, "Runbook" | "Playbook")).map(|(_, url)| url.as_str())
    }
}

impl RowWriter<'_> {
    fn time(&self) -> &LocalTime {
        &self.request.time
    }

    /// Builds the template data of `group`, whose alerts must be sorted. Rows are included only if the group is `open`.
    /// Critical rows are visible, and `few` is the number of other visible rows. `head_chooser` picks the header's
    /// labels.
    pub fn group(&self, group: &ListGroup<'_>, open: bool, few: usize, head_chooser: &LabelChooser<'_>) -> GroupView {
        match group.members.len() {
            1 => GroupView { is_open: open, ..self.head(group, Content::of(&group.members, true), 1, head_chooser) },
            _ if open => self.open_group(group, few, head_chooser),
            _ => self.head(group, Content::of(&group.members, false), 0, head_chooser),
        }
    }

    /// Builds a group with a head and rows, even if it has only one alert.
    pub fn open_group(&self, group: &ListGroup<'_>, few: usize, head_chooser: &LabelChooser<'_>) -> GroupView {
        let beyond = group.members.len().saturating_sub(ROWS_MAX);
        let folding = Folding::of(self.query, group, few);
        let chooser = LabelChooser::of(group);

        GroupView {
            is_open: true,
            rows: self.rows(&folding.shown, &chooser),
            rest: self.rows(&folding.rest, &chooser),
            rest_names: counted_names(&folding.rest),
            folded: self.rows(&folding.suppressed, &chooser),
            more: (beyond > 0).then(|| self.link_to_table(group, beyond)),
            ..self.head(group, Content::of(&group.members, false), group.members.len() - beyond, head_chooser)
        }
    }

    /// Builds a closed group, whose head and buttons stand for the members of `group`. The first of them leads.
    /// `rows` of the alerts in `content` have a row.
    pub fn head(&self, group: &ListGroup<'_>, content: Content, rows: usize, chooser: &LabelChooser<'_>) -> GroupView {
        let id = group.id.to_string();
        let first = group.members.first();

        let (line, only) = match first {
            Some(only) if content.is_one => {
                let row = self.row(only.alert, only.group, only.state(), chooser);
                (self.line_of_one(group, *only, chooser), Some(row))
            }
            Some(first) => (self.head_line(group, *first, chooser), None),
            None => (Line::default(), None),
        };
        let actions = match &only {
            Some(row) => row.actions.clone(),
            None => actions::of_group(self, group, rows == content.size),
        };

        let here = self.query.after.iter().fold(self.query.here(self.request), |to, key| to.with("after", &key.text()));
        GroupView {
            content,
            is_open: false,
            plain_name: line.name.as_ref().map(|name| name.text().trim().to_owned()).unwrap_or_default(),
            line,
            only,
            rows: Vec::new(),
            rest: Vec::new(),
            rest_names: Html::default(),
            folded: Vec::new(),
            more: None,
            closed: (
                format!("{}#g-{id}", here.with("open", &id).build()),
                format!("Show {}", count(group.members.len(), "alert", "alerts")),
            ),
            actions,
            why: first.map(|first| self.why(first.alert)),
            suppressed: self.shared_reason(&group.members).map(Html::of),
            fragment: self.query.fragment(self.request, "ui/group").with("g", &id).build(),
            id,
        }
    }

    pub fn rows(&self, members: &[Member<'_>], chooser: &LabelChooser<'_>) -> Vec<RowView> {
        members.iter().map(|member| self.row(member.alert, member.group, member.state(), chooser)).collect()
    }

    /// Returns the URL and text of the link to the table view of `group`, of which `beyond` alerts have no row.
    pub fn link_to_table(&self, group: &ListGroup<'_>, beyond: usize) -> (String, String) {
        let text =
            if beyond == 0 { "as a table".to_owned() } else { format!("and {} more, as a table", number(beyond)) };
        let mut url = self.query.here(self.request).with("view", "flat");
        let Some(first) = group.members.first() else { return (url.build(), text) };
        let is_custom = self.query.view == View::Custom;

        // A grouping label that the alerts lack sets them apart from other groups too.
        let names = if is_custom { &self.query.group_by } else { &first.group.info.route.group_by };
        let is_absent = |name: &&String| group.members.iter().all(|member| member.alert.labels().get(name).is_none());
        let absent = names.iter().filter(is_absent).map(|name| (name.as_str(), ""));
        for (name, value) in group.labels.iter().chain(absent) {
            url = url.with("filter", &matcher_text(MatchOp::Equal, name, value));
        }

        let is_of_one_route = !is_custom && group.id == first.group.id;
        if is_of_one_route {
            url = url.with("receiver", &regex::escape(&first.group.info.receiver.name));
        }
        (url.build(), text)
    }

    /// Builds the line of a group that is the row of its only alert, `first`.
    fn line_of_one(&self, group: &ListGroup<'_>, first: Member<'_>, head_chooser: &LabelChooser<'_>) -> Line {
        let text = RowText::of(first.alert.labels(), &first.alert.entry.lock().annotations);
        let (pairs, more_labels) = head_chooser.of_head(group, &text, LABELS_WIDTH);
        Line {
            name: Some(alert_name(first.alert.name())),
            text: text.html(),
            more_labels: if pairs.is_empty() { 0 } else { more_labels },
            labels: pairs.into_iter().map(tinted_label).collect(),
            time: self.time_column(first, &[first]),
            status: self.meta(group),
            ..Line::of(first)
        }
    }

    /// Builds the line of a group's head. `first` is the most urgent member.
    fn head_line(&self, group: &ListGroup<'_>, first: Member<'_>, head_chooser: &LabelChooser<'_>) -> Line {
        let text = if group.labels.get("alertname").is_some() {
            Html::of(Prose(&cut(&summary(&first.alert.entry.lock().annotations), SUMMARY_MAX)))
        } else {
            member_names(group)
        };

        Line {
            severity: Html::default(),
            // The name stays the same when only one alert is left.
            name: Some(name_with(group, head_chooser.of_group(group, &RowText::default(), LABELS_WIDTH))),
            size: size(&group.members),
            text,
            labels: head_chooser.shared_by(group, SHARED_LABELS_WIDTH).into_iter().map(tinted_label).collect(),
            time: self.time_column(first, &group.members),
            status: self.meta(group),
            ..Line::of(first)
        }
    }

    /// Renders the time column of a row or group: since when it fires, and a small timeline of recent firings. Of the
    /// alerts `members`, only those count that share name, severity and state with `first`, the most urgent one.
    fn time_column(&self, first: Member<'_>, members: &[Member<'_>]) -> Html {
        let time = self.time();
        let firings = members
            .iter()
            .take(ROWS_MAX)
            .filter(|each| title::is_like(first, each))
            .map(|each| (self.history.recent_firings(each.id()), each.alert.starts_at));

        let since = title::since(first, members);
        let mut column = strip::of_row(time.now, firings);
        let age = self.shows_ages.then(|| time.ago(since));
        push_html!(column, "<span class=\"since\">{} <span>{}</span></span>", time.short(since), age);
        column
    }

    fn why(&self, alert: &ShownAlert) -> String {
        self.request.to(&format!("why/{}", alert.entry.fingerprint())).build()
    }

    /// Renders the status column of `group`: its counts, and its receivers or why it is suppressed.
    fn meta(&self, group: &ListGroup<'_>) -> Html {
        // A group of one needs no counts, because its icon and its reason say the same.
        let counts = if group.members.len() > 1 { Counts::of(&group.members) } else { Counts::default() };
        let status = match self.shared_reason(&group.members) {
            Some(reason) => html!("<span class=\"delivery\">{}</span>", reason.without_link()),
            None if group.members.iter().any(Member::is_active) => deliveries::of(self, &group.members),
            None => Html::default(),
        };

        Html::render(&GroupStatus { counts, is_mixed: firing_part(&group.members).is_some(), status })
    }

    /// Returns the reason why all `members` are suppressed, or `None` if they have no common one. One click can create
    /// several silences, which count as one reason if their descriptions are equal.
    fn shared_reason(&self, members: &[Member<'_>]) -> Option<Cause> {
        let (first, others) = members.split_first()?;
        let reason = self.reason(*first)?;
        let words = reason.without_link().text().to_owned();

        // Thousands of alerts have only a few distinct causes, so describe each cause once.
        let mut seen = HashSet::new();
        let mut distinct = others
            .iter()
            .filter(|it| seen.insert((&it.alert.silenced_by, it.alert.inhibited_by, it.group.info.route_index)));
        distinct
            .all(|other| self.reason(*other).is_some_and(|its| its.without_link().text() == words))
            .then_some(reason)
    }

    /// Returns the state of a suppressed alert with its cause, or `None` if the alert is active.
    fn reason(&self, member: Member<'_>) -> Option<Cause> {
        let state = member.state();
        if state == AlertState::Active {
            return None;
        }

        let cause = match self.snapshot.acknowledgement(member.alert) {
            Some(silence) => Cause::acknowledgement(&self.cx, silence),
            None => Cause::of(&self.cx, member.alert, member.group)?.led_by(state.word()),
        };
        Some(cause.led_by(Icon(state.id(), "suppressed")))
    }

    /// Builds a row of the table view. Its status is why the alert is suppressed, or else the delivery state of each
    /// receiver.
    pub fn table_row(&self, member: Member<'_>, chooser: &LabelChooser<'_>) -> RowView {
        let mut row = self.row(member.alert, member.group, member.state(), chooser);
        row.line.status = match &row.by_linked {
            Some(reason) => html!("<span class=\"suppressed\">{}</span>", reason),
            None => deliveries::of(self, &[member]),
        };

        // A label that the summary names is shown too, because here it is the only link that filters by it.
        let (labels, more) = chooser.fitting(member.alert.labels(), &RowText::default(), TABLE_LABELS_WIDTH);
        let link = |(name, value)| cut_link(name, value, &self.query.with_label(self.request, name, value));
        row.line.labels = labels.into_iter().map(link).collect();
        row.line.more_labels = more;
        row
    }

    pub fn row(&self, alert: &ShownAlert, group: &Group, state: AlertState, chooser: &LabelChooser<'_>) -> RowView {
        let content = alert.entry.alert();
        let member = Member { alert, group };
        let text = RowText::of(alert.labels(), &content.annotations);
        let (pairs, more_labels) = chooser.fitting(alert.labels(), &text, LABELS_WIDTH);

        // Show the name if the row would otherwise be empty.
        let name = chooser.name(alert.labels()).or((text.is_empty() && pairs.is_empty()).then(|| alert.name()));
        let values = text.stressed().chain(pairs.first().map(|(_, value)| *value));
        let plain_title = values.fold(alert.name().to_owned(), |title, value| format!("{title} {value}"));
        let reason = if state == AlertState::Active { None } else { self.reason(member) };

        let (mut links, others) = text.body(&content.annotations);
        if is_web_url(&content.generator_url) {
            links.push(("Source", content.generator_url.to_string()));
        }

        RowView {
            id: member.id().to_string(),
            line: Line {
                name: name.map(|name| html!("<bdi>{}</bdi>", Breakable(name))),
                status: reason.as_ref().map(Cause::without_link).unwrap_or_default(),
                text: text.html(),
                more_labels: if pairs.is_empty() && text.names_subject() { 0 } else { more_labels },
                labels: pairs.into_iter().map(tinted_label).collect(),
                time: self.time_column(member, &[member]),
                ..Line::of(member)
            },
            name: shown_text(&cut(alert.name(), 60)),
            plain_title: shown_text(&cut(plain_title.trim(), 120)),
            since: self.time().short(alert.starts_at),
            by_linked: reason.map(Html::of),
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

/// Returns the number of `members` that count as firing, or `None` if all or none of them do.
fn firing_part(members: &[Member<'_>]) -> Option<usize> {
    let firing = members.iter().filter(|member| member.is_firing() && !member.is_heartbeat()).count();
    (firing > 0 && firing < members.len()).then_some(firing)
}

/// Formats the size of a group as `5 alerts`, or as `4 firing, 1 inhibited` if only some fire.
fn size(members: &[Member<'_>]) -> String {
    let Some(firing) = firing_part(members) else { return count(members.len(), "alert", "alerts") };

    let mut parts = vec![format!("{} firing", number(firing))];
    for state in [AlertState::Silenced, AlertState::Inhibited, AlertState::Muted] {
        let n = members.iter().filter(|member| member.state() == state).count();
        parts.extend((n > 0).then(|| format!("{} {}", number(n), state.word())));
    }

    let heartbeats = members.iter().filter(|member| member.is_heartbeat()).count();
    parts.extend((heartbeats > 0).then(|| count(heartbeats, "heartbeat", "heartbeats")));
    parts.join(", ")
}

fn alert_name(name: &str) -> Html {
    match name {
        "" => html!("<span class=\"dim\">no alertname</span>"),
        name => html!("<bdi>{}</bdi>", Breakable(name)),
    }
}

/// Renders a group's name from its group labels: first the `alertname`, then the labels that `head_chooser` picks.
pub fn group_name(group: &ListGroup<'_>, head_chooser: &LabelChooser<'_>) -> Html {
    name_with(group, head_chooser.of_head(group, &RowText::default(), LABELS_WIDTH))
}

/// Renders the `alertname` of `group`, the labels `pairs`, and the number of `more` labels.
fn name_with(group: &ListGroup<'_>, (pairs, more): (Vec<(&str, &str)>, usize)) -> Html {
    if group.labels.is_empty() {
        return html!("<span class=\"dim\">No group labels</span>");
    }

    let name = group.labels.get("alertname").map(alert_name);
    let more = (more > 0).then(|| html!("<small title=\"more labels\">+{}</small>", more));
    join(name.into_iter().chain(pairs.into_iter().map(tinted_label)).chain(more), " ")
}

/// Lists the alert names of a group's first members, the most urgent first, so that a collapsed group hides no urgent
/// name.
fn member_names(group: &ListGroup<'_>) -> Html {
    let mut seen = HashSet::new();
    let firsts = group.rows().filter(|member| seen.insert(member.alert.name()));
    listing(firsts.map(|member| {
        let name = alert_name(member.alert.name());
        if member.is_urgent() { html!("<b class=\"crit\">{}</b>", name) } else { name }
    }))
}

/// Lists the alert names of `members` with their counts, the most frequent first.
fn counted_names(members: &[Member<'_>]) -> Html {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for name in members.iter().map(|member| member.alert.name()).filter(|name| !name.is_empty()) {
        *counts.entry(name).or_default() += 1;
    }

    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, n)| Reverse(*n));
    listing(counts.into_iter().map(|(name, n)| html!("{}{}", bdi(&cut(name, 60)), (n > 1).then(|| format!(" ×{n}")))))
}

/// Renders a label in a colour that depends on its value, so that equal values in different rows are easy to spot.
fn tinted_label((name, value): (&str, &str)) -> Html {
    let tint = xxhash_rust::xxh64::xxh64(value.as_bytes(), 0) % 8;
    html!("<span data-tint=\"{}\">{}</span>", tint, label(name, &cut(value, VALUE_MAX)))
}
