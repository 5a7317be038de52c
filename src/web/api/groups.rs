//! `GET /alerts/groups`. The response may be long, so it is written alert by alert while it is sent.

use std::{mem, sync::Arc};

use super::{
    Handles,
    alerts::{Muted, has_ended, prefetch_listed, push_alert},
    answer::Answer,
    filter::{AlertFilter, BadParameter},
    json::{push_labels, push_string},
    list::stream,
    query::Query,
};
use crate::{
    alert::{Entry, Fingerprint, FingerprintMap, Lookahead},
    base::clock::Time,
    pipeline::{
        dispatch::{GroupView, Selection},
        inhibit::Inhibitor,
    },
    state::silence::Silences,
};

pub(super) fn get(handles: &Handles, query: &Query<'_>) -> Result<Answer, BadParameter> {
    let filter = AlertFilter::parse(query, handles.mode)?;
    let show_muted = query.flag("muted", true);
    let now = handles.clock.now();

    let wanted = filter.receivers().map(|receivers| receivers.select(&handles.config.load().config.receivers));
    let mut groups = handles.dispatcher.groups(|labels, receiver| {
        let is_wanted = wanted.as_ref().is_none_or(|wanted| wanted.has(&receiver.name));
        if is_wanted { filter.among(labels) } else { Selection::None }
    });
    let receivers = Receivers::of(&groups);
    groups.retain(|group| show_muted || group.muted_by.is_empty());

    let writer = GroupsWriter {
        silences: Arc::clone(&handles.silences),
        inhibitor: handles.dispatcher.inhibitor(),
        filter,
        receivers,
        now,
        groups: Lookahead::new(groups),
        open: None,
        wrote_group: false,
    };
    Ok(stream(writer, GroupsWriter::step))
}

/// Provides the `receivers` field of each alert in the response. An alert may be in several of the response's groups,
/// and then lists the receivers of all of them, sorted.
enum Receivers {
    /// No alert is in several groups, so each alert shows the receiver of its own group.
    OwnGroup,
    ByAlert(FingerprintMap<Vec<Arc<str>>>),
}

impl Receivers {
    fn of(groups: &[GroupView]) -> Self {
        let mut fingerprints: Vec<Fingerprint> =
            groups.iter().flat_map(|group| group.alerts.iter().map(|(fingerprint, _)| *fingerprint)).collect();
        fingerprints.sort_unstable();
        if fingerprints.is_sorted_by(|one, next| one < next) {
            return Receivers::OwnGroup;
        }

        let mut by_alert: FingerprintMap<Vec<Arc<str>>> = FingerprintMap::default();
        for group in groups {
            for (fingerprint, _) in &group.alerts {
                by_alert.entry(*fingerprint).or_default().push(Arc::clone(&group.receiver.name));
            }
        }
        for names in by_alert.values_mut() {
            names.sort_unstable();
        }

        Receivers::ByAlert(by_alert)
    }
}

/// Writes the JSON of the groups incrementally, one alert per step.
struct GroupsWriter {
    silences: Arc<Silences>,
    inhibitor: Arc<Inhibitor>,
    filter: AlertFilter,
    receivers: Receivers,
    now: Time,
    groups: Lookahead<GroupView>,
    open: Option<OpenGroup>,
    wrote_group: bool,
}

/// The aggregation group whose JSON is currently being written, with the alerts that are still to be written.
struct OpenGroup {
    view: GroupView,
    entries: Lookahead<(Fingerprint, Arc<Entry>)>,
    wrote_alert: bool,
}

impl GroupsWriter {
    /// Starts the next group, writes its next alert, or closes it. Returns `false` when all groups have been written.
    fn step(&mut self, out: &mut Vec<u8>) -> bool {
        let Some(mut open) = self.open.take() else {
            let firsts = |few: &[GroupView]| {
                prefetch_listed(&self.silences, few.iter().filter_map(|group| Some(&*group.alerts.first()?.1)))
            };
            let Some(mut view) = self.groups.next(firsts) else { return false };
            let entries = Lookahead::new(mem::take(&mut view.alerts));
            self.open = Some(OpenGroup { view, entries, wrote_alert: false });
            return true;
        };

        // The first alert is skipped here, because it was prefetched together with its group.
        let rest =
            |few: &[(_, Arc<Entry>)]| prefetch_listed(&self.silences, few.iter().skip(1).map(|(_, entry)| &**entry));
        match open.entries.next(rest) {
            Some((_, entry)) => {
                self.alert(out, &mut open, &entry);
                self.open = Some(open);
            }
            None => close(out, &open, self.now),
        }
        true
    }

    fn alert(&mut self, out: &mut Vec<u8>, open: &mut OpenGroup, entry: &Entry) {
        if has_ended(&entry.lock(), self.now) {
            return;
        }
        let muted = Muted::of(entry, &self.silences, &self.inhibitor, self.now);
        if !muted.is_wanted(&self.filter) {
            return;
        }

        let before: &[u8] = match (open.wrote_alert, self.wrote_group) {
            (true, _) => b",",
            (false, true) => b",{\"alerts\":[",
            (false, false) => b"{\"alerts\":[",
        };
        out.extend_from_slice(before);
        open.wrote_alert = true;
        self.wrote_group = true;

        let own = [Arc::clone(&open.view.receiver.name)];
        let names: &[Arc<str>] = match &self.receivers {
            Receivers::OwnGroup => &own,
            Receivers::ByAlert(by_alert) => by_alert.get(&entry.fingerprint()).map_or(&own, Vec::as_slice),
        };
        push_alert(out, entry, &entry.lock(), names.iter().map(|name| &**name), &muted, &open.view.muted_by);
    }
}

/// Finishes a group's JSON object: closes its array of alerts, and writes its labels and receiver. Does nothing if no
/// alert of the group was written. As in Alertmanager, these fields are not escaped for HTML, unlike the alerts.
fn close(out: &mut Vec<u8>, open: &OpenGroup, now: Time) {
    if !open.wrote_alert {
        return;
    }

    out.extend_from_slice(b"],\"labels\":");
    push_labels(out, &open.view.labels, push_string);
    out.extend_from_slice(b",\"receiver\":{\"name\":");
    push_string(out, &open.view.receiver.name);
    out.extend_from_slice(b"},\"routeLabels\":");
    push_labels(out, &open.view.route_labels(now), push_string);
    out.push(b'}');
}
