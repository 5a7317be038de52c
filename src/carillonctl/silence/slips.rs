//! Finds slips in the matchers of a new silence, from their text alone. Before maintenance nothing fires, so the
//! current alerts cannot tell a wrong silence from a right one.

use crate::{
    alert::matcher::{MatchOp, Matcher, ParseMode, parse_matcher, parse_matchers},
    carillonctl::configuration::lint,
};

/// Returns a hint for each slip. `matchers` has the matcher that was read from each of `arguments`.
pub fn hints(mode: ParseMode, arguments: &[String], matchers: &[Matcher]) -> Vec<String> {
    let misread = |(argument, matcher): (&String, &Matcher)| misread(mode, argument, matcher);
    let hints: Vec<String> = arguments.iter().zip(matchers).filter_map(misread).collect();
    if !hints.is_empty() {
        // The checks below would judge matchers that nobody has meant.
        return hints;
    }

    let notes = lint::of_matchers(matchers, "a new silence");
    notes.iter().map(|note| format!("{}; {}.", note.what, note.allowed)).collect()
}

/// Returns a hint if `argument` is a selector or a broken matcher, which has become the value of the matcher `read`.
fn misread(mode: ParseMode, argument: &str, read: &Matcher) -> Option<String> {
    let error = parse_matcher(mode, argument).err();
    let listed = selector(argument).unwrap_or_default();

    let is_selector = listed.len() > 1 || (listed.len() == 1 && error.is_some());
    if is_selector {
        let words: Vec<String> =
            listed.iter().map(|one| format!("'{}'", one.to_string().replace('\'', r"'\''"))).collect();
        return Some(format!("{argument} was read as {read}; give each matcher by itself: {}", words.join(" ")));
    }

    let error = error?;
    argument
        .contains(['=', '~', '{'])
        .then(|| format!("{argument} was taken as an alertname, as it is no matcher: {error}"))
}

/// Reads `text` as a selector: `a=b,c=d`, `{a="b"}` or `DiskFull{a="b"}`.
fn selector(text: &str) -> Option<Vec<Matcher>> {
    let list = |text: &str| parse_matchers(ParseMode::Utf8, text).ok();
    if let Some(matchers) = list(text) {
        return Some(matchers);
    }

    let (name, rest) = text.split_at(text.find('{')?);
    if name.contains(['=', '~']) {
        return None;
    }

    let mut matchers = list(rest)?;
    matchers.insert(0, Matcher::new(MatchOp::Equal, "alertname", name.trim()).ok()?);
    Some(matchers)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::carillonctl::parse::with_alertname;

    fn of(arguments: &[&str]) -> Vec<String> {
        let mode = ParseMode::Fallback;
        let arguments: Vec<String> = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        let read = |text: &String| parse_matcher(mode, text).unwrap();
        hints(mode, &arguments, &Vec::from_iter(with_alertname(mode, &arguments).iter().map(read)))
    }

    #[test]
    fn a_silence_that_cannot_match_what_was_meant_gets_one_hint() {
        for (arguments, part) in [
            (&["host=a", "host=b"][..], r#"write host=~"a|b" in a new silence"#),
            (&["Disk", "alertname=Load"], r#"cannot match alertname="Disk" and alertname="Load" at once"#),
            (&["host=~r3-*"], "has a * that only repeats the character before it"),
            (&["host=r3-*"], r#"write host=~"r3-.*" in a new silence"#),
            (&["Disk", "host!~.*"], "matches nothing"),
            (&[r#"{rack="r3",team=~"a|b"}"#], r#"by itself: 'rack="r3"' 'team=~"a|b"'"#),
            (&["{rack=r3}"], r#"was read as alertname="{rack=r3}"; give each matcher by itself: 'rack="r3"'"#),
            (&[r#"Disk{rack="it's"}"#], r#"by itself: 'alertname="Disk"' 'rack="it'\''s"'"#),
            (&["Disk", "rack=r3,team=db"], r#"by itself: 'rack="r3"' 'team="db"'"#),
            (&["host=~*.db"], "host=~*.db was taken as an alertname, as it is no matcher: "),
        ] {
            let hints = of(arguments);
            assert!(matches!(&hints[..], [hint] if hint.contains(part)), "{arguments:?}: {hints:?}");
        }
    }

    #[test]
    fn an_ordinary_silence_gets_none() {
        for arguments in
            [&["Disk full", "host=~r3-.*"][..], &["host!=a", "host!=b", "rack=r1"], &[r#"path="a=b,c=d""#], &["a=x,y"]]
        {
            assert_eq!(of(arguments), [""; 0], "{arguments:?}");
        }
    }
}
