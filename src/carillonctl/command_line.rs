//! Reads a command line as amtool does, and returns a [`Cli`].
//!
//! clap does not know some of amtool's rules: a group of commands may have a default (`alert` is `alert query`),
//! boolean flags have a counterpart `--no-…`, configuration files set defaults of flags, and `@file` stands for the
//! lines of a file. Therefore [`Walk`] goes along the arguments first and writes out all of this, so that clap gets a
//! plain, complete line. Completion uses the same walk to find what could come next.

use std::collections::BTreeMap;

use clap::{ArgAction, CommandFactory as _, FromArgMatches as _, error::ErrorKind};

use super::{commands::Cli, complete, error::LineError, settings, walk::Walk};

/// Boolean flags that are true by default.
const TRUE_BY_DEFAULT: [&str; 2] = ["version-check", "require-comment"];

/// What the program has to do.
#[derive(Debug)]
pub enum Action {
    Run(Box<Cli>),
    /// Text for standard output; exit status 0.
    Print(String),
}

/// Reads the arguments, the program's name not included. `load` returns the defaults of flags; it is called only if a
/// command is to run.
///
/// # Errors
/// The command line is wrong, or a file of defaults is.
pub fn read(
    args: impl IntoIterator<Item = String>,
    load: impl FnOnce() -> Result<BTreeMap<String, String>, settings::SettingsError>,
) -> Result<Action, LineError> {
    let tree = tree();
    let args = crate::config::server_flags::expand_files(args).map_err(|error| LineError::Wrong(error.0))?;
    if let Some(text) = text_to_print(&tree, &args) {
        return Ok(Action::Print(text));
    }

    let mut line = Walk::along(&tree, &args).finish()?;
    if !line.asks_for_help {
        line.add_defaults(&load()?)?;
    }

    let matches = match tree.clone().try_get_matches_from(line.words) {
        Ok(matches) => matches,
        Err(error) if error.kind() == ErrorKind::DisplayHelp => return Ok(Action::Print(error.to_string())),
        Err(error) => return Err(amtool_error(&error)),
    };

    let mut cli = Cli::from_arg_matches(&matches).map_err(|error| amtool_error(&error))?;
    cli.globals.given = line.given;
    Ok(Action::Run(Box::new(cli)))
}

/// The tree of commands for [`Walk`].
pub fn tree() -> clap::Command {
    let mut tree = let_booleans_take_values(Cli::command())
        .bin_name("carillonctl")
        .no_binary_name(true)
        .color(clap::ColorChoice::Never);
    tree.build();
    tree
}

/// Lets boolean flags take a value behind an equals sign.
fn let_booleans_take_values(command: clap::Command) -> clap::Command {
    command
        .mut_args(|arg| let_boolean_take_value(hide_empty_default(arg)))
        .mut_subcommands(|command| let_booleans_take_values(command).disable_help_subcommand(true))
}

fn hide_empty_default(arg: clap::Arg) -> clap::Arg {
    let is_empty = arg.get_default_values().iter().all(|value| value.is_empty());
    if is_empty { arg.hide_default_value(true) } else { arg }
}

fn let_boolean_take_value(arg: clap::Arg) -> clap::Arg {
    if !matches!(arg.get_action(), ArgAction::SetTrue) {
        return arg;
    }

    let default = if arg.get_long().is_some_and(|name| TRUE_BY_DEFAULT.contains(&name)) { "true" } else { "false" };
    arg.action(ArgAction::Set)
        .num_args(0..=1)
        .require_equals(true)
        .default_value(default)
        .default_missing_value("true")
        .value_name("BOOL")
        .hide_default_value(default == "false")
        .hide_possible_values(true)
}

/// The text of flags that only print something, wherever they stand.
fn text_to_print(tree: &clap::Command, args: &[String]) -> Option<String> {
    if args.is_empty() {
        return Some(tree.clone().render_help().to_string());
    }

    let before_dashes = args.iter().take_while(|arg| *arg != "--");
    for (index, arg) in before_dashes.enumerate() {
        match arg.as_str() {
            "--version" => return Some(version_text()),
            "--help-long" => return Some(complete::long_help(tree)),
            "--help-man" => return Some(complete::man_page(tree)),
            "--completion-bash" => return Some(complete::candidates(tree, args.get(index + 1..).unwrap_or_default())),
            "--completion-script-bash" => return Some(complete::BASH.to_owned()),
            "--completion-script-zsh" => return Some(complete::ZSH.to_owned()),
            "--completion-script-fish" => return Some(complete::FISH.to_owned()),
            _ => {}
        }
    }
    None
}

/// The text of `--version`: the version of amtool that this corresponds to, and Carillon's.
pub fn version_text() -> String {
    crate::app::version_text().replacen("alertmanager", "amtool", 1)
}

/// amtool's text for an error of clap.
fn amtool_error(error: &clap::Error) -> LineError {
    use clap::error::{ContextKind, ContextValue};

    let texts = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => vec![text.clone()],
        Some(ContextValue::Strings(texts)) => texts.clone(),
        _ => Vec::new(),
    };
    let text = |kind| texts(kind).join(",");

    LineError::Wrong(match error.kind() {
        ErrorKind::InvalidSubcommand => {
            format!("expected command but got \"{}\"", text(ContextKind::InvalidSubcommand))
        }
        ErrorKind::MissingRequiredArgument => {
            let names: Vec<String> = texts(ContextKind::InvalidArg)
                .iter()
                .map(|usage| format!("'{}'", usage.split([' ', '=']).next().unwrap_or_default()))
                .collect();
            let what = if names.iter().all(|name| name.starts_with("'-")) { "flag(s)" } else { "argument" };
            format!("required {what} {} not provided", names.join(", "))
        }
        ErrorKind::InvalidValue if !texts(ContextKind::ValidValue).is_empty() => {
            let value = text(ContextKind::InvalidValue);
            format!("enum value must be one of {}, got '{value}'", text(ContextKind::ValidValue))
        }
        ErrorKind::ValueValidation => {
            let source = std::error::Error::source(error).map(ToString::to_string);
            source.unwrap_or_else(|| error.kind().to_string())
        }
        _ => crate::config::server_flags::alertmanager_error(error).0,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::carillonctl::{
        args::{AlertCommand, ConfigCommand, Output, RoutesCommand, SilenceCommand},
        commands::Command,
    };

    fn with(args: &[&str], defaults: &[(&str, &str)]) -> Result<Cli, String> {
        let defaults = defaults.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        match read(args.iter().map(|arg| (*arg).to_owned()), || Ok(defaults)) {
            Ok(Action::Run(cli)) => Ok(*cli),
            Ok(Action::Print(text)) => Err(text),
            Err(error) => Err(error.to_string()),
        }
    }

    fn cli(args: &[&str]) -> Result<Cli, String> {
        with(args, &[])
    }

    #[test]
    fn a_group_alone_means_its_default_command() {
        for args in [&["alert"][..], &["alert", "query"]] {
            assert!(matches!(cli(args).unwrap().command, Command::Alert(AlertCommand::Query(_))));
        }

        let Command::Config(ConfigCommand::Routes(routes)) = cli(&["config", "routes"]).unwrap().command else {
            panic!()
        };
        assert!(matches!(routes.command, RoutesCommand::Show));
        assert!(matches!(cli(&["config"]).unwrap().command, Command::Config(ConfigCommand::Show)));
    }

    #[test]
    fn an_argument_that_is_no_command_belongs_to_the_default_one() {
        let matchers = |args: &[&str]| match cli(args).unwrap().command {
            Command::Silence(SilenceCommand::Query(query)) => (query.matchers, query.quiet),
            other => panic!("{other:?}"),
        };

        assert_eq!(matchers(&["silence", "cpu", "add"]), (vec!["cpu".to_owned(), "add".to_owned()], false));
        assert_eq!(matchers(&["silence", "-q", "query"]), (vec!["query".to_owned()], true));
        assert_eq!(matchers(&["silence", "-o", "json", "query", "-q"]), (vec![], true));
        assert_eq!(matchers(&["silence", "--", "-x"]), (vec!["-x".to_owned()], false));
    }

    #[test]
    fn booleans_can_be_negated_and_bundled() {
        assert!(!cli(&["alert", "--no-version-check"]).unwrap().globals.version_check);

        let Command::Alert(AlertCommand::Query(query)) = cli(&["alert", "-isu", "-rx"]).unwrap().command else {
            panic!()
        };
        assert!(query.inhibited && query.silenced && query.unprocessed && !query.active);
        assert_eq!(query.receiver, "x");
    }

    #[test]
    fn the_command_line_overrides_defaults_of_files() {
        let defaults =
            [("output", "json"), ("quiet", "true"), ("author", "x"), ("unknown", "1"), ("version-check", "false")];

        let parsed = with(&["silence", "--", "a"], &defaults).unwrap();
        assert_eq!((parsed.globals.output, parsed.globals.version_check), (Output::Json, false));
        let Command::Silence(SilenceCommand::Query(query)) = parsed.command else { panic!() };
        assert!(query.quiet);

        let parsed = with(&["silence", "--no-quiet", "-o", "simple"], &defaults).unwrap();
        assert_eq!(parsed.globals.output, Output::Simple);
        assert_eq!(with(&["check-config"], &defaults).unwrap().globals.output, Output::Simple);
        let Command::Silence(SilenceCommand::Query(query)) = parsed.command else { panic!() };
        assert!(!query.quiet);

        let required = [("template.glob", "x"), ("template.text", "y")];
        assert!(with(&["template", "render"], &required).is_ok());
    }

    #[test]
    fn mistakes_are_reported_with_amtools_texts() {
        for (args, text) in [
            (&["bogus"][..], "expected command but got \"bogus\""),
            (&["--bogus"], "unknown long flag '--bogus'"),
            (&["-x"], "unknown short flag '-x'"),
            (&["alert", "--quiet"], "unknown long flag '--quiet'"),
            (&["silence", "--no-quiet", "-q"], "flag 'quiet' cannot be repeated"),
            (&["-o", "json", "-o", "simple", "alert"], "flag 'output' cannot be repeated"),
            (&["-o", "bad", "alert"], "enum value must be one of simple,extended,json, got 'bad'"),
            (&["config", "bogus"], "unexpected bogus"),
            (&["config", "routes", "bogus"], "unexpected bogus"),
            (&["template"], "must select a subcommand of 'template'"),
            (&["template", "render"], "required flag(s) '--template.glob', '--template.text' not provided"),
            (&["silence", "add", "-d"], "expected argument for flag '-d'"),
            (&["silence", "add", "-d", "-c"], "expected argument for flag '-d'"),
            (&["silence", "add", "--duration"], "expected argument for flag '--duration'"),
            (&["--timeout=bad", "alert"], "time: invalid duration \"bad\""),
            (&["silence", "import", "nowhere"], "path 'nowhere' does not exist"),
            (&["silence", "import", "-w", "x"], "strconv.ParseFloat: parsing \"x\": invalid syntax"),
        ] {
            assert_eq!(cli(args).unwrap_err(), text, "{args:?}");
        }
    }

    #[test]
    fn help_is_that_of_the_command_before_it() {
        assert!(!cli(&["silence", "add", "--help"]).unwrap_err().contains("--require-comment"));
        assert!(cli(&["silence", "add", "-h"]).unwrap_err().contains("--comment"));
        assert!(cli(&["help", "silence", "add"]).unwrap_err().contains("--comment"));
        assert!(cli(&["silence", "--help"]).unwrap_err().contains("expire"));
        assert!(cli(&[]).unwrap_err().contains("check-config"));
    }
}
