//! Names the invisible characters that may have caused an error. They get into a file when it is copied from a web
//! page or a chat.

use super::{
    ConfigError,
    places::{Place, line_of, places},
};
use crate::go::{
    text::is_printable,
    yaml::{Fault, FaultKind},
};

const NAMES: [(char, &str); 14] = [
    ('\u{a0}', "no-break space"),
    ('\u{ad}', "soft hyphen"),
    ('\u{2002}', "en space"),
    ('\u{2003}', "em space"),
    ('\u{2009}', "thin space"),
    ('\u{200b}', "zero-width space"),
    ('\u{200c}', "zero-width non-joiner"),
    ('\u{200d}', "zero-width joiner"),
    ('\u{200e}', "left-to-right mark"),
    ('\u{200f}', "right-to-left mark"),
    ('\u{202f}', "narrow no-break space"),
    ('\u{2060}', "word joiner"),
    ('\u{3000}', "ideographic space"),
    ('\u{feff}', "byte order mark"),
];

/// Adds a remark to each error whose line in `file`, or whose own message, has an invisible character.
pub fn point_out(error: ConfigError, file: &str) -> ConfigError {
    let (mut message, mut faults) = match error {
        ConfigError::Invalid { message, faults } => (message, faults),
        ConfigError::Extra { path, message, faults } => {
            let remark = in_quotation(&message).unwrap_or_default();
            return ConfigError::Extra { path, message: message + &remark, faults };
        }
        other => return other,
    };

    let lines = Vec::from_iter(file.lines());
    let places = if lines.iter().any(|line| line.contains(is_invisible)) { places(file) } else { Vec::new() };
    let mut first = None;
    for fault in &mut faults {
        if let Some(remark) = in_lines_of(fault, &lines, &places).or_else(|| in_quotation(&fault.reason)) {
            fault.reason += &remark;
            first.get_or_insert(remark);
        }
    }

    message += &first.unwrap_or_default();
    ConfigError::Invalid { message, faults }
}

/// Looks for an invisible character that may have caused the configuration error `fault`, and returns a remark about
/// it. The line of the error is searched first. For an undefined name, the lines that define names are searched next;
/// for a syntax error, which the parser may notice only later, all lines, the nearest first.
fn in_lines_of(fault: &Fault, lines: &[&str], places: &[Place]) -> Option<String> {
    let at = |number: u32| {
        let line = lines.get((number as usize).checked_sub(1)?)?;
        in_line(number as usize, without_comment(line))
    };

    let own = fault.line.or_else(|| line_of(places, &fault.path)).and_then(at);
    own.or_else(|| match fault.kind {
        FaultKind::UndefinedReceiver | FaultKind::UndefinedInterval => {
            places.iter().filter(|place| place.key == "name").find_map(|place| at(place.line))
        }
        _ if places.is_empty() => {
            let remarks = (1..).zip(lines).filter_map(|(number, _)| Some((number, at(number)?)));
            remarks.min_by_key(|(number, _)| fault.line.map(|line| line.abs_diff(*number))).map(|(_, remark)| remark)
        }
        _ => None,
    })
}

fn is_invisible(c: char) -> bool {
    !c.is_ascii() && !is_printable(c)
}

fn without_comment(line: &str) -> &str {
    if line.starts_with('#') { "" } else { line.split_once(" #").map_or(line, |(before, _)| before) }
}

fn in_line(number: usize, line: &str) -> Option<String> {
    let found = line.chars().find(|c| is_invisible(*c))?;
    Some(format!(" (line {number} has {})", described(found)))
}

/// Returns a remark if the error message `reason` quotes an invisible character, literally or as a Go escape.
fn in_quotation(reason: &str) -> Option<String> {
    let escaped = || NAMES.iter().map(|(c, _)| *c).find(|c| reason.contains(&format!("\\u{:04x}", u32::from(*c))));
    let found = reason.chars().find(|c| is_invisible(*c)).or_else(escaped)?;
    Some(format!(" (this has {})", described(found)))
}

fn described(c: char) -> String {
    let name = NAMES.iter().find(|(known, _)| *known == c).map(|(_, name)| format!(", {name}"));
    format!("the invisible character U+{:04X}{}", u32::from(c), name.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::config::{ConfigError, LoadOptions, parse};

    /// Loads an invalid configuration with `route`, and returns the error's message and the reason of each of its
    /// faults.
    fn said(route: &str) -> Vec<String> {
        let file = format!("route:\n{route}\nreceivers:\n- name: a\n");
        let Err(ConfigError::Invalid { message, faults }) = parse(&file, Path::new("/"), &LoadOptions::default())
        else {
            panic!("{route:?} is accepted")
        };
        [message].into_iter().chain(faults.into_iter().map(|fault| fault.reason)).collect()
    }

    #[test]
    fn an_invisible_character_is_named_wherever_it_breaks_the_file() {
        for (route, name) in [
            ("\u{a0} receiver: a", "line 2 has the invisible character U+00A0, no-break space"),
            ("  receiver:\u{a0}a", "U+00A0, no-break space"),
            ("  receiver:\u{a0}a\n  group_by: [b]", "line 2 has the invisible character U+00A0"),
            (
                "  labels: {a: b\u{200d}}\n  receiver: a\n  routes:\n  - receiver:\u{a0}a\n    continue: true",
                "line 5 has",
            ),
            ("  receiver: a\u{200b}", "U+200B, zero-width space"),
            ("  receiver: a\n  group_wait: 1m\u{202f}", "U+202F, narrow no-break space"),
            ("  receiver: a\n  routes:\n\u{3000}- receiver: a\n    continue: true", "U+3000, ideographic space"),
            ("  rece\u{2063}iver: a", "U+2063)"),
        ] {
            let said = said(route);
            assert!(said[0].contains(name) && said[1..].iter().any(|reason| reason.contains(name)), "{said:?}");
        }
    }

    #[test]
    fn a_character_in_a_comment_is_not_blamed_for_a_syntax_error() {
        let said = said("# a\u{a0}note\n  receiver:a\n  group_by: [b] # a\u{a0}note");
        assert!(said[0].contains("mapping values") && !said[0].contains("invisible"), "{said:?}");
    }

    #[test]
    fn a_character_in_a_comment_or_in_another_line_is_not_blamed() {
        for route in ["  recéiver: a # a\u{a0}note", "  receiver: b\n  labels:\n    text: |\n      \u{3000}磁盘"] {
            let said = said(route);
            assert!(said.iter().all(|text| !text.contains("invisible")), "{said:?}");
        }
    }
}
