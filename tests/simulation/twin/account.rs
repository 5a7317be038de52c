//! What the people of one run were told, held against the truth. It does not know which program ran.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    destinations::{AlertId, Delivery, Said},
    incidents::Incidents,
    judge::{Harm, SLACK},
    life::HOUR,
    play::Heard,
    truth::{Truth, without},
};
use crate::scenario::Ms;

/// A first notice of a firing that has been over for longer is no news any more.
const NEWS_FOR: Ms = 6 * HOUR;

/// A destination, an alert, and the number of its firing.
pub type Case = (String, AlertId, usize);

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
    /// For each destination and group: the messages without news that are too early for a reminder.
    pub copies: BTreeMap<(String, String), Vec<(Ms, AlertId)>>,
    /// What each destination heard last of each alert.
    pub last: BTreeMap<(String, AlertId), Said>,
    pub incidents: Incidents,
}

impl Account {
    pub fn of(truth: &Truth<'_>, heard: &Heard) -> Self {
        let mut account = Account::default();
        for delivery in &heard.deliveries {
            delivery.alerts.iter().for_each(|said| account.add(truth, heard, delivery, *said));
        }
        account.find_copies(truth, &heard.deliveries);
        account
    }

    fn add(&mut self, truth: &Truth<'_>, heard: &Heard, delivery: &Delivery, said: Said) {
        let (url, sent, firings) = (&delivery.url, delivery.sent, truth.firings(said.alert));
        let case = |firing: usize| (url.clone(), said.alert, firing);
        let ways = truth.ways_to(said.alert, url);
        let fires_within = |from: Ms, to: Ms| firings.iter().any(|firing| firing.from <= to && from < firing.said_over);
        let is_muted_through = |span: (Ms, Ms)| {
            ways.iter().all(|way| without(span, &truth.mutes(said.alert, way, &heard.silences).surely).is_empty())
        };
        let firing = firings[said.firing];
        let is_first = !self.told.contains_key(&case(said.firing));
        let harm = if ways.is_empty() {
            Some(Harm::Misdelivered)
        } else if !said.fires {
            let has_fired_on = |firing: &super::senders::Firing| firing.from + SLACK < sent && sent + SLACK < firing.to;
            firings.iter().any(has_fired_on).then_some(Harm::FalseResolved)
        } else if is_muted_through((sent.saturating_sub(SLACK), sent + 1)) {
            Some(Harm::Muted)
        } else if fires_within(sent.saturating_sub(SLACK), sent) {
            None
        } else if is_first && sent < firing.said_over + NEWS_FOR {
            is_muted_through((firing.from, firing.to)).then_some(Harm::Muted)
        } else {
            Some(Harm::FalseFiring)
        };
        if let Some(harm) = harm {
            self.untrue.entry((harm, case(said.firing))).or_default().push(sent);
        }
        if said.fires {
            self.told.entry(case(said.firing)).or_insert(delivery.at);
            if harm.is_none() {
                (0..=said.firing).for_each(|firing| _ = self.learned.entry(case(firing)).or_insert(delivery.at));
            }
        } else if harm.is_none() && !is_first {
            self.closed.entry(case(said.firing)).or_insert(delivery.at);
        }
        self.ended.extend((!said.fires).then(|| (case(said.firing), delivery.at)));
        self.last.insert((url.clone(), said.alert), said);
    }

    fn find_copies(&mut self, truth: &Truth<'_>, deliveries: &[Delivery]) {
        /// When the group's last message was sent, and what it has said of each alert.
        type Known = (Ms, BTreeMap<AlertId, Said>);
        let mut groups: BTreeMap<(String, String), Known> = BTreeMap::new();
        for delivery in deliveries {
            let group = (delivery.url.clone(), delivery.group_key.to_string());
            let (last, known) = groups.entry(group.clone()).or_default();
            let news: BTreeSet<bool> =
                delivery.alerts.iter().map(|said| known.insert(said.alert, *said) != Some(*said)).collect();
            let ways = truth.ways_to(delivery.alerts[0].alert, &delivery.url);
            // A reminder counts from a flush, and the message before it may have left late.
            let reminds = ways
                .iter()
                .any(|way| delivery.sent + way.route.group_interval + SLACK >= *last + way.route.repeat_interval);
            if !self.incidents.add(delivery) && !news.contains(&true) && !reminds {
                self.copies.entry(group).or_default().push((delivery.sent, delivery.alerts[0].alert));
            }
            *last = delivery.sent;
        }
    }

    /// The firings that are over at `now`, while a destination that hears of ends has them as firing.
    pub fn open(&self, truth: &Truth<'_>, now: Ms) -> impl Iterator<Item = Case> {
        let is_open = move |((url, alert), said): &(&(String, AlertId), &Said)| {
            let is_over = truth.firings(*alert).iter().all(|firing| firing.said_over < now);
            said.fires && is_over && truth.ways_to(*alert, url).iter().any(|way| way.send_resolved)
        };
        self.last.iter().filter(is_open).map(|((url, alert), said)| (url.clone(), *alert, said.firing))
    }
}
