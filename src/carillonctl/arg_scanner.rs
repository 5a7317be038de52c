//! Scans a command line before clap parses it, and makes amtool's shortcuts explicit: default subcommands, `--no-…`
//! flags, and values from the settings files.

use std::collections::BTreeMap;

use clap::ArgAction;

use super::{error::LineError, help::suggest, settings};

/// The name of the subcommand `migrate`, whose arguments the scanner passes on unchecked. They are the flags of an
/// Alertmanager server, not those of this program.
const PASSTHROUGH_COMMAND: &str = "migrate";

/// Scans the arguments from left to right, follows them down the tree of commands, and rewrites them for clap.
pub struct ArgScanner<'t> {
    tree: &'t clap::Command,
    pub command: &'t clap::Command,
    /// The last subcommand that the user really typed. A default subcommand that the scanner has inserted, such as
    /// `query` after `alert`, does not count.
    typed: &'t clap::Command,
    /// The rewritten arguments so far, with default subcommands inserted.
    words: Vec<String>,
    /// The repeatable global flags with their values. They all go after the last subcommand, because clap would drop
    /// those before a subcommand if there is one after it.
    repeatable_globals: Vec<String>,
    /// The position in the rewritten command line just after the last subcommand's name. Default flags from amtool's
    /// settings files are inserted there.
    end_of_commands: usize,
    /// Long names of the flags that were given.
    given: Vec<String>,
    pub positionals: usize,
    /// The flag whose value is expected as the next argument, if any.
    pub open_flag: Option<&'t clap::Arg>,
    /// The flag that still awaits its value, spelled as the user typed it, for error messages.
    open_flag_text: String,
    /// The error message for the first mistake in the command line. Later mistakes are not reported.
    mistake: Option<String>,
    /// What to suggest to the user if the first mistake is an unknown flag.
    flag_hint: Option<String>,
    /// A suggestion for a first positional argument that looks like a mistyped command.
    pub command_hint: Option<String>,
    asks_for_help: bool,
    /// Whether the command is `migrate`, whose remaining arguments are passed on unchecked.
    is_passthrough: bool,
}

/// A rewritten command line, ready for clap.
pub struct Line<'t> {
    command: &'t clap::Command,
    pub words: Vec<String>,
    end_of_commands: usize,
    pub given: Vec<String>,
    pub from_settings: Vec<String>,
    pub asks_for_help: bool,
}

impl<'t> ArgScanner<'t> {
    pub fn scan(tree: &'t clap::Command, args: &[String]) -> Self {
        let mut scanner = ArgScanner {
            tree,
            command: tree,
            typed: tree,
            words: Vec::new(),
            repeatable_globals: Vec::new(),
            end_of_commands: 0,
            given: Vec::new(),
            positionals: 0,
            open_flag: None,
            open_flag_text: String::new(),
            mistake: None,
            flag_hint: None,
            command_hint: None,
            asks_for_help: false,
            is_passthrough: false,
        };

        let mut args = args.iter();
        while let Some(arg) = args.next() {
            if scanner.is_passthrough && !matches!(arg.as_str(), "--" | "-h" | "--help") {
                scanner.words.extend(["--".to_owned(), arg.clone()]);
                scanner.words.extend(args.cloned());
                break;
            }

            scanner.step(arg);
            if scanner.command.get_name() == "help" {
                scanner.follow_topic(args.as_slice());
            }

            // The remaining arguments are left for clap to check.
            if arg == "--" || scanner.asks_for_help {
                scanner.words.extend(args.cloned());
                break;
            }
        }

        scanner
    }

    /// Finds the command that `help silence add` or the like asks about, and stores it in `self.typed`. `words` are the
    /// arguments after `help`.
    fn follow_topic(&mut self, words: &[String]) {
        self.typed = self.tree;
        for word in words.iter().filter(|word| *word != "help") {
            let Some(command) = self.typed.find_subcommand(word) else {
                self.command_hint = suggest::command(self.typed, word);
                return;
            };
            self.typed = command;
        }
    }

    /// Returns the hint to show if the command line turns out to be invalid. A mistyped command takes precedence over
    /// an unknown flag, because it makes the intended command's flags unknown.
    pub fn hint(&self) -> String {
        let hint = self.command_hint.as_ref().or(self.flag_hint.as_ref());
        hint.cloned().unwrap_or_else(|| suggest::help(self.typed))
    }

    /// Returns the selected command, or for `help COMMAND` the command that is asked about.
    pub fn topic(&self) -> &'t clap::Command {
        if self.command.get_name() == "help" { self.typed } else { self.command }
    }

    fn step(&mut self, arg: &str) {
        if let Some(flag) = self.open_flag
            && (arg == "-" || !arg.starts_with('-'))
        {
            self.open_flag = None;
            self.push_for(flag, arg);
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

    /// Looks something up, such as a flag, by calling `find` for the subcommand selected so far. If that returns
    /// `None`, selects the default subcommand (such as `query` below `alert`) and tries again.
    fn find_or_descend<T>(&mut self, find: impl Fn(&Self) -> Option<T>) -> Option<T> {
        loop {
            if let Some(found) = find(self) {
                return Some(found);
            }
            if !self.enter_default() {
                return None;
            }
        }
    }

    fn long(&mut self, arg: &str, long: &str) {
        if long == "help" {
            self.asks_for_help = true;
            return self.words.push(arg.to_owned());
        }

        let (name, value) = long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value)));
        let negated = name.strip_prefix("no-");
        let found = self.find_or_descend(|scanner| {
            let by_name = |name: &str| scanner.flag(|arg| arg.get_long() == Some(name));
            let own = by_name(name).map(|arg| (arg, false));
            let negative = || negated.and_then(by_name).filter(|arg| is_boolean(arg)).map(|arg| (arg, true));
            own.or_else(negative)
        });
        let Some((flag, is_negated)) = found else {
            let hint = suggest::long_flag(self.tree, self.command, name);
            return self.report_unknown(format!("unknown long flag '--{name}'"), hint);
        };

        self.mark_given(flag);
        if is_negated {
            return self.words.push(format!("--{}=false", negated.unwrap_or(name)));
        }

        if value.is_none() && needs_value(flag) {
            self.open(flag, arg);
        }
        self.push_for(flag, arg);
    }

    /// Appends `word`, which is the long form of `flag` or its value.
    fn push_for(&mut self, flag: &clap::Arg, word: &str) {
        let is_repeatable_global = flag.is_global_set() && matches!(flag.get_action(), ArgAction::Append);
        let words = if is_repeatable_global { &mut self.repeatable_globals } else { &mut self.words };
        words.push(word.to_owned());
    }

    fn shorts(&mut self, arg: &str, shorts: &str) {
        for (at, short) in shorts.char_indices() {
            if short == 'h' {
                self.asks_for_help = true;
                break;
            }

            let flag = self.find_or_descend(|scanner| scanner.flag(|arg| arg.get_short() == Some(short)));
            let Some(flag) = flag else {
                let hint = suggest::short_flag(self.tree, self.command, short, shorts);
                self.report_unknown(format!("unknown short flag '-{short}'"), hint);
                break;
            };

            self.mark_given(flag);
            if needs_value(flag) {
                if at + short.len_utf8() == shorts.len() {
                    self.open(flag, &format!("-{short}"));
                }
                break;
            }
        }

        self.words.push(arg.to_owned());
    }

    fn command_or_positional(&mut self, arg: &str) {
        let Some(command) = self.find_or_descend(|scanner| scanner.command.find_subcommand(arg)) else {
            // After an unknown flag, `arg` may be that flag's value, so no command is suggested.
            if self.positionals == 0 && self.mistake.is_none() {
                self.command_hint = suggest::command(self.typed, arg);
            }
            self.positionals += 1;
            self.words.push(arg.to_owned());
            return;
        };

        self.enter(command);
        self.typed = command;
        self.is_passthrough = command.get_name() == PASSTHROUGH_COMMAND;
        // The arguments after `help` name a command, and no default subcommand is added to them.
        self.asks_for_help = arg == "help";
    }

    fn mark_given(&mut self, flag: &clap::Arg) {
        let Some(name) = flag.get_long() else { return };

        let is_repeated = self.given.iter().any(|given| given == name);
        if is_repeated && !matches!(flag.get_action(), ArgAction::Append) {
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

    fn report_unknown(&mut self, mistake: String, hint: Option<String>) {
        if self.mistake.is_none() {
            self.flag_hint = hint;
        }
        self.report(mistake);
    }

    fn enter(&mut self, command: &'t clap::Command) {
        self.command = command;
        self.words.push(command.get_name().to_owned());
        self.end_of_commands = self.words.len();
    }

    /// Enters the current command's default subcommand. Returns `false` if it has none.
    fn enter_default(&mut self) -> bool {
        let default = default_of(self.command.get_name()).and_then(|name| self.command.find_subcommand(name));
        let Some(command) = default else { return false };

        self.enter(command);
        true
    }

    fn enter_defaults(&mut self) {
        while self.enter_default() {}
    }

    pub fn finish(mut self) -> Result<Line<'t>, LineError> {
        if !self.asks_for_help && !self.words.iter().any(|word| word == "--") {
            self.enter_defaults();
        }

        if self.open_flag.is_some() {
            self.report(format!("expected argument for flag '{}'", self.open_flag_text));
        }
        if self.positionals == 0 && self.command.has_subcommands() {
            self.report(format!("must select a subcommand of '{}'", self.command.get_name()));
        }
        if let Some(mistake) = self.mistake
            && !self.asks_for_help
        {
            return Err(LineError::Wrong(mistake));
        }

        let ArgScanner { command, mut words, repeatable_globals, end_of_commands, given, asks_for_help, .. } = self;
        if !asks_for_help {
            words.splice(end_of_commands..end_of_commands, repeatable_globals);
        }
        Ok(Line { command, words, end_of_commands, given, from_settings: Vec::new(), asks_for_help })
    }
}

impl Line<'_> {
    /// Inserts the values from the settings files for flags that are not on the command line. Entries of `defaults` for
    /// flags that this command lacks are skipped, since they may be meant for other commands.
    pub fn add_defaults(&mut self, defaults: &BTreeMap<String, String>) -> Result<(), LineError> {
        if let Some(urls) = defaults.get(settings::URLS)
            && !self.given.iter().any(|name| name == settings::URL)
        {
            let flags = urls.split_whitespace().map(|url| format!("--{}={url}", settings::URL));
            self.words.splice(self.end_of_commands..self.end_of_commands, flags);
            self.from_settings.push(settings::URL.to_owned());
        }

        for (name, value) in defaults {
            if self.given.contains(name) || self.from_settings.contains(name) {
                continue;
            }
            // Scripts parse the text of `check-config`, which amtool prints whatever `output` is set to.
            if name == "output" && self.command.get_name() == "check-config" {
                continue;
            }
            let Some(flag) = self.command.get_arguments().find(|arg| arg.get_long() == Some(name)) else { continue };

            let value = if is_boolean(flag) { boolean_setting(name, value)? } else { value };
            self.words.insert(self.end_of_commands, format!("--{name}={value}"));
            self.from_settings.push(name.clone());
        }
        Ok(())
    }
}

/// Whether `flag` is boolean. Only boolean flags require an equals sign before their value.
pub fn is_boolean(flag: &clap::Arg) -> bool {
    flag.is_require_equals_set()
}

fn needs_value(flag: &clap::Arg) -> bool {
    !is_boolean(flag) && flag.get_action().takes_values()
}

/// Converts a boolean `value` from a settings file, such as `yes` or `0`, to the `true` or `false` that clap accepts.
fn boolean_setting(name: &str, value: &str) -> Result<&'static str, LineError> {
    match value.to_lowercase().as_str() {
        "true" | "t" | "1" | "yes" | "y" | "on" => Ok("true"),
        "false" | "f" | "0" | "no" | "n" | "off" => Ok("false"),
        _ => Err(LineError::Wrong(format!("{name} in amtool's settings is {value:?}, not true or false"))),
    }
}

/// Returns the subcommand that runs when `group` is given without one.
fn default_of(group: &str) -> Option<&'static str> {
    match group {
        "alert" | "silence" => Some("query"),
        "cluster" | "config" | "routes" => Some("show"),
        _ => None,
    }
}
