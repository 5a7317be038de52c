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
        matcher::{Allowance, Matcher, ParseMode, parse_matcher, parse_matchers},
    },
    config::Receiver,
    go::re2::Anchored,
    pipeline::dispatch::Selection,
};

/// Selects alerts.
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

    /// Whether the filter depends on labels.
    pub fn has_matchers(&self) -> bool {
        !self.matchers.is_empty()
    }

    /// Selects among alerts that have the labels `common`. Matchers for these are evaluated only once.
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

    /// The filter for receivers; `None` if any will do.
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
    /// Reads `receiver` and `receiver_matchers`.
    pub fn parse(query: &Query<'_>, mode: ParseMode) -> Result<Self, BadParameter> {
        let name = query.last("receiver").map(Anchored::new).transpose();
        let name = name.map_err(|error| BadParameter(format!("failed to parse receiver param: {error}")))?;
        Ok(ReceiverFilter { name, ..Self::parse_matchers(query, mode)? })
    }

    /// Reads `receiver_matchers` only.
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

    /// Evaluates the filter for `all` receivers.
    pub fn select(&self, all: &[Arc<Receiver>]) -> WantedReceivers {
        let names =
            |fits: &dyn Fn(&Receiver) -> bool| all.iter().filter(|r| fits(r)).map(|r| Arc::clone(&r.name)).collect();
        WantedReceivers {
            by_name: names(&|receiver| self.accepts_name(&receiver.name)),
            by_labels: names(&|receiver| self.accepts_labels(&receiver.labels)),
        }
    }
}

/// The names of the receivers that fit. They are few, so lists are fast enough.
pub(super) struct WantedReceivers {
    by_name: Vec<Arc<str>>,
    by_labels: Vec<Arc<str>>,
}

impl WantedReceivers {
    /// Whether an alert with these receivers fits. One of them must fit by name and one by labels, but not the same
    /// one, as in Alertmanager.
    pub fn any_of<'a>(&self, receivers: impl Iterator<Item = &'a str> + Clone) -> bool {
        let any = |wanted: &[Arc<str>]| receivers.clone().any(|name| wanted.iter().any(|w| **w == *name));
        any(&self.by_name) && any(&self.by_labels)
    }

    /// Whether this receiver fits by name and by labels.
    pub fn has(&self, receiver: &str) -> bool {
        self.any_of(std::iter::once(receiver))
    }
}

/// The matchers in the parameters called `name`, or the error of the first invalid one.
pub(super) fn matchers(query: &Query<'_>, name: &str, mode: ParseMode) -> Result<Vec<Matcher>, String> {
    let mut all = Vec::new();
    for text in query.all(name) {
        // Clients written for API v1 send a list in braces.
        let is_list = text.starts_with('{') && text.ends_with('}');
        let parsed = if is_list { parse_matchers(mode, text) } else { parse_matcher(mode, text).map(|one| vec![one]) };
        all.extend(parsed.map_err(|error| error.to_string())?);
    }

    let mut allowance = Allowance::default();
    for matcher in &all {
        matcher.count(&mut allowance).map_err(|error| error.to_string())?;
    }
    Ok(all)
}

/// An invalid parameter; the text is the response.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct BadParameter(pub String);

impl BadParameter {
    /// 400 with the bare text.
    pub fn answer(&self) -> Answer {
        refused(StatusCode::BAD_REQUEST, &self.0)
    }
}
