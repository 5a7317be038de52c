//! Finds sample texts that tell a set of patterns apart, by a breadth-first search of their combined DFA.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use regex_automata::{
    Anchored, MatchKind,
    hybrid::dfa::DFA,
    nfa::thompson,
    util::{start, syntax},
};

use super::{NEST_MAX, ast, parse};

const STATES_MAX: usize = 20_000;
const TEXTS_MAX: usize = 1_000;
const BYTES_MAX: usize = 32 << 20;

/// Returns sample texts that tell `patterns` apart: a shortest text for each possible combination of matching and
/// non-matching patterns, including the one where none matches. Patterns must match the whole text. `None` if a pattern
/// is invalid or the search grows too large.
#[must_use]
pub fn distinguishing(patterns: &[&str]) -> Option<Vec<String>> {
    let automaton = common_automaton(patterns)?;
    let mut cache = automaton.create_cache();
    let bytes = one_byte_of_each_class(&automaton);

    let first = automaton.start_state(&mut cache, &start::Config::new().anchored(Anchored::Yes)).ok()?;
    let mut open = VecDeque::from([(first, Vec::new())]);
    let mut seen = BTreeSet::from([first]);
    let mut texts = BTreeMap::new();

    while let Some((state, text)) = open.pop_front() {
        for byte in &bytes {
            let next = automaton.next_state(&mut cache, state, *byte).ok()?;
            if !next.is_dead() && seen.insert(next) {
                open.push_back((next, [&text[..], &[*byte]].concat()));
            }
        }

        let end = automaton.next_eoi_state(&mut cache, state).ok()?;
        if end.is_match() {
            let matching: BTreeSet<_> = (0..automaton.match_len(&cache, end))
                .map(|index| automaton.match_pattern(&cache, end, index))
                .collect();
            texts.entry(matching).or_insert(String::from_utf8(text).ok()?);
        }

        if seen.len() > STATES_MAX || texts.len() > TEXTS_MAX {
            return None;
        }
    }

    Some(texts.into_values().collect())
}

fn common_automaton(patterns: &[&str]) -> Option<DFA> {
    let translate = |pattern: &&str| {
        let node = parse::parse(&format!("^(?:{pattern})$")).ok()?;
        Some(ast::print_without_captures(&node))
    };
    // The last pattern stands for the texts that no other matches.
    let sources: Vec<String> = patterns.iter().chain(&[".*"]).map(translate).collect::<Option<_>>()?;

    // A cache that is cleared would give the states new numbers.
    let config = DFA::config().match_kind(MatchKind::All).cache_capacity(BYTES_MAX).minimum_cache_clear_count(Some(0));
    DFA::builder()
        .configure(config)
        .syntax(syntax::Config::new().dot_matches_new_line(true).nest_limit(NEST_MAX))
        .thompson(thompson::Config::new().nfa_size_limit(Some(BYTES_MAX)))
        .build_many(&sources)
        .ok()
}

/// Returns one byte for each class of bytes that `automaton` treats alike. The most readable byte of a class is chosen,
/// because it ends up in sample texts.
fn one_byte_of_each_class(automaton: &DFA) -> Vec<u8> {
    let readable_first =
        (b'a'..=b'z').chain(b'0'..=b'9').chain(*b"-_.").chain(b'A'..=b'Z').chain(b' '..=u8::MAX).chain(0..b' ');
    let mut classes = BTreeSet::new();
    readable_first.filter(|byte| classes.insert(automaton.byte_classes().get(*byte))).collect()
}
