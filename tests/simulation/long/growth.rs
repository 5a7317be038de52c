//! Judges whether a figure grows between the second and the last quarter. In the first, the tables fill.

use std::collections::BTreeMap;

use super::{Harm, life::QUARTERS};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    Rows,
    Bytes,
    /// Bytes of a file that is full only in the third quarter, so the last is compared with that one.
    LateBytes,
    /// Its bytes come in steps, whenever the journal of 1 MiB is full. So its records are counted too.
    Database,
    Events,
    Traffic,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Figure {
    measure: Measure,
    name: String,
}

impl Measure {
    pub fn of(self, name: &str) -> Figure {
        Figure { measure: self, name: name.to_owned() }
    }

    /// Whether a quarter has the sum of its values. Otherwise it has the largest.
    pub fn is_summed(self) -> bool {
        matches!(self, Measure::Events | Measure::Traffic)
    }

    /// How much may be added by chance. What leaks steadily doubles. Sums vary more than tables do, because a
    /// comparison that happens to meet a change on its way ends in an exchange.
    fn allowance(self, before: u64) -> u64 {
        match self {
            Measure::Rows => before / 10 + 2,
            Measure::Bytes | Measure::LateBytes => before / 10 + 256,
            Measure::Database => 1 << 20,
            Measure::Events => before / 4 + 20,
            Measure::Traffic => before / 4 + 20_000,
        }
    }
}

#[derive(Default)]
pub struct Growth(BTreeMap<Figure, [u64; QUARTERS as usize]>);

impl Growth {
    pub fn note(&mut self, quarter: usize, figure: Figure, value: u64) {
        let is_summed = figure.measure.is_summed();
        let noted = &mut self.0.entry(figure).or_default()[quarter];
        *noted = if is_summed { *noted + value } else { value.max(*noted) };
    }

    pub fn harms(&self) -> Vec<Harm> {
        let mut harms = Vec::new();
        for (figure, [_, second, third, last]) in &self.0 {
            let before = if figure.measure == Measure::LateBytes { third } else { second };
            if *last > before + figure.measure.allowance(*before) {
                harms.push(Harm {
                    kind: format!("growth of {}", figure.name),
                    story: format!("  from {before} to {last}"),
                });
            }
        }
        harms
    }

    pub fn table(&self) -> String {
        let mut table = format!("  {:26}{:12}{:12}{:12}{:12}\n", "quarter", 1, 2, 3, 4);
        for (figure, quarters) in &self.0 {
            table += &format!("  {:26}{}\n", figure.name, quarters.map(|value| format!("{value:12}")).concat());
        }
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn grows(measure: Measure, value_in: impl Fn(u64) -> u64) -> bool {
        let mut growth = Growth::default();
        for round in 0..200 {
            growth.note(round as usize / 50, measure.of("it"), value_in(round));
        }
        !growth.harms().is_empty()
    }

    #[test]
    fn a_table_may_fill_and_swing_but_not_leak() {
        assert!(!grows(Measure::Rows, |round| round.min(60)));
        assert!(!grows(Measure::Rows, |round| 100 + round % 37));
        assert!(!grows(Measure::Bytes, |round| 9000 - round));
        assert!(!grows(Measure::LateBytes, |round| 100 * round.min(120)));

        assert!(grows(Measure::Rows, |round| 2 + round / 25));
        assert!(grows(Measure::Rows, |round| 100 + round % 37 + round / 4));
        assert!(grows(Measure::Bytes, |round| if round < 190 { 0 } else { 1000 }));
        assert!(grows(Measure::LateBytes, |round| 100 * round));
    }

    #[test]
    fn a_burst_of_traffic_is_no_growth_but_a_rising_rate_is() {
        assert!(!grows(Measure::Traffic, |round| if round == 170 { 50_000 } else { 10_000 }));
        assert!(!grows(Measure::Events, |round| round % 3));

        assert!(grows(Measure::Traffic, |round| 10_000 + 50 * round));
        assert!(grows(Measure::Events, |round| u64::from(round > 120 || round % 10 == 0)));
    }
}
