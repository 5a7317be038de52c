//! The overview above the list of alerts, which covers all its pages: failing receivers, and counts by severity, state
//! and label. The counts of one label's values are a *facet*.

use std::{cmp::Reverse, collections::HashMap};

use super::{doubt, failing, full};
use crate::{
    alert::{Column, severity::Level},
    web::ui::{
        context::Context,
        html::{Html, Icon, count, cut, number, shown_text},
        layout::Layout,
        list::{
            grouping::{Counts, Member},
            list_query::ListQuery,
        },
        request::PageRequest,
        severities::{SeverityCounts, level_icon},
        shared::held,
        snapshot::AlertState,
    },
};

/// The minimum number of alerts for which counts by label are shown.
const FACETS_FROM: usize = 10;
const FACETS_MAX: usize = 5;
const FACET_VALUES_MAX: usize = 6;
/// The maximum total number of characters of the values that the overview lists for one label. That is two lines on a
/// phone. At least two values are shown even if they are longer.
const FACET_WIDTH: usize = 64;
/// The number of alerts that are sampled to choose the labels by which the overview counts alerts. The counts
/// themselves are exact.
const SAMPLE: usize = 500;
/// The labels by which the overview prefers to count alerts, best first, because people often filter by them.
const PREFERRED: [&str; 7] = ["team", "cluster", "env", "environment", "namespace", "service", "alertname"];
/// The maximum number of critical alerts, and separately of high ones, that are reported to the page's script. The
/// script compares these lists between updates to detect new alerts.
const NEWEST_MAX: usize = 50;

/// The headlines and counts above the list, for `sum.html`, `facets.html` and `critical.html`.
pub struct Overview {
    pub failing: Html,
    pub title: String,
    /// Words such as ` on this node` that follow a count of zero alerts, to say that alerts may exist elsewhere. Empty
    /// if no such caveat is needed.
    pub scope: &'static str,
    pub severities: Vec<CountLink>,
    /// A text that counts the alerts whose severity has no count of its own. The overview counts only a limited number
    /// of severities separately.
    pub other_severities: Option<String>,
    /// The count of acknowledged alerts among those of the title.
    pub acknowledged: Option<CountLink>,
    /// The counts of the suppressed alerts that the title does not include.
    pub suppressed: Vec<CountLink>,
    /// The number of heartbeats (alerts that always fire) as text. They are listed, but not counted as firing.
    pub heartbeats: Option<String>,
    pub facets: Vec<Facet>,
    /// The newest critical alerts and the newest high ones. The lists are separate so that a storm of high alerts hides
    /// no critical one.
    pub serious: [Newest; 2],
}

/// A count of alerts that links to the list of those alerts.
pub struct CountLink {
    pub href: String,
    pub icon: Html,
    pub count: String,
    pub text: String,
}

/// The most frequent values of a label.
pub struct Facet {
    pub name: String,
    pub values: Vec<CountLink>,
    pub more: usize,
}

/// The newest active alerts of one severity level.
pub struct Newest {
    pub alerts: Vec<SeriousAlert>,
    /// The start time of the newest alert that did not fit into this list, in milliseconds since 1970. `None` if all
    /// alerts fit.
    pub cutoff: Option<i64>,
}

pub struct SeriousAlert {
    pub id: String,
    pub name: String,
    pub severity: String,
    /// The alert's start, in milliseconds since 1970.
    pub since: i64,
}

impl Overview {
    /// Builds the overview of `matching`, the alerts that match the filter in any state.
    pub fn of(
        cx: &Context<'_>,
        layout: &Layout,
        query: &ListQuery,
        matching: &[Member<'_>],
        with_facets: bool,
    ) -> Self {
        let request = cx.request;
        let (heartbeats, counted): (Vec<_>, Vec<_>) =
            matching.iter().copied().filter(|member| member.is_counted(&query.filter)).partition(Member::is_heartbeat);

        let by_severity: SeverityCounts = counted.iter().map(|member| &member.alert.severity).collect();

        let held = held::matching(cx, &query.filter);
        let title = match *query.filter.states {
            [] if !held.is_empty() => format!("{} firing, {} in doubt", number(counted.len()), number(held.len())),
            [] => format!("{} firing", number(counted.len())),
            [state] => format!("{} {}", number(counted.len()), state.word()),
            _ => count(counted.len(), "alert", "alerts"),
        };

        let link = |(state, n): (AlertState, usize)| CountLink {
            href: query.in_states(request, &[state]),
            icon: Html::of(Icon(state.id(), "suppressed")),
            count: number(n),
            text: state.word().to_owned(),
        };
        let acknowledged = Counts::of(&counted).states().find(|(state, _)| *state == AlertState::Acknowledged);
        let others = Counts::of(matching.iter().filter(|member| !member.is_counted(&query.filter)));

        let mut headlines = full::headline(cx.memory(), cx.snapshot.now);
        headlines.push(failing::headline(request, &cx.snapshot.failing));
        headlines.push(failing::waiting_headline(&cx.snapshot.waiting));
        headlines.push(held::headline(cx, &held));

        Overview {
            failing: headlines,
            title,
            scope: if counted.is_empty() { scope(cx, layout, query) } else { "" },
            severities: severity_links(request, query, &by_severity),
            other_severities: by_severity.rest(),
            acknowledged: acknowledged.map(link),
            suppressed: others.states().map(link).collect(),
            heartbeats: (!heartbeats.is_empty()).then(|| count(heartbeats.len(), "heartbeat", "heartbeats")),
            facets: if with_facets { facets(request, query, &counted) } else { Vec::new() },
            serious: [Level::Critical, Level::High].map(|level| newest(&counted, level)),
        }
    }
}

/// Returns the words that qualify a statement about the list, such as ` with this filter`, with a leading space. Empty
/// if none are needed.
pub fn scope(cx: &Context<'_>, layout: &Layout, query: &ListQuery) -> &'static str {
    let is_filtered = !query.filter.items.is_empty() || query.filter.receiver.is_some();
    match (doubt::reason(cx, layout).is_some(), is_filtered) {
        (true, true) => " on this node with this filter",
        (true, false) => " on this node",
        (false, true) => " with this filter",
        (false, false) => "",
    }
}

fn severity_links(request: &PageRequest, query: &ListQuery, counts: &SeverityCounts) -> Vec<CountLink> {
    if counts.are_unlabelled() {
        return Vec::new();
    }

    let links = counts.named().map(|(severity, n)| CountLink {
        href: query.with_label(request, "severity", severity.value()),
        icon: Html::of(level_icon(severity.level())),
        count: number(n),
        text: severity.counted_word(),
    });
    links.collect()
}

fn newest(members: &[Member<'_>], level: Level) -> Newest {
    let mut active: Vec<_> =
        members.iter().filter(|member| member.alert.severity.level() == level && member.is_active()).collect();
    active.sort_by_cached_key(|member| (Reverse(member.since()), member.id()));

    let alerts = active.iter().take(NEWEST_MAX).map(|member| SeriousAlert {
        id: member.id().to_string(),
        name: shown_text(&cut(member.alert.name(), 60)),
        severity: member.alert.severity.counted_word(),
        since: member.since(),
    });
    Newest { alerts: alerts.collect(), cutoff: active.get(NEWEST_MAX).map(|member| member.since()) }
}

/// Chooses the labels by whose values the overview counts the alerts `members`. A label is suitable if most alerts have
/// it, its values repeat, and no single value covers nearly all alerts.
fn facet_names<'s>(members: &[Member<'s>]) -> Vec<&'s str> {
    if members.len() < FACETS_FROM {
        return Vec::new();
    }

    // Sampling by fingerprint keeps the choice stable while alerts come and go.
    let step = members.len().div_ceil(SAMPLE).next_power_of_two() as u64;
    let sample: Vec<_> = members.iter().filter(|member| (member.id().0 >> 16).is_multiple_of(step)).collect();
    let mut labels: HashMap<&str, HashMap<&str, usize>> = HashMap::new();
    for (name, value) in sample.iter().flat_map(|member| member.alert.labels().iter()) {
        *labels.entry(name).or_default().entry(value).or_default() += 1;
    }

    labels.remove("severity");
    labels.retain(|_, values| {
        let total = values.values().sum::<usize>();
        let largest = values.values().copied().max().unwrap_or(0);
        total * 2 >= sample.len() && largest * 5 <= total * 4 && values.len() * 2 <= total
    });

    let preference = |name: &str| PREFERRED.iter().position(|other| *other == name).unwrap_or(PREFERRED.len());
    let mut names: Vec<_> = labels.into_iter().map(|(name, values)| (preference(name), values.len(), name)).collect();
    names.sort_unstable();
    names.into_iter().take(FACETS_MAX).map(|(.., name)| name).collect()
}

fn facets(request: &PageRequest, query: &ListQuery, members: &[Member<'_>]) -> Vec<Facet> {
    let mut labels: Vec<(&str, Column<'_>, HashMap<&str, usize>)> =
        facet_names(members).into_iter().map(|name| (name, Column::new(name), HashMap::new())).collect();

    // Adjacent alerts are usually in one routing group and share most values, so count runs of equal values.
    for neighbours in members.chunks(256) {
        for (_, column, counts) in &mut labels {
            let values: Vec<&str> = neighbours.iter().filter_map(|member| column.get(member.alert.labels())).collect();
            for run in values.chunk_by(|a, b| a == b) {
                *counts.entry(run[0]).or_default() += run.len();
            }
        }
    }

    labels.into_iter().map(|(name, _, counts)| facet(request, query, name, counts)).collect()
}

fn facet(request: &PageRequest, query: &ListQuery, name: &str, counts: HashMap<&str, usize>) -> Facet {
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_unstable_by_key(|(value, n)| (Reverse(*n), *value));

    let width = |n: usize| counts.iter().take(n).map(|(value, _)| value.chars().count()).sum::<usize>();
    let shown = (2..=FACET_VALUES_MAX).rfind(|n| width(*n) <= FACET_WIDTH).unwrap_or(2);

    let values = counts.iter().take(shown).map(|(value, n)| CountLink {
        href: query.with_label(request, name, value),
        icon: Html::default(),
        count: number(*n),
        text: cut(value, 40),
    });
    Facet { name: cut(name, 40), values: values.collect(), more: counts.len().saturating_sub(shown) }
}
