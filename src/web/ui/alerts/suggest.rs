//! Completions for the filter field and the editor: labels of the alerts that match the current filter, most frequent
//! first.

use std::collections::HashMap;

use askama::Template;
use http::StatusCode;

use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, ParseMode},
        value_in,
    },
    web::{
        api::Answer,
        ui::{
            context::Context,
            html::{cut, matcher_text, number, shown_text},
            list::list_query::ListQuery,
            response::render,
            shared::{
                filter::{Item, contains, karma_hint, may_have_value, quoted, unfinished_pattern, without_braces},
                receivers, terms,
            },
            snapshot::{ShownAlert, Snapshot},
        },
    },
};

/// The maximum number of suggestions.
const OFFERED: usize = 8;
/// The maximum number of alerts that are counted exactly. With more, frequencies are estimated from a sample of this
/// size.
const SAMPLE: usize = 20_000;

#[derive(Template)]
#[template(path = "suggest.html")]
struct SuggestFragment {
    /// The suggestions, each as the text to insert, the text to show, and the count of its alerts.
    offered: Vec<(String, String, String)>,
    wrong: Option<String>,
}

/// The incomplete term that the user is typing.
#[derive(Debug, PartialEq)]
enum Typed<'t> {
    /// Part of a name or a value.
    Word(&'t str),
    /// A name and an operator, and the beginning of a value.
    Value(&'t str, MatchOp, &'t str),
}

pub fn fragment(cx: &Context<'_>) -> Answer {
    let Context { request, snapshot, .. } = *cx;
    let text = request.query.text("q").unwrap_or_default().trim();

    if request.query.text("what") == Some("receiver") {
        let offered = receivers::offered(snapshot, &receivers::sorted_names(cx.config), text);
        return render(StatusCode::OK, &SuggestFragment { offered, wrong: None });
    }
    if request.query.text("what") == Some("label") {
        return render(StatusCode::OK, &SuggestFragment { offered: label_names(snapshot, text), wrong: None });
    }

    let mut query = ListQuery::read(request, cx.mode);
    if let Some(name) = request.query.text("values") {
        let found = counted(snapshot, &query, &Typed::Value(name, MatchOp::Equal, text), 1).into_iter().take(OFFERED);
        let offered = found.map(|((_, value), n)| (value.to_owned(), shown_text(value), number(n))).collect();
        return render(StatusCode::OK, &SuggestFragment { offered, wrong: None });
    }

    let terms = terms::split(text);
    let wrong = terms.iter().find_map(|term| mistake(term, &Typed::of(term), cx.mode));
    render(StatusCode::OK, &SuggestFragment { offered: completions(cx, &mut query, terms), wrong })
}

/// Completes the last of `terms` from the alerts that the other terms match. A completion replaces the whole field, so
/// it includes the other terms.
fn completions(cx: &Context<'_>, query: &mut ListQuery, mut terms: Vec<&str>) -> Vec<(String, String, String)> {
    let last = terms.pop().unwrap_or_default();
    let terms: Vec<String> = terms.into_iter().flat_map(|term| without_braces(term, cx.mode)).collect();
    query.filter.extend(terms.iter().map(|term| &**term), cx.mode);
    let mut found = offered(cx.snapshot, query, &Typed::of(last));

    if !terms.is_empty() {
        for (text, ..) in &mut found {
            *text = format!("{} {text}", terms.join(" "));
        }
    }
    found
}

/// Completes the last of a comma-separated list of label names.
fn label_names(snapshot: &Snapshot, text: &str) -> Vec<(String, String, String)> {
    let (chosen, typed) = text.split_at(text.rfind(',').map_or(0, |comma| comma + 1));
    let typed = typed.trim().to_lowercase();

    let step = snapshot.alerts.len().div_ceil(SAMPLE).max(1);
    let mut counts: HashMap<&str, usize> = HashMap::new();
    for name in snapshot.alerts.iter().step_by(step).flat_map(|alert| alert.labels().names()) {
        *counts.entry(name).or_default() += step;
    }

    counts.retain(|name, _| contains(name, &typed) && !chosen.split(',').any(|other| other.trim() == *name));
    let mut names: Vec<_> = counts.into_iter().collect();
    names.sort_unstable_by_key(|(name, n)| (!name.starts_with(&typed), std::cmp::Reverse(*n), *name));

    let about = if step == 1 { "" } else { "about " };
    let names = names.into_iter().take(OFFERED);
    names.map(|(name, n)| (format!("{chosen}{name}"), shown_text(name), format!("{about}{}", number(n)))).collect()
}

impl<'t> Typed<'t> {
    fn of(text: &'t str) -> Self {
        let Some(at) = text.find(['=', '!', '~']) else { return Typed::Word(text) };
        let (name, rest) = text.split_at(at);

        let ops = [MatchOp::Regex, MatchOp::NotRegex, MatchOp::NotEqual, MatchOp::Equal];
        match ops.into_iter().find_map(|op| Some((op, rest.strip_prefix(op.as_str())?))) {
            Some((op, value)) => {
                Typed::Value(name.trim().trim_matches('"'), op, value.trim().trim_matches(['"', '\'', '`']))
            }
            None => Typed::Word(name.trim()),
        }
    }
}

fn offered(snapshot: &Snapshot, query: &ListQuery, typed: &Typed<'_>) -> Vec<(String, String, String)> {
    let step = snapshot.alerts.len().div_ceil(SAMPLE).max(1);
    let mut found = counted(snapshot, query, typed, step);
    let is_short = matches!(typed, Typed::Word(word) if word.chars().count() < 2);
    let mut is_exact = step == 1;

    // The sample may have missed rare values.
    if !is_exact && found.len() < OFFERED && !is_short {
        found = counted(snapshot, query, typed, 1);
        is_exact = true;
    }
    if !is_exact && let Typed::Value(name, ..) = typed {
        count_again(snapshot, query, name, &mut found);
        is_exact = true;
    }

    let op = match typed {
        Typed::Word(_) => MatchOp::Equal,
        Typed::Value(_, op, _) => *op,
    };
    let chosen: Vec<&String> = query.filter.items.iter().map(|(text, _)| text).collect();
    let texts = found.into_iter().map(|((name, value), n)| {
        // In a regular expression the value is a literal.
        let value = if op.is_regex() { quoted(value) } else { value.to_owned() };
        (matcher_text(op, name, &value), n)
    });

    let count = |n| if is_exact { number(n) } else { format!("about {}", number(n * step)) };
    texts
        .filter(|(text, _)| !chosen.contains(&text))
        .take(OFFERED)
        .map(|(text, n)| (text.clone(), cut(&shown_text(&text), 80), count(n)))
        .collect()
}

/// A label's name and value, and the number of alerts that have it.
type Counts<'s> = ((&'s str, &'s str), usize);

/// Counts how often each label (name and value) occurs. Typed text usually matches a few very common labels, so the
/// first few labels are kept in a list, which is faster to search than a hash map.
#[derive(Default)]
struct Tally<'s> {
    few: Vec<Counts<'s>>,
    others: HashMap<(&'s str, &'s str), usize>,
}

/// The number of labels that [`Tally`] searches linearly before it uses its hash map.
const FEW: usize = 6;

impl<'s> Tally<'s> {
    fn add(&mut self, pair: (&'s str, &'s str)) {
        if let Some((_, n)) = self.few.iter_mut().find(|(known, _)| *known == pair) {
            *n += 1;
        } else if self.few.len() < FEW {
            self.few.push((pair, 1));
        } else {
            *self.others.entry(pair).or_default() += 1;
        }
    }

    fn all(self) -> Vec<Counts<'s>> {
        self.few.into_iter().chain(self.others).collect()
    }
}

/// Orders labels by their count, the most frequent first.
fn by_count(a: &Counts<'_>, b: &Counts<'_>) -> std::cmp::Ordering {
    b.1.cmp(&a.1).then_with(|| a.0.cmp(&b.0))
}

/// Replaces the estimated counts in `found`, which are values of the label `name`, with exact ones.
fn count_again(snapshot: &Snapshot, query: &ListQuery, name: &str, found: &mut [Counts<'_>]) {
    for (_, n) in found.iter_mut() {
        *n = 0;
    }

    let mut positions = PerNameSet::of(|names| names.names().position(|other| other == name));
    for alert in &snapshot.alerts {
        let Some(known) = value_of(alert, &mut positions) else { continue };
        if let Some((_, n)) = found.iter_mut().find(|((_, value), _)| *value == known)
            && query.filter.matches(alert)
        {
            *n += 1;
        }
    }

    found.sort_unstable_by(by_count);
}

fn value_of<'s>(
    alert: &'s ShownAlert,
    positions: &mut PerNameSet<'s, Option<usize>, impl Fn(&Labels) -> Option<usize>>,
) -> Option<&'s str> {
    let labels = alert.labels();
    let position = (*positions.get(labels)?)?;
    value_in(labels.values_text(), labels.len(), position)
}

/// Caches the result of a function that depends only on an alert's label names. Many alerts have the same names.
struct PerNameSet<'s, T, F> {
    find: F,
    recent: Vec<(&'s Labels, T)>,
}

/// The maximum number of different sets of label names that [`PerNameSet`] caches.
const RECENT: usize = 16;

impl<'s, T, F: Fn(&Labels) -> T> PerNameSet<'s, T, F> {
    fn of(find: F) -> Self {
        PerNameSet { find, recent: Vec::with_capacity(RECENT) }
    }

    fn get(&mut self, labels: &'s Labels) -> Option<&T> {
        let known = self.recent.iter().position(|(other, _)| other.shares_names(labels));
        let at = known.unwrap_or_else(|| {
            if self.recent.len() == RECENT {
                self.recent.swap_remove(0);
            }
            self.recent.push((labels, (self.find)(labels)));
            self.recent.len() - 1
        });
        self.recent.get(at).map(|(_, found)| found)
    }
}

/// Counts the labels that could complete `typed`, the user's unfinished input, and returns the most frequent ones. Only
/// alerts that match `query` count. `step` is the sampling interval: 10 examines every tenth alert.
fn counted<'s>(snapshot: &'s Snapshot, query: &ListQuery, typed: &Typed<'s>, step: usize) -> Vec<Counts<'s>> {
    let alerts = snapshot.alerts.iter().step_by(step);
    let mut pairs = Tally::default();
    match typed {
        Typed::Word(word) => {
            let word = word.to_lowercase();
            let mut named =
                PerNameSet::of(|labels| labels.names().map(|name| contains(name, &word)).collect::<Vec<_>>());
            for alert in alerts {
                let labels = alert.labels();
                let Some(named) = named.get(labels) else { continue };

                let has_value = may_have_value(labels, &word);
                if (has_value || named.contains(&true)) && query.filter.matches(alert) {
                    for ((name, value), is_named) in labels.iter().zip(named) {
                        if *is_named || (has_value && contains(value, &word)) {
                            pairs.add((name, value));
                        }
                    }
                }
            }
        }
        Typed::Value(name, _, value) => {
            let value = value.to_lowercase();
            let mut positions = PerNameSet::of(|labels| labels.names().position(|other| other == *name));
            for alert in alerts {
                if let Some(known) = value_of(alert, &mut positions)
                    && contains(known, &value)
                    && query.filter.matches(alert)
                {
                    pairs.add((*name, known));
                }
            }
        }
    }

    let mut best = pairs.all();
    let wanted = OFFERED + query.filter.items.len();
    if best.len() > wanted {
        best.select_nth_unstable_by(wanted, by_count);
        best.truncate(wanted);
    }
    best.sort_unstable_by(by_count);
    best
}

/// Returns the parse error of the term `text`, but only if the user seems to have finished typing it.
fn mistake(text: &str, typed: &Typed<'_>, mode: ParseMode) -> Option<String> {
    let Typed::Value(_, op, value) = typed else { return None };
    let are_quotes_closed = text.matches('"').count().is_multiple_of(2);
    let looks_finished = (text.ends_with('"') && are_quotes_closed) || (op.is_regex() && !value.is_empty());

    // An open quotation mark is not an error yet.
    let whole = if are_quotes_closed { text.to_owned() } else { format!("{text}\"") };
    let Item::Bad(error) = Item::parse(&whole, mode) else { return None };

    // An error from here keeps the form from being sent, but karma's filters must reach the page, which explains them.
    if !looks_finished || karma_hint(text).is_some() {
        return None;
    }

    Some(
        unfinished_pattern(&error).unwrap_or_else(|| format!("Cannot be read yet: {}", shown_text(&error.to_string()))),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_a_word_until_it_has_an_operator() {
        assert_eq!(Typed::of("tea"), Typed::Word("tea"));
        assert_eq!(Typed::of("team!"), Typed::Word("team"));
        assert_eq!(Typed::of("team="), Typed::Value("team", MatchOp::Equal, ""));
        assert_eq!(Typed::of("team =~ \"we"), Typed::Value("team", MatchOp::Regex, "we"));
        assert_eq!(Typed::of("\"a b\"!=\"x\""), Typed::Value("a b", MatchOp::NotEqual, "x"));
    }

    #[test]
    fn every_value_is_counted_whether_there_are_few_or_many() {
        let names: Vec<String> = (0..3 * FEW).map(|n| n.to_string()).collect();
        let mut tally = Tally::default();
        for (times, name) in names.iter().enumerate() {
            for _ in 0..=times {
                tally.add((name, "v"));
            }
        }

        let mut all = tally.all();
        all.sort_unstable_by_key(|(_, n)| *n);
        let wanted: Vec<Counts<'_>> = names.iter().enumerate().map(|(n, name)| ((&**name, "v"), n + 1)).collect();
        assert_eq!(all, wanted);
    }

    #[test]
    fn errors_are_reported_only_for_complete_input() {
        let wrong = |text: &str| mistake(text, &Typed::of(text), ParseMode::Fallback).is_some();
        assert_eq!(
            ["a=~\"b-[3\"", "a=~\"b-[3", "a=", "a=\"b", "a=\"b\"", "word", "=\"b\""].map(wrong),
            [true, true, false, false, false, false, true]
        );
    }
}
