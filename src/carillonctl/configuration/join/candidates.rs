//! An index of routes that finds those which may share an alert with some matchers. With it, thousands of teams need
//! not be compared in pairs.
//!
//! A route is ruled out if, for some label, its values begin or end otherwise than those of the matchers.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Bound,
};

use crate::{
    alert::matcher::{MatchOp, Matcher},
    go::re2::{self, Affix, Side},
};

const SIDES: [Side; 2] = [Side::Start, Side::End];

#[derive(Default)]
pub struct Candidates<'m> {
    all: Routes,
    by_label: HashMap<(&'m str, Side), ByAffix>,
}

/// The routes that restrict one label, by what its values have on one side.
#[derive(Default)]
struct ByAffix {
    all: Routes,
    whole: BTreeMap<String, Routes>,
    partial: BTreeMap<String, Routes>,
}

/// A set of routes' numbers, as those words of a bit set that are not zero, each with its position. Many routes may
/// share a matcher such as `team=""`, and are then handled 64 at a time.
#[derive(Default)]
struct Routes(Vec<(usize, u64)>);

impl<'m> Candidates<'m> {
    /// Adds the route with this `number`, which must be higher than all before it.
    pub fn add(&mut self, number: usize, matchers: &'m [Matcher]) {
        self.all.add(number);
        for (matcher, side) in matchers.iter().flat_map(|matcher| SIDES.map(|side| (matcher, side))) {
            let Some(affixes) = affixes(matcher, side) else { continue };

            let filed = self.by_label.entry((matcher.name(), side)).or_default();
            filed.all.add(number);
            for Affix { text, is_whole } in affixes {
                let by_text = if is_whole { &mut filed.whole } else { &mut filed.partial };
                by_text.entry(text).or_default().add(number);
            }
        }
    }

    /// Returns in ascending order the numbers of all routes that share an alert with `matchers`, and perhaps more.
    pub fn sharing(&self, matchers: &[Matcher]) -> impl Iterator<Item = usize> + use<> {
        let mut words = vec![0; self.all.0.last().map_or(0, |(at, _)| at + 1)];
        self.all.mark(&mut words);

        for (matcher, side) in matchers.iter().flat_map(|matcher| SIDES.map(|side| (matcher, side))) {
            let Some(filed) = self.by_label.get(&(matcher.name(), side)) else { continue };
            let Some(affixes) = affixes(matcher, side) else { continue };

            let mut fitting = vec![0; words.len()];
            for affix in &affixes {
                filed.mark_fitting(affix, &mut fitting);
            }
            for (at, restricting) in &filed.all.0 {
                words[*at] &= fitting[*at] | !restricting;
            }
        }

        let words = words.into_iter().enumerate().filter(|(_, word)| *word != 0);
        words.flat_map(|(at, word)| (0..64_usize).filter(move |bit| word >> bit & 1 == 1).map(move |bit| at * 64 + bit))
    }
}

impl ByAffix {
    /// Marks the routes that allow a value with `affix`.
    fn mark_fitting(&self, Affix { text, is_whole }: &Affix, words: &mut [u64]) {
        let shorter = text.char_indices().filter_map(|(end, _)| self.partial.get(&text[..end]));
        shorter.for_each(|routes| routes.mark(words));

        for by_text in [&self.whole, &self.partial] {
            let from_text = by_text.range::<str, _>((Bound::Included(text.as_str()), Bound::Unbounded));
            let fitting = from_text.take_while(|(other, _)| *other == text || (!is_whole && other.starts_with(text)));
            fitting.for_each(|(_, routes)| routes.mark(words));
        }
    }
}

impl Routes {
    fn add(&mut self, number: usize) {
        let bit = 1 << (number % 64);
        match self.0.last_mut() {
            Some((at, word)) if *at == number / 64 => *word |= bit,
            _ => self.0.push((number / 64, bit)),
        }
    }

    fn mark(&self, words: &mut [u64]) {
        for (at, word) in &self.0 {
            words[*at] |= word;
        }
    }
}

/// Returns what the values of `matcher` have on that `side`, or `None` if that may be anything.
fn affixes(matcher: &Matcher, side: Side) -> Option<Vec<Affix>> {
    let affixes = match matcher.op() {
        MatchOp::Equal => vec![Affix::whole(matcher.value(), side)],
        MatchOp::Regex => re2::affixes(matcher.value(), side),
        MatchOp::NotRegex if matcher.value() == ".+" => vec![Affix::whole("", side)],
        MatchOp::NotRegex | MatchOp::NotEqual => return None,
    };
    affixes.iter().all(|affix| affix.is_whole || !affix.text.is_empty()).then_some(affixes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::alert::matcher::{ParseMode, parse_matchers};

    #[test]
    fn teams_that_differ_in_the_usual_ways_are_never_compared() {
        for forms in [
            [r#"env="prod",team="tN""#; 2],
            [r#"team="tN""#, r#"team="",service="sN""#],
            [r#"team=~"tN|uN""#, r#"team!~".+",service="sN""#],
            [r#"team=~"(?i)tN(-.*)?""#, r#"team=~"^(?:(dev|prod)-tN-[0-9]+)$""#],
            [r#"host=~".*\\.tN\\.example""#; 2],
        ] {
            let matchers = |number: usize| forms[number % 2].replace('N', &number.to_string());
            let routes =
                Vec::from_iter((0..200).map(|number| parse_matchers(ParseMode::Utf8, &matchers(number)).unwrap()));

            let mut index = Candidates::default();
            for (number, route) in routes.iter().enumerate() {
                index.add(number, route);
            }
            for (number, route) in routes.iter().enumerate() {
                assert_eq!(Vec::from_iter(index.sharing(route)), [number], "{route:?}");
            }
        }
    }
}
