//! Completes a decoded configuration: integrations inherit their defaults from `global`, and relative paths are
//! resolved against the file's folder. This is done in place, so that the configuration shown by the API has the
//! results.

use std::{collections::HashSet, path::Path, sync::Arc};

use super::{
    references::each_route,
    schema::top::{File, Global, Receiver},
};
use crate::{
    go::{
        text::quote,
        yaml::{Fault, decode::Structure as _},
    },
    integrations::Shared,
    net::settings::{http::Http, paths::join},
};

/// Fills in the integrations' unset settings in `file` from `global`, and resolves relative paths against `dir`.
/// Returns errors for missing or contradictory settings. A block that already has an error in `known`, the errors of
/// earlier checks, is not reported again.
pub fn complete(file: &mut File, dir: &Path, known: &[Fault]) -> Vec<Fault> {
    let is_faulty = |path: &str| known.iter().any(|fault| fault.is_within(path));
    let global = file.global.get_or_insert_with(|| Box::new(Global::initial()));
    let mut faults: Vec<Fault> =
        global.integrations.check().into_iter().map(|stop| stop.into_fault("global")).collect();
    if is_faulty("global") {
        return faults;
    }

    let http = global.http_config.get_or_insert_with(|| Arc::new(Http::initial()));
    Arc::make_mut(http).join_paths(dir);
    for (path, fault) in complete_receivers(&mut file.receivers, global, dir) {
        if !is_faulty(&path) {
            faults.push(fault);
        }
    }

    for template in &mut file.templates {
        join(dir, template);
    }
    complete_event_recorder(file, dir);
    faults
}

/// Lets the integrations of `receivers` inherit from `global`. Returns the errors, each with the path of its
/// integration.
pub fn complete_receivers(receivers: &mut [Receiver], global: &mut Global, dir: &Path) -> Vec<(String, Fault)> {
    let shared = Shared { http: global.http_config.get_or_insert_with(|| Arc::new(Http::initial())), dir };

    let mut faults = Vec::new();
    for (index, receiver) in receivers.iter_mut().enumerate() {
        for (entry, mut stop) in receiver.integrations.inherit(&mut global.integrations, &shared) {
            let path = format!("receivers[{index}].{entry}");
            stop.reason = format!("{} (receiver {})", stop.reason, quote(&receiver.name));
            faults.push((path.clone(), stop.into_fault(&path)));
        }
    }
    faults
}

fn complete_event_recorder(file: &mut File, dir: &Path) {
    for output in &mut file.event_recorder.file_outputs {
        join(dir, &mut output.path);
    }
    for http in file.event_recorder.webhook_outputs.iter_mut().filter_map(|output| output.http_config.as_mut()) {
        Arc::make_mut(http).join_paths(dir);
    }
    for tls in file.event_recorder.kafka_outputs.iter_mut().filter_map(|output| output.tls_config.as_mut()) {
        tls.join_paths(dir);
    }
}

pub fn complete_routed_receivers(file: &mut File) {
    let mut used = HashSet::new();
    each_route(file, |_, route| {
        used.insert(route.receiver.clone());
    });

    for receiver in file.receivers.iter_mut().filter(|receiver| used.contains(&receiver.name)) {
        receiver.integrations.complete_if_routed();
    }
}
