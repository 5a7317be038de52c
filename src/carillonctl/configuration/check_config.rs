//! `check-config`: reads files as the server does, counts what is in them, and prints errors and warnings.
//!
//! Standard output is the same as amtool's, for scripts. Places of errors and all warnings go to standard error.

use std::{
    io::{self, IsTerminal as _, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    explain::{Note, explain},
    lint::{self, Cluster, unknown_ports},
    template_check,
};
use crate::{
    alert::matcher::ParseMode,
    base::clock::Clock,
    carillonctl::{args::CheckConfigArgs, error::CtlError, terminal},
    config::{
        self, Config, LoadOptions, Loaded,
        places::{Place, places},
    },
    net::otlp,
    template::{TemplateError, Templates},
};

/// # Errors
/// A file is invalid.
pub async fn run(args: &CheckConfigArgs, mode: ParseMode, clock: &Clock, out: &mut dyn Write) -> Result<(), CtlError> {
    let mut files = args.files.clone();
    if files.is_empty() {
        if io::stdin().is_terminal() {
            return Err(CtlError::NothingToCheck);
        }
        files.push(PathBuf::from("/dev/stdin"));
    }
    let mut refused = 0;
    for file in &files {
        let checked = check(file, args, mode, clock).await;
        write!(out, "Checking '{}'{}", file.display(), checked.result)?;
        // Before the notes on standard error.
        out.flush()?;
        checked.notes.iter().for_each(|note| terminal::print_to_stderr(note));
        refused += usize::from(!checked.is_good);
    }
    if refused == 0 { Ok(()) } else { Err(CtlError::Invalid(refused)) }
}

/// The result for one file.
struct Checked {
    result: String,
    notes: Vec<String>,
    is_good: bool,
}

async fn check(file: &Path, args: &CheckConfigArgs, mode: ParseMode, clock: &Clock) -> Checked {
    let name = file.display().to_string();
    let refused = |why: String, notes| Checked { result: format!("  FAILED: {why}\n\n"), notes, is_good: false };
    let text = match config::read(file) {
        Ok(text) => text,
        Err(error) => return refused(error.to_string(), Vec::new()),
    };
    let places = places(&text);
    let dir = file.parent().unwrap_or(Path::new(""));
    let loaded = match config::parse(&text, dir, &LoadOptions { mode }) {
        Ok(loaded) => loaded,
        Err(error) => {
            let mut notes = explain(&error, &places);
            notes.extend(unknown_ports(&places));
            notes.sort_by_key(|note| note.line);
            return refused(error.to_string(), notes.iter().map(|note| note.text(&name)).collect());
        }
    };
    if let Some(Err(error)) = loaded.config.tracing.as_ref().map(otlp::check) {
        return refused(error.to_string(), Vec::new());
    }
    let cluster = Cluster { nodes: args.nodes, peer_timeout: args.peer_timeout };
    let templates = Templates::load(&loaded.config.templates);
    let templates = templates.map(|templates| Arc::new(templates.with_clock(clock.clone())));
    let faults = match &templates {
        Ok(templates) => template_check::faults(&loaded.config, templates, clock, &places).await,
        Err(_) => Vec::new(),
    };
    let mut warnings: Vec<Note> =
        grammar(&loaded).chain(lint::lint(&loaded.config, &places, cluster)).chain(absent(&places, dir)).collect();
    warnings.extend(endings(&loaded.config, &places));
    warnings.extend(unknown_ports(&places));
    warnings.extend(faults);
    let mut notes: Vec<String> = warnings.iter().map(|note| format!("Warning: {}", note.text(&name))).collect();
    // Not a warning: --strict accepts these keys.
    notes.extend(config::refused_by_alertmanager(&loaded.config).map(|text| format!("Note: {name}: {text}")));
    if args.strict && !warnings.is_empty() {
        return refused(CtlError::Warnings(warnings.len()).to_string(), notes);
    }
    let (counts, is_good) = counts(&loaded, templates);
    Checked { result: format!("  SUCCESS\n{counts}\n"), notes, is_good }
}

/// Warnings about matchers that the two grammars read differently.
fn grammar(loaded: &Loaded) -> impl Iterator<Item = Note> {
    loaded.warnings.iter().map(|warning| Note { what: warning.clone(), ..Note::default() })
}

fn absent(places: &[Place], dir: &Path) -> impl Iterator<Item = Note> {
    config::absent_files(places, dir).into_iter().map(|(place, error)| Note {
        line: Some(place.line),
        path: place.path.clone(),
        what: format!("{}: {error}", place.value),
        allowed: "integrations that need this file will fail".to_owned(),
    })
}

fn endings(config: &Config, places: &[Place]) -> impl Iterator<Item = Note> {
    config::ending_services(config).into_iter().map(|(path, advice)| Note {
        line: places.iter().find(|place| place.path == path).map(|place| place.line),
        path,
        what: advice.to_owned(),
        allowed: String::new(),
    })
}

/// The text of what the file contains, and whether its templates can be loaded.
fn counts(loaded: &Loaded, templates: Result<Arc<Templates>, TemplateError>) -> (String, bool) {
    let config = &loaded.config;
    let mut text = format!(
        "Found:\n - global config\n - route\n - {} inhibit rules\n - {} receivers\n - {} templates\n",
        config.inhibit_rules.len(),
        config.receivers.len(),
        config.templates.len()
    );
    if config.templates.is_empty() {
        return (text, true);
    }
    match &templates {
        Ok(_) => text.push_str("  SUCCESS\n"),
        Err(error) => text += &format!("  FAILED: {error}\n"),
    }
    (text, templates.is_ok())
}

#[cfg(test)]
mod tests {
    use std::{fs, time::Duration};

    use super::*;

    async fn checked(files: &[(&str, &str)]) -> (String, Result<(), CtlError>) {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(folder.path().join(name), text).unwrap();
        }
        let configs = files.iter().filter(|(name, _)| name.ends_with(".yml"));
        let files = configs.map(|(name, _)| folder.path().join(name)).collect();
        let args = CheckConfigArgs { strict: false, nodes: 1, peer_timeout: Duration::ZERO, files };
        let mut out = Vec::new();
        let result = run(&args, ParseMode::Fallback, &Clock::system(), &mut out).await;
        let text = String::from_utf8(out).unwrap();
        (text.replace(folder.path().to_str().unwrap(), "."), result)
    }

    const GOOD: &str = "route: {receiver: r}\nreceivers: [{name: r}]\n";

    #[tokio::test]
    async fn a_good_file_is_counted() {
        let (text, result) = checked(&[("am.yml", GOOD)]).await;
        assert_eq!(
            text,
            "Checking './am.yml'  SUCCESS\nFound:\n - global config\n - route\n - 0 inhibit rules\n - 1 receivers\n - 0 templates\n\n"
        );
        assert!(result.is_ok());
    }

    #[tokio::test]
    async fn files_after_an_invalid_one_are_checked_too() {
        let (text, result) = checked(&[("a.yml", "route: {}"), ("b.yml", GOOD)]).await;
        assert!(text.starts_with("Checking './a.yml'  FAILED: root route must specify a default receiver\n\nChecking './b.yml'  SUCCESS\n"), "{text}");
        assert_eq!(result.unwrap_err().to_string(), "failed to validate 1 file(s)");
    }

    #[tokio::test]
    async fn an_invalid_tracing_endpoint_is_an_error() {
        let with_url = format!("{GOOD}tracing: {{endpoint: 'http://collector:4317'}}\n");
        let (text, result) = checked(&[("am.yml", &with_url)]).await;
        let why = "FAILED: tracing endpoint must be host:port, but got \"http://collector:4317\"";
        assert!(text.contains(why) && result.is_err(), "{text}");
    }

    #[tokio::test]
    async fn templates_are_loaded() {
        let with_templates = format!("{GOOD}templates: ['*.tmpl']\n");
        let (text, result) = checked(&[("am.yml", &with_templates), ("a.tmpl", "{{ nonsense . }}")]).await;
        assert!(text.contains(" - 1 templates\n  FAILED: template: a.tmpl:1:"), "{text}");
        assert!(result.is_err());
        let (text, _) = checked(&[("am.yml", &with_templates)]).await;
        assert!(text.ends_with(" - 1 templates\n  SUCCESS\n\n"), "{text}");
    }

    #[tokio::test]
    async fn with_strict_a_warning_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("am.yml");
        fs::write(&path, GOOD.replace("[{name: r}]", "[{name: r}, {name: unused}]")).unwrap();
        let checked = async |strict| {
            let args = CheckConfigArgs { strict, nodes: 1, peer_timeout: Duration::ZERO, files: vec![path.clone()] };
            check(&path, &args, ParseMode::Fallback, &Clock::system()).await
        };
        assert!(checked(false).await.is_good);
        assert_eq!(checked(false).await.notes.len(), 1);
        assert_eq!(checked(true).await.result, "  FAILED: 1 warning(s), and --strict is given\n\n");
    }

    #[tokio::test]
    async fn an_invalid_mail_port_is_reported_beside_errors() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("am.yml");
        fs::write(&path, "route: {}\nglobal: {smtp_smarthost: 'mail:no-number'}\n").unwrap();
        let args = CheckConfigArgs { strict: false, nodes: 1, peer_timeout: Duration::ZERO, files: Vec::new() };
        let notes = check(&path, &args, ParseMode::Fallback, &Clock::system()).await.notes;
        assert!(notes[1].contains("am.yml:2: global.smtp_smarthost: "), "{notes:?}");
    }

    #[tokio::test]
    async fn integrations_with_failing_templates_are_reported() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("am.yml");
        let text = "route: {receiver: r}\nreceivers:\n- name: r\n  slack_configs:\n  - api_url: http://x/\n    channel: c\n    \
                    title: '{{ template \"nowhere\" . }}'\n  webhook_configs: [{url: 'http://x/{{ .CommonLabel.x }}'}]\n";
        fs::write(&path, text).unwrap();
        let args = CheckConfigArgs { strict: false, nodes: 1, peer_timeout: Duration::ZERO, files: vec![path.clone()] };
        let notes = check(&path, &args, ParseMode::Fallback, &Clock::system()).await.notes;
        assert_eq!(notes.len(), 2, "{notes:?}");
        assert!(
            notes
                .iter()
                .any(|note| note.contains("am.yml:5: receivers[0].slack_configs[0]: ") && note.contains("nowhere"))
        );
    }
}
