//! Renders free-form payloads, which are YAML values from the configuration whose strings are templates. They are a
//! webhook's `payload`, PagerDuty's `details` and Jira's `fields` (tests/alertmanager/receivers.md).
//!
//! A rendered string is parsed as YAML, so that `{{ .Alerts | len }}` becomes a number and the output of `toJson` a
//! structure. The strings inside that result come from alerts, so they are never rendered as templates again.

use std::collections::HashSet;

use crate::go::yaml::{self, Payload, emit::Doc};

/// Renders every key and string of `value` with `render_text`. Entries whose key is not a string are dropped, as in
/// Alertmanager.
///
/// # Errors
/// Returns the first error of `render_text`.
pub fn render<E>(value: &Doc, render_text: &mut impl FnMut(&str) -> Result<String, E>) -> Result<Payload, E> {
    Ok(match value {
        Doc::Text(source) => read(render_text(source)?),
        Doc::List(items) | Doc::FlowList(items) => {
            Payload::List(items.iter().map(|item| render(item, render_text)).collect::<Result<_, E>>()?)
        }
        Doc::Map(entries) => {
            let mut rendered = Vec::with_capacity(entries.len());
            for (key, value) in entries {
                if let Doc::Text(key) = key {
                    rendered.push((render_text(key)?, render(value, render_text)?));
                }
            }
            Payload::Map(rendered)
        }
        scalar => yaml::payload(scalar),
    })
}

/// Parses the rendered `text` as YAML. A blank text is null. It stays a string if it is invalid YAML or a YAML string,
/// or if parsing would lose data. A JSON string is unquoted, which lets a template ask for the string `15129` rather
/// than the number.
fn read(text: String) -> Payload {
    if is_plain_word(&text) {
        return Payload::Text(text);
    }

    match yaml::value(&text) {
        None | Some(Payload::Text(_)) => Payload::Text(serde_json::from_str(&text).unwrap_or(text)),
        Some(value) if has_unwritable_number(&value) || is_prose(&text, &value) => Payload::Text(text),
        Some(value) => value,
    }
}

/// Renders the templates in `value`, like [`render`], when `value` is a whole request body. If `value` is a single
/// template whose output parses as a YAML map, it becomes a JSON object, even with duplicate keys, because no receiver
/// expects a bare string as the body.
///
/// # Errors
/// Returns the first error of `render_text`.
pub fn render_body<E>(value: &Doc, render_text: &mut impl FnMut(&str) -> Result<String, E>) -> Result<Payload, E> {
    let Doc::Text(source) = value else { return render(value, render_text) };

    let text = render_text(source)?;
    match yaml::value(&text) {
        Some(structure @ (Payload::Map(_) | Payload::List(_))) => Ok(structure),
        _ => Ok(read(text)),
    }
}

/// Whether a template's output `text` is meant as plain text, although it parses as the YAML map `value`. For example,
/// one line `Host: …` per alert parses as a map that keeps only the last host. A text that starts with `{` or has a
/// YAML merge key is always treated as a map.
fn is_prose(text: &str, value: &Payload) -> bool {
    repeats_a_key(value) && !text.trim_start().starts_with('{') && !text.contains("<<:")
}

fn repeats_a_key(value: &Payload) -> bool {
    let Payload::Map(entries) = value else { return false };
    let mut keys = HashSet::new();
    entries.iter().any(|(key, value)| !keys.insert(key) || repeats_a_key(value))
}

/// Whether `value` contains YAML's `.inf` or `.nan`, which JSON cannot represent.
fn has_unwritable_number(value: &Payload) -> bool {
    match value {
        Payload::Float(number) => !number.is_finite(),
        Payload::List(items) => items.iter().any(has_unwritable_number),
        Payload::Map(entries) => entries.iter().any(|(_, value)| has_unwritable_number(value)),
        _ => false,
    }
}

/// Whether `text` is obviously a YAML string, so that the parser can be skipped. Such a text has only words and spaces,
/// and its first letter starts no YAML keyword (yes, no, null, true, false, on, off).
fn is_plain_word(text: &str) -> bool {
    let starts_plainly = text.bytes().next().is_some_and(|b| b.is_ascii_alphabetic() && !b"yYnNtTfFoO".contains(&b));
    starts_plainly
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b' ' || b == b'-' || b == b'_' || b == b'.')
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use super::*;
    use crate::integrations::common::json::push_payload;

    /// Renders `value` to JSON, with each template rendering to its own source.
    fn json_of(value: &Doc) -> String {
        let rendered = render(value, &mut |text: &str| Ok::<_, Infallible>(text.to_owned())).unwrap();
        let mut out = String::new();
        push_payload(&mut out, &rendered).unwrap();
        out
    }

    fn json_of_text(text: &str) -> String {
        json_of(&Doc::Text(text.to_owned()))
    }

    #[test]
    fn rendered_texts_are_read_as_yaml_1_1() {
        for (text, json) in [
            ("2", "2"),
            ("yes", "true"),
            ("y", "true"),
            ("Off", "false"),
            ("0x10", "16"),
            ("010", "8"),
            ("1_000", "1000"),
            ("1.5", "1.5"),
            ("1e3", "1000"),
            ("", "null"),
            (" \n", "null"),
            (r#""""#, r#""""#),
            (r#""15129""#, r#""15129""#),
            (r#""a" or "b""#, r#""\"a\" or \"b\"""#),
            ("null", "null"),
            ("~", "null"),
            ("a: b", r#"{"a":"b"}"#),
            ("2024-01-01", r#""2024-01-01""#),
            ("[1, x]", r#"[1,"x"]"#),
            (r#"{"a":{"b":[1,"2"]}}"#, r#"{"a":{"b":[1,"2"]}}"#),
            (r#""quoted""#, r#""quoted""#),
            ("high load", r#""high load""#),
            ("web-1:9100", r#""web-1:9100""#),
            ("{broken", r#""{broken""#),
            ("text: {{", r#""text: {{""#),
        ] {
            assert_eq!(json_of_text(text), json, "{text}");
        }
    }

    #[test]
    fn a_text_stays_a_string_if_parsing_it_would_lose_data() {
        for text in ["Host: a\nHost: b", "Down:\n  host: a\n  host: b", ".nan", "limit: .inf"] {
            assert_eq!(read(text.to_owned()), Payload::Text(text.to_owned()));
        }
    }

    #[test]
    fn an_explicit_map_keeps_the_last_value_of_a_repeated_key() {
        assert_eq!(json_of_text(r#"{"a": 1, "a": 2}"#), r#"{"a":2}"#);
        assert_eq!(json_of_text("<<: {a: 1}\na: 2"), r#"{"a":2}"#);

        let body = render_body(&Doc::from("a: 1\na: 2"), &mut |text: &str| Ok::<_, Infallible>(text.to_owned()));
        assert!(matches!(body, Ok(Payload::Map(_))));
    }

    #[test]
    fn keys_that_are_not_strings_disappear() {
        assert_eq!(json_of_text("{n: 1, 2: 3, \"y\": 4, a: 5}"), r#"{"a":5,"y":4}"#);
    }

    #[test]
    fn strings_in_a_rendered_structure_are_not_rendered_again() {
        let mut calls = 0;
        let value = Doc::Text("source".to_owned());
        let rendered = render(&value, &mut |_: &str| {
            calls += 1;
            Ok::<_, Infallible>(r#"{"a": "{{ .Boom }}", "b": "", "c": "value1:"}"#.to_owned())
        });

        let mut out = String::new();
        push_payload(&mut out, &rendered.unwrap()).unwrap();
        assert_eq!((calls, out.as_str()), (1, r#"{"a":"{{ .Boom }}","b":"","c":"value1:"}"#));
    }

    #[test]
    fn keys_are_rendered_and_scalars_pass_through() {
        let value = Doc::Map(vec![
            ("k".into(), Doc::Int(7)),
            ("l".into(), Doc::List(vec![Doc::Bool(true), Doc::Text("3".to_owned())])),
        ]);
        let rendered = render(&value, &mut |text: &str| Ok::<_, Infallible>(text.to_uppercase())).unwrap();

        let mut out = String::new();
        push_payload(&mut out, &rendered).unwrap();
        assert_eq!(out, r#"{"K":7,"L":[true,3]}"#);
    }

    #[test]
    fn an_error_of_the_template_ends_the_rendering() {
        let value = Doc::List(vec![Doc::Text("a".to_owned())]);
        assert_eq!(render(&value, &mut |_: &str| Err("no")), Err("no"));
    }

    #[test]
    fn the_fast_path_for_plain_words_agrees_with_the_yaml_parser() {
        for text in ["high load", "a", "prod-eu_1.x", "x - y", "critical", "inf", "e5", "a.b "] {
            assert!(is_plain_word(text));
            assert!(matches!(yaml::value(text), None | Some(Payload::Text(_))), "{text}");
        }

        for text in ["yes", "null", "1", "a: b", "", "~", "a #b"] {
            assert!(!is_plain_word(text), "{text}");
        }
    }
}
