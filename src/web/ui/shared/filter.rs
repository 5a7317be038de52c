//! The filter of a list of alerts: matchers, search words, a receiver and states.

use std::collections::BTreeSet;

use super::terms;
use crate::{
    alert::{
        Labels,
        matcher::{Matcher, MatcherError, ParseMode, PatternBudget, parse_matcher, parse_matchers},
    },
    go::re2::Anchored,
    web::ui::snapshot::{AlertState, Group, ShownAlert},
};

/// One parsed term of a filter.
#[derive(Debug)]
pub enum Item {
    Matcher(Matcher),
    /// Search words, in lower case. Each must occur in a name or value of the alert's labels or annotations.
    Words(Vec<String>),
    Bad(MatcherError),
}

/// A parsed filter. An alert must match all of its parts.
#[derive(Debug, Default)]
pub struct Filter {
    /// The filter's terms, each as its text in the URL and its parsed form.
    pub items: Vec<(String, Item)>,
    pub receiver: Option<(String, Result<Anchored, MatcherError>)>,
    /// The states to list. If empty, all states are listed, with the suppressed groups in a separate section.
    pub states: Vec<AlertState>,
}

impl Filter {
    pub fn parse<'t>(
        texts: impl Iterator<Item = &'t str>,
        receiver: Option<&str>,
        states: impl Iterator<Item = &'t str>,
        mode: ParseMode,
    ) -> Self {
        let all = || AlertState::SUPPRESSED.into_iter().chain([AlertState::Active]);
        let states: Vec<AlertState> = states.filter_map(|word| all().find(|state| state.id() == word)).collect();
        let receiver = receiver.map(|text| (text.to_owned(), Anchored::new(text).map_err(MatcherError::Regex)));

        let mut filter = Filter { items: Vec::new(), receiver, states };
        filter.extend(texts, mode);
        filter
    }

    /// Adds the terms in `texts`. A regex that takes the filter beyond its size limits becomes an [`Item::Bad`].
    pub fn extend<'t>(&mut self, texts: impl Iterator<Item = &'t str>, mode: ParseMode) {
        self.items.extend(texts.flat_map(|text| items_of(text, mode)));

        let mut budget = PatternBudget::default();
        for (_, item) in &mut self.items {
            if let Item::Matcher(matcher) = item
                && let Err(error) = matcher.count(&mut budget)
            {
                *item = Item::Bad(error);
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.items.is_empty() && self.receiver.is_none() && self.states.is_empty()
    }

    pub fn matchers(&self) -> impl Iterator<Item = &Matcher> {
        self.items.iter().filter_map(|(_, item)| match item {
            Item::Matcher(matcher) => Some(matcher),
            Item::Words(_) | Item::Bad(_) => None,
        })
    }

    /// Returns the distinct search words, in lower case.
    pub fn words(&self) -> BTreeSet<&str> {
        let words = self.items.iter().flat_map(|(_, item)| match item {
            Item::Words(words) => words.as_slice(),
            Item::Matcher(_) | Item::Bad(_) => &[],
        });
        words.map(String::as_str).collect()
    }

    /// Returns the text and the error of each invalid term, and of an invalid receiver pattern.
    pub fn bad(&self) -> impl Iterator<Item = (&str, &MatcherError)> {
        let items = self.items.iter().filter_map(|(text, item)| match item {
            Item::Bad(why) => Some((text.as_str(), why)),
            Item::Matcher(_) | Item::Words(_) => None,
        });
        let receiver =
            self.receiver.iter().filter_map(|(text, pattern)| Some((text.as_str(), pattern.as_ref().err()?)));
        items.chain(receiver)
    }

    /// Whether `alert` matches all matchers and words. The states and the receiver are not checked.
    pub fn matches(&self, alert: &ShownAlert) -> bool {
        self.matches_without(alert, None)
    }

    /// Like [`Self::matches`], but ignores the item at the index `without`.
    pub fn matches_without(&self, alert: &ShownAlert, without: Option<usize>) -> bool {
        self.items.iter().enumerate().all(|(index, (_, item))| Some(index) == without || item.matches(alert))
    }

    pub fn matches_group(&self, group: &Group) -> bool {
        match &self.receiver {
            Some((_, Ok(pattern))) => pattern.is_match(&group.info.receiver.name),
            _ => true,
        }
    }

    /// Whether `alert` is in one of the filter's states. `muted` says whether a time interval mutes its group.
    pub fn wants(&self, alert: &ShownAlert, muted: bool) -> bool {
        self.states.is_empty()
            || self.states.iter().any(|state| match state {
                AlertState::Active => alert.state_in(muted) == AlertState::Active,
                AlertState::Acknowledged => alert.is_acknowledged,
                AlertState::Silenced => !alert.silenced_by.is_empty(),
                AlertState::Inhibited => alert.inhibited_by.is_some(),
                AlertState::Muted => muted,
            })
    }
}

impl Item {
    pub fn parse(term: &str, mode: ParseMode) -> Self {
        if let Some(hint) = karma_hint(term) {
            return Item::Bad(MatcherError::Syntax(hint));
        }
        if terms::is_url(term) {
            return Item::Words(words_of(term));
        }

        match parse_matcher(mode, terms::double_quoted(term).as_deref().unwrap_or(term)) {
            Ok(matcher) => Item::Matcher(matcher),
            Err(error) if term.contains(['=', '~', '{', '}']) || term.trim_end_matches('!').contains('!') => {
                Item::Bad(error)
            }
            Err(_) => Item::Words(words_of(term)),
        }
    }

    fn matches(&self, alert: &ShownAlert) -> bool {
        match self {
            Item::Matcher(matcher) => matcher.matches(alert.labels()),
            Item::Words(words) => words.iter().all(|word| has_word(alert, word)),
            Item::Bad(_) => true,
        }
    }
}

fn words_of(term: &str) -> Vec<String> {
    let words = term.split_whitespace().map(|word| word.trim_matches([',', '"']));
    words.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// Splits `text` into terms, and returns each term with its parsed form.
pub fn items_of(text: &str, mode: ParseMode) -> Vec<(String, Item)> {
    let text = text.trim();
    let terms = terms::split(text);

    // Other programs link to a list in braces. Alertmanager chooses one grammar for such a list as a whole, so try that
    // first.
    if text.starts_with('{')
        && terms.iter().all(|term| terms::double_quoted(term).is_none() && karma_hint(term).is_none())
        && let Ok(matchers) = parse_matchers(mode, text)
        && matchers.len() >= terms.len()
    {
        return matchers.into_iter().map(|matcher| (matcher.to_string(), Item::Matcher(matcher))).collect();
    }

    let item = |term: String| {
        let item = Item::parse(&term, mode);
        (term, item)
    };
    terms.into_iter().flat_map(|term| without_braces(term, mode)).map(item).collect()
}

/// Rewrites `term` so that it means the same outside braces. A value with spaces gets quotes, and other text with
/// spaces is split into several terms.
pub fn without_braces(term: &str, mode: ParseMode) -> Vec<String> {
    let parts = terms::split(term);
    if parts.len() <= 1 {
        return vec![term.to_owned()];
    }

    match Item::parse(term, mode) {
        Item::Matcher(matcher) => vec![matcher.to_string()],
        Item::Words(_) | Item::Bad(_) => parts.into_iter().map(str::to_owned).collect(),
    }
}

/// Returns the terms of `texts` as if the bare words after an unquoted value belonged to that value. `team=db disk`
/// gives `team="db disk"`.
pub fn with_words_quoted<'t>(texts: impl Iterator<Item = &'t str>, mode: ParseMode) -> Vec<String> {
    // Keep a text as it was typed where possible, because splitting it into terms loses the commas.
    let piece = |text: &str| {
        if text.contains('{') {
            Vec::from_iter(items_of(text, mode).into_iter().map(|(term, _)| term)).join(" ")
        } else {
            text.trim().to_owned()
        }
    };
    let whole = Vec::from_iter(texts.map(piece).filter(|piece| !piece.is_empty())).join(" ");

    let terms = terms::split_with_long_values(&whole);
    terms.into_iter().flat_map(|term| without_braces(term, ParseMode::Fallback)).collect()
}

/// Returns advice on what to do instead if `term` is one of karma's special filters, such as `@state=active`. Those
/// have no quotes, so `@cluster="a"` is an ordinary matcher.
pub fn karma_hint(term: &str) -> Option<String> {
    if terms::has_quoted_value(term) {
        return None;
    }

    let (name, _) = term.strip_prefix('@')?.split_once(['=', '!', '<', '>'])?;
    let name = name.trim_end();

    let advice = match name {
        "state" | "inhibited" | "inhibited_by" => "Here, click the count of a state above the list of alerts",
        "receiver" => "Here, choose the receiver beside the filter",
        "silenced_by" | "silence_id" | "silence_author" | "silence_ticket" => "Here, search on the Silences page",
        "age" => "Here, sort the view Flat by time",
        "alertmanager" | "cluster" | "fingerprint" | "limit" => "There is none like it here",
        _ => return None,
    };
    Some(format!("@{name} is a filter of karma. {advice}"))
}

/// A plain message if `error` is about an unclosed bracket in a regular expression.
pub fn unfinished_pattern(error: &MatcherError) -> Option<String> {
    let bracket = error.unclosed_bracket()?;
    Some(format!("Pattern not finished: a {bracket} is missing"))
}

/// Escapes a value for use as a literal in a regular expression.
pub fn quoted(value: &str) -> String {
    let mut out = String::with_capacity(value.len());
    for c in value.chars() {
        if "\\.+*?()|[]{}^$".contains(c) {
            out.push('\\');
        }
        out.push(c);
    }
    out
}

/// Whether `word` (in lower case) occurs in a name or value of the alert's labels or annotations.
fn has_word(alert: &ShownAlert, word: &str) -> bool {
    let has = |labels: &Labels| has_value(labels, word) || labels.names().any(|name| contains(name, word));
    if has(alert.labels()) {
        return true;
    }

    let annotations = alert.entry.lock().annotations.clone();
    has(&annotations)
}

/// Whether a value of `labels` contains `word` (in lower case), ignoring case.
pub fn has_value(labels: &Labels, word: &str) -> bool {
    may_have_value(labels, word) && labels.iter().any(|(_, value)| contains(value, word))
}

/// A fast precheck for [`has_value`] that searches the concatenated values. It may return a false positive.
pub fn may_have_value(labels: &Labels, word: &str) -> bool {
    let text = labels.values_text();
    !text.is_ascii() || !word.is_ascii() || has_bytes(text.as_bytes(), word.as_bytes())
}

/// Whether `text` contains `word` (in lower case), ignoring case.
pub fn contains(text: &str, word: &str) -> bool {
    if !text.is_ascii() || !word.is_ascii() {
        return text.to_lowercase().contains(word);
    }
    has_bytes(text.as_bytes(), word.as_bytes())
}

/// Like [`contains`], for an ASCII `text` and `word`. It scans for the first byte, because this runs on millions of
/// texts.
fn has_bytes(text: &[u8], word: &[u8]) -> bool {
    let Some((first, rest)) = word.split_first() else { return true };

    let upper = first.to_ascii_uppercase();
    let continues = |at: usize| text.get(at + 1..).and_then(|text| text.get(..rest.len()));
    memchr::memchr2_iter(*first, upper, text).map_while(continues).any(|next| next.eq_ignore_ascii_case(rest))
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;
    use crate::alert::matcher::MatchOp;

    fn items(texts: &[&str]) -> Vec<String> {
        let filter = Filter::parse(texts.iter().copied(), None, [].into_iter(), ParseMode::Fallback);
        filter
            .items
            .iter()
            .map(|(text, item)| match item {
                Item::Matcher(matcher) => format!("matcher {matcher}"),
                Item::Words(words) => format!("words {}", words.join("+")),
                Item::Bad(_) => format!("bad {text}"),
            })
            .collect()
    }

    #[test]
    fn items_parse_as_matchers_words_or_errors() {
        assert_eq!(
            items(&["a=b", "\"Disk Full\"", "{x=\"1\", y=~\"2\"}", "a=~\"(\"", " ", "=x"]),
            ["matcher a=\"b\"", "words disk+full", "matcher x=\"1\"", "matcher y=~\"2\"", "bad a=~\"(\"", "bad =x"]
        );
    }

    #[test]
    fn urls_and_exclamations_are_words() {
        for word in ["full!", "https://x.example/d?a=1,b={c}&e=~f", "x.example/d?a=1", "http://x/#!/a", "why?"] {
            assert_eq!(items(&[&format!("{word} a=b")]), [format!("words {word}"), "matcher a=\"b\"".to_owned()]);
        }
        assert_eq!(
            items(&["url=http://x/?a=1", "ready?=\"no\"", "!full", "env!prod"]),
            ["matcher url=\"http://x/?a=1\"", "matcher ready?=\"no\"", "bad !full", "bad env!prod"]
        );
    }

    #[test]
    fn the_expressions_of_a_filter_share_one_limit() {
        let large = format!("a=~\"{}\"", ".{1000}".repeat(30));
        assert_eq!(items(&[&large, &large]), [format!("matcher {large}"), format!("bad {large}")]);
    }

    #[test]
    fn a_list_in_braces_means_what_it_does_in_alertmanager() {
        for text in [
            "{team=db disk}",
            "{ team = db  disk , a!=x y, b=\"1\" }",
            "{a=~Disk (full|slow),b!~x{2} y}",
            "{a=load >= 5}",
            "{a=it's full}",
            "{a=x,1b=y}",
        ] {
            let matchers = parse_matchers(ParseMode::Fallback, text).unwrap();
            assert_eq!(items(&[text]), Vec::from_iter(matchers.iter().map(|matcher| format!("matcher {matcher}"))));
        }
    }

    #[test]
    fn a_value_with_spaces_is_quoted_when_its_braces_are_removed() {
        for (text, expected) in [
            ("{a=db disk} full", r#"a="db disk"¦full"#),
            ("{a=db disk, b='x'}", r#"a="db disk"¦b='x'"#),
            ("{a=db disk b=1}", r#"a="db disk"¦b=1"#),
            ("{@state=active disk}", "@state=active¦disk"),
        ] {
            let terms = items_of(text, ParseMode::Fallback).into_iter().map(|(term, _)| term);
            assert_eq!(Vec::from_iter(terms).join("¦"), expected);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_matcher_as_links_have_it_is_read_as_itself(
            name in r#"@state|@cluster|ALERTS|[aü@1 ={"']{1,3}"#,
            value in r#"[aü ,=!~{}"'`\\\n\t]{0,8}"#,
            is_equal: bool,
        ) {
            let matcher = Matcher::new(if is_equal { MatchOp::Equal } else { MatchOp::NotEqual }, name, value).unwrap();

            prop_assert_eq!(items(&[&matcher.to_string()]), [format!("matcher {matcher}")]);
        }

        /// The links of a page repeat each term in a parameter of its own, so a term must parse the same way alone.
        #[test]
        fn a_term_means_the_same_in_the_next_link(text in r#"(a|b|1| | |,|=|=|!=|=~|"a b"|'a b'){0,10}"#) {
            let terms: Vec<String> = items_of(&text, ParseMode::Fallback).into_iter().map(|(term, _)| term).collect();

            prop_assert_eq!(items(&terms.iter().map(String::as_str).collect::<Vec<_>>()), items(&[&text]));
        }
    }

    #[test]
    fn words_are_found_whatever_their_case() {
        assert!(contains("HostDown", "host") && contains("ÄRGER", "ärger") && contains("x", ""));
        assert!(!contains("ab", "abc") && contains("aAaB", "aab") && contains("[x]", "[") && !contains("{", "["));

        let labels = Labels::from_pairs([("a", "xY"), ("b", "Zw"), ("c", "ÄRGER")]);
        assert!(["y", "zw", "ärg"].iter().all(|word| has_value(&labels, word)));
        assert!(!has_value(&labels, "yz"), "values are looked at one by one");

        let plain = Labels::from_pairs([("a", "xY"), ("b", "Zw")]);
        assert!(may_have_value(&plain, "yz") && !has_value(&plain, "yz") && !may_have_value(&plain, "q"));
    }
}
