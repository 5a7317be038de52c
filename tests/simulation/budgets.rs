//! How many wrong or needless messages the judge may call unavoidable. Without a bound, that word would hide any fault.

use crate::table::Line;

/// The class, its budget for a hundred runs, and what one unlucky run may add. The first number is the measured mean plus
/// three standard errors. Lower it when the product gets better.
const BUDGETS: &[(&str, u64, u64)] = &[
    ("ambiguous", 200, 8),
    ("bad-gateway+slow", 70, 4),
    ("bridge+slow", 70, 4),
    ("denied+slow", 90, 4),
    ("hang", 530, 34),
    ("kill-all", 40, 4),
    ("kill-sender", 220, 10),
    ("lag", 20, 4),
    ("lb+kill", 40, 6),
    ("lb+pause", 100, 10),
    ("lb+split", 1260, 62),
    ("migration", 40, 6),
    ("migration-steady", 10, 4),
    ("mixed", 600, 26),
    ("mixed+lb+skew", 720, 34),
    ("offline", 1000, 20),
    ("one-way", 180, 16),
    ("pause", 20, 4),
    ("quick+slow", 210, 10),
    ("rolling+slow", 160, 10),
    ("silence+split", 2310, 114),
    ("skew", 20, 4),
    ("skew+split", 1620, 54),
    ("slow", 130, 6),
    ("slow+kill", 150, 8),
    ("slow+loss", 40, 4),
    ("slow+pause", 180, 10),
    ("split", 1610, 66),
    ("swallowed+slow", 110, 6),
];
/// For a class that had none when it was measured.
const RARE: (u64, u64) = (10, 3);

/// Says so if the runs of this class are over their budget.
pub fn overrun(class: &str, line: &Line) -> Option<String> {
    let (per_hundred, once) = BUDGETS.iter().find(|(name, ..)| *name == class).map_or(RARE, |&(_, a, b)| (a, b));
    let budget = per_hundred * line.seeds / 100 + once;
    (line.unknown > budget).then(|| {
        format!("{class}: {} unavoidable messages in {} runs; the budget is {budget}", line.unknown, line.seeds)
    })
}

#[test]
fn a_class_with_more_unavoidable_messages_than_before_fails() {
    let line = |unknown| Line { seeds: 100, unknown, ..Line::default() };
    assert!(overrun("steady", &line(13)).is_none() && overrun("steady", &line(14)).is_some());
    assert!(overrun("split", &line(1100)).is_none() && overrun("split", &line(2200)).is_some());
    let classes = || crate::scenario::CLASSES.iter().chain(crate::scenario::NAMED_CLASSES);
    assert!(BUDGETS.iter().all(|(name, ..)| classes().any(|class| class.name == *name)));
}
