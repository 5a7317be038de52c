//! How many duplicates the freezes may cause, and how late the pages may be.

use std::collections::BTreeMap;

use super::figures::Figures;
use crate::scenario::Ms;

/// Duplicates come in clumps, so the figures of fewer lives say little.
const LIVES_MIN: u64 = 64;

struct Budget {
    /// For a hundred lives.
    duplicates: u64,
    median: Ms,
    p95: Ms,
}

/// The budgets for one, two and three frozen nodes. Each is a measured figure with room for chance, which is widest
/// where duplicates are rare. Lower them when the product gets better.
const BUDGETS: [Budget; 3] = [
    Budget { duplicates: 35, median: 1200, p95: 2700 },
    Budget { duplicates: 165, median: 1400, p95: 5000 },
    Budget { duplicates: 610, median: 6500, p95: 25_000 },
];

/// Fails if a row with enough lives is over its budget.
pub fn check(rows: &BTreeMap<usize, Figures>) {
    let mut found = Vec::new();
    for (&frozen, figures) in rows {
        if figures.lives < LIVES_MIN {
            println!("Row {frozen} is not held against its budget, which needs {LIVES_MIN} lives.");
        } else {
            found.extend(overruns(frozen, figures));
        }
    }
    assert!(found.is_empty(), "frozen is over its budgets:\n{}", found.join("\n"));
}

fn overruns(frozen: usize, figures: &Figures) -> Vec<String> {
    let budget = &BUDGETS[frozen - 1];
    let limits = [
        ("duplicates", figures.duplicates, budget.duplicates * figures.lives / 100),
        ("ms of median delay", figures.delay(50), budget.median),
        ("ms of delay at the 95th percentile", figures.delay(95), budget.p95),
    ];

    let over = limits.into_iter().filter(|(_, figure, limit)| figure > limit);
    over.map(|(unit, figure, limit)| format!("{frozen} frozen: {figure} {unit}; the budget is {limit}")).collect()
}

#[test]
fn each_figure_fails_just_above_its_budget() {
    let Budget { duplicates, median, p95 } = BUDGETS[2];
    let failures = |duplicates, median, p95| {
        let delays = [vec![median; 50], vec![p95; 45], vec![Ms::MAX; 5]].concat();
        overruns(3, &Figures { lives: 100, duplicates, delays }).len()
    };

    assert_eq!(failures(duplicates, median, p95), 0);
    assert_eq!(failures(duplicates + 1, median, p95), 1);
    assert_eq!(failures(duplicates, median + 1, p95), 1);
    assert_eq!(failures(duplicates, median, p95 + 1), 1);
}
