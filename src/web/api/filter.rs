//! The query parameters that select alerts and receivers (tests/alertmanager/api.md).

use std::sync::Arc;

use http::StatusCode;

use super::{
    answer::{Answer, refused},
    query::Query,
};
use crate::{
    alert::{
        Labels,
        matcher::{Matcher, ParseMode, PatternBudget, parse_matcher, parse_matchers},
    },
    config::Receiver,
    go::re2::Anchored,
    pipeline::dispatch::Selection,
};

/// The query parameters that select alerts: label matchers, receivers and states.
pub(super) struct AlertFilter {
    matchers: Vec<Matcher>,
    receivers: ReceiverFilter,
    pub active: bool,
    pub silenced: bool,
    pub inhibited: bool,
}

impl AlertFilter {
    pub fn parse(query: &Query<'_>, mode: ParseMode) -> Result<Self, BadParameter> {
        Ok(AlertFilter {
            matchers: matchers(query, "filter", mode).map_err(BadParameter)?,
            receivers: ReceiverFilter::parse(query, mode)?,
            active: query.flag("active", true),
            silenced: query.flag("silenced", true),
            inhibited: query.flag("inhibited", true),
        })
    }

    pub fn accepts_labels(&self, labels: &Labels) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
    }

    /// Returns whether the filter has any label matchers.
    pub fn has_matchers(&self) -> bool {
        !self.matchers.is_empty()
    }

    /// Evaluates the filter's matchers once for `common`, the labels that all alerts of a group share. The result says
    /// that all of the group's alerts pass, that none does, or gives a closure that checks the remaining matchers on
    /// each alert.
    pub fn among<'a>(&'a self, common: &Labels) -> Selection<impl Fn(&Labels) -> bool + use<'a>> {
        let mut open = Vec::new();
        for matcher in &self.matchers {
            match common.get(matcher.name()) {
                Some(value) if matcher.matches_value(value) => {}
                Some(_) => return Selection::None,
                None => open.push(matcher),
            }
        }

        if open.is_empty() {
            return Selection::All;
        }
        Selection::By(move |labels: &Labels| open.iter().all(|matcher| matcher.matches(labels)))
    }

    /// Returns the filter for receivers, or `None` if the query does not restrict them.
    pub fn receivers(&self) -> Option<&ReceiverFilter> {
        (!self.receivers.is_empty()).then_some(&self.receivers)
    }
}

/// Selects receivers by name and by labels.
#[derive(Default)]
pub(super) struct ReceiverFilter {
    name: Option<Anchored>,
    matchers: Vec<Matcher>,
}

impl ReceiverFilter {
    /// Parses the query parameters `receiver` and `receiver_matchers`.
    pub fn parse(query: &Query<'_>, mode: ParseMode) -> Result<Self, BadParameter> {
        let name = query.last("receiver").map(Anchored::new).transpose();
        let name = name.map_err(|error| BadParameter(format!("failed to parse receiver param: {error}")))?;
        Ok(ReceiverFilter { name, ..Self::parse_matchers(query, mode)? })
    }

    /// Parses only the query parameter `receiver_matchers`.
    pub fn parse_matchers(query: &Query<'_>, mode: ParseMode) -> Result<Self, BadParameter> {
        let matchers = matchers(query, "receiver_matchers", mode);
        let matchers =
            matchers.map_err(|text| BadParameter(format!("failed to parse receiver_matchers param: {text}")))?;
        Ok(ReceiverFilter { name: None, matchers })
    }

    fn is_empty(&self) -> bool {
        self.name.is_none() && self.matchers.is_empty()
    }

    pub fn accepts_name(&self, name: &str) -> bool {
        self.name.as_ref().is_none_or(|pattern| pattern.is_match(name))
    }

    pub fn accepts_labels(&self, labels: &Labels) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
    }

    /// Returns which of the receivers in `all` pass the filter.
    pub fn select(&self, all: &[Arc<Receiver>]) -> WantedReceivers {
        let names =
            |fits: &dyn Fn(&Receiver) -> bool| all.iter().filter(|r| fits(r)).map(|r| Arc::clone(&r.name)).collect();
        WantedReceivers {
            by_name: names(&|receiver| self.accepts_name(&receiver.name)),
            by_labels: names(&|receiver| self.accepts_labels(&receiver.labels)),
        }
    }
}

/// The names of the receivers that pass a [`ReceiverFilter`]. There are few receivers, so lists are fast enough.
pub(super) struct WantedReceivers {
    by_name: Vec<Arc<str>>,
    by_labels: Vec<Arc<str>>,
}

impl WantedReceivers {
    /// Whether an alert that is routed to `receivers` passes the filter. Some receiver must match the name filter, and
    /// some receiver the label filter. As in Alertmanager, these may be two different receivers.
    pub fn any_of<'a>(&self, receivers: impl Iterator<Item = &'a str> + Clone) -> bool {
        let any = |wanted: &[Arc<str>]| receivers.clone().any(|name| wanted.iter().any(|w| **w == *name));
        any(&self.by_name) && any(&self.by_labels)
    }

    /// Returns whether `receiver` passes the filter both by name and by labels.
    pub fn has(&self, receiver: &str) -> bool {
        self.any_of(std::iter::once(receiver))
    }
}

/// Parses the matchers in all query parameters called `name`. Fails at the first invalid matcher, or if the regular
/// expressions together are too large.
pub(super) fn matchers(query: &Query<'_>, name: &str, mode: ParseMode) -> Result<Vec<Matcher>, String> {
    let mut all = Vec::new();
    for text in query.all(name) {
        // Clients written for API v1 send a list in braces.
        let is_list = text.starts_with('{') && text.ends_with('}');
        let parsed = if is_list { parse_matchers(mode, text) } else { parse_matcher(mode, text).map(|one| vec![one]) };
        all.extend(parsed.map_err(|error| error.to_string())?);
    }

    let mut budget = PatternBudget::default();
    for matcher in &all {
        matcher.count(&mut budget).map_err(|error| error.to_string())?;
    }
    Ok(all)
}

/// An invalid query parameter, with the message for the client.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct BadParameter(pub String);

impl BadParameter {
    /// Returns a 400 response with the message as a JSON string.
    pub fn answer(&self) -> Answer {
        refused(StatusCode::BAD_REQUEST, &self.0)
    }
}
