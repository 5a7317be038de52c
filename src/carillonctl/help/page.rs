//! Builds the help page of one command: its description, its examples, its own flags, and the names of the global
//! flags.

use clap::{Arg, ArgAction, Command};

use super::{
    examples,
    tree::{is_global, path},
};
use crate::carillonctl::terminal::wrapped;

pub fn text(tree: &Command, command: &Command) -> String {
    let about = about(command);
    let mut paragraphs = about.split("\n\n").map(|paragraph| wrapped(paragraph, ""));
    let summary = paragraphs.next().unwrap_or_default();

    let mut sections = vec![summary, example_lines(command)];
    sections.extend(paragraphs);

    if path(command).is_empty() {
        sections.push(usage(command, |flag| flag.get_id() == "help"));
        sections.push("`carillonctl COMMAND --help` shows the examples and options of a command.\n".to_owned());
    } else {
        sections.push(usage(command, |flag| is_global(tree, flag)));
        sections.push(global_names(tree));
    }

    sections.join("\n")
}

/// Returns the long description of `command`, or the short one if it has no other.
pub fn about(command: &Command) -> String {
    command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default()
}

fn example_lines(command: &Command) -> String {
    let shown: Vec<String> =
        examples::of(command).iter().map(|(purpose, line)| format!("  # {purpose}\n  carillonctl {line}\n")).collect();
    format!("Examples:\n{}", shown.join("\n"))
}

/// Renders the usage line of `command`, and its lists of subcommands, arguments and flags.
fn usage(command: &Command, is_left_out: impl Fn(&Arg) -> bool) -> String {
    let has_details = command.get_arguments().any(|flag| !is_left_out(flag) && has_details(flag));
    let mut shown = command
        .clone()
        .help_template("{usage-heading} {usage}\n\n{all-args}")
        .mut_args(|flag| if is_left_out(&flag) { flag.hide(true) } else { as_typed(flag) });

    let text = if has_details { shown.render_long_help() } else { shown.render_help() };
    text.to_string()
}

/// Whether `flag` has help text that clap's short help would leave out.
fn has_details(flag: &Arg) -> bool {
    flag.get_long_help().is_some() || flag.get_possible_values().iter().any(|value| value.get_help().is_some())
}

/// Makes the help show a boolean flag as plain `--flag`, without its optional `=BOOL`, if the flag is off by default.
fn as_typed(flag: Arg) -> Arg {
    let is_plain_switch = flag.is_require_equals_set() && flag.is_hide_default_value_set();
    if is_plain_switch { flag.action(ArgAction::SetTrue).num_args(0) } else { flag }
}

fn global_names(tree: &Command) -> String {
    let mut names: Vec<String> =
        tree.get_arguments().filter_map(Arg::get_long).map(|name| format!("--{name}")).collect();
    names.sort();

    format!("Options of all commands, which `carillonctl --help` explains:\n  {}", wrapped(&names.join(", "), "  "))
}
