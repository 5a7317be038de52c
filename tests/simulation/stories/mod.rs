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
mod different_files;
mod escalation;
mod expected_alerts;
mod karma;
mod large_organisation;
mod long_repeats;
mod orphaned_requests;
mod pages;
mod prometheus_pairs;
mod recurring;
mod rehearsals;
mod reloads;
mod shipped_rules;
mod silence_ends;
mod site;
mod why;
