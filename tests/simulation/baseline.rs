//! What a long suite is known to find, so that it fails only on a new harm.
//!
//! A file in `known/` names a range of seeds, and then each harm with the seeds that show it. Runs repeat exactly, so
//! any other finding in that range is new. Outside the range a harm may be as frequent as inside, give or take chance.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::PathBuf,
};

/// So many seeds are printed for each harm.
const SHOWN_MAX: usize = 40;

/// For each harm, the seeds that show it.
pub type Findings = BTreeMap<String, BTreeSet<u64>>;

#[derive(Default)]
pub struct Baseline {
    seeds: Range<u64>,
    known: Findings,
}

fn path_of(suite: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("tests/simulation/known/{suite}.txt"))
}

fn list<'a>(seeds: impl IntoIterator<Item = &'a u64>) -> String {
    seeds.into_iter().map(u64::to_string).collect::<Vec<_>>().join(" ")
}

impl Baseline {
    /// A suite without a file has no known findings.
    pub fn of(suite: &str) -> Self {
        std::fs::read_to_string(path_of(suite)).map(|text| Self::parse(&text)).unwrap_or_default()
    }

    fn parse(text: &str) -> Self {
        let number = |text: &str| text.parse::<u64>().expect("a seed");
        let mut lines = text.lines().map(|line| line.rsplit_once(": ").expect("a name and seeds"));

        let (from, to) = lines.next().and_then(|(_, range)| range.split_once("..")).expect("a range of seeds");
        let known = lines.map(|(harm, seeds)| (harm.to_owned(), seeds.split(' ').map(number).collect()));
        Baseline { seeds: number(from)..number(to), known: known.collect() }
    }

    pub fn knows(&self, harm: &str, seed: u64) -> bool {
        self.known.get(harm).is_some_and(|seeds| seeds.contains(&seed))
    }

    /// How many of `lives` fresh seeds may show the harm: its known rate, and three standard deviations.
    fn bound(&self, harm: &str, lives: usize) -> usize {
        let known = self.known.get(harm).map_or(0, BTreeSet::len);
        let expected = (known * lives) as f64 / self.seeds.clone().count().max(1) as f64;
        (expected + 3.0 * expected.sqrt()) as usize
    }

    fn print_known(&self, seeds: &Range<u64>, found: &Findings) {
        if self.known.is_empty() {
            println!("No findings are known.");
        }

        for (harm, known) in &self.known {
            let is_gone = |seed: &&u64| found.get(harm).is_none_or(|found| !found.contains(seed));
            let count = known.len();
            let gone = known.range(seeds.clone()).filter(is_gone).count();
            println!("Known in {count} of the seeds {:?}, and gone from {gone} in this run: {harm}", self.seeds);
        }
    }

    /// Prints what is known, and returns a sentence for each harm that is worse than that.
    pub fn news(&self, seeds: &Range<u64>, found: &Findings) -> Vec<String> {
        self.print_known(seeds, found);

        let fresh = seeds.clone().filter(|seed| !self.seeds.contains(seed)).count();
        let mut news = Vec::new();
        for (harm, found) in found {
            let unknown = found.iter().filter(|seed| !self.knows(harm, **seed));
            let (inside, outside): (Vec<u64>, Vec<u64>) = unknown.partition(|seed| self.seeds.contains(seed));
            if !inside.is_empty() {
                news.push(format!("{harm}: new in the seeds {}", list(inside.iter().take(SHOWN_MAX))));
            }

            let count = outside.len();
            let bound = self.bound(harm, fresh);
            if count > bound {
                let first = list(outside.iter().take(SHOWN_MAX));
                news.push(format!("{harm}: in {count} of {fresh} fresh seeds, where {bound} may show it: {first}"));
            }
        }
        news
    }
}

/// Fails if the run is worse than what is known. With `CARILLON_ACCEPT=1` the run becomes what is known.
pub fn check(suite: &str, seeds: &Range<u64>, found: &Findings) {
    if crate::number("CARILLON_ACCEPT") == Some(1) {
        let lines: Vec<String> = found.iter().map(|(harm, seeds)| format!("{harm}: {}\n", list(seeds))).collect();
        std::fs::write(path_of(suite), format!("seeds: {seeds:?}\n{}", lines.concat())).expect("a file");
    }

    let news = Baseline::of(suite).news(seeds, found);
    assert!(news.is_empty(), "{suite} is worse than before:\n{}", news.join("\n"));
}

#[test]
fn a_finding_passes_only_if_the_baseline_lists_it_or_allows_its_rate() {
    let baseline = Baseline::parse("seeds: 0..100\nlate: 1 2 3 4\n");
    let passes = |harm: &str, seeds: Range<u64>| {
        baseline.news(&(0..200), &[(harm.to_owned(), seeds.collect())].into()).is_empty()
    };

    assert!(passes("late", 1..4) && passes("late", 100..110));
    assert!(!passes("late", 5..6) && !passes("late", 100..111));
    assert!(!passes("lost", 1..2) && !passes("lost", 100..101));
}
