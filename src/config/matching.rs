//! Decodes which alerts a single route or inhibition rule is about, as the server does, but without the rest of a
//! configuration. `carillonctl config join` needs that for a team's file.

use super::{InhibitRule, convert, schema::route as schema};
use crate::{
    alert::matcher::{Matchers, ParseMode},
    go::yaml::{
        NodeId, Tree,
        decode::{Context, Decode as _, Decoder, Stop, Structure as _},
    },
};

/// The keys of a route that decide which alerts it takes from its later siblings.
pub const ROUTE_KEYS: [&str; 4] = ["match", "match_re", "matchers", "continue"];

/// Returns the matchers of the route `id`, and whether it has `continue: true`. Its other keys are not looked at.
///
/// # Errors
/// One of [`ROUTE_KEYS`] has an invalid value.
pub fn route(tree: &Tree, id: NodeId, mode: ParseMode) -> Result<(Matchers, bool), Stop> {
    let mut decoder = Decoder::new(tree, Context { option: &mode, ..Context::default() });
    let mut route = schema::Route::initial();
    for (key, value) in decoder.merged_entries(id)? {
        let mut name = String::new();
        if name.decode(&mut decoder, key)? && ROUTE_KEYS.contains(&&*name) {
            route.decode_field(&name, &mut decoder, value)?;
        }
        first_fault(&decoder).map_err(|stop| decoder.at(stop, key))?;
    }

    Ok((convert::matchers(&route.match_equal, &route.match_re.0, &route.matchers)?, route.continue_))
}

/// Returns the inhibition rule `id`.
///
/// # Errors
/// The rule is invalid.
pub fn inhibit_rule(tree: &Tree, id: NodeId, mode: ParseMode) -> Result<InhibitRule, Stop> {
    let mut decoder = Decoder::new(tree, Context { option: &mode, ..Context::default() });
    let mut rule = schema::InhibitRule::initial();
    rule.decode(&mut decoder, id)?;

    first_fault(&decoder)?;
    convert::inhibit_rule(&rule)
}

fn first_fault(decoder: &Decoder<'_>) -> Result<(), Stop> {
    decoder.faults.first().map_or(Ok(()), |fault| Err(Stop { line: fault.line, ..Stop::because(&fault.reason) }))
}
