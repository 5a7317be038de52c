//! `config join`: makes one configuration from a main file and a file for each team.
//!
//! The main file says which alerts a team gets. A route with `include` is the *place* of a team's route, and its
//! matchers are added to that route and to the targets of the team's inhibition rules. So no team's file can take or
//! mute an alert outside them. A route that gets no matchers from a place must name its team by the label `team`.
//!
//! | file | job |
//! |---|---|
//! | `files`, `part` | read the files, each by itself, so that its anchors are its own |
//! | `places` | reads the main file's places |
//! | `layout` | puts the teams' routes into them |
//! | `team_label`, `fallback`, `templates` | refuse what matchers cannot confine |
//! | `inhibition` | confines the teams' rules |
//! | `joined`, `write` | make the text, and put it into a file |

mod fallback;
mod files;
mod findings;
mod inhibition;
mod joined;
mod layout;
mod part;
mod places;
mod team_label;
mod templates;
#[cfg(test)]
mod tests;
mod write;

use std::io::Write;

use self::{files::Files, findings::Findings, joined::Joined, layout::Layout};
use crate::carillonctl::{args::JoinArgs, context::Context, error::CtlError, terminal};

/// The number of notes that are printed. One cause, such as a missing `--template.dir`, gives a note for each team.
const NOTES_MAX: usize = 50;

/// Prints or writes the joined configuration, or does neither if a file has an error.
///
/// # Errors
/// A file cannot be read, joined or written. The error has a line for each fault in any file.
pub fn run(args: &JoinArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let Some(main) = &args.main else { return Ok(()) };
    let files = Files::read(main, &args.teams, context.mode)?;

    let mut notes = Vec::new();
    let text = join(&files, context, &mut notes);
    for note in notes.iter().take(NOTES_MAX) {
        terminal::print_to_stderr(&format!("Note: {note}"));
    }
    if notes.len() > NOTES_MAX {
        terminal::print_to_stderr(&format!("Note: {} more are not shown", notes.len() - NOTES_MAX));
    }

    match &args.write {
        Some(path) => write::in_place(path, text?.as_bytes(), &files),
        None => Ok(out.write_all(text?.as_bytes())?),
    }
}

/// Returns the joined configuration, and adds to `notes`, the most important first.
fn join(files: &Files, context: &Context, notes: &mut Vec<String>) -> Result<String, CtlError> {
    let mut findings = Findings::default();
    let layout = Layout::new(files, context.mode, &mut findings);
    // Places that are offered without knowing all routes could change their order.
    findings.result()?;

    templates::check(&files.main, &files.teams, context, &mut findings);
    fallback::check(&layout, context.mode, &mut findings);
    let rules = inhibition::confine(&layout, context.mode, &mut findings);
    layout.note_group_keys(&mut findings);
    // This comes last, so that the errors end with the places that it offers.
    team_label::check(&layout, context.mode, &mut findings);

    notes.append(&mut findings.notes);
    findings.result()?;
    Joined::new(files).text(&layout.items(), &rules)
}
