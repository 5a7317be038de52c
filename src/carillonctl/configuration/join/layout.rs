//! Puts the teams' routes into their places, and gives each the matchers of its place.

use super::{
    files::Files,
    findings::{At, Findings},
    joined::{Item, Source},
    part::{CONTINUE, File, INCLUDE, MATCHERS, ROUTE},
    places::{Child, Place},
};
use crate::{
    alert::matcher::{MatchOp, ParseMode},
    config::matching::{self, Condition},
    go::yaml::NodeId,
};

/// The matcher of a place that gives a team all alerts.
pub const ALL_ALERTS: &str = "alertname=~\".*\"";

pub struct Layout<'f> {
    pub files: &'f Files,
    /// The routes below the joined root route, in their order.
    pub routes: Vec<Route<'f>>,
}

pub enum Route<'f> {
    Main(NodeId),
    Team(TeamRoute<'f>),
}

/// A team's route in one of its places.
pub struct TeamRoute<'f> {
    /// The index of `file` among the teams' files.
    pub team: usize,
    pub file: &'f File,
    pub node: NodeId,
    pub at: At<'f>,
    /// `None` if no place names the file.
    pub place: Option<&'f Place>,
    /// The route's own matchers, and then those that its place adds.
    pub matchers: Vec<Condition>,
    own_count: usize,
    /// Whether the team's file has `continue: true`.
    pub continues: bool,
}

impl<'f> Layout<'f> {
    pub fn new(files: &'f Files, mode: ParseMode, findings: &mut Findings) -> Self {
        let own = files.teams.iter().enumerate().map(|(team, file)| TeamRoute::read(team, file, mode, findings));
        let own = Vec::from_iter(own);

        let mut routes = Vec::new();
        let mut has_place = vec![false; own.len()];
        let mut others_position = None;
        for child in &files.children {
            match child {
                Child::Route(id) => routes.push(Route::Main(*id)),
                Child::Others(_) => others_position = Some(routes.len()),
                Child::Place(place) => {
                    has_place[place.team] = true;
                    routes.extend(own[place.team].as_ref().map(|route| Route::Team(route.within(place))));
                    require_route(files, place, findings);
                }
            }
        }

        let position = others_position.unwrap_or(routes.len());
        let others = own.into_iter().flatten().filter(|route| !has_place[route.team]);
        routes.splice(position..position, others.map(Route::Team));
        Layout { files, routes }
    }

    pub fn team_routes(&self) -> impl Iterator<Item = &TeamRoute<'f>> {
        self.routes.iter().filter_map(|route| match route {
            Route::Main(_) => None,
            Route::Team(route) => Some(route),
        })
    }

    pub fn at(&self, place: &Place) -> At<'f> {
        at(self.files, place)
    }

    pub fn note_group_keys(&self, findings: &mut Findings) {
        for route in self.team_routes().filter(|route| !route.added().is_empty()) {
            let Some(place) = route.place else { continue };

            let what =
                format!("{} adds {} to the route, and so to its group keys", self.at(place), list(route.added()));
            findings.note(route.at, what, "when a route's matchers change, its firing alerts are notified again");
        }
    }

    pub fn items(&self) -> Vec<Item> {
        let item = |route: &Route<'_>| match route {
            Route::Main(id) => Item::unchanged(Source::Main, *id),
            Route::Team(route) => {
                let (own, added) = route.matchers.split_at(route.own_count);
                let continues = !route.continues && route.place.is_some_and(|place| place.continues);
                Item { continues, ..Item::with_matchers(Source::Team(route.team), route.node, MATCHERS, own, added) }
            }
        };
        self.routes.iter().map(item).collect()
    }
}

impl<'f> TeamRoute<'f> {
    /// Returns the route of `file` without a place, or `None` if it has none that can be read.
    fn read(team: usize, file: &'f File, mode: ParseMode, findings: &mut Findings) -> Option<Self> {
        let entry = file.route()?;
        let at = file.at(ROUTE, entry.key);
        let matchers = findings.accept(at, matching::route(&file.tree, entry.value, mode))?;
        let continues = findings.accept(at, file.flag(entry.value, CONTINUE))?;
        Some(TeamRoute {
            team,
            file,
            node: entry.value,
            at,
            place: None,
            own_count: matchers.len(),
            matchers,
            continues,
        })
    }

    fn within(&self, place: &'f Place) -> Self {
        let mut matchers = self.matchers.clone();
        for matcher in &place.matchers {
            if !matchers.contains(matcher) && !matches_all(matcher) {
                matchers.push(matcher.clone());
            }
        }
        TeamRoute { place: Some(place), matchers, ..*self }
    }

    fn added(&self) -> &[Condition] {
        &self.matchers[self.own_count..]
    }
}

/// Whether `condition` is like [`ALL_ALERTS`]. Adding it would change nothing but the group keys.
fn matches_all(condition: &Condition) -> bool {
    condition.fixed().is_some_and(|matcher| matcher.op() == MatchOp::Regex && matcher.value() == ".*")
}

fn require_route(files: &Files, place: &Place, findings: &mut Findings) {
    let file = &files.teams[place.team];
    if file.route().is_none() {
        let what = format!("{} has no route to put here", file.path.display());
        let advice = "give it one, or remove this place and name the file in the arguments".to_owned();
        findings.refuse(at(files, place), what, advice);
    }
}

fn at<'f>(files: &'f Files, place: &Place) -> At<'f> {
    At { file: &files.main.path, line: place.line, key: INCLUDE }
}

/// Names `conditions` in a message.
pub fn list(conditions: &[Condition]) -> String {
    Vec::from_iter(conditions.iter().map(|condition| &*condition.text)).join(" and ")
}
