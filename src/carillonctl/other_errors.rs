//! Finds the other errors of a configuration that was rejected.
//!
//! Parsing stops at the first invalid part. To report all errors at once, each receiver and each interval of a route is
//! parsed again in a small configuration of its own.

use std::path::Path;

use super::explain::{Note, explain};
use crate::{
    config::{
        self, LoadOptions,
        places::{Place, places},
    },
    yaml::{self, emit::Doc},
};

/// Receivers that are checked, to limit the time.
const RECEIVERS_MAX: usize = 500;
const TIMES: [&str; 3] = ["group_wait", "group_interval", "repeat_interval"];
/// Names of ports that the email integration accepts.
const PORTS: [&str; 4] = ["smtp", "submission", "submissions", "smtps"];

/// The errors of a rejected file, without those in `known`.
pub fn other_errors(text: &str, dir: &Path, options: &LoadOptions, places: &[Place], known: &[Note]) -> Vec<Note> {
    let mut found: Vec<Note> = Vec::new();
    let mut add = |note: Note| {
        // The same error may have been found at the key or at the block around it.
        let is_same = |other: &&Note| {
            other.what == note.what && (other.path.starts_with(&note.path) || note.path.starts_with(&other.path))
        };
        if !known.iter().chain(&found).any(|other| is_same(&other)) {
            found.push(note);
        }
    };
    let Some(Doc::Map(root)) = yaml::document(text) else { return Vec::new() };
    let part = |name: &str| root.iter().find(|(key, _)| *key == Doc::from(name)).map(|(_, value)| value);
    let receivers = match part("receivers") {
        Some(Doc::List(receivers) | Doc::FlowList(receivers)) => receivers.as_slice(),
        _ => &[],
    };
    for (index, receiver) in receivers.iter().enumerate().take(RECEIVERS_MAX) {
        let name = match receiver {
            Doc::Map(keys) => keys.iter().find(|(key, _)| *key == Doc::from("name")).map(|(_, name)| name.clone()),
            _ => None,
        };
        let route = Doc::Map(vec![("receiver".into(), name.unwrap_or_default())]);
        let alone = Doc::Map(vec![
            ("global".into(), part("global").cloned().unwrap_or_default()),
            ("route".into(), route),
            ("receivers".into(), Doc::List(vec![receiver.clone()])),
        ]);
        let alone = yaml::emit::to_text(&alone);
        let Err(error) = config::parse(&alone, dir, options) else { continue };
        let notes = explain(&error, &self::places(&alone));
        for note in notes.into_iter().filter(|note| note.path.starts_with("receivers[0]")) {
            let path = note.path.replacen("receivers[0]", &format!("receivers[{index}]"), 1);
            add(Note { line: line_of(places, &path), path, ..note });
        }
    }
    for place in places.iter().filter(|place| place.path.starts_with("route") && TIMES.contains(&place.key.as_str())) {
        let time = Doc::Map(vec![("receiver".into(), "r".into()), ((*place.key).into(), (*place.value).into())]);
        let receiver = Doc::Map(vec![("name".into(), "r".into())]);
        let alone = Doc::Map(vec![("route".into(), time), ("receivers".into(), Doc::List(vec![receiver]))]);
        let alone = yaml::emit::to_text(&alone);
        if let Err(error) = config::parse(&alone, dir, options) {
            for note in explain(&error, &self::places(&alone)) {
                add(Note { line: Some(place.line), path: place.path.clone(), ..note });
            }
        }
    }
    unknown_ports(places).for_each(add);
    found.sort_by_key(|note| note.line);
    found
}

/// Mail servers with an invalid port: every mail would fail.
pub fn unknown_ports(places: &[Place]) -> impl Iterator<Item = Note> {
    let port_of = |place: &Place| place.value.rsplit_once(':').map(|(_, port)| port.to_owned());
    let servers = places.iter().filter(|place| ["smarthost", "smtp_smarthost"].contains(&place.key.as_str()));
    servers.filter_map(move |place| {
        let port = port_of(place).filter(|port| port.parse::<u16>().is_err() && !PORTS.contains(&port.as_str()))?;
        Some(Note {
            line: Some(place.line),
            path: place.path.clone(),
            what: format!("{port:?} is no port"),
            allowed: format!("allowed: a number, or {}", PORTS.join(", ")),
        })
    })
}

/// The line of the path, or of the nearest block around it.
pub fn line_of(places: &[Place], path: &str) -> Option<u32> {
    let mut path = path;
    loop {
        if let Some(place) = places.iter().find(|place| place.path == path) {
            return Some(place.line);
        }
        path = path.rsplit_once(['.', '[']).map(|(above, _)| above)?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_error_of_a_rejected_file_is_reported_with_its_place() {
        let text = "route:\n  receiver: a\n  group_wait: 5x\n  repeat_interval: forever\nreceivers:\n- name: a\n- name: b\n  \
                    pagerduty_configs: [{service_key: ''}]\n- name: c\n  slack_configs:\n  - channel: ops\n- name: d\n  \
                    email_configs: [{to: a@b.c, from: a@b.c, smarthost: 'mail:no-number'}]\n";
        let found = places(text);
        let notes = other_errors(text, Path::new("/"), &LoadOptions::default(), &found, &[]);
        let found_at: Vec<(u32, &str)> = notes.iter().map(|note| (note.line.unwrap(), note.path.as_str())).collect();
        assert_eq!(
            found_at,
            [
                (3, "route.group_wait"),
                (4, "route.repeat_interval"),
                (8, "receivers[1].pagerduty_configs[0]"),
                (10, "receivers[2].slack_configs"),
                (13, "receivers[3].email_configs[0].smarthost"),
            ]
        );
        assert_eq!(other_errors(text, Path::new("/"), &LoadOptions::default(), &found, &notes), []);
    }
}
