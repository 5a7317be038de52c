//! Judges a cluster at rest: the digests agree, and so the nodes find nothing to exchange.

use std::collections::BTreeMap;

use carillon::{app::Node, cluster::Scope, state::outbox::Kind};

use super::{
    Harm,
    census::{Series, inside},
    life::Round,
    site::Site,
};
use crate::process::wall;

const DIGESTS: [(&str, Kind, Scope); 4] = [
    ("silences", Kind::Silence, Scope::Core),
    ("alerts", Kind::Alert, Scope::Core),
    ("the log, as compared,", Kind::Log, Scope::Core),
    ("the log, as exchanged,", Kind::Log, Scope::Kept),
];
/// So many rounds are printed for each harm.
const SHOWN_MAX: usize = 20;

#[derive(Default)]
pub struct Rests {
    /// The exchanges before the present rest.
    exchanges: Option<u64>,
    /// The rounds that show each harm.
    found: BTreeMap<String, Vec<Round>>,
}

impl Rests {
    /// From now until [`Rests::end`] nothing happens that calls for an exchange.
    pub fn begin(&mut self, site: &Site<'_>) {
        self.exchanges = Some(exchanges(site));
    }

    pub fn end(&mut self, site: &Site<'_>, round: Round) {
        if self.exchanges.take().is_some_and(|before| exchanges(site) > before) {
            self.found.entry("state is exchanged at rest".to_owned()).or_default().push(round);
        }

        for (name, kind, scope) in DIGESTS {
            let digest = |node: &Node| node.opened.state.replica().digest(kind, scope, wall(site.now));
            let digests: Vec<_> = site.stations.iter().map(|station| inside(station, digest)).collect();

            if digests.iter().any(|digest| *digest != digests[0]) {
                self.found.entry(format!("the digests of {name} differ at rest")).or_default().push(round);
            }
        }
    }

    pub fn harms(&self) -> impl Iterator<Item = Harm> {
        self.found.iter().map(|(kind, rounds)| Harm {
            kind: kind.clone(),
            story: format!("  in {} rounds, first in {:?}", rounds.len(), &rounds[..rounds.len().min(SHOWN_MAX)]),
        })
    }
}

fn exchanges(site: &Site<'_>) -> u64 {
    site.stations.iter().map(|station| inside(station, Series::of).value("cluster_exchanges_total")).sum()
}
