//! The search bar of the Why, Report and Timeline pages. It selects from the notification history of all nodes by label
//! filter, receiver and period.

use chrono::TimeDelta;

use super::{filter::Filter, filter_field::FilterField, receivers::Receivers};
use crate::{
    base::clock::Time,
    history::{
        decision_log::{Pattern, Query},
        merged::{Depth, Gap, MergedHistory},
    },
    web::ui::{address::UrlBuilder, context::Context, request::PageRequest, times::LocalTime},
};

/// The choices for the parameter `since`, each as value, label and number of hours.
const SPANS: [(&str, &str, i64); 5] = [
    ("1h", "Last hour", 1),
    ("12h", "Last 12 h", 12),
    ("24h", "Last 24 h", 24),
    ("168h", "Last week", 168),
    ("336h", "Last 2 weeks", 336),
];
const PARAMETERS: [&str; 9] = ["heartbeats", "filter", "receiver", "outcome", "by", "night", "since", "from", "to"];

/// A parsed search of the history, and the data of `search_bar.html`.
pub struct Search<'r> {
    request: &'r PageRequest,
    pub path: &'static str,
    pub filter: Filter,
    pub query: Query,
    pub since: Time,
    pub field: FilterField,
    pub receivers: Receivers,
    pub spans: Vec<(&'static str, &'static str, bool)>,
    pub from: &'r str,
    pub to: &'r str,
    pub errors: Vec<String>,
}

/// An extra select that a page adds to the search bar, unless it has no options.
pub struct Choice {
    pub name: &'static str,
    pub title: &'static str,
    /// The options, each as value, label and whether it is selected.
    pub options: Vec<(String, String, bool)>,
}

impl<'r> Search<'r> {
    /// Parses the search in the request for the page `path`. `span` is the default of the parameter `since`.
    pub fn read(cx: &Context<'r>, path: &'static str, span: &str) -> Self {
        let request = cx.request;
        let field = |name: &str| request.query.text(name).unwrap_or_default();
        let filter =
            Filter::parse(request.query.all("filter"), request.query.text("receiver"), [].into_iter(), cx.mode);
        let mut errors: Vec<String> = filter.bad().map(|(text, error)| format!("{text}: {error}")).collect();

        let named = |wanted: &str| SPANS.into_iter().find(|(value, ..)| *value == wanted);
        let (span, _, hours) = named(field("since")).or(named(span)).unwrap_or(SPANS[2]);
        let (since, until) = period(request, hours, &mut errors);

        let query = Query {
            matchers: filter.matchers().cloned().collect(),
            words: filter.words().into_iter().map(str::to_owned).collect(),
            receiver: filter.receiver.as_ref().and_then(|(text, _)| Pattern::new(text).ok()),
            since: Some(since),
            until,
            ..Query::default()
        };

        Search {
            field: FilterField::new(cx, &filter, &search_url(request, path, |(name, _)| name != "filter")),
            receivers: Receivers::of(cx.config, request, field("receiver")),
            spans: SPANS.map(|(value, text, _)| (value, text, value == span)).into(),
            from: field("from"),
            to: field("to"),
            request,
            path,
            filter,
            query,
            since,
            errors,
        }
    }

    /// Reads the history that this search selects. The result is empty if the request has errors.
    pub async fn history(&self, cx: &Context<'_>, depth: Depth) -> MergedHistory {
        let now = self.request.time.now;
        if self.errors.is_empty() {
            let mut history = MergedHistory::read(cx.decisions(), &self.query, depth, now).await;
            name_missing_nodes(cx, &mut history);
            history
        } else {
            MergedHistory::empty(now)
        }
    }

    /// Returns the URL of this search on the page `path`, without the parameters in `names`.
    pub fn without(&self, path: &str, names: &[&str]) -> UrlBuilder {
        search_url(self.request, path, |(name, _)| !names.contains(&name))
    }

    /// Like [`Self::without`], but also keeps a period that is this page's default, since `path` may have another.
    pub fn elsewhere(&self, path: &str, names: &[&str]) -> UrlBuilder {
        let span = self.spans.iter().find(|(.., is_current)| *is_current).map_or("", |(value, ..)| value);
        self.without(path, &[names, &["since"]].concat()).with("since", span)
    }

    /// Returns the URL of this search on the page `path`, for the period from `from` to `until`.
    pub fn between(&self, path: &str, from: Time, until: Time) -> UrlBuilder {
        let from = self.request.time.field(from);
        let to = self.request.time.field(until - TimeDelta::minutes(1));
        self.without(path, &["since", "from", "to"]).with("from", &from).with("to", &to)
    }
}

fn search_url(request: &PageRequest, path: &str, keeps: impl Fn((&str, &str)) -> bool) -> UrlBuilder {
    let pairs = request.query.iter().filter(|pair| PARAMETERS.contains(&pair.0) && !pair.1.is_empty() && keeps(*pair));
    pairs.fold(request.to(path), |to, (name, value)| to.with(name, value))
}

/// Parses the parameters `from` and `to` into the start and the optional end of the period. Without `from`, the period
/// is `hours` long. Problems are added to `errors`.
fn period(request: &PageRequest, hours: i64, errors: &mut Vec<String>) -> (Time, Option<Time>) {
    let mut read = |name: &str| {
        let at = request.time.read_field(request.query.text(name)?);
        if at.is_none() {
            errors.push(format!("“{name}” is no time. It is written like 2026-11-22 05:58."));
        }
        at
    };

    // The minute of `to` is included.
    let from = read("from");
    let to = read("to").map(|to| to + TimeDelta::milliseconds(59_999));
    if from.zip(to).is_some_and(|(from, to)| from > to) {
        errors.push("“from” is later than “to”.".to_owned());
    }

    (from.unwrap_or(to.unwrap_or(request.time.now) - TimeDelta::hours(hours)), to)
}

/// Replaces node names with their display names in the list of nodes whose logs are missing from `history`.
pub fn name_missing_nodes(cx: &Context<'_>, history: &mut MergedHistory) {
    history.name_nodes(&cx.cluster().addresses());
}

/// Returns a sentence for each way in which `history` is incomplete, such as a node that did not answer. Logs that
/// begin after the start of the period are not mentioned, because the page's heading already gives their start.
pub fn gaps(time: &LocalTime, history: &MergedHistory) -> Vec<String> {
    let text = |gap: &Gap| gap.text(history.from, |at| time.short(at).text().to_owned());
    history.gaps.iter().filter(|gap| **gap != Gap::Short).map(text).collect()
}
