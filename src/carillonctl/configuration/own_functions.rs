//! Finds the templates that would fail after a rollback to Alertmanager, because they use functions or fields that only
//! Carillon has.

use std::path::PathBuf;

use super::{loading::template_places, note::Note};
use crate::{
    base::{encoding, files},
    config::{Loaded, places::Place},
    template::{self, Templates},
};

/// Returns notes for the template files and configuration values that use what only Carillon has. `places` lists the
/// keys of the main configuration file.
pub fn notes(loaded: &Loaded, places: &[Place]) -> Vec<Note> {
    let patterns = template_places(places);
    let mut notes = Vec::new();
    for (index, pattern) in loaded.config.templates.iter().enumerate() {
        // The patterns of `--config.extra-file` are not in `places`, and Alertmanager never reads them.
        let path = format!("templates[{index}]");
        if let Some(place) = patterns.get(&*path) {
            notes.extend(of_files(pattern.clone(), place));
        }
    }
    for note in &mut notes {
        note.what = loaded.expansion.hide(&note.what);
    }

    for place in places {
        // In a custom `payload`, keys are templates too.
        for source in [&place.key, &place.value] {
            notes.extend(note(place, source, "cannot render this template"));
            notes.extend(note_on_new_alerts(place, source, "this template"));
        }
    }
    notes
}

fn of_files(pattern: PathBuf, place: &Place) -> Vec<Note> {
    let mut notes = Vec::new();
    for file in Templates::files(&[pattern]) {
        // Loading the templates reports a file that cannot be read.
        let bytes = files::read_config(&file).unwrap_or_default();
        let source = encoding::any_text(&bytes);

        let outcome = format!("will not load {}", file.display());
        notes.extend(note(place, &source, &outcome));
        notes.extend(note_on_new_alerts(place, &source, &format!("a template of {}", file.display())));
    }
    notes
}

fn note(place: &Place, source: &str, outcome: &str) -> Option<Note> {
    if !source.contains("{{") {
        return None;
    }

    let names = template::own_functions(source);
    let functions = match names.as_slice() {
        [] => return None,
        [name] => format!("function {name}"),
        names => format!("functions {}", names.join(", ")),
    };

    let what = format!("Alertmanager {outcome}: it does not know the {functions}");
    Some(Note { line: Some(place.line), path: place.path.clone(), what, ..Note::default() })
}

/// Returns a note if the template `source` uses `.Alerts.New`. Unlike an unknown function, this field fails in
/// Alertmanager only when the template is rendered, not when it is loaded.
fn note_on_new_alerts(place: &Place, source: &str, subject: &str) -> Option<Note> {
    if !source.contains("{{") || !template::uses_new_alerts(source) {
        return None;
    }

    let what = format!("Alertmanager cannot render {subject}: it does not know .Alerts.New");
    Some(Note { line: Some(place.line), path: place.path.clone(), what, ..Note::default() })
}
