//! Rules of the manual and the forecasts of the pages as scripted tests, most on one node and on three.

/// Makes two tests of each function, which takes the number of nodes.
macro_rules! on_one_node_and_three {
    ($($story:ident),+ $(,)?) => {
        mod one_node {
            $(#[test] fn $story() { super::$story(1); })+
        }
        mod three_nodes {
            $(#[test] fn $story() { super::$story(3); })+
        }
    };
}

mod acknowledgements;
mod cut_link;
mod different_files;
mod escalation;
mod expected_alerts;
mod fallback;
mod karma;
mod large_organisation;
mod long_repeats;
mod orphaned_requests;
mod outcomes;
mod pages;
mod prometheus_pairs;
mod recurring;
mod rehearsals;
mod reloads;
mod shipped_rules;
mod silence_ends;
pub mod site;
mod storm;
mod timeline;
mod why;

/// Plays `CARILLON_SEEDS` seeds from `CARILLON_SEED` on, and fails with the harms that `play` has returned.
fn check_seeds(default_count: u64, play: impl Fn(u64) -> Vec<String> + Sync) {
    let first = crate::number("CARILLON_SEED");
    let count = crate::number("CARILLON_SEEDS").unwrap_or(if first.is_some() { 1 } else { default_count });
    let seeds = (first.unwrap_or(0)..).take(count as usize).collect();

    let harms = crate::child::on_all_processors(seeds, |seed| {
        // A new thread starts with the same hash keys each time, so that the seed replays.
        let played = std::thread::scope(|scope| scope.spawn(|| play(seed)).join());
        let harms = played.unwrap_or_else(|_| vec!["PANIC".to_owned()]);
        harms.iter().map(|harm| format!("CARILLON_SEED={seed} {harm}\n")).collect::<String>()
    });

    let failed = harms.iter().filter(|text| !text.is_empty()).count();
    assert!(failed == 0, "{failed} of {count} seeds fail:\n{}", harms.concat());
}
