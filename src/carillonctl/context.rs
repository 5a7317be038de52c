//! The context that every command receives: the global flags and the clock.

use super::{args::Globals, error::CtlError, nodes, server::Server, terminal};
use crate::{
    alert::matcher::ParseMode,
    base::clock::Clock,
    config::{self, LoadOptions, server_flags::Features},
};

/// The global flags, the matcher parsing mode and the clock of one run of a command.
pub struct Context {
    pub globals: Globals,
    pub mode: ParseMode,
    pub clock: Clock,
    began: tokio::time::Instant,
}

impl Context {
    pub fn new(globals: Globals) -> Result<Self, CtlError> {
        let mode = Features::parse(&globals.enable_feature)?.parse_mode();
        let clock = Clock::system();
        Ok(Context { globals, mode, began: clock.monotonic(), clock })
    }

    /// Returns a client for `--alertmanager.url`, or for the first ready node if there are several. Warns if the server
    /// has another version, unless `--no-version-check` is set.
    pub async fn server(&self) -> Result<Server, CtlError> {
        let server = match self.globals.urls.as_slice() {
            [] => return Err(CtlError::NoUrl),
            [url] => Server::at(url, &self.globals)?,
            _ => nodes::first_ready(&self.globals).await?,
        };

        if self.globals.version_check {
            server.compare_versions().await;
        }
        Ok(server)
    }

    /// Returns the URLs for a command that asks every node: its `arguments`, or else those of `--alertmanager.url`.
    pub fn node_urls<'a>(&'a self, arguments: &'a [String]) -> Result<&'a [String], CtlError> {
        let urls = if arguments.is_empty() { self.globals.urls.as_slice() } else { arguments };
        if urls.is_empty() {
            return Err(CtlError::NoUrl);
        }
        Ok(urls)
    }

    pub fn load_options(&self) -> LoadOptions {
        LoadOptions {
            mode: self.mode,
            extra_file: self.globals.extra_file.clone(),
            environment: self.globals.expand_env.then_some(config::environment::PROCESS),
        }
    }

    /// Whether the flag with the long name `flag` is on the command line. A value in a settings file does not count.
    pub fn is_given(&self, flag: &str) -> bool {
        self.globals.given.iter().any(|given| given == flag)
    }

    /// Whether the flag with the long name `flag` is on the command line or in a settings file.
    pub fn is_set(&self, flag: &str) -> bool {
        self.is_given(flag) || self.globals.from_settings.iter().any(|set| set == flag)
    }

    /// Returns the remaining time of `--timeout`, or `None` if that flag is not on the command line. The default
    /// timeout limits only requests, not local work.
    pub fn time_left(&self) -> Option<std::time::Duration> {
        if !self.is_given("timeout") {
            return None;
        }

        let elapsed = self.clock.monotonic() - self.began;
        Some(self.globals.timeout.saturating_sub(elapsed))
    }

    /// Prints a hint if the first of `arguments` was taken as an alertname but looks like a command, as in
    /// `alert list`. Queries call this when they have found nothing.
    pub fn hint_at_command(&self, arguments: &[String]) {
        if let (Some(hint), Some(word)) = (&self.globals.command_hint, arguments.first()) {
            terminal::hint(&format!("{word:?} was taken as an alertname; {hint}"));
        }
    }

    pub fn has_url(&self) -> bool {
        !self.globals.urls.is_empty()
    }
}
