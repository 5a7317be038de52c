//! Reads a command line as amtool does, and returns a [`Cli`].
//!
//! clap does not know some of amtool's rules: a group of commands may have a default (`alert` is `alert query`),
//! boolean flags have a counterpart `--no-…`, configuration files set defaults of flags, and `@file` stands for the
//! lines of a file. Therefore [`Walk`] goes along the arguments first and writes out all of this, so that clap gets a
//! plain, complete line. Completion uses the same walk to find what could come next.

use std::collections::BTreeMap;

use clap::{ArgAction, CommandFactory as _, FromArgMatches as _, error::ErrorKind};

use super::{args::Cli, complete, error::LineError, settings};

/// Boolean flags that are true by default.
const TRUE_BY_DEFAULT: [&str; 2] = ["version-check", "require-comment"];

/// The command whose arguments are Alertmanager's flags.
const LITERAL: &str = "migrate";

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
    match tree.clone().try_get_matches_from(line.words) {
        Ok(matches) => match Cli::from_arg_matches(&matches) {
            Ok(mut cli) => {
                cli.globals.given = line.given;
                Ok(Action::Run(Box::new(cli)))
            }
            Err(error) => Err(amtool_error(&error)),
        },
        Err(error) if error.kind() == ErrorKind::DisplayHelp => Ok(Action::Print(error.to_string())),
        Err(error) => Err(amtool_error(&error)),
    }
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
        .mut_args(|arg| {
            let arg = if arg.get_default_values().iter().all(|value| value.is_empty()) {
                arg.hide_default_value(true)
            } else {
                arg
            };
            if !matches!(arg.get_action(), ArgAction::SetTrue) {
                return arg;
            }
            let default =
                if arg.get_long().is_some_and(|name| TRUE_BY_DEFAULT.contains(&name)) { "true" } else { "false" };
            arg.action(ArgAction::Set)
                .num_args(0..=1)
                .require_equals(true)
                .default_value(default)
                .default_missing_value("true")
                .value_name("BOOL")
                .hide_default_value(default == "false")
                .hide_possible_values(true)
        })
        .mut_subcommands(|command| let_booleans_take_values(command).disable_help_subcommand(true))
}

/// The text of flags that only print something, wherever they stand.
fn text_to_print(tree: &clap::Command, args: &[String]) -> Option<String> {
    if args.is_empty() {
        return Some(tree.clone().render_help().to_string());
    }
    let before_dashes = args.iter().take_while(|arg| *arg != "--");
    for (index, arg) in before_dashes.enumerate() {
        match arg.as_str() {
            "--version" => return Some(super::version_text()),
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

/// The default command of a group.
fn default_of(group: &str) -> Option<&'static str> {
    match group {
        "alert" | "silence" => Some("query"),
        "cluster" | "config" | "routes" => Some("show"),
        _ => None,
    }
}

/// Goes along the arguments and down the tree of commands.
pub struct Walk<'t> {
    pub command: &'t clap::Command,
    /// The line so far, with every default command written out.
    words: Vec<String>,
    /// Where defaults of flags can be inserted: behind the last command.
    end_of_commands: usize,
    /// Long names of the flags that were given.
    given: Vec<String>,
    pub positionals: usize,
    /// A flag whose value comes next.
    pub open_flag: Option<&'t clap::Arg>,
    /// That flag as it was written.
    open_flag_text: String,
    /// The first mistake.
    mistake: Option<String>,
    asks_for_help: bool,
    /// The other arguments are flags of Alertmanager.
    is_literal: bool,
}

/// A complete line.
struct Line<'t> {
    command: &'t clap::Command,
    words: Vec<String>,
    end_of_commands: usize,
    given: Vec<String>,
    asks_for_help: bool,
}

impl<'t> Walk<'t> {
    pub fn along(tree: &'t clap::Command, args: &[String]) -> Self {
        let mut walk = Walk {
            command: tree,
            words: Vec::new(),
            end_of_commands: 0,
            given: Vec::new(),
            positionals: 0,
            open_flag: None,
            open_flag_text: String::new(),
            mistake: None,
            asks_for_help: false,
            is_literal: false,
        };
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            if walk.is_literal && !matches!(arg.as_str(), "--" | "-h" | "--help") {
                walk.words.extend(["--".to_owned(), arg.clone()]);
                walk.words.extend(args.cloned());
                break;
            }
            walk.step(arg);
            // The other arguments are not checked here.
            if arg == "--" || walk.asks_for_help {
                walk.words.extend(args.cloned());
                break;
            }
        }
        walk
    }

    fn step(&mut self, arg: &str) {
        if self.open_flag.is_some() && (arg == "-" || !arg.starts_with('-')) {
            self.open_flag = None;
            self.words.push(arg.to_owned());
        } else if self.open_flag.is_some() {
            self.report(format!("expected argument for flag '{}'", self.open_flag_text));
        } else if arg == "--" {
            self.enter_defaults();
            self.words.push(arg.to_owned());
        } else if let Some(long) = arg.strip_prefix("--") {
            self.long(arg, long);
        } else if let Some(shorts) = arg.strip_prefix('-').filter(|shorts| !shorts.is_empty()) {
            self.shorts(arg, shorts);
        } else {
            self.command_or_positional(arg);
        }
    }

    fn flag(&self, fits: impl Fn(&clap::Arg) -> bool) -> Option<&'t clap::Arg> {
        self.command.get_arguments().find(|arg| fits(arg))
    }

    fn long(&mut self, arg: &str, long: &str) {
        if long == "help" {
            self.asks_for_help = true;
            return self.words.push(arg.to_owned());
        }
        let (name, value) = long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value)));
        let negated = name.strip_prefix("no-");
        let found = loop {
            let by_name = |name: &str| self.flag(|arg| arg.get_long() == Some(name));
            let own = by_name(name).map(|arg| (arg, false));
            let negative = || negated.and_then(by_name).filter(|arg| is_boolean(arg)).map(|arg| (arg, true));
            match own.or_else(negative) {
                Some(found) => break Some(found),
                None if self.enter_default() => {}
                None => break None,
            }
        };
        match found {
            Some((flag, true)) => {
                self.mark_given(flag);
                self.words.push(format!("--{}=false", negated.unwrap_or(name)));
            }
            Some((flag, false)) => {
                self.mark_given(flag);
                if value.is_none() && !is_boolean(flag) && flag.get_action().takes_values() {
                    self.open(flag, arg);
                }
                self.words.push(arg.to_owned());
            }
            None => self.report(format!("unknown long flag '--{name}'")),
        }
    }

    fn shorts(&mut self, arg: &str, shorts: &str) {
        for (at, short) in shorts.char_indices() {
            if short == 'h' {
                self.asks_for_help = true;
                break;
            }
            let flag = loop {
                match self.flag(|arg| arg.get_short() == Some(short)) {
                    Some(flag) => break Some(flag),
                    None if self.enter_default() => {}
                    None => break None,
                }
            };
            let Some(flag) = flag else {
                self.report(format!("unknown short flag '-{short}'"));
                break;
            };
            self.mark_given(flag);
            if !is_boolean(flag) && flag.get_action().takes_values() {
                if at + short.len_utf8() == shorts.len() {
                    self.open(flag, &format!("-{short}"));
                }
                break;
            }
        }
        self.words.push(arg.to_owned());
    }

    fn command_or_positional(&mut self, arg: &str) {
        loop {
            if let Some(command) = self.command.find_subcommand(arg) {
                self.enter(command);
                self.is_literal = command.get_name() == LITERAL;
                // What follows `help` are names of commands, which get no default command.
                self.asks_for_help = arg == "help";
                return;
            }
            if !self.enter_default() {
                break;
            }
        }
        self.positionals += 1;
        self.words.push(arg.to_owned());
    }

    fn mark_given(&mut self, flag: &clap::Arg) {
        let Some(name) = flag.get_long() else { return };
        if self.given.iter().any(|given| given == name) && !matches!(flag.get_action(), ArgAction::Append) {
            self.report(format!("flag '{name}' cannot be repeated"));
        }
        self.given.push(name.to_owned());
    }

    fn open(&mut self, flag: &'t clap::Arg, text: &str) {
        self.open_flag = Some(flag);
        text.clone_into(&mut self.open_flag_text);
    }

    fn report(&mut self, mistake: String) {
        self.mistake.get_or_insert(mistake);
    }

    fn enter(&mut self, command: &'t clap::Command) {
        self.command = command;
        self.words.push(command.get_name().to_owned());
        self.end_of_commands = self.words.len();
    }

    /// Enters the default command, if there is one.
    fn enter_default(&mut self) -> bool {
        let default = default_of(self.command.get_name()).and_then(|name| self.command.find_subcommand(name));
        default.map(|command| self.enter(command)).is_some()
    }

    fn enter_defaults(&mut self) {
        while self.enter_default() {}
    }

    fn finish(mut self) -> Result<Line<'t>, LineError> {
        if !self.asks_for_help && !self.words.iter().any(|word| word == "--") {
            self.enter_defaults();
        }
        if self.open_flag.is_some() {
            self.report(format!("expected argument for flag '{}'", self.open_flag_text));
        }
        if self.positionals == 0 && self.command.has_subcommands() {
            self.report(format!("must select a subcommand of '{}'", self.command.get_name()));
        }
        if let Some(mistake) = self.mistake.filter(|_| !self.asks_for_help) {
            return Err(LineError::Wrong(mistake));
        }
        let Walk { command, words, end_of_commands, given, asks_for_help, .. } = self;
        Ok(Line { command, words, end_of_commands, given, asks_for_help })
    }
}

impl Line<'_> {
    /// Adds defaults for flags that were not given. Those that this command does not have are for other commands.
    fn add_defaults(&mut self, defaults: &BTreeMap<String, String>) -> Result<(), LineError> {
        for (name, value) in defaults.iter().filter(|(name, _)| !self.given.contains(name)) {
            // Scripts read this command's text, which amtool prints whatever its settings say.
            if name == "output" && self.command.get_name() == "check-config" {
                continue;
            }
            let Some(flag) = self.command.get_arguments().find(|arg| arg.get_long() == Some(name)) else { continue };
            let value = match value.to_lowercase().as_str() {
                _ if !is_boolean(flag) => value,
                "true" | "t" | "1" | "yes" | "y" | "on" => "true",
                "false" | "f" | "0" | "no" | "n" | "off" => "false",
                _ => {
                    return Err(LineError::Wrong(format!(
                        "{name} in amtool's settings is {value:?}, not true or false"
                    )));
                }
            };
            self.words.insert(self.end_of_commands, format!("--{name}={value}"));
        }
        Ok(())
    }
}

/// Whether the flag is boolean: it takes a value only behind an equals sign.
pub fn is_boolean(flag: &clap::Arg) -> bool {
    flag.is_require_equals_set()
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
    use crate::carillonctl::args::{AlertCommand, Command, ConfigCommand, Output, RoutesCommand, SilenceCommand};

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
