//! Hints for an invalid command line. Alertmanager's errors suggest nothing, and many do not name the flag.

use clap::error::{ContextKind, ErrorKind};

use super::{
    error::context,
    flags::{FLAGS, Kind},
};
use crate::base::spelling::nearest;

/// The flags that only print a text and exit. They are missing from `FLAGS`, but are suggested for typos too.
const PRINTING: [&str; 2] = ["help", "version"];
/// The maximum number of flags that a hint suggests. With more candidates, there is no hint.
const SUGGESTIONS_MAX: usize = 2;

/// Returns a hint for the `error` with which `clap` has refused `args`, or `None` if there is nothing to suggest.
pub(super) fn after(error: &clap::Error, args: &[String]) -> Option<String> {
    let refused = context(error, ContextKind::InvalidArg);
    match error.kind() {
        ErrorKind::TooManyValues => switch_with_value(refused),
        ErrorKind::UnknownArgument if refused.starts_with("--") => flag(refused),
        // This may be a long flag with one dash, of which `clap` reports only the first letter.
        ErrorKind::UnknownArgument if refused.starts_with('-') => {
            flag(args.iter().find(|arg| arg.starts_with(refused))?)
        }
        ErrorKind::UnknownArgument => word(refused, args),
        _ => None,
    }
}

/// Returns the hint for an invalid duration in the flag `name`.
pub(crate) fn duration(name: &str) -> String {
    format!("`--{name}` takes a duration such as 30s, 1h30m or 5d. The units are ms, s, m, h, d and w.")
}

/// Returns the hint for a user who gave arguments to the `demo` subcommand, which takes none. `program` is the name by
/// which the program was called.
pub(super) fn in_demo(program: &str) -> String {
    format!("`{program} demo` takes no flags or arguments; `{program} demo --help` says what it does.")
}

/// Returns a hint for `arg`, an unknown argument that was probably meant as a flag. It may have any number of dashes,
/// and a value.
fn flag(arg: &str) -> Option<String> {
    let name = arg.trim_start_matches('-').split(['=', ' ']).next()?;
    if arg.strip_prefix("--").is_some_and(|rest| rest.starts_with(&format!("{name} "))) && is_known(name) {
        return Some(format!("a flag and its value in one argument need an equals sign: `--{name}=VALUE`."));
    }
    if arg.starts_with("--") && PRINTING.contains(&name) {
        return Some(format!("`--{name}` takes no value."));
    }

    let meant = nearest(name, names()).map_or_else(|| with_same_end(name), |meant| vec![meant]);
    let meant: Vec<String> = meant.iter().map(|meant| format!("`--{meant}`")).collect();
    (1..=SUGGESTIONS_MAX).contains(&meant.len()).then(|| format!("did you mean {}?", meant.join(" or ")))
}

fn names() -> impl Iterator<Item = &'static str> {
    let negations = FLAGS.iter().filter_map(|flag| match flag.kind {
        Kind::Bool(negation) => Some(negation),
        _ => None,
    });
    FLAGS.iter().map(|flag| flag.name).chain(negations).chain(PRINTING)
}

fn is_known(name: &str) -> bool {
    FLAGS.iter().any(|flag| flag.name == name)
}

/// Returns the known flags that end in the same dot-separated component as the unknown flag `name`. For example,
/// `http.timeout` finds `web.timeout`.
fn with_same_end(name: &str) -> Vec<&'static str> {
    let end = name.rsplit('.').next();
    FLAGS.iter().map(|flag| flag.name).filter(|known| known.rsplit('.').next() == end).collect()
}

/// Returns a hint for `word`, an unexpected argument in `args` that has no dash and is not the value of a flag.
fn word(word: &str, args: &[String]) -> Option<String> {
    if word == "demo" {
        return Some("`demo` takes no flags.".to_owned());
    }
    if matches!(word.rsplit_once('.'), Some((_, "yml" | "yaml"))) && !word.contains('=') {
        return Some(format!("did you mean `--config.file={word}`?"));
    }

    let mut pairs = args.iter().zip(args.iter().skip(1));
    let after_switch = pairs.find_map(|(before, arg)| switch_with_value(before).filter(|_| arg == word));
    let command = || nearest(word, ["demo"]).map(|meant| format!("did you mean `{meant}`?"));
    after_switch.or_else(command).or_else(|| flag(word))
}

/// If `arg` is a boolean flag, returns the hint that it takes no value. `None` otherwise.
fn switch_with_value(arg: &str) -> Option<String> {
    let typed = arg.strip_prefix("--")?;
    let name = typed.trim_prefix("no-");
    let is_switch = FLAGS.iter().any(|flag| flag.name == name && matches!(flag.kind, Kind::Bool(_)));
    is_switch.then(|| format!("write `--{name}` or `--no-{name}`, without a value."))
}

#[cfg(test)]
mod tests {
    use super::{super::parse, *};

    fn refusal(args: &[&str]) -> (String, Option<String>) {
        let error = parse(args.iter().map(|arg| (*arg).to_owned()), "").unwrap_err();
        (error.to_string(), error.hint().map(str::to_owned))
    }

    fn hint(line: &str) -> Option<String> {
        refusal(&Vec::from_iter(line.split(' '))).1
    }

    #[test]
    fn a_mistyped_flag_gets_a_suggestion() {
        for (line, meant) in [
            ("--cluster.peers=a:1", "--cluster.peer"),
            ("--log.level=info --web.external_url http://h", "--web.external-url"),
            ("--config=a.yml", "--config.file"),
            ("-config.file=a.yml", "--config.file"),
            ("config.file=a.yml", "--config.file"),
            ("a.yml", "--config.file=a.yml"),
            ("--mesh.peer=a:1", "--cluster.peer"),
            ("--listen-address=:1", "--web.listen-address` or `--cluster.listen-address"),
            ("--no-log.silence", "--no-log.silences"),
            ("--hepl", "--help"),
            ("version", "--version"),
            ("dmeo", "demo"),
            ("--enable-feature=clasic-mode", "classic-mode"),
        ] {
            assert_eq!(hint(line), Some(format!("did you mean `{meant}`?")), "{line}");
        }

        for line in ["--nope", "--log.file=x", "--web.enable-lifecycle", "-x", "-", "extra", "--enable-feature=nope"] {
            assert_eq!(hint(line), None, "{line}");
        }
    }

    #[test]
    fn a_wrong_letter_anywhere_in_a_flag_leads_back_to_it() {
        for name in FLAGS.iter().map(|flag| flag.name) {
            for at in [0, name.len() / 2, name.len() - 1] {
                let spoilt = format!("--{}é{}", &name[..at], &name[at + 1..]);
                assert_eq!(flag(&spoilt), Some(format!("did you mean `--{name}`?")), "{spoilt}");
            }
        }
    }

    #[test]
    fn every_flag_with_a_wrong_duration_is_named_with_an_example() {
        for flag in FLAGS.iter().filter(|flag| flag.kind == Kind::Duration) {
            let expected = ("time: missing unit in duration \"5\"".to_owned(), Some(duration(flag.name)));
            assert_eq!(refusal(&[&format!("--{}=5", flag.name)]), expected);
        }

        for example in ["30s", "1h30m", "5d"] {
            assert!(duration("x").contains(example));
            assert!(parse([format!("--data.retention={example}")], "").is_ok());
        }
    }

    #[test]
    fn the_flag_of_a_wrong_value_is_named() {
        for (line, start) in [
            ("--log.silences=true", "write `--log.silences` or `--no-log.silences`"),
            ("--no-config.expand-env false", "write `--config.expand-env` or"),
            ("--version=true", "`--version` takes no value"),
            ("--silences.max-silences=1k", "`--silences.max-silences` takes a number"),
            ("--auto-gomemlimit.ratio=90%", "`--auto-gomemlimit.ratio` takes a number"),
            ("--log.level=warning", "`--log.level` takes debug, info, warn or error"),
            ("--log.format=text", "`--log.format` takes logfmt or json"),
        ] {
            assert!(hint(line).is_some_and(|hint| hint.starts_with(start)), "{line}: {:?}", hint(line));
        }

        assert!(refusal(&["--log.level debug"]).1.unwrap().ends_with("`--log.level=VALUE`."));
    }

    #[test]
    fn a_flag_after_demo_is_named() {
        assert_eq!(
            refusal(&["demo", "--port=1"]),
            ("unknown long flag '--port'".to_owned(), Some(in_demo("carillon")))
        );
        assert_eq!(refusal(&["demo", "now"]).0, "unexpected now");
        assert_eq!(hint("--log.level=debug demo").unwrap(), "`demo` takes no flags.");
    }
}
