//! Parses a command line as amtool does, and returns a [`Cli`].
//!
//! clap does not know some of amtool's rules: a group of commands may have a default (`alert` is `alert query`),
//! boolean flags have a counterpart `--no-…`, settings files give flags default values, and `@file` stands for the
//! lines of a file. All of these are made explicit first, mostly by [`ArgScanner`], so that clap gets a plain, complete
//! command line. Shell completion uses the same scanner to find what could come next.

use std::collections::BTreeMap;

use clap::{ArgAction, CommandFactory as _, FromArgMatches as _, error::ErrorKind};

use super::{
    arg_scanner::ArgScanner,
    commands::Cli,
    complete,
    error::LineError,
    help::{page, suggest, tree::path},
    settings,
};

/// Boolean flags that are true by default.
const TRUE_BY_DEFAULT: [&str; 2] = ["version-check", "require-comment"];

/// The result of parsing a command line: a command to run, or a text to print.
#[derive(Debug)]
pub enum Action {
    Run(Box<Cli>),
    /// Print this text, such as a help page, on standard output, and exit with status 0.
    Print(String),
}

/// Parses `args`, which exclude the program's name. `load` returns the default values of flags from the settings files,
/// and is called only if a command is going to run.
///
/// # Errors
/// The command line or a settings file is invalid.
pub fn read(
    args: impl IntoIterator<Item = String>,
    load: impl FnOnce() -> Result<BTreeMap<String, String>, settings::SettingsError>,
) -> Result<Action, LineError> {
    let tree = tree();
    let args = crate::config::server_flags::expand_files(args).map_err(|error| LineError::Wrong(error.to_string()))?;
    if let Some(text) = text_to_print(&tree, &args) {
        return Ok(Action::Print(text));
    }

    let scanner = ArgScanner::scan(&tree, &args);
    let topic = scanner.topic();
    let hint = scanner.hint();
    let command_hint = scanner.command_hint.clone();

    let mut line = scanner.finish().map_err(|error| error.with_hint(&hint))?;
    if !line.asks_for_help {
        line.add_defaults(&load()?)?;
    }

    let matches = match tree.clone().try_get_matches_from(line.words) {
        Ok(matches) => matches,
        Err(error) if error.kind() == ErrorKind::DisplayHelp => return Ok(Action::Print(page::text(&tree, topic))),
        Err(error) => return Err(amtool_error(&error).with_hint(&suggest::duration(&error).unwrap_or(hint))),
    };

    let mut cli = Cli::from_arg_matches(&matches).map_err(|error| amtool_error(&error))?;
    cli.globals.urls.retain(|url| !url.is_empty());
    cli.globals.given = line.given;
    cli.globals.from_settings = line.from_settings;
    cli.globals.command_hint = command_hint;
    Ok(Action::Run(Box::new(cli)))
}

/// Returns the command that `args` select, such as `silence add`, even if the arguments are otherwise invalid.
pub fn topic(args: &[String]) -> String {
    let tree = tree();
    let args = crate::config::server_flags::expand_files(args.iter().cloned()).unwrap_or_else(|_| args.to_vec());
    path(ArgScanner::scan(&tree, &args).topic()).to_owned()
}

/// Builds clap's tree of commands, adjusted to amtool's flag syntax.
pub fn tree() -> clap::Command {
    let mut tree = let_booleans_take_values(Cli::command())
        .bin_name("carillonctl")
        .no_binary_name(true)
        .color(clap::ColorChoice::Never);
    tree.build();
    tree
}

/// Lets the boolean flags of `command` and its subcommands take a value, as in `--flag=false`.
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

/// Returns the text to print if `args` is empty, or has a flag that only prints something, such as `--version`. Such a
/// flag may stand anywhere before `--`.
fn text_to_print(tree: &clap::Command, args: &[String]) -> Option<String> {
    if args.is_empty() {
        return Some(page::text(tree, tree));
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

/// Returns the text of `--version`: the version of amtool that this program corresponds to, and Carillon's version.
pub fn version_text() -> String {
    crate::app::version_text().replacen("alertmanager", "amtool", 1)
}

/// Converts an error of clap to the message that amtool prints for the same mistake.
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
        ErrorKind::ArgumentConflict if text(ContextKind::InvalidArg) != text(ContextKind::PriorArg) => {
            let flag = |usage: &str| usage.split([' ', '=', '[']).next().unwrap_or_default().to_owned();
            let others = Vec::from_iter(texts(ContextKind::PriorArg).iter().map(|usage| flag(usage)));
            format!("{} cannot be used with {}", flag(&text(ContextKind::InvalidArg)), others.join(" or "))
        }
        ErrorKind::ValueValidation => {
            let source = std::error::Error::source(error).map(ToString::to_string);
            source.unwrap_or_else(|| error.kind().to_string())
        }
        _ => crate::config::server_flags::alertmanager_error(error).to_string(),
    })
}

#[cfg(test)]
mod tests {
    use std::{any::TypeId, time::Duration};

    use super::*;
    use crate::{
        base::random::Random,
        carillonctl::{
            args::{AlertCommand, ConfigCommand, Output, RoutesCommand, SilenceCommand},
            commands::Command,
            help::{
                examples,
                tree::{below, leaves},
            },
        },
        config::server_flags::duration_hint,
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
    fn addresses_keep_their_order_wherever_they_stand_and_replace_those_of_the_settings() {
        let settings = [("alertmanager.url", "x"), ("alertmanager.urls", " y  z\n")];
        let urls = |line: &str| with(&Vec::from_iter(line.split(' ')), &settings).unwrap().globals.urls;

        assert_eq!(urls("alert add A"), ["y", "z"]);
        assert_eq!(urls("alert --alertmanager.url=a"), ["a"]);
        assert_eq!(urls("alert --alertmanager.url="), [""; 0]);
        assert_eq!(
            urls("--alertmanager.url=a alert --alertmanager.url b add A --alertmanager.url=c -- B"),
            ["a", "b", "c"]
        );
        assert_eq!(urls("--alertmanager.url a cluster doctor b"), ["a"]);
        assert_eq!(with(&["alert"], &settings[..1]).unwrap().globals.urls, ["x"]);
        assert!(cli(&["--alertmanager.url=a", "help", "silence", "add"]).unwrap_err().contains("--comment"));
    }

    /// clap copies the value of a global flag to every argument with its id, in the commands above and below.
    #[test]
    fn no_argument_shares_its_id_with_one_of_an_enclosing_command() {
        fn check(command: &clap::Command, enclosing: &[&clap::Id]) {
            let mut ids = enclosing.to_vec();
            for id in command.get_arguments().map(clap::Arg::get_id) {
                assert!(!ids.contains(&id), "{} has a second argument with the id {id}", command.get_name());
                ids.push(id);
            }
            command.get_subcommands().for_each(|below| check(below, &ids));
        }

        check(&Cli::command(), &[]);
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
            (&["report", "--shift", "--until=1h"], "--shift cannot be used with --until"),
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
    fn the_help_flag_shows_the_help_of_the_selected_command() {
        assert!(!cli(&["silence", "add", "--help"]).unwrap_err().contains("--require-comment"));
        assert!(cli(&["silence", "add", "-h"]).unwrap_err().contains("--comment"));
        assert!(cli(&["help", "silence", "add"]).unwrap_err().contains("--comment"));
        assert!(cli(&["silence", "--help"]).unwrap_err().contains("expire"));
        assert!(cli(&[]).unwrap_err().contains("check-config"));
    }

    #[test]
    fn the_help_of_every_command_begins_with_its_examples_and_only_names_the_global_flags() {
        let tree = tree();
        for command in below(&tree) {
            let words: Vec<&str> = path(command).split(' ').collect();
            let help = cli(&[&words[..], &["--help"]].concat()).unwrap_err();
            assert_eq!(help, cli(&[&["help"], &words[..]].concat()).unwrap_err());

            let after_summary = help.split("\n\n").nth(1).unwrap();
            assert!(after_summary.starts_with("Examples:\n"), "{help}");
            assert!(after_summary.contains(&format!("\n  carillonctl {}", path(command))), "{help}");
            assert!(help.contains("--date.format,") && !help.contains("--date.format <"), "{help}");

            let flags = command.get_arguments().filter(|flag| !flag.is_hide_set());
            for name in flags.filter_map(clap::Arg::get_long) {
                assert!(help.contains(&format!("--{name}")), "{name}\n{help}");
            }
        }

        let top = cli(&["--help"]).unwrap_err();
        assert!(top.contains("\n  carillonctl why ") && top.contains("--date.format <"), "{top}");
    }

    /// Splits `line` into words as a shell would. Only single quotes are supported.
    fn shell_words(line: &str) -> Vec<String> {
        let mut words = vec![String::new()];
        let mut is_quoted = false;
        for letter in line.chars() {
            assert!(is_quoted || !"\"*?!$&|;<>(){}".contains(letter), "a shell would change {line}");
            match letter {
                '\'' => is_quoted = !is_quoted,
                ' ' if !is_quoted => words.push(String::new()),
                _ => words.last_mut().unwrap().push(letter),
            }
        }
        words
    }

    #[test]
    fn every_example_is_shown_and_is_a_valid_line() {
        let tree = tree();
        let shown: Vec<_> = leaves(&tree).flat_map(examples::of).collect();
        assert_eq!(shown.len(), examples::ALL.len());

        for (_, line) in shown {
            let with_files = line.replace("alertmanager.yml", "/dev/null").replace("silences.json", "/dev/null");
            let with_files = with_files.replace("old.yml", "/dev/null").replace("routing.test.yml", "/dev/null");
            let with_files = with_files.replace("main.yml db.yml web.yml", "/dev/null /dev/null");
            let action = read(shell_words(&with_files), || Ok(BTreeMap::new()));
            assert!(matches!(action, Ok(Action::Run(_))), "{line}: {action:?}");
        }
    }

    /// Returns the hint for an invalid `line`, or the `command_hint` of a valid one.
    fn hint(line: &str) -> Option<String> {
        match read(line.split(' ').map(str::to_owned), || Ok(BTreeMap::new())) {
            Ok(Action::Run(cli)) => cli.globals.command_hint,
            Err(LineError::Mistyped { hint, .. }) => Some(hint),
            other => panic!("{line}: {other:?}"),
        }
    }

    #[test]
    fn a_mistyped_command_or_flag_gets_a_suggestion() {
        for (line, meant) in [
            ("alerts", "alert"),
            ("alerts query --silenced", "alert"),
            ("help silense", "silence"),
            ("help silence ad", "silence add"),
            ("doctor", "cluster doctor"),
            ("validate x.yml", "check-config"),
            ("query", "alert query` or `silence query"),
            ("cluster status", "cluster show"),
            ("config route", "config routes"),
            ("config routes tset a=b", "config routes test"),
            ("template rendr", "template render"),
            ("alert list", "alert query"),
            ("alert -s ls", "alert query"),
            ("silence create a=b -c why", "silence add"),
            ("silence rm 1", "silence expire"),
            ("alert --silence", "--silenced"),
            ("silence add --coment=x", "--comment"),
            ("--url http://h alert", "--alertmanager.url"),
            ("-alertmanager.url=http://h alert", "--alertmanager.url"),
            ("alert --no-version-chek", "--no-version-check"),
        ] {
            assert_eq!(hint(line), Some(format!("did you mean `{meant}`?")), "{line}");
        }

        assert_eq!(hint("--silenced alert").unwrap(), "`--silenced` goes after `alert query`.");
        assert_eq!(hint("silence cpu -c why").unwrap(), "`-c` goes after `silence add` or `silence update`.");
    }

    #[test]
    fn every_flag_with_a_wrong_duration_is_named_with_an_example() {
        let tree = tree();
        let mut checked = 0;
        for command in leaves(&tree).filter(|command| command.get_name() != "migrate") {
            let takes_duration = |flag: &&clap::Arg| flag.get_value_parser().type_id() == TypeId::of::<Duration>();
            for name in command.get_arguments().filter(takes_duration).filter_map(clap::Arg::get_long) {
                assert_eq!(hint(&format!("{} --{name}=5", path(command))), Some(duration_hint(name)));
                checked += usize::from(name != "timeout");
            }
        }
        assert!(checked >= 7, "{checked}");
    }

    #[test]
    fn a_word_that_resembles_no_command_gets_no_suggestion() {
        for line in
            ["alert DiskFull", "alert query list", "alert -- list", "alert add=", "silence cpu list", "why list"]
        {
            assert_eq!(hint(line), None, "{line}");
        }

        assert_eq!(hint("bogus").unwrap(), "`--help` shows examples.");
        assert_eq!(hint("silence add --bogus").unwrap(), "`silence add --help` shows examples.");
    }

    #[test]
    fn one_wrong_letter_in_a_command_or_flag_suggests_the_right_name() {
        let random = Random::seeded(1);
        let spoilt = |name: &str| {
            let at = usize::try_from(random.next_u64() % name.len() as u64).unwrap();
            format!("{}é{}", &name[..at], &name[at + 1..])
        };

        let tree = tree();
        let hint = |line: String| ArgScanner::scan(&tree, &shell_words(&line)).hint();
        for command in leaves(&tree).filter(|command| command.get_name() != "migrate") {
            let path = path(command);
            let group = path.strip_suffix(command.get_name()).unwrap();
            assert_eq!(hint(format!("{group}{}", spoilt(command.get_name()))), format!("did you mean `{path}`?"));

            for name in command.get_arguments().filter_map(clap::Arg::get_long) {
                assert_eq!(hint(format!("{path} --{}", spoilt(name))), format!("did you mean `--{name}`?"));
            }
        }
    }
}
