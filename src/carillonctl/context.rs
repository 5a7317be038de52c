//! The global flags and the clock, as each command gets them.

use super::{args::Globals, error::CtlError, server::Server, terminal};
use crate::{
    alert::matcher::ParseMode,
    base::clock::Clock,
    config::{self, LoadOptions, server_flags::Features},
};

/// What every command works with.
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

    pub async fn server(&self) -> Result<Server, CtlError> {
        Server::connect(&self.globals).await
    }

    pub fn load_options(&self) -> LoadOptions {
        LoadOptions {
            mode: self.mode,
            extra_file: self.globals.extra_file.clone(),
            environment: self.globals.expand_env.then_some(config::environment::PROCESS),
        }
    }

    /// Whether the flag is on the command line, and not only in a settings file.
    pub fn is_given(&self, flag: &str) -> bool {
        self.globals.given.iter().any(|given| given == flag)
    }

    /// Whether the flag is on the command line or in a settings file.
    pub fn is_set(&self, flag: &str) -> bool {
        self.is_given(flag) || self.globals.from_settings.iter().any(|set| set == flag)
    }

    /// What is left of a `--timeout` on the command line. The default limits only requests.
    pub fn time_left(&self) -> Option<std::time::Duration> {
        if !self.is_given("timeout") {
            return None;
        }

        let elapsed = self.clock.monotonic() - self.began;
        Some(self.globals.timeout.saturating_sub(elapsed))
    }

    /// For a query that has found nothing: says so if its first argument may have been meant as a command.
    pub fn hint_at_command(&self, arguments: &[String]) {
        if let (Some(hint), Some(word)) = (&self.globals.command_hint, arguments.first()) {
            terminal::hint(&format!("{word:?} was taken as an alertname; {hint}"));
        }
    }

    pub fn has_url(&self) -> bool {
        self.globals.url.as_ref().is_some_and(|url| !url.is_empty())
    }
}
