//! The summary has a true row for each name whose alerts fired in the period.

use std::collections::BTreeSet;

use serde_json::Value;

use super::{Harm, Verdict, lines::text};
use crate::history::{
    alerts::Alert,
    firings::Firing,
    span::{self, Ms, Span},
    truth::{Belongs, TOLERANCE, Truth},
};

/// The firings of one name.
struct Named<'t> {
    truth: &'t Truth<'t>,
    possible: Vec<&'t Firing>,
    /// Those that the answer has to know.
    sure: Vec<&'t Firing>,
}

pub fn check(truth: &Truth<'_>, verdict: &mut Verdict<'_>) {
    let Some(rows) = truth.answer.body["summary"].as_array() else {
        return verdict.wrong(Harm::NoOutcome, "summary");
    };

    for name in BTreeSet::from(Alert::ALL.map(|alert| alert.name)) {
        if Alert::ALL.into_iter().any(|alert| alert.name == name && truth.is_unknowable(alert)) {
            continue;
        }
        let firings = |wanted| {
            Vec::from_iter(truth.firings.iter().filter(|it| it.alert.name == name && truth.has_start(it) >= wanted))
        };
        let sure = if truth.may_lack { Vec::new() } else { firings(Belongs::Yes) };
        let named = Named { truth, possible: firings(Belongs::Maybe), sure };

        let own = Vec::from_iter(rows.iter().filter(|row| row["alertname"] == name));
        let wrong = match own[..] {
            [] => (!named.sure.is_empty()).then_some("no row"),
            [row] => named.wrong_field(row),
            _ => Some("several rows"),
        };
        if let Some(wrong) = wrong {
            verdict.wrong(Harm::WrongSummary, (name, wrong, Value::from_iter(own.into_iter().cloned()).to_string()));
        }
    }
}

/// Whether `said` is one of the `possible` times, and no later than the first `sure` one.
fn is_first(said: Option<Ms>, mut possible: impl Iterator<Item = Ms>, sure: impl Iterator<Item = Ms>) -> bool {
    let first = sure.min();
    said.map_or(first.is_none(), |said| {
        possible.any(|at| (at - said).abs() <= TOLERANCE) && first.is_none_or(|first| said <= first + TOLERANCE)
    })
}

impl Named<'_> {
    fn wrong_field(&self, row: &Value) -> Option<&'static str> {
        let count = row["firings"].as_u64().unwrap_or(0) as usize;
        let began = span::read(&row["firstFiredAt"]);
        let [possible, sure] = [&self.possible, &self.sure].map(|firings| firings.iter().map(|firing| firing.start));

        let fields = [
            ("firings", (self.sure.len().max(1)..=self.possible.len()).contains(&count)),
            ("severity", self.possible.iter().all(|firing| row["severity"] == firing.alert.severity())),
            ("firstFiredAt", began.is_some() && is_first(began, possible, sure)),
            ("notifiedAt", self.has_first_telling(row)),
            ("lastEndedAt", self.has_last_end(row)),
            ("acknowledgedBy", self.has_acknowledgement(row)),
        ];
        fields.into_iter().find(|(_, is_right)| !is_right).map(|(field, _)| field)
    }

    fn has_first_telling(&self, row: &Value) -> bool {
        let [possible, sure] =
            [&self.possible, &self.sure].map(|all| all.iter().flat_map(|it| self.truth.tellings(it)));
        is_first(
            span::read(&row["notifiedAt"]),
            possible.filter(|telling| row["receiver"] == telling.receiver).map(|telling| telling.at),
            sure.filter(|telling| telling.is_sure).map(|telling| telling.at),
        )
    }

    fn has_last_end(&self, row: &Value) -> bool {
        let running = |all: &[&Firing], most| all.iter().filter(|it| self.truth.has_ended(it) <= most).count();
        let counts = running(&self.sure, Belongs::No)..=running(&self.possible, Belongs::Maybe);
        let still_firing = row["stillFiring"].as_u64().unwrap_or(0) as usize;

        let is_last = |said: Ms| {
            self.possible.iter().any(|firing| firing.end.widened(TOLERANCE).has(said))
                && self.sure.iter().all(|firing| firing.end.from <= said + TOLERANCE)
        };
        match span::read(&row["lastEndedAt"]) {
            Some(said) => still_firing == 0 && is_last(said),
            None => self.truth.may_lack || (still_firing > 0 && counts.contains(&still_firing)),
        }
    }

    fn has_acknowledgement(&self, row: &Value) -> bool {
        let authors = |firings: &[&Firing], during: &dyn Fn(&Firing) -> Span| {
            let all = self.truth.course.silences.iter().filter(|silence| silence.is_acknowledgement);
            let covering = all.filter(|silence| {
                firings
                    .iter()
                    .any(|firing| silence.filter.matches(firing.alert) && silence.during.meets(during(firing)))
            });
            Vec::from_iter(covering.map(|silence| silence.author))
        };

        match &row["acknowledgedBy"] {
            Value::Null => {
                let period = self.truth.sure_period();
                authors(&self.sure, &|it| it.held_without_break().within(period).widened(-TOLERANCE)).is_empty()
            }
            said => authors(&self.possible, &|it| Span::new(it.start, it.held.until).widened(TOLERANCE))
                .contains(&text(said)),
        }
    }
}
