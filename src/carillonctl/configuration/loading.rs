//! Loads a configuration outside the server: from files in a checkout, or from a server's status.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::note::{Kind, Note};
use crate::{
    carillonctl::{context::Context, error::CtlError, model::StatusConfig, server::Server, terminal},
    config::{
        self, ConfigError, LoadOptions, Loaded, Route, documents, environment,
        places::{self, Place, line_of, places},
    },
    template::Templates,
};

/// Dummy values for parsing the configuration that a server shows. The server shows an environment variable as
/// `$(NAME)`, which is not valid for every key, so these values are tried in its place, in turn.
const STAND_INS: [&str; 5] = ["http://host/", "host:25", "1", "1s", "null"];

/// Loads the configuration at `path` together with the file of `--config.extra-file`. See [`file()`].
pub fn load(path: &Path, context: &Context) -> Result<Loaded, CtlError> {
    file(path, context.globals.extra_file.as_deref(), context)
}

/// Loads the configuration at `path` together with `extra_file`. Warns of what may differ from the server, such as
/// unexpanded variables and missing template files. Parse errors name the file.
pub fn file(path: &Path, extra_file: Option<&Path>, context: &Context) -> Result<Loaded, CtlError> {
    let text = config::read(path)?;
    let name = path.display().to_string();
    let options = LoadOptions { extra_file: extra_file.map(Path::to_owned), ..context.load_options() };
    let dir = path.parent().unwrap_or(Path::new(""));
    let (parsed, places) = config::parse_with_places(&text, dir, &options, places::ALL);

    for note in unread(&text, &places, context) {
        terminal::warn(&note.text(&name));
    }

    let mut loaded = parsed.map_err(|error| CtlError::Text(format!("{name}: {error}")))?;
    if extra_file.is_some() {
        for warning in &loaded.warnings {
            terminal::warn(warning);
        }
    }
    for note in find_templates(&mut loaded, &places, context) {
        terminal::warn(&note.text(&name));
    }

    Ok(loaded)
}

/// Returns warnings about `$(NAME)` variables that are not expanded, and about YAML documents after the first, which
/// are ignored.
pub fn unread(text: &str, places: &[Place], context: &Context) -> Vec<Note> {
    let variables = environment::unexpanded(places, context.globals.expand_env).map(|(place, what)| Note {
        kind: Some(Kind::Variable),
        line: Some(place.line),
        path: place.path.clone(),
        what: what.to_owned(),
        ..Note::default()
    });

    let second = documents::first_unread(text).map(|line| Note {
        kind: Some(Kind::Ambiguous),
        line: u32::try_from(line).ok(),
        what: documents::UNREAD.to_owned(),
        ..Note::default()
    });

    variables.chain(second).collect()
}

/// Returns the entries of the `templates` list by their paths, such as `templates[0]`.
pub fn template_places(places: &[Place]) -> HashMap<&str, &Place> {
    places.iter().filter(|place| place.path.starts_with("templates[")).map(|place| (&*place.path, place)).collect()
}

/// Redirects the template patterns of `loaded` to the local directories given by `--template.dir`, except relative
/// patterns that already match a file. Returns a note for each pattern that matches no file, or those of another.
pub fn find_templates(loaded: &mut Loaded, places: &[Place], context: &Context) -> Vec<Note> {
    let patterns = template_places(places);
    let mut redirects = Redirects::default();
    let mut notes = Vec::new();
    for (index, pattern) in Arc::make_mut(&mut loaded.config).templates.iter_mut().enumerate() {
        let path = format!("templates[{index}]");
        let place = patterns.get(&*path);
        let is_relative = place.is_some_and(|place| !place.value.starts_with(['/', '$']));
        let local = in_checkout(pattern, is_relative, context);
        let doubt = redirects.doubt(pattern, &local);
        *pattern = local;

        if let Some((what, advice)) = doubt {
            let what = loaded.expansion.hide(&what);
            let line = place.map(|place| place.line).or_else(|| line_of(places, &path));
            notes.push(Note { kind: Some(Kind::AbsentFile), line, path, what, allowed: advice.to_owned() });
        }
    }
    notes
}

/// For each local template file that `--template.dir` has led to, the directory of the first such pattern, and the
/// directory that has replaced it.
#[derive(Default)]
pub struct Redirects(HashMap<PathBuf, (PathBuf, PathBuf)>);

impl Redirects {
    /// Says why the `local` pattern does not find the files that `written` finds on the server, and what to do.
    pub fn doubt(&mut self, written: &Path, local: &Path) -> Option<(String, &'static str)> {
        let files = Templates::files(&[local.to_owned()]);
        if files.is_empty() {
            let advice = "--template.dir says where the files are in this checkout";
            return Some((format!("{} matches no file", local.display()), advice));
        }
        if written == local {
            return None;
        }

        let from = folder(written)?;
        let to = folder(local)?;
        for file in files {
            let (first_from, first_to) = self.0.entry(file).or_insert_with(|| (from.to_owned(), to.to_owned()));
            if first_to.as_path() == to && first_from.as_path() != from {
                let what = format!(
                    "--template.dir takes the same files in {} for {} and for {}",
                    to.display(),
                    first_from.display(),
                    from.display()
                );
                return Some((what, "give each directory its own with --template.dir=FROM=DIR"));
            }
        }
        None
    }
}

/// Returns the template `pattern` as `--template.dir` redirects it, unless it `is_relative` and already matches a file.
pub fn in_checkout(pattern: &Path, is_relative: bool, context: &Context) -> PathBuf {
    let dirs = &context.globals.template_dirs;
    if dirs.is_empty() || (is_relative && has_files(pattern)) {
        return pattern.to_owned();
    }

    let moved = || dirs.iter().filter_map(|dir| moved(pattern, dir));
    moved().find(|moved| has_files(moved)).or_else(|| moved().next()).unwrap_or_else(|| pattern.to_owned())
}

fn has_files(pattern: &Path) -> bool {
    !Templates::files(&[pattern.to_owned()]).is_empty()
}

/// Redirects a template `pattern` to a local directory. `dir` is a value of `--template.dir`, `[FROM=]DIRECTORY`, and
/// the pattern's prefix `FROM` becomes `DIRECTORY`. `FROM` defaults to the pattern's directory, up to the first
/// wildcard. Returns `None` if `pattern` is not below `FROM`.
fn moved(pattern: &Path, dir: &str) -> Option<PathBuf> {
    let folder = folder(pattern)?;
    let (from, to) = dir.split_once('=').map_or((folder, dir), |(from, to)| (Path::new(from), to));
    Some(Path::new(to).join(pattern.strip_prefix(from).ok()?))
}

/// Returns the directory of `pattern`, up to the first wildcard.
fn folder(pattern: &Path) -> Option<&Path> {
    pattern.ancestors().skip(1).find(|above| !has_wildcard(above))
}

pub fn has_wildcard(pattern: &Path) -> bool {
    pattern.to_string_lossy().contains(['*', '?', '['])
}

/// Fetches and parses the configuration that `server` runs. Secrets and the values of environment variables are masked
/// in it.
pub async fn running(server: &Server, context: &Context) -> Result<Loaded, CtlError> {
    of_status(&server.status().await?.value.config, context)
}

/// Parses the configuration in a server's `status`.
pub fn of_status(status: &StatusConfig, context: &Context) -> Result<Loaded, CtlError> {
    fn ungroup(route: &Route, ids: &[String]) -> Arc<Route> {
        let route = Route { routes: route.routes.iter().map(|child| ungroup(child, ids)).collect(), ..route.clone() };
        let is_listed = ids.iter().any(|id| **id == *route.id);
        Arc::new(if is_listed { Route { group_by: Vec::new(), group_by_all: false, ..route } } else { route })
    }

    let options = LoadOptions { extra_file: None, ..context.load_options() };
    let parsed = config::parse(&status.original, Path::new(""), &options);
    let mut loaded =
        parsed.or_else(|_| with_stand_ins(&status.original, &LoadOptions { environment: None, ..options }))?;

    Arc::make_mut(&mut loaded.config).route = ungroup(&loaded.config.route, &status.ungrouped_routes);
    Ok(loaded)
}

/// Parses `text`, the configuration that a server shows. Where a hidden variable `$(NAME)` is not a valid value, tries
/// the dummy values of [`STAND_INS`] instead. This relies on the server writing each key on a line of its own.
fn with_stand_ins(text: &str, options: &LoadOptions) -> Result<Loaded, ConfigError> {
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    let mut hidden = places(text);
    hidden.retain(|place| place.value.contains("$(") && !place.key.is_empty());

    let mut untried = HashMap::new();
    loop {
        let (message, faults) = match config::parse(&lines.join("\n"), Path::new(""), options) {
            Err(ConfigError::Invalid { message, faults }) => (message, faults),
            other => return other.map(|loaded| Loaded { original: text.into(), ..loaded }),
        };

        let is_faulty = |place: &&Place| {
            faults.iter().any(|fault| fault.line == Some(place.line) || place.path.starts_with(&fault.path))
        };
        let mut has_changed = false;
        for place in hidden.iter().filter(is_faulty) {
            if let Some(line) = lines.get_mut((place.line as usize).saturating_sub(1))
                && let Some((key, _)) = line.split_once(": ")
                && let Some(value) = untried.entry(place.line).or_insert_with(|| STAND_INS.iter()).next()
            {
                *line = format!("{key}: {value}");
                has_changed = true;
            }
        }

        if !has_changed {
            return Err(ConfigError::Invalid { message, faults });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::carillonctl::testing::ctl;

    #[test]
    fn templates_with_absolute_paths_are_found_in_a_checkout() {
        let config = "templates: ['/absent/here/*.tmpl']\nroute: {receiver: r}\n\
                      receivers: [{name: r, slack_configs: [{api_url: 'http://x/', text: '{{ template \"ours\" }}'}]}]";
        let files = [("c.yml", config), ("a.tmpl", "{{ define \"ours\" }}found{{ end }}")];

        for (dir, is_found) in [("DIR", true), ("/absent/here=DIR", true), ("/absent=DIR", false)] {
            for command in ["check-config --strict DIR/c.yml", "preview --config.file=DIR/c.yml A"] {
                let (text, passes) = ctl(&format!("{command} --template.dir={dir}"), &files);
                assert_eq!(passes, is_found, "{dir}: {text}");
            }
        }
    }

    #[test]
    fn patterns_of_two_directories_that_are_led_to_the_same_files_get_a_note() {
        for (patterns, is_noted) in [
            ("/absent/db/*.tmpl, /absent/web/*.tmpl", true),
            ("/absent/db/a.tmpl, /absent/web/b.tmpl", false),
            ("/absent/db/*.tmpl, /absent/db/a.tmpl", false),
        ] {
            let config = format!("templates: [{patterns}]\nroute: {{receiver: r}}\nreceivers: [{{name: r}}]");
            let files = [("c.yml", &*config), ("a.tmpl", ""), ("b.tmpl", "")];
            let (text, passes) = ctl("check-config --strict -o json --template.dir=DIR DIR/c.yml", &files);
            assert!(passes && text.contains("--template.dir=FROM=DIR") == is_noted, "{patterns}: {text}");
        }
    }

    #[test]
    fn a_status_with_variables_of_any_type_is_read() {
        let text = "global:\n  smtp_smarthost: $(A)\nroute:\n  receiver: r\nreceivers:\n- name: r\n  telegram_configs:\n  \
                    - api_url: $(B)\n    bot_token: <secret>\n    chat_id: $(C)\n";
        assert_eq!(with_stand_ins(text, &LoadOptions::default()).unwrap().config.receivers[0].integrations.len(), 1);
    }
}
