//! What the people of one run were notified of, compared with the truth. It does not know which program ran.

use std::collections::BTreeMap;

use super::{
    destinations::{AlertId, Delivery, Said},
    incidents::Incidents,
    judge::{Harm, SLACK},
    life::HOUR,
    play::Heard,
    truth::{Case, Span, Truth, Way, without},
};
use crate::scenario::Ms;

/// A first notice of a firing that has been over for longer is no news any more.
const NEWS_FOR: Ms = 6 * HOUR;

/// One group at one destination.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    pub url: String,
    pub key: String,
}

impl Group {
    pub fn of(delivery: &Delivery) -> Self {
        Group { url: delivery.url.clone(), key: delivery.group_key.to_string() }
    }
}

/// A message without news that is too early for a reminder.
pub struct Duplicate {
    pub sent: Ms,
    /// The first alert in it.
    pub alert: AlertId,
}

/// What the messages of a group have said so far.
#[derive(Default)]
struct Known {
    last_sent: Ms,
    alerts: BTreeMap<AlertId, Said>,
}

#[derive(Default)]
pub struct Account {
    /// When the destination first heard, while it was not muted, of this firing or a later one.
    pub learned: BTreeMap<Case, Ms>,
    /// When it first heard of this very firing, muted or not.
    pub told: BTreeMap<Case, Ms>,
    /// When it heard, after that, that the firing is over.
    pub closed: BTreeMap<Case, Ms>,
    /// When it heard "resolved", true or not.
    pub ended: Vec<(Case, Ms)>,
    /// When untrue things were sent.
    pub untrue: BTreeMap<(Harm, Case), Vec<Ms>>,
    pub copies: BTreeMap<Group, Vec<Duplicate>>,
    /// What each destination heard last of each alert.
    pub last: BTreeMap<(String, AlertId), Said>,
    pub incidents: Incidents,
}

impl Account {
    pub fn of(truth: &Truth<'_>, heard: &Heard) -> Self {
        let mut account = Account::default();
        for delivery in &heard.deliveries {
            for said in &delivery.alerts {
                account.add(truth, heard, delivery, *said);
            }
        }

        account.find_copies(truth, &heard.deliveries);
        account
    }

    fn add(&mut self, truth: &Truth<'_>, heard: &Heard, delivery: &Delivery, said: Said) {
        assert!(said.firing < truth.firings(said.alert).len(), "a message names a firing that never was");

        let case = Case { url: delivery.url.clone(), alert: said.alert, firing: said.firing };
        let harm = if truth.ways_of(&case).is_empty() {
            Some(Harm::Misdelivered)
        } else if said.fires {
            self.harm_of_firing(truth, heard, &case, delivery.sent)
        } else {
            harm_of_resolved(truth, said.alert, delivery.sent)
        };

        if let Some(harm) = harm {
            self.untrue.entry((harm, case.clone())).or_default().push(delivery.sent);
        } else if said.fires {
            for firing in 0..=said.firing {
                self.learned.entry(case.with_firing(firing)).or_insert(delivery.at);
            }
        } else if self.told.contains_key(&case) {
            self.closed.entry(case.clone()).or_insert(delivery.at);
        }

        if said.fires {
            self.told.entry(case).or_insert(delivery.at);
        } else {
            self.ended.push((case, delivery.at));
        }
        self.last.insert((delivery.url.clone(), said.alert), said);
    }

    /// What is wrong with saying "firing" at `sent`.
    fn harm_of_firing(&self, truth: &Truth<'_>, heard: &Heard, case: &Case, sent: Ms) -> Option<Harm> {
        let just_before = sent.saturating_sub(SLACK);
        if is_muted_through(truth, heard, case, (just_before, sent + 1)) {
            return Some(Harm::Muted);
        }

        let fires =
            truth.firings(case.alert).iter().any(|firing| firing.from <= sent && just_before < firing.said_over);
        if fires {
            return None;
        }

        // A firing that is over may still be notified once, unless it was muted all along.
        let firing = truth.firing_of(case);
        let is_news = !self.told.contains_key(case) && sent < firing.said_over + NEWS_FOR;
        if !is_news {
            return Some(Harm::FalseFiring);
        }

        is_muted_through(truth, heard, case, (firing.from, firing.to)).then_some(Harm::Muted)
    }

    fn find_copies(&mut self, truth: &Truth<'_>, deliveries: &[Delivery]) {
        let mut groups: BTreeMap<Group, Known> = BTreeMap::new();
        for delivery in deliveries {
            let known = groups.entry(Group::of(delivery)).or_default();
            let reminds = may_remind(truth, delivery, known.last_sent);
            known.last_sent = delivery.sent;

            let mut has_news = false;
            for said in &delivery.alerts {
                let before = known.alerts.insert(said.alert, *said);
                has_news |= before != Some(*said);
            }

            let changes_incident = self.incidents.add(delivery);
            if !changes_incident && !has_news && !reminds {
                let copy = Duplicate { sent: delivery.sent, alert: delivery.alerts[0].alert };
                self.copies.entry(Group::of(delivery)).or_default().push(copy);
            }
        }
    }

    /// The firings that are over at `now`, while a destination that hears of ends has them as firing.
    pub fn open(&self, truth: &Truth<'_>, now: Ms) -> impl Iterator<Item = Case> {
        self.last
            .iter()
            .filter(move |((_, alert), said)| said.fires && truth.is_over(*alert, now))
            .map(|((url, alert), said)| Case { url: url.clone(), alert: *alert, firing: said.firing })
            .filter(move |case| truth.ways_of(case).iter().any(|way| way.send_resolved))
    }
}

/// What is wrong with saying "resolved" at `sent`.
fn harm_of_resolved(truth: &Truth<'_>, alert: AlertId, sent: Ms) -> Option<Harm> {
    let fires = truth.firings(alert).iter().any(|firing| firing.from + SLACK < sent && sent + SLACK < firing.to);
    fires.then_some(Harm::FalseResolved)
}

fn is_muted_through(truth: &Truth<'_>, heard: &Heard, case: &Case, span: Span) -> bool {
    truth.ways_of(case).iter().all(|way| {
        let mutes = truth.mutes(case.alert, way, &heard.silences);
        without(span, &mutes.surely).is_empty()
    })
}

/// A reminder counts from a flush, and the message before it, which was sent at `last`, may have left late.
fn may_remind(truth: &Truth<'_>, delivery: &Delivery, last: Ms) -> bool {
    let is_due = |way: &Way<'_>| delivery.sent + way.route.group_interval + SLACK >= last + way.route.repeat_interval;
    truth.ways_to(delivery.alerts[0].alert, &delivery.url).iter().any(is_due)
}
