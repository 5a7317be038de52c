//! The top-level commands. Their doc comments are the help texts.

use clap::{Parser, Subcommand};

use super::{
    args::{
        AlertCommand, ClusterCommand, CompletionArgs, ConfigCommand, Globals, MigrateArgs, ReceiverCommand,
        SilenceCommand, TemplateCommand,
    },
    configuration::check_config::CheckConfigArgs,
    past::{replay::ReplayArgs, report::ReportArgs, timeline::TimelineArgs, why::WhyArgs},
    rehearsing::{diff::DiffArgs, preview::PreviewArgs, test::TestArgs},
};

/// View, check and change what an Alertmanager or a Carillon does.
///
/// Default values of flags are read from files in YAML, a flag's name and its value a line:
/// $XDG_CONFIG_HOME/amtool/config.yml, $HOME/.config/amtool/config.yml, $HOME/.config/prometheus/amtool.yml,
/// amtool/config.yml in the first directory of $XDG_CONFIG_DIRS, /etc/amtool/config.yml and
/// /etc/prometheus/amtool.yml. If several of them name a flag, the first file counts. The command line overrides all of
/// them. The key alertmanager.urls takes the addresses of all nodes of a cluster, as a list, or with spaces or
/// commas between them.
#[allow(clippy::doc_markdown, reason = "a help text")]
#[derive(Debug, Parser)]
#[command(name = "carillonctl", disable_version_flag = true, subcommand_required = true, max_term_width = 100)]
pub struct Cli {
    #[command(flatten)]
    pub globals: Globals,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// List and add alerts.
    #[command(subcommand)]
    Alert(AlertCommand),
    /// List and change silences.
    #[command(subcommand)]
    Silence(SilenceCommand),
    /// Check configuration files and the templates that they name.
    CheckConfig(CheckConfigArgs),
    /// Show, examine and test the cluster.
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Show the configuration and its routes, or join the files of teams.
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Work with templates.
    #[command(subcommand)]
    Template(TemplateCommand),
    /// Try a receiver.
    #[command(subcommand)]
    Receiver(ReceiverCommand),
    /// Run tests of a configuration: alerts and silences over time, and the notifications that they must cause.
    Test(TestArgs),
    /// Show who would be notified of which alerts, and when, with another configuration.
    ///
    /// One file is compared with the running configuration of the server, two files are compared with each other.
    /// The alerts are those of --alerts. Without it they are derived from both configurations, and those of a server
    /// are added.
    Diff(DiffArgs),
    /// Show what each integration of a file would send for an alert, firing and resolved. Nothing is sent.
    Preview(PreviewArgs),
    /// Show whether somebody was notified of an alert, and why or why not.
    ///
    /// The argument is a fingerprint, or matchers as in `alert query`.
    Why(WhyArgs),
    /// Show what happened to all matching alerts in the order of time, with the changes of their silences.
    Timeline(TimelineArgs),
    /// Show who was notified of what in the past, from the cluster's records.
    Report(ReportArgs),
    /// Show what a file would have sent for the alerts that Prometheus had, or what a second file would change.
    Replay(ReplayArgs),
    /// Show what Carillon will do with an Alertmanager's flags, files and data.
    ///
    /// All arguments after `migrate` are flags that Alertmanager is started with; @FILE stands for the lines of a
    /// file. Nothing is changed.
    Migrate(MigrateArgs),
    /// Print the script that completes commands and flags in a shell.
    Completion(CompletionArgs),
    /// Print the version.
    Version,
}
