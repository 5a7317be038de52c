//! Declares the subcommands and flags: amtool's, and additional ones. Their doc comments are the help texts.
//! `check-config` and the commands in `rehearsing` and `past` declare their own flags.
//!
//! `command_line` does the parsing. It also gives each boolean flag a counterpart `--no-…`, and lets the flag take a
//! value, so that a settings file can set it.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand, ValueEnum};

use crate::go::text::parse_flag_duration;

#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "Options of all commands")]
#[allow(clippy::struct_excessive_bools, reason = "flags")]
pub struct Globals {
    /// Form of dates, as a Go layout.
    #[arg(long = "date.format", value_name = "LAYOUT", default_value = "2006-01-02 15:04:05 MST", global = true)]
    pub date_format: String,
    /// Print the requests to the server on standard error.
    #[arg(short, long, global = true)]
    pub verbose: bool,
    /// The server, http://host:port with a path prefix if there is one. Repeat it for each node of a cluster: alert add
    /// posts to all, and other commands use the first that is ready.
    #[arg(id = "alertmanager.url", long = "alertmanager.url", value_name = "URL", global = true)]
    pub urls: Vec<String>,
    /// Form of the output.
    #[arg(short, long, value_name = "FORM", default_value = "simple", global = true)]
    pub output: Output,
    /// Limit of the time for the whole command.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration, global = true)]
    pub timeout: Duration,
    /// How to connect: a file in the form of http_config.
    #[arg(long = "http.config.file", value_name = "FILE", value_parser = existing_file, global = true)]
    pub http_config_file: Option<PathBuf>,
    /// Warn on standard error if the server has another version than this program.
    #[arg(long = "version-check", global = true)]
    pub version_check: bool,
    /// Features, separated by commas, as the server takes them; classic-mode and utf8-strict-mode matter here.
    #[arg(long = "enable-feature", value_name = "LIST", default_value = "", global = true)]
    pub enable_feature: String,
    /// Replace $(NAME) in the values of configurations by that environment variable, as the server can.
    #[arg(long = "config.expand-env", global = true)]
    pub expand_env: bool,
    /// The second file of a configuration, as the server takes it.
    #[arg(long = "config.extra-file", value_name = "FILE", global = true)]
    pub extra_file: Option<PathBuf>,
    /// Where the template files of a configuration are in this checkout. FROM is the server's directory that it
    /// replaces, by default that of each pattern. May be repeated.
    #[arg(long = "template.dir", value_name = "[FROM=]DIR", global = true)]
    pub template_dirs: Vec<String>,
    /// The long names of the flags on the command line.
    #[arg(skip)]
    pub given: Vec<String>,
    /// The long names of the flags that a settings file has set.
    #[arg(skip)]
    pub from_settings: Vec<String>,
    /// The width of the terminal, if a person reads the output.
    #[arg(skip)]
    pub columns: Option<usize>,
    /// Whether a command that succeeds may print hints. Only a person wants them: cron would mail them.
    #[arg(skip)]
    pub shows_hints: bool,
    /// For a first argument that is taken as an alertname, but looks like a command: `alert list`.
    #[arg(skip)]
    pub command_hint: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Output {
    Simple,
    Extended,
    Json,
}

#[derive(Debug, Subcommand)]
pub enum AlertCommand {
    /// Show alerts (what `alert` alone does).
    ///
    /// Each argument is a matcher: name=value, name!=value, name=~regex, name!~regex; all must match. If the first
    /// argument is no matcher it is the alertname.
    ///
    /// On a terminal the list shows the severity and the identifying labels, the worst alerts first. A pipe, or
    /// `-o simple`, gets amtool's table.
    Query(AlertQueryArgs),
    /// Post an alert.
    ///
    /// Each argument is a label: name=value. If the first argument is no label it is the alertname.
    Add(AlertAddArgs),
}

#[derive(Debug, Args)]
#[allow(clippy::struct_excessive_bools, reason = "flags")]
pub struct AlertQueryArgs {
    /// Show inhibited alerts.
    #[arg(short, long)]
    pub inhibited: bool,
    /// Show silenced alerts.
    #[arg(short, long)]
    pub silenced: bool,
    /// Show active alerts; without any of these flags only they are shown.
    #[arg(short, long)]
    pub active: bool,
    /// Show unprocessed alerts.
    #[arg(short, long)]
    pub unprocessed: bool,
    /// Show alerts of receivers whose names match.
    #[arg(short, long, value_name = "REGEX", default_value = "")]
    pub receiver: String,
    /// name=value, name!=value, name=~regex or name!~regex; the first may be an alertname instead.
    #[arg(value_name = "MATCHER")]
    pub matchers: Vec<String>,
}

#[derive(Debug, Args)]
pub struct AlertAddArgs {
    /// Link to what made the alert.
    #[arg(long = "generator-url", value_name = "URL", default_value = "")]
    pub generator_url: String,
    /// When it started, in the form 2006-01-02T15:04:05-07:00.
    #[arg(long, value_name = "TIME", default_value = "")]
    pub start: String,
    /// When it ends, in the same form.
    #[arg(long, value_name = "TIME", default_value = "")]
    pub end: String,
    /// An annotation: name=value. May be repeated.
    #[arg(long, value_name = "ANNOTATION")]
    pub annotation: Vec<String>,
    /// name=value; the first may be an alertname instead.
    #[arg(value_name = "LABEL")]
    pub labels: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub enum SilenceCommand {
    /// Silence the alerts that match all matchers.
    ///
    /// Each argument is a matcher: name=value, name!=value, name=~regex, name!~regex. If the first argument is no
    /// matcher it is the alertname.
    ///
    /// On a terminal it also says how many alerts the silence matches, and points out probable slips.
    Add(SilenceAddArgs),
    /// End silences now.
    Expire(SilenceExpireArgs),
    /// Add the silences of a JSON file, such as `silence query -o json` prints.
    Import(SilenceImportArgs),
    /// Show silences (what `silence` alone does).
    ///
    /// Each argument is a matcher that the silence must have, with the same operator and value. If the first argument
    /// is no matcher it is the alertname.
    Query(SilenceQueryArgs),
    /// Change silences: end, start, comment.
    Update(SilenceUpdateArgs),
}

#[derive(Debug, Args)]
pub struct SilenceAddArgs {
    /// Show the alerts that match, and create nothing.
    #[arg(long = "dry-run")]
    pub dry_run: bool,
    /// Author of the silence; by default the current user.
    #[arg(short, long, value_name = "NAME")]
    pub author: Option<String>,
    /// A comment is required; best set in a file.
    #[arg(long = "require-comment", hide = true)]
    pub require_comment: bool,
    /// How long it lasts, such as 90m, 1h30m or 2d.
    #[arg(short, long, value_name = "DURATION", default_value = "1h")]
    pub duration: String,
    /// When it starts, in the form 2006-01-02T15:04:05-07:00; by default now.
    #[arg(long, value_name = "TIME", default_value = "")]
    pub start: String,
    /// When it ends, in the same form; overrides --duration.
    #[arg(long, value_name = "TIME", default_value = "")]
    pub end: String,
    /// Reason for the silence.
    #[arg(short, long, value_name = "TEXT", default_value = "")]
    pub comment: String,
    /// An annotation: name=value. May be repeated.
    #[arg(long, value_name = "ANNOTATION")]
    pub annotation: Vec<String>,
    /// name=value, name!=value, name=~regex or name!~regex; the first may be an alertname instead.
    #[arg(value_name = "MATCHER")]
    pub matchers: Vec<String>,
}

#[derive(Debug, Args)]
pub struct SilenceExpireArgs {
    /// Ids of silences.
    #[arg(value_name = "ID")]
    pub ids: Vec<String>,
}

#[derive(Debug, Args)]
pub struct SilenceImportArgs {
    /// Always add new silences, whatever ids the file has.
    #[arg(short, long)]
    pub force: bool,
    /// How many are posted at a time.
    #[arg(short, long = "worker", value_name = "NUMBER", default_value = "8", value_parser = count)]
    pub workers: usize,
    /// The file; standard input if there is none.
    #[arg(value_name = "FILE", value_parser = existing_file)]
    pub file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct SilenceQueryArgs {
    /// Show silences that have ended, instead of the others.
    #[arg(long)]
    pub expired: bool,
    /// Show ids alone.
    #[arg(short, long)]
    pub quiet: bool,
    /// Show silences of this creator.
    #[arg(long = "created-by", value_name = "NAME", default_value = "")]
    pub created_by: String,
    /// Show the silence of this id.
    #[arg(long, value_name = "ID", default_value = "")]
    pub id: String,
    /// Show silences that end (with --expired: ended) within this time.
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub within: Option<Duration>,
    /// name=value, name!=value, name=~regex or name!~regex; the first may be an alertname instead.
    #[arg(value_name = "MATCHER")]
    pub matchers: Vec<String>,
}

#[derive(Debug, Args)]
pub struct SilenceUpdateArgs {
    /// Show ids alone.
    #[arg(short, long)]
    pub quiet: bool,
    /// How long it lasts from its start, such as 90m, 1h30m or 2d.
    #[arg(short, long, value_name = "DURATION", default_value = "")]
    pub duration: String,
    /// When it starts, in the form 2006-01-02T15:04:05-07:00.
    #[arg(long, value_name = "TIME", default_value = "")]
    pub start: String,
    /// When it ends, in the same form; overrides --duration.
    #[arg(long, value_name = "TIME", default_value = "")]
    pub end: String,
    /// Reason for the silence.
    #[arg(short, long, value_name = "TEXT", default_value = "")]
    pub comment: String,
    /// Ids of silences.
    #[arg(value_name = "ID")]
    pub ids: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show state and peers of one node's cluster (what `cluster` alone does).
    Show,
    /// Ask the nodes of a cluster about each other, and show problems and what to do about them.
    Doctor(DoctorArgs),
    /// Check that a cluster notifies exactly once while you kill or restart its nodes.
    ///
    /// The drill posts numbered test alerts to all nodes as Prometheus does, ends them, and is their webhook. It kills
    /// nothing, and works on Alertmanager too. It refuses to start unless its alerts reach only the receiver "drill",
    /// and then prints the route and the receiver to add.
    ///
    /// The exit status is 0 if nothing was lost, late or false, 1 if something was, and 2 if the drill could not judge.
    /// Here --timeout limits the requests of each second to one node, by default to 10s.
    Drill(DrillArgs),
}

#[derive(Debug, Args)]
pub struct DrillArgs {
    /// Where the drill's webhook listens, such as :9099. The receiver "drill" must lead there.
    #[arg(long, value_name = "ADDRESS", required = true)]
    pub listen: String,
    /// How long new alerts are posted, from 5s to 12h. The drill then waits for their last notifications.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    pub duration: Duration,
    /// How much longer than the route's timers a notification may take, for a takeover by another node.
    // The default lets Alertmanager pass too, whose third node waits for 30 s before it sends.
    #[arg(long = "max-delay", value_name = "DURATION", default_value = "45s", value_parser = duration)]
    pub max_delay: Duration,
    /// Fail for duplicates too. A node that is killed during its request causes one.
    #[arg(long = "fail-on", value_name = "FAULT")]
    pub fail_on: Option<DrillFailOn>,
    /// The URL of each node; by default those of --alertmanager.url. dns+http://NAME:9093 stands for all addresses of a
    /// name, such as a headless Service, and follows them as they change.
    #[arg(value_name = "URL")]
    pub urls: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum DrillFailOn {
    Duplicate,
}

#[derive(Debug, Args)]
pub struct DoctorArgs {
    /// Have each node send a test notification to this receiver, and resolve it. These are real notifications.
    #[arg(long, value_name = "NAME")]
    pub receiver: Option<String>,
    /// URLs of the nodes, if possible of all; by default those of --alertmanager.url.
    #[arg(value_name = "URL")]
    pub urls: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show the server's configuration (what `config` alone does): simple is the configuration, extended adds
    /// version and start, json is the whole answer.
    Show,
    /// The routing tree.
    Routes(RoutesArgs),
    /// Print one configuration from a main file and a file for each team.
    ///
    /// A team's file may have one route, receivers, inhibit_rules, time_intervals and templates. Its route must require
    /// team="VALUE", or get its matchers from a route of MAIN that names the file with include. It can take and mute
    /// only those alerts. Variables and relative paths stay as written. Check the result with check-config.
    #[allow(clippy::doc_markdown, reason = "a help text")]
    Join(JoinArgs),
}

#[derive(Debug, Args)]
pub struct JoinArgs {
    /// Write to this file instead of printing, if all checks pass. The file keeps its mode and owner.
    #[arg(long, value_name = "FILE")]
    pub write: Option<PathBuf>,
    /// The file with the root route, and with all that belongs to no team.
    #[arg(value_name = "MAIN", required = true, value_parser = existing_file)]
    pub main: Option<PathBuf>,
    /// The teams' files. Those that no include names go to include: "*", or else last, in this order.
    #[arg(value_name = "TEAM", value_parser = existing_file)]
    pub teams: Vec<PathBuf>,
}

#[derive(Debug, Args)]
pub struct RoutesArgs {
    /// A configuration file, instead of the server's configuration.
    #[arg(long = "config.file", value_name = "FILE", value_parser = existing_file, global = true)]
    pub config_file: Option<PathBuf>,
    #[command(subcommand)]
    pub command: RoutesCommand,
}

#[derive(Debug, Subcommand)]
pub enum RoutesCommand {
    /// Draw the tree (what `routes` alone does).
    Show,
    /// Show which receivers get an alert with these labels.
    Test(RoutesTestArgs),
}

#[derive(Debug, Args)]
pub struct RoutesTestArgs {
    /// Draw the routes that match.
    #[arg(long)]
    pub tree: bool,
    /// Fail unless exactly these receivers are found, joined by commas.
    #[arg(long = "verify.receivers", value_name = "LIST", default_value = "")]
    pub verify_receivers: String,
    /// Labels of the alert: name=value.
    #[arg(value_name = "LABEL")]
    pub labels: Vec<String>,
}

#[derive(Debug, Subcommand)]
pub enum TemplateCommand {
    /// Expand a text with templates and example data.
    Render(RenderArgs),
}

#[derive(Debug, Args)]
pub struct RenderArgs {
    /// Template files.
    #[arg(long = "template.glob", value_name = "GLOB", required = true)]
    pub globs: Vec<PathBuf>,
    /// What to expand.
    #[arg(long = "template.text", value_name = "TEXT")]
    pub text: String,
    /// How to expand it.
    #[arg(long = "template.type", value_name = "TYPE", default_value = "text")]
    pub kind: TemplateKind,
    /// A JSON file with the data of a notification, instead of the built-in example.
    #[arg(long = "template.data", value_name = "FILE", value_parser = existing_file)]
    pub data: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum TemplateKind {
    Text,
    Html,
}

#[derive(Debug, Subcommand)]
pub enum ReceiverCommand {
    /// Send a marked test notification through one receiver of the running configuration.
    ///
    /// The server must allow it: to users of basic_auth_users in its --web.config.file, or to everybody by
    /// --web.enable-receiver-test. Alertmanager cannot do it.
    Test(ReceiverTestArgs),
}

#[derive(Debug, Args)]
pub struct ReceiverTestArgs {
    /// Show the requests, secrets masked, and send nothing.
    #[arg(long = "dry-run")]
    pub dry_run: bool,
    /// Send the test alert as resolved. This closes what the firing one has opened.
    #[arg(long)]
    pub resolved: bool,
    /// An annotation: name=value. May be repeated.
    #[arg(long, value_name = "ANNOTATION")]
    pub annotation: Vec<String>,
    /// The receiver.
    #[arg(value_name = "NAME", required = true)]
    pub name: Option<String>,
    /// Labels of the test alert: name=value.
    #[arg(value_name = "LABEL")]
    pub labels: Vec<String>,
}

#[derive(Debug, Args)]
pub struct MigrateArgs {
    /// As Alertmanager is started: --config.file=…, --storage.path=…
    #[arg(value_name = "FLAG", allow_hyphen_values = true)]
    pub flags: Vec<String>,
}

#[derive(Debug, Args)]
pub struct CompletionArgs {
    /// The shell to write the script for.
    #[arg(value_name = "SHELL")]
    pub shell: Shell,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Shell {
    Bash,
    Zsh,
    Fish,
}

/// Parses a Go duration that may also have days and weeks. A negative duration becomes zero.
pub(super) fn duration(text: &str) -> Result<Duration, String> {
    let parsed = parse_flag_duration(text).map_err(|error| error.to_string())?;
    Ok(parsed.to_std().unwrap_or_default())
}

fn count(text: &str) -> Result<usize, String> {
    text.parse().map_err(|_| format!("strconv.ParseFloat: parsing \"{text}\": invalid syntax"))
}

/// Parses the path of a file that must exist. Pipes and devices are accepted, directories are not.
pub(super) fn existing_file(text: &str) -> Result<PathBuf, String> {
    let path = PathBuf::from(text);
    match path.metadata() {
        Ok(data) if data.is_dir() => Err(format!("'{text}' is a directory")),
        Ok(_) => Ok(path),
        Err(_) => Err(format!("path '{text}' does not exist")),
    }
}
