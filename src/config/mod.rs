//! Loads a configuration file into a validated model.
//!
//! The result is a [`Config`] in which every default is filled in, every global inherited and every reference resolved,
//! together with the *dump*: the masked text that `/api/v2/status` shows. The YAML dialect, the keys, the defaults and
//! the error texts are Alertmanager's (tests/alertmanager/configuration.md).
//!
//! The steps are: [`yaml`] parses the text into nodes. `schema` and the integrations' settings check each block by
//! itself. `inherit` and `references` work across blocks. `dump` and `convert` produce the dump and the [`model`].
//!
//! No dump contains a secret, and no error the value of a secret key. Files that the configuration names are read
//! where they are used.

mod content;
mod convert;
mod deprecations;
pub mod documents;
mod dump;
pub mod environment;
mod extra;
#[cfg(test)]
pub(crate) mod goldens;
mod inherit;
mod invisible;
#[cfg(test)]
mod manual;
pub mod matching;
pub mod model;
pub mod places;
mod references;
mod rollback;
mod schema;
pub mod secret_files;
pub mod server_flags;
#[cfg(test)]
mod tests;

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use md5::{Digest as _, Md5};

use crate::{
    alert::matcher::ParseMode,
    base::{
        encoding::{self, NotText},
        files,
    },
    go::yaml::{
        FAULTS_MAX, Fault, FaultKind, SyntaxError, Tree,
        decode::{Context, Decode as _, Decoder, Stop, Structure as _},
    },
    net::settings::{HttpConfig, client::http_config, http::Http},
};
use environment::{Environment, Expansion};
use extra::ExtraFile;
use schema::top::File;
use secret_files::{Finder, SecretFiles};

pub use deprecations::ending_services;
pub use model::*;

/// The stack size of the thread that parses a configuration. Routes may nest a few hundred deep, and that must work
/// whatever the caller's stack size.
const STACK_BYTES: usize = 64 << 20;

/// The command-line settings that affect how a configuration is loaded.
#[derive(Clone, Debug, Default)]
pub struct LoadOptions {
    /// The grammar for matchers, which also decides which label names are valid.
    pub mode: ParseMode,
    /// The lookup for `$(NAME)` variables. `None` without `--config.expand-env`, so that nothing is expanded.
    pub environment: Option<Environment>,
    /// The path of a second file with the keys that only Carillon has (`--config.extra-file`).
    pub extra_file: Option<PathBuf>,
}

/// A configuration that was read and checked.
#[derive(Clone, Debug)]
pub struct Loaded {
    pub config: Arc<Config>,
    /// The effective configuration as YAML, with secrets masked. `/api/v2/status` shows it as `config.original`.
    pub original: Arc<str>,
    /// The hash of the text of the configuration file and of `--config.extra-file`. It is exported as the metric
    /// `alertmanager_config_hash`.
    pub hash: u64,
    /// The hash of the main configuration file alone, without `--config.extra-file`. It can be compared with the
    /// `alertmanager_config_hash` of a Prometheus Alertmanager.
    pub main_hash: u64,
    /// A message that names the keys in the main configuration file that only Carillon knows, and that Alertmanager
    /// would refuse. `None` if there are no such keys.
    pub refused_by_alertmanager: Option<String>,
    /// The hash of the configuration's content, secrets included. It is never 0. Comments, spacing, quotes, the order
    /// of keys and values from the environment do not change it.
    pub content_hash: u64,
    /// Warnings to log about settings that were accepted but are probably mistakes.
    pub warnings: Vec<String>,
    /// Messages about parts of the configuration that load but have no effect, so that notifications may be missing.
    /// [`load`] adds each to `warnings` too.
    pub ignored_parts: Vec<String>,
    /// Warnings to log about the secret and certificate files that [`load`] found unusable.
    pub absent_files: Vec<String>,
    /// All secret and certificate files that the configuration names, so that they can be checked again later.
    pub secret_files: Arc<SecretFiles>,
    pub expansion: Arc<Expansion>,
}

/// Why a configuration was refused. After a typing error, the text can quote a secret (see [`Fault`]).
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("{message}")]
    Invalid {
        /// The error text as Alertmanager words it, which usually names only the first error.
        message: String,
        /// All errors that were found, each with its position in the file.
        faults: Vec<Fault>,
    },
    #[error("open {}: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{}: {source}", path.display())]
    NoText { path: PathBuf, source: NotText },
    /// The errors in the `--config.extra-file` at `path`. `message` gives each with its file, line and key.
    #[error("{message}")]
    Extra { path: PathBuf, message: String, faults: Vec<Fault> },
}

impl From<Stop> for ConfigError {
    fn from(stop: Stop) -> Self {
        ConfigError::Invalid { message: stop.reason.clone(), faults: vec![stop.into_fault("")] }
    }
}

impl From<SyntaxError> for ConfigError {
    fn from(error: SyntaxError) -> Self {
        let message = error.to_string();
        let fault = Fault { line: Some(error.line), reason: error.reason, kind: FaultKind::Syntax, ..Fault::default() };
        ConfigError::Invalid { message, faults: vec![fault] }
    }
}

/// Reads and checks the file at `path`. Relative paths in it are resolved against its folder.
///
/// # Errors
/// The file cannot be read, or is refused.
pub fn load(path: &Path, options: &LoadOptions) -> Result<Loaded, ConfigError> {
    let (bytes, text) = read_bytes_and_text(path)?;
    let dir = path.parent().unwrap_or(Path::new(""));
    let may_name_variable: places::Choice = |_, value| value.contains('$');
    let (loaded, places) = parse_with_places(&text, dir, options, may_name_variable);
    let mut loaded = loaded?;

    // Alertmanager hashes the file's bytes, and its alerts are taken over only if the two hashes agree.
    loaded.main_hash = hash(&bytes, &loaded.expansion);
    if options.extra_file.is_none() {
        loaded.hash = loaded.main_hash;
    }

    loaded.secret_files = Arc::new(loaded.secret_files.checked_at_load());
    loaded.absent_files = secret_files::warnings(&loaded.secret_files.unusable());

    let unexpanded = environment::unexpanded(&places, options.environment.is_some());
    loaded.warnings.extend(unexpanded.map(|(place, what)| format!("line {}: {}: {what}", place.line, place.path)));

    let unread = unread_document(path, &text);
    loaded.warnings.extend(unread.clone());
    loaded.ignored_parts.extend(unread);
    Ok(loaded)
}

fn unread_document(path: &Path, text: &str) -> Option<String> {
    documents::first_unread(text).map(|line| format!("{}:{line}: {}", path.display(), documents::UNREAD))
}

/// Reads the text of the configuration file at `path`.
///
/// # Errors
/// The file cannot be read, or is not valid text.
pub fn read(path: &Path) -> Result<String, ConfigError> {
    read_bytes_and_text(path).map(|(_, text)| text)
}

fn read_bytes_and_text(path: &Path) -> Result<(Vec<u8>, String), ConfigError> {
    let bytes = files::read_config(path).map_err(|source| ConfigError::Read { path: path.to_owned(), source })?;
    let text = encoding::text_of(&bytes).map_err(|source| ConfigError::NoText { path: path.to_owned(), source })?;
    Ok((bytes, text))
}

/// Parses and validates the configuration `text`. Relative paths in it are resolved against `dir`.
///
/// # Errors
/// The configuration is invalid.
pub fn parse(text: &str, dir: &Path, options: &LoadOptions) -> Result<Loaded, ConfigError> {
    parse_with_places(text, dir, options, |_, _| false).0
}

/// Parses and validates the configuration `text` like [`parse`], and also lists the YAML keys that the predicate
/// `choice` selects. Each comes with its path, line and value as written. The list is returned even if validation
/// fails, provided that `text` is valid YAML.
pub fn parse_with_places(
    text: &str,
    dir: &Path,
    options: &LoadOptions,
    choice: places::Choice,
) -> (Result<Loaded, ConfigError>, Vec<places::Place>) {
    let mut found = Vec::new();
    let loaded = with_deep_stack(|| {
        let tree = Tree::parse(text)?;
        found = places::of_tree(&tree, choice);
        expand_and_decode(text, tree, dir, options)
    });

    let no_thread = |error| Err(Stop::because(format!("no thread to read the configuration: {error}")).into());
    (loaded.unwrap_or_else(no_thread).map_err(|error| invisible::point_out(error, text)), found)
}

fn expand_and_decode(text: &str, mut tree: Tree, dir: &Path, options: &LoadOptions) -> Result<Loaded, ConfigError> {
    let mut content_hash = content::hash(&tree);

    let mut expansion = Expansion::default();
    if let Some(environment) = options.environment {
        expansion.apply(&mut tree, environment)?;
    }

    let extra = match &options.extra_file {
        Some(path) => Some(ExtraFile::read(path, options.environment, &mut expansion)?),
        None => None,
    };
    if let Some(extra) = &extra {
        content_hash = (content_hash.rotate_left(1) ^ extra.content_hash).max(1);
    }

    let expansion = Arc::new(expansion);
    decode(text, tree, extra.as_ref(), content_hash, dir, options, &expansion)
        .map_err(|error| expansion.hide_from(error, text))
}

/// Runs `work` on a thread with a large stack, so that parsing even the most deeply nested configuration that is
/// allowed cannot overflow it.
///
/// # Errors
/// The thread cannot be started.
fn with_deep_stack<T: Send>(work: impl FnOnce() -> T + Send) -> std::io::Result<T> {
    std::thread::scope(|scope| {
        let worker = std::thread::Builder::new().name("config".to_owned()).stack_size(STACK_BYTES);
        let worker = worker.spawn_scoped(scope, work)?;
        Ok(worker.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Reads a file that holds one `http_config` block and nothing else. Relative paths in it are resolved against its
/// folder.
///
/// # Errors
/// The file cannot be read, or is refused.
pub fn load_http_config(path: &Path) -> Result<HttpConfig, ConfigError> {
    let text = read(path)?;
    let tree = Tree::parse(&text)?;
    let dir = path.parent().unwrap_or(Path::new(""));

    let mut decoder = Decoder::new(&tree, Context { dir, ..Context::default() });
    let mut block = Http::initial();
    if let Some(root) = tree.root()
        && let Err(stop) = block.decode(&mut decoder, root)
    {
        decoder.fail(stop);
    }
    refuse_faults(&mut decoder, Vec::new())?;

    block.join_paths(dir);
    Ok(http_config(&block))
}

/// Returns an `http_config` with all defaults.
#[must_use]
pub fn default_http_config() -> HttpConfig {
    http_config(&Http::initial())
}

/// Fails if a configuration has any errors: those that `decoder` recorded while reading it, or `others` from later
/// checks. The returned error lists both kinds.
fn refuse_faults(decoder: &mut Decoder<'_>, others: Vec<Fault>) -> Result<(), ConfigError> {
    let message = decoder.message().or_else(|| others.first().map(|fault| fault.reason.clone()));
    let Some(message) = message else { return Ok(()) };

    Err(ConfigError::Invalid { message, faults: decoder.faults.drain(..).chain(others).take(FAULTS_MAX).collect() })
}

fn decode(
    text: &str,
    tree: Tree,
    extra: Option<&ExtraFile<'_>>,
    content_hash: u64,
    dir: &Path,
    options: &LoadOptions,
    expansion: &Arc<Expansion>,
) -> Result<Loaded, ConfigError> {
    let context = Context { dir, option: &options.mode };
    let mut decoder = Decoder::new(&tree, context);
    let root = tree.root().filter(|root| !decoder.is_null(*root));
    let root = root.ok_or_else(|| Stop::because("no route provided in config"))?;

    let mut file = File::default();
    let mut others = Vec::new();
    let mut added = Vec::new();
    match file.decode(&mut decoder, root) {
        Ok(_) => {
            if let Some(extra) = extra {
                added = extra.add_to(&mut file, context, expansion)?;
            }
            others.extend(inherit::complete(&mut file, context.dir, &decoder.faults));
            others.extend(references::check(&file, &decoder.faults));
        }
        Err(stop) => decoder.fail(stop),
    }
    refuse_faults(&mut decoder, others)?;

    let refused_by_alertmanager = rollback::refused_by_alertmanager(&file);
    let ignored_parts = extra.map(|extra| extra.ignored_parts(&file, &added)).unwrap_or_default();
    decoder.warnings.extend_from_slice(&ignored_parts);

    let mut secret_files = Finder::of_main_file(&file, expansion);
    if let Some(extra) = extra
        && let Some(global) = &mut file.global
    {
        let faults = inherit::complete_receivers(&mut added, global, dir);
        extra.refuse(faults.into_iter().map(|(_, fault)| fault).collect(), expansion)?;
        secret_files.add_receivers(&added, Some(extra.path));
        decoder.warnings.extend(extra.add_receivers(&mut file, added, options.environment.is_some()));
    }
    inherit::complete_routed_receivers(&mut file);

    let warnings = decoder.warnings.iter().map(|warning| expansion.hide(warning)).collect();
    // Free the YAML tree first, so that the model can reuse its memory.
    drop(tree);

    let config = convert::config(&file)?;
    let main_hash = hash(text, expansion);

    Ok(Loaded {
        config: Arc::new(config),
        original: dump::masked_text(file, expansion).into(),
        hash: extra.map_or(main_hash, |extra| hash([text, &extra.text].concat(), expansion)),
        main_hash,
        refused_by_alertmanager,
        content_hash,
        warnings,
        ignored_parts: ignored_parts.iter().map(|part| expansion.hide(part)).collect(),
        absent_files: Vec::new(),
        secret_files: Arc::new(secret_files.finish()),
        expansion: Arc::clone(expansion),
    })
}

/// Computes the value of `alertmanager_config_hash` from the configuration `text` and the values that environment
/// variables were substituted into. It is the first six bytes of their MD5, little-endian.
fn hash(text: impl AsRef<[u8]>, expansion: &Expansion) -> u64 {
    let add = |digest: Md5, value: &str| digest.chain_update([0]).chain_update(value);
    let digest = expansion.values().fold(Md5::new_with_prefix(text), add).finalize();
    digest.iter().take(6).rev().fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}
