//! `--junit`: the results in the XML of `promtool test --junit`.

use super::results::{Suite, Verdict};
use crate::base::clock::Time;

pub fn text(suites: &[Suite], now: Time) -> String {
    let mut out = String::from("<testsuites>");
    for Suite { file, cases } in suites {
        let count = |wanted: fn(&Verdict) -> bool| cases.iter().filter(|case| wanted(&case.verdict)).count();
        out += &format!(
            r#"<testsuite name="{}" tests="{}" failures="{}" errors="{}" skipped="0" timestamp="{}">"#,
            escaped(file),
            cases.len(),
            count(|verdict| matches!(verdict, Verdict::Failed(_))),
            count(|verdict| matches!(verdict, Verdict::Error(_))),
            now.format("%Y-%m-%dT%H:%M:%S"),
        );

        for case in cases {
            let inner = match &case.verdict {
                Verdict::Passed => String::new(),
                Verdict::Failed(text) => format!("<failure>{}</failure>", escaped(text)),
                Verdict::Error(text) => format!("<error>{}</error>", escaped(text)),
            };
            out += &format!(r#"<testcase name="{}">{inner}</testcase>"#, escaped(&case.name));
        }
        out += "</testsuite>";
    }

    out + "</testsuites>\n"
}

fn escaped(text: &str) -> String {
    let one = |letter: char| match letter {
        '<' | '>' | '&' | '"' | '\'' | '\t' | '\n' | '\r' => format!("&#{};", u32::from(letter)),
        // XML cannot hold these.
        '\0'..' ' | '\u{fffe}' | '\u{ffff}' => char::REPLACEMENT_CHARACTER.to_string(),
        _ => letter.to_string(),
    };
    text.chars().map(one).collect()
}
