//! Decides which integrations `diff` treats as pagers, which wake somebody, so that it can point out lost or delayed
//! pages.

use std::collections::BTreeSet;

use crate::{
    carillonctl::{
        configuration::pagers::{is_outranked, looks_like_pager},
        rehearsing::destinations::{Destination, Destinations, Outlet},
    },
    config::Config,
    go::re2::{Anchored, RegexError},
};

/// A regular expression for the names of receivers, as given to `--pager` or `--add-pager`.
#[derive(Clone, Debug)]
pub struct Names {
    pub text: String,
    regex: Anchored,
}

impl Names {
    pub fn parse(text: &str) -> Result<Self, RegexError> {
        Ok(Names { text: text.to_owned(), regex: Anchored::new(text)? })
    }
}

pub struct Pagers<'c> {
    destinations: &'c Destinations<'c>,
    ids: BTreeSet<usize>,
}

impl<'c> Pagers<'c> {
    /// Decides which of `destinations` are pagers, which wake somebody. `chosen` (`--pager`) replaces the default
    /// guess, and `added` (`--add-pager`) extends the choice. A pager in one configuration is a pager in both, whatever
    /// its name.
    pub fn of(destinations: &'c Destinations<'c>, chosen: Option<&Names>, added: &[Names]) -> Self {
        let configs = destinations.configs;
        let is_meant = |side: usize, outlet: &Outlet<'_>| {
            let is_default =
                chosen.is_none() && looks_like_pager(configs[side], outlet.receiver, outlet.integration.kind);
            is_default || chosen.into_iter().chain(added).any(|names| names.regex.is_match(outlet.receiver))
        };

        let mut ids = BTreeSet::new();
        for (id, destination) in destinations.all.iter().enumerate() {
            let is_named = (0..2).any(|side| destination[side].iter().any(|outlet| is_meant(side, outlet)));
            if is_named && !is_mere_copy(configs, destination) {
                ids.insert(id);
            }
        }

        Pagers { destinations, ids }
    }

    /// Returns the ids of the paging destinations of `receiver` in the old (`side` 0) or the new (`side` 1)
    /// configuration.
    pub fn of_receiver(&self, side: usize, receiver: &str) -> BTreeSet<usize> {
        self.destinations.of_receiver(side, receiver).iter().copied().filter(|id| self.ids.contains(id)).collect()
    }

    pub fn has(&self, side: usize, receiver: &str) -> bool {
        self.destinations.of_receiver(side, receiver).iter().any(|id| self.ids.contains(id))
    }

    /// Returns the names of the receivers that have a pager, in either configuration.
    pub fn names(&self) -> BTreeSet<&'c str> {
        let outlets = self.ids.iter().flat_map(|id| self.destinations.all[*id].iter().flatten());
        outlets.map(|outlet| outlet.receiver).collect()
    }

    /// Returns the receivers that would be pagers by default, but that `--pager` leaves out.
    pub fn left_out(&self) -> BTreeSet<&'c str> {
        let mut defaults = Pagers::of(self.destinations, None, &[]);
        defaults.ids.retain(|id| !self.ids.contains(id));
        defaults.names()
    }
}

/// Whether an integration is only a side channel, such as a chat beside a paging service in the same receiver. `diff`
/// never treats a side channel as paging somebody, even if the new configuration removes the paging service.
fn is_mere_copy(configs: [&Config; 2], [old, new]: &Destination<'_>) -> bool {
    let is_copy =
        |side: usize, outlet: &Outlet<'_>| is_outranked(configs[side], outlet.receiver, outlet.integration.kind);

    if old.is_empty() {
        new.iter().all(|outlet| is_copy(0, outlet) || is_copy(1, outlet))
    } else {
        old.iter().all(|outlet| is_copy(0, outlet))
    }
}
