//! Refuses a team's route that gets no matchers from the main file, unless it requires a value of the label `team` that
//! is its alone. Then offers the places that would keep the routing as the files have it.

use std::{
    collections::HashMap,
    fmt::Write as _,
    path::{Component, Path, PathBuf},
};

use super::{
    files::location,
    findings::{At, Findings},
    layout::{ALL_ALERTS, Layout, Route, TeamRoute},
    part::{CONTINUE, ROUTE, RULES},
    places::Child,
};
use crate::{
    alert::matcher::{MatchOp, ParseMode},
    config::matching::{self, Condition},
    go::{text::quote, yaml::copy::quoted},
};

const TEAM: &str = "team";

/// The routes that name each value of the label `team`.
type Claims<'f> = HashMap<String, Vec<Claim<'f>>>;

#[derive(Clone, Copy)]
struct Claim<'f> {
    at: At<'f>,
    /// The route's position below the root route.
    position: usize,
    /// Whether the value is this route's wherever a team's route stands. An earlier route of the main file that takes
    /// only some alerts with the value, such as the critical ones, leaves the rest to the team.
    is_owner: bool,
}

/// A team's route without a place, and the matcher that names its team if it has a valid one.
type Unplaced<'l> = (&'l TeamRoute<'l>, Option<&'l Condition>);

pub fn check(layout: &Layout<'_>, mode: ParseMode, findings: &mut Findings) {
    let claims = claims(layout, mode);
    let main = layout.files.main.path.display();

    let mut unplaced = Vec::new();
    for (position, route) in layout.routes.iter().enumerate() {
        let Route::Team(route) = route else { continue };
        if route.place.is_some_and(|place| !place.matchers.is_empty()) {
            continue;
        }

        let label = own_label(route, position, &claims);
        if let Err(what) = &label {
            let otherwise = match route.place {
                Some(place) => format!(
                    "If the team owns all that the route matches, give its place in {} matchers: {}",
                    layout.at(place),
                    flow_list(&route.matchers)
                ),
                None => format!("Otherwise give the file a place in {main}, as below"),
            };
            let advice = format!("if the team's alerts have a value of {TEAM} of their own, require that. {otherwise}");
            findings.refuse(route.at, what.clone(), advice);
        }
        if route.place.is_none() {
            unplaced.push((route, label.ok()));
        }
    }

    if unplaced.iter().any(|(_, label)| label.is_none()) {
        findings.errors.push(places_for(&unplaced, layout));
    }
}

fn claims<'f>(layout: &Layout<'f>, mode: ParseMode) -> Claims<'f> {
    let main = &layout.files.main;
    let mut claims = Claims::new();
    let mut add = |matchers: &[Condition], claim: Claim<'f>| {
        let naming = matchers.iter().filter_map(Condition::fixed).filter(|matcher| matcher.name() == TEAM);
        for value in naming.filter_map(|matcher| matcher.literals()).flat_map(|values| values.iter()) {
            claims.entry(value.to_owned()).or_default().push(claim);
        }
    };

    for (position, route) in layout.routes.iter().enumerate() {
        match route {
            // A place that continues only gets copies.
            Route::Team(route) if route.place.is_some_and(|place| place.continues) => {}
            Route::Team(route) => add(&route.matchers, Claim { at: route.at, position, is_owner: true }),
            // `check-config` reports a route of the main file that cannot be read.
            Route::Main(id) => {
                let matchers = matching::route(&main.tree, *id, mode).unwrap_or_default();
                let is_owner = matchers.len() == 1 && main.flag(*id, CONTINUE) != Ok(true);
                add(&matchers, Claim { at: main.at(ROUTE, *id), position, is_owner });
            }
        }
    }
    claims
}

/// Returns the matcher by which `route`, at this `position` below the root, names its team, or else why it has none.
fn own_label<'r>(route: &'r TeamRoute<'_>, position: usize, claims: &Claims<'_>) -> Result<&'r Condition, String> {
    let names_team = |condition: &&Condition| {
        condition.matcher.as_ref().is_some_and(|matcher| matcher.name() == TEAM && matcher.op() == MatchOp::Equal)
    };
    let Some(condition) = route.matchers.iter().find(names_team) else {
        return Err(format!("the route does not require {TEAM}=\"VALUE\", so it could take other teams' alerts"));
    };

    let Some(matcher) = condition.fixed() else {
        return Err(format!("{} has a variable, so it could take another team's alerts", condition.text));
    };
    if matcher.value().is_empty() {
        return Err(format!("{matcher} names no team, and takes alerts that have none"));
    }

    let is_rival = |claim: &&Claim<'_>| claim.at.file != route.at.file && (claim.is_owner || claim.position > position);
    match claims.get(matcher.value()).into_iter().flatten().find(is_rival) {
        Some(rival) => Err(format!("the route in {} also matches the team {}", rival.at, quote(matcher.value()))),
        None => Ok(condition),
    }
}

/// Returns the advice to give all `unplaced` routes a place. If only the refused ones got one, they would overtake the
/// others.
fn places_for(unplaced: &[Unplaced<'_>], layout: &Layout<'_>) -> String {
    let main = &layout.files.main.path;
    let others_line = layout.files.children.iter().find_map(|child| match child {
        Child::Others(line) => Some(line),
        Child::Route(_) | Child::Place(_) => None,
    });
    let position = match others_line {
        Some(line) => format!("directly before the include: \"*\" in {}:{line}", main.display()),
        None => format!("at the end of the root route's routes in {}", main.display()),
    };

    let mut text = format!(
        "\nThese places keep the routing as the files have it. Put them {position}.\n\
         If one of them takes the rest, put the one include: \"*\" before it, or it takes later teams' alerts too.\n\
         A place that continues keeps its alerts from the root's receiver, unless a later route names that.\n\
         First check that each team owns what its place matches, because it can take and mute those alerts.\n"
    );
    let dir = location(main).with_file_name("");
    for (route, label) in unplaced {
        let matchers = label.map_or(&*route.matchers, std::slice::from_ref);
        let _ = write!(text, "\n    - include: {}", path_from(&dir, &route.file.path));
        let _ = write!(text, "\n      matchers: {}", flow_list(matchers));

        // With `continue` in its place, a team that gets copies cannot keep the alerts one day.
        if label.is_none() && route.continues {
            text += if route.file.items(RULES).is_empty() {
                "\n      continue: true"
            } else {
                "\n      # If this team only gets copies, add continue: true. Its inhibit_rules mute the originals too."
            };
        }
    }
    text
}

fn flow_list(matchers: &[Condition]) -> String {
    let items = Vec::from_iter(matchers.iter().map(|matcher| quoted(&matcher.text)));
    format!("[{}]", if items.is_empty() { quoted(ALL_ALERTS) } else { items.join(", ") })
}

/// Writes the path of `file` relative to the canonical `dir`, as a value in YAML.
fn path_from(dir: &Path, file: &Path) -> String {
    let file = location(file);
    let shared = dir.components().zip(file.components()).take_while(|(one, other)| one == other).count();
    let upwards = dir.components().skip(shared).map(|_| Component::ParentDir);
    let path = PathBuf::from_iter(upwards.chain(file.components().skip(shared)));

    let text = path.to_string_lossy();
    let is_plain = path.extension().is_some() && text.chars().all(|c| c.is_ascii_alphanumeric() || "./_-".contains(c));
    if is_plain { text.into_owned() } else { quoted(&text) }
}
