//! The checks that span several parts of the configuration file: the root route must be valid, and the names of
//! receivers and time intervals must be defined and unique.

use std::collections::HashSet;

use super::schema::{route::Route, top::File};
use crate::go::{
    text::quote,
    yaml::{FAULTS_MAX, Fault, FaultKind},
};

struct Report<'a> {
    known: &'a [Fault],
    found: Vec<Fault>,
}

impl Report<'_> {
    fn is_faulty(&self, path: &str) -> bool {
        self.known.iter().any(|fault| fault.is_within(path))
    }

    fn add(&mut self, path: &str, reason: impl Into<String>) {
        self.add_as(FaultKind::Other, path, reason);
    }

    fn add_as(&mut self, kind: FaultKind, path: &str, reason: impl Into<String>) {
        if self.found.len() < FAULTS_MAX && !self.is_faulty(path) {
            self.found.push(Fault { path: path.to_owned(), reason: reason.into(), kind, ..Fault::default() });
        }
    }
}

/// Checks the root route, and that the names of receivers and time intervals are defined and unique. Returns the
/// errors, except those that are mere consequences of `known`, the errors found earlier.
pub fn check(file: &File, known: &[Fault]) -> Vec<Fault> {
    let mut report = Report { known, found: Vec::new() };
    // With a whole section misspelt or unreadable, every name in it would be reported as undefined.
    if known.iter().all(|fault| fault.path.contains(['.', '['])) {
        check_root(file.route.as_deref(), &mut report);
        check_receivers(file, &mut report);
        check_intervals(file, &mut report);
    }
    report.found
}

fn check_root(route: Option<&Route>, report: &mut Report<'_>) {
    let Some(root) = route else { return report.add("route", "no routes provided") };

    let no_matchers = "root route must not have any matchers";
    for (path, is_valid, reason) in [
        ("route", !root.receiver.is_empty(), "root route must specify a default receiver"),
        ("route.match", root.match_equal.is_empty(), no_matchers),
        ("route.match_re", root.match_re.0.is_empty(), no_matchers),
        ("route.matchers", root.matchers.0.is_empty(), no_matchers),
        (
            "route.mute_time_intervals",
            root.mute_time_intervals.is_empty(),
            "root route must not have any mute time intervals",
        ),
        (
            "route.active_time_intervals",
            root.active_time_intervals.is_empty(),
            "root route must not have any active time intervals",
        ),
        ("route.continue", !root.continue_, "cannot have continue in root route"),
    ] {
        if !is_valid {
            report.add(path, reason);
        }
    }
}

fn check_receivers(file: &File, report: &mut Report<'_>) {
    let mut names = HashSet::new();
    for (index, receiver) in file.receivers.iter().enumerate() {
        let name = receiver.name.as_str();
        let path = format!("receivers[{index}]");
        if name.is_empty() && report.is_faulty(&path) {
            // The receiver's name could not be read, so any route might refer to it.
            return;
        }
        if !names.insert(name) {
            report.add(&format!("{path}.name"), format!("notification config name {} is not unique", quote(name)));
        }
    }

    each_route(file, |path, route| {
        let name = route.receiver.as_str();
        if !name.is_empty() && !names.contains(name) {
            report.add_as(
                FaultKind::UndefinedReceiver,
                &format!("{path}.receiver"),
                format!("undefined receiver {} used in route", quote(name)),
            );
        }
    });
}

fn check_intervals(file: &File, report: &mut Report<'_>) {
    let mut names = HashSet::new();
    let old = file.mute_time_intervals.iter().map(|one| ("mute_time_intervals", "mute time interval", &one.name));
    let new = file.time_intervals.iter().map(|one| ("time_intervals", "time interval", &one.name));
    for (index, (key, kind, name)) in old.enumerate().chain(new.enumerate()) {
        if !names.insert(name) {
            report.add(&format!("{key}[{index}].name"), format!("{kind} {} is not unique", quote(name)));
        }
    }

    each_route(file, |path, route| {
        for (key, used) in [
            ("mute_time_intervals", &route.mute_time_intervals),
            ("active_time_intervals", &route.active_time_intervals),
        ] {
            for (index, name) in used.iter().enumerate().filter(|(_, name)| !names.contains(name)) {
                report.add_as(
                    FaultKind::UndefinedInterval,
                    &format!("{path}.{key}[{index}]"),
                    format!("undefined time interval {} used in route", quote(name)),
                );
            }
        }
    });
}

/// Visits every route with its path, parents before children.
pub fn each_route(file: &File, mut visit: impl FnMut(&str, &Route)) {
    let mut waiting: Vec<_> = file.route.iter().map(|root| ("route".to_owned(), root)).collect();
    while let Some((path, route)) = waiting.pop() {
        visit(&path, route);

        for (index, child) in route.routes.iter().enumerate().rev() {
            if let Some(child) = child {
                waiting.push((format!("{path}.routes[{index}]"), child));
            }
        }
    }
}
