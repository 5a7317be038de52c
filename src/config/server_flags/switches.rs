//! Lets the boolean flags that only Carillon has take `=true` and `=false`, because the Ansible role for Alertmanager
//! writes each flag with a value. The boolean flags inherited from Alertmanager refuse a value, as they do in
//! Alertmanager.

use super::CliError;

const OWN_SWITCHES: [&str; 5] = [
    "config.auto-reload",
    "config.expand-env",
    "silences.disable-acknowledgements",
    "silences.send-resolved",
    "web.enable-receiver-test",
];

/// Replaces `--switch=true` by `--switch`, and `--switch=false` by `--no-switch`.
pub(super) fn without_values(mut args: Vec<String>) -> Result<Vec<String>, CliError> {
    for arg in args.iter_mut().take_while(|arg| arg.as_str() != "--") {
        if let Some((name, value)) = own_switch_with_value(arg) {
            *arg = plain_form(name, value)?;
        }
    }
    Ok(args)
}

fn own_switch_with_value(arg: &str) -> Option<(&str, &str)> {
    let (name, value) = arg.strip_prefix("--")?.split_once('=')?;
    OWN_SWITCHES.contains(&name).then_some((name, value))
}

fn plain_form(name: &str, value: &str) -> Result<String, CliError> {
    match value.to_ascii_lowercase().as_str() {
        "true" => Ok(format!("--{name}")),
        "false" => Ok(format!("--no-{name}")),
        _ => Err(CliError::new(format!("--{name} takes true or false, not {value:?}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::{FLAGS, Kind, Options},
        OWN_SWITCHES,
    };

    fn is_on(name: &str, line: &str) -> Result<bool, String> {
        let options = Options::of_line(line).map_err(|error| error.to_string())?;
        Ok(options.flags.iter().any(|flag| flag.name == name && flag.value == "true"))
    }

    #[test]
    fn own_switches_take_true_and_false_and_nothing_else() {
        for name in OWN_SWITCHES {
            for (value, expected) in [("true", true), ("True", true), ("false", false), ("False", false)] {
                assert_eq!(is_on(name, &format!("--{name}={value}")), Ok(expected), "{name}={value}");
            }
            assert_eq!(is_on(name, &format!("--{name} --{name}=false")), Ok(false));

            for value in ["maybe", "1", ""] {
                let expected = format!("--{name} takes true or false, not \"{value}\"");
                assert_eq!(is_on(name, &format!("--{name}={value}")), Err(expected));
            }
            for line in [format!("--no-{name}=true"), format!("--{name} true")] {
                assert_eq!(is_on(name, &line), Err("unexpected true".to_owned()), "{line}");
            }
        }
    }

    #[test]
    fn resolutions_pass_silences_unless_the_last_flag_forbids_it() {
        let (on, off) = ("--silences.send-resolved", "--no-silences.send-resolved");
        for (line, expected) in
            [("--log.silences".to_owned(), true), (off.to_owned(), false), (format!("{off} {on}"), true)]
        {
            let options = Options::of_line(&line).unwrap();
            let shown = options.flags.iter().find(|flag| flag.name == "silences.send-resolved").unwrap();
            assert_eq!((options.silences_send_resolved, shown.is_default), (expected, expected), "{line}");
        }
    }

    #[test]
    fn only_the_switches_that_the_manual_marks_as_own_take_a_value() {
        let manual = include_str!("../../../docs/reference/server.md");

        for name in FLAGS.iter().filter(|flag| matches!(flag.kind, Kind::Bool(_))).map(|flag| flag.name) {
            let is_own = manual.contains(&format!("`--{name}` **+**"));
            let expected = if is_own { Ok(true) } else { Err("unexpected true".to_owned()) };
            assert_eq!(is_on(name, &format!("--{name}=true")), expected, "{name}");
        }
    }
}
