//! `check-config`: loads files as the server does, counts what is in them, and prints errors and warnings.
//!
//! Standard output is the same as amtool's, for scripts. The locations of errors, and all warnings, go to standard
//! error.

use std::{
    cell::LazyCell,
    io::{self, IsTerminal as _, Write},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use clap::ValueEnum as _;

use super::{
    explain::explain,
    lint::{self, Cluster, unknown_ports},
    loading,
    note::{Kind, Note},
    origins, own_functions, payload_quotes, template_check, unusable,
};
use crate::{
    carillonctl::{
        args::{Output, duration, existing_file},
        context::Context,
        error::CtlError,
        terminal,
    },
    config::{
        self, Config, Loaded,
        places::{self, Place, lines_by_path},
    },
    template::Templates,
};

#[derive(Debug, clap::Args)]
pub struct CheckConfigArgs {
    /// Treat warnings as errors.
    #[arg(long)]
    pub strict: bool,
    /// Leave out the warnings of this kind, or with KIND:KEY only those at or below that key. May be repeated.
    #[arg(long, value_name = "KIND", value_delimiter = ',', value_parser = ignored)]
    pub ignore: Vec<(Kind, String)>,
    /// Number of nodes in the cluster that will use these files, for warnings.
    #[arg(long = "cluster.nodes", value_name = "NUMBER", default_value_t = 1)]
    pub nodes: u32,
    /// The --cluster.peer-timeout of that cluster, for warnings.
    #[arg(long = "cluster.peer-timeout", value_name = "DURATION", default_value = "15s", value_parser = duration)]
    pub peer_timeout: Duration,
    /// The files; standard input if there is none.
    #[arg(value_name = "FILE", value_parser = existing_file)]
    pub files: Vec<PathBuf>,
}

fn ignored(text: &str) -> Result<(Kind, String), String> {
    let (kind, key) = text.split_once(':').unwrap_or((text, ""));
    let known = || Kind::value_variants().iter().map(|kind| kind.name()).collect::<Vec<_>>().join(", ");
    let kind = Kind::from_str(kind, false).map_err(|_| format!("--ignore: {kind:?} is none of {}", known()))?;
    Ok((kind, key.to_owned()))
}

/// Checks each file, or standard input if none is given, and prints the results.
///
/// # Errors
/// A file is invalid, or has warnings and `--strict` is given.
pub async fn run(args: &CheckConfigArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let mut files = args.files.clone();
    if files.is_empty() {
        if io::stdin().is_terminal() {
            return Err(CtlError::NothingToCheck);
        }
        files.push(PathBuf::from("/dev/stdin"));
    }

    let as_json = context.globals.output == Output::Json;
    let mut all = Vec::new();
    for file in &files {
        let checked = check(file, args, context).await;
        if !as_json {
            write!(out, "Checking '{}'{}", checked.file, checked.result)?;
            // The result must appear before the notes on standard error.
            out.flush()?;
            for line in checked.lines() {
                terminal::print_to_stderr(&line);
            }
        }
        all.push(checked);
    }
    if as_json {
        writeln!(out, "{}", serde_json::json!(all))?;
    }

    match all.iter().filter(|checked| !checked.valid).count() {
        0 => Ok(()),
        refused => Err(CtlError::Invalid(refused)),
    }
}

/// The result of checking one file, as `-o json` prints it.
#[derive(Default, serde::Serialize)]
struct Checked {
    file: String,
    valid: bool,
    /// The text that amtool would print after "Checking 'FILE'".
    #[serde(skip)]
    result: String,
    /// Why the file is invalid. `None` if it is valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    failure: Option<String>,
    errors: Vec<Note>,
    warnings: Vec<Note>,
    /// Remarks about the file that, unlike warnings, do not fail the check even with `--strict`.
    notes: Vec<Note>,
}

impl Checked {
    fn refused(self, why: String) -> Self {
        Checked { valid: false, result: format!("  FAILED: {why}\n\n"), failure: Some(why), ..self }
    }

    fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.errors.iter().map(|error| error.text(&self.file)).collect();

        for (level, notes) in [("Warning", &self.warnings), ("Note", &self.notes)] {
            for mut note in notes.iter().cloned() {
                if let Some(kind) = note.kind {
                    note.what += &format!(" [{}]", kind.name());
                }
                lines.push(format!("{level}: {}", note.text(&self.file)));
            }
        }

        lines
    }
}

async fn check(file: &Path, args: &CheckConfigArgs, context: &Context) -> Checked {
    let checked = Checked { file: file.display().to_string(), ..Checked::default() };
    let text = match config::read(file) {
        Ok(text) => text,
        Err(error) => return checked.refused(error.to_string()),
    };

    let mut checked = check_text(file, &text, checked, args, context).await;
    let notes = checked.errors.iter_mut().chain(&mut checked.warnings).chain(&mut checked.notes);
    origins::name_parts(&text, notes, context.mode);
    checked
}

async fn check_text(file: &Path, text: &str, checked: Checked, args: &CheckConfigArgs, context: &Context) -> Checked {
    let options = &context.load_options();
    let clock = &context.clock;
    let dir = file.parent().unwrap_or(Path::new(""));
    let (parsed, places) = config::parse_with_places(text, dir, options, places::ALL);
    let ports = || unknown_ports(&places).filter(|note| options.environment.is_none() || !note.what.contains("$("));
    let unread = loading::unread(text, &places, context);

    let mut loaded = match parsed {
        Ok(loaded) => loaded,
        Err(error) => {
            let mut errors = explain(&error, &places);
            errors.extend(ports());
            errors.sort_by_key(|note| note.line);
            return Checked { errors, warnings: unread, ..checked }.refused(error.to_string());
        }
    };

    let unmatched = loading::find_templates(&mut loaded, &places, context);
    let templates = Templates::load(&loaded.config.templates);
    let templates = templates.map(|templates| Arc::new(templates.with_clock(clock.clone())));

    let unusable = templates.iter().flat_map(|templates| unusable::settings(&loaded, templates, clock, &places));
    let (errors, of_variables): (Vec<Note>, Vec<Note>) = unusable.partition(|note| note.kind.is_none());
    if let Some(why) = errors.first().map(|first| first.what.clone()) {
        return Checked { errors, warnings: unread, ..checked }.refused(why);
    }

    let cluster = Cluster { nodes: args.nodes, peer_timeout: args.peer_timeout };
    let mut found: Vec<Note> = loader_warnings(&loaded).collect();
    found.extend(lint::lint(&loaded.config, &places, cluster, clock.now()));
    found.extend(unusable_secret_files(&loaded, &places, dir));
    found.extend(retired_services(&loaded.config, &places));
    found.extend(ports());
    found.extend(unread);
    found.extend(unmatched);
    found.extend(of_variables);
    found.extend(template_check::misread_files(&loaded.config, &places));
    found.extend(template_check::redefinitions(&loaded.config, &places));
    if let Ok(templates) = &templates {
        found.extend(template_check::failing_templates(&loaded.config, templates, clock, &places).await);
        found.extend(payload_quotes::notes(&loaded.config, templates, clock, &places));
    }

    found.retain(|note| !is_ignored(note, args));
    let (notes, warnings) = notes_and_warnings(found, &loaded, &places);

    let count = warnings.len();
    let failure = templates.as_ref().err().map(ToString::to_string);
    let result = format!("  SUCCESS\n{}\n", counts(&loaded, failure.as_deref()));
    let errors = if failure.is_some() { template_check::unloadable_files(&loaded, &places) } else { Vec::new() };
    let checked = Checked { valid: failure.is_none(), result, failure, errors, warnings, notes, ..checked };
    if args.strict && count > 0 { checked.refused(CtlError::Warnings(count).to_string()) } else { checked }
}

/// Splits `found`, the remarks about a configuration file, into notes and warnings. Only warnings fail `--strict`. Also
/// hides the values of environment variables, and adds notes on what would break a rollback to Alertmanager.
fn notes_and_warnings(mut found: Vec<Note>, loaded: &Loaded, places: &[Place]) -> (Vec<Note>, Vec<Note>) {
    for note in &mut found {
        note.what = loaded.expansion.hide(&note.what);
        note.allowed = loaded.expansion.hide(&note.allowed);
    }

    let (mut notes, warnings): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|note| note.kind.is_some_and(Kind::is_only_note));
    if let Some(what) = &loaded.refused_by_alertmanager {
        notes.push(Note { what: what.clone(), ..Note::default() });
    }
    notes.extend(own_functions::notes(loaded, places));

    (notes, warnings)
}

fn is_ignored(note: &Note, args: &CheckConfigArgs) -> bool {
    args.ignore.iter().any(|(kind, key)| note.kind == Some(*kind) && is_within(&note.path, key))
}

fn is_within(path: &str, key: &str) -> bool {
    key.is_empty() || path.strip_prefix(key).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

/// Returns the warnings from loading the file: about matchers that the classic and the UTF-8 parser read differently,
/// and about `--config.extra-file`.
fn loader_warnings(loaded: &Loaded) -> impl Iterator<Item = Note> {
    loaded.warnings.iter().map(|warning| Note { kind: Some(Kind::Ambiguous), what: warning.clone(), ..Note::default() })
}

fn unusable_secret_files(loaded: &Loaded, places: &[Place], dir: &Path) -> Vec<Note> {
    let note = |unusable: &config::secret_files::Unusable<'_>| {
        let allowed = "integrations that need this file will fail".to_owned();
        let note = Note { kind: Some(Kind::AbsentFile), allowed, ..Note::default() };
        if unusable.file.extra_file.is_some() {
            return Note { what: unusable.to_string(), ..note };
        }

        let path = unusable.file.key.clone();
        Note { line: places::line_of(places, &path), path, what: unusable.what(), ..note }
    };

    loaded.secret_files.unusable_from(dir).iter().take(config::secret_files::LISTED_MAX).map(note).collect()
}

fn retired_services(config: &Config, places: &[Place]) -> impl Iterator<Item = Note> {
    let lines = LazyCell::new(|| lines_by_path(places));
    config::ending_services(config).into_iter().map(move |(path, advice)| Note {
        kind: Some(Kind::RetiredService),
        line: lines.get(&*path).copied(),
        path,
        what: advice.to_owned(),
        allowed: String::new(),
    })
}

/// Returns amtool's "Found:" summary of the file. `failure` is the error from loading its templates, if any.
fn counts(loaded: &Loaded, failure: Option<&str>) -> String {
    let config = &loaded.config;
    let mut text = format!(
        "Found:\n - global config\n - route\n - {} inhibit rules\n - {} receivers\n - {} templates\n",
        config.inhibit_rules.len(),
        config.receivers.len(),
        config.templates.len()
    );

    if !config.templates.is_empty() {
        text += &failure.map_or_else(|| "  SUCCESS\n".to_owned(), |error| format!("  FAILED: {error}\n"));
    }
    text
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::carillonctl::testing::context;

    async fn checked(files: &[(&str, &str)]) -> (String, Result<(), CtlError>) {
        let folder = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(folder.path().join(name), text).unwrap();
        }

        let configs = files.iter().filter(|(name, _)| name.ends_with(".yml"));
        let files = configs.map(|(name, _)| folder.path().join(name)).collect();
        let args = CheckConfigArgs { strict: false, ignore: Vec::new(), nodes: 1, peer_timeout: Duration::ZERO, files };

        let mut out = Vec::new();
        let result = run(&args, &context(), &mut out).await;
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
            let args = CheckConfigArgs {
                strict,
                ignore: Vec::new(),
                nodes: 1,
                peer_timeout: Duration::ZERO,
                files: vec![path.clone()],
            };
            check(&path, &args, &context()).await
        };

        assert!(checked(false).await.valid);
        assert_eq!(checked(false).await.lines().len(), 1);
        assert_eq!(checked(true).await.result, "  FAILED: 1 warning(s), and --strict is given\n\n");
    }

    #[tokio::test]
    async fn an_invalid_mail_port_is_reported_beside_errors() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("am.yml");
        fs::write(&path, "route: {}\nglobal: {smtp_smarthost: 'mail:no-number'}\n").unwrap();

        let args = CheckConfigArgs {
            strict: false,
            ignore: Vec::new(),
            nodes: 1,
            peer_timeout: Duration::ZERO,
            files: Vec::new(),
        };

        let notes = check(&path, &args, &context()).await.lines();
        assert!(notes[1].contains("am.yml:2: global.smtp_smarthost: "), "{notes:?}");
    }

    #[tokio::test]
    async fn integrations_with_failing_templates_are_reported() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("am.yml");
        let text = "route: {receiver: r}\nreceivers:\n- name: r\n  slack_configs:\n  - api_url: http://x/\n    channel: c\n    \
                    title: '{{ template \"nowhere\" . }}'\n  webhook_configs: [{url: 'http://x/{{ .CommonLabel.x }}'}]\n";
        fs::write(&path, text).unwrap();

        let args = CheckConfigArgs {
            strict: false,
            ignore: Vec::new(),
            nodes: 1,
            peer_timeout: Duration::ZERO,
            files: vec![path.clone()],
        };

        let notes = check(&path, &args, &context()).await.lines();
        assert_eq!(notes.len(), 2, "{notes:?}");
        assert!(
            notes
                .iter()
                .any(|note| note.contains("am.yml:5: receivers[0].slack_configs[0]: ") && note.contains("nowhere"))
        );
    }

    #[tokio::test]
    async fn strict_accepts_absent_secrets_and_what_is_ignored() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("am.yml");
        fs::write(
            &path,
            GOOD.replace("{name: r}", "{name: r, webhook_configs: [{url_file: /absent}]}, {name: a}, {name: b}"),
        )
        .unwrap();

        let checked = async |keys: &[&str]| {
            let ignore = keys.iter().map(|key| (Kind::UnusedReceiver, (*key).to_owned())).collect();
            let args =
                CheckConfigArgs { strict: true, ignore, nodes: 1, peer_timeout: Duration::ZERO, files: Vec::new() };
            serde_json::json!(check(&path, &args, &context()).await)
        };

        let all = checked(&[""]).await;
        let one = checked(&["receivers[1]"]).await;
        assert_eq!((&all["valid"], &all["notes"][0]["kind"]), (&true.into(), &"absent-file".into()));
        assert_eq!((&one["valid"], &one["warnings"][0]["path"]), (&false.into(), &"receivers[2].name".into()));
    }
}
