//! Serialises template values as Go's JSON encoder does: compact, with sorted keys, and safe inside HTML.

use super::engine::{format::Out, value::Value};
use crate::go::{self, json::push_text};

/// Serialises `value` for `toJson`. Fails if the JSON is longer than `max` bytes.
pub fn to_json(value: &Value, max: usize) -> Result<String, String> {
    let mut out = Out::new(max);
    write(&mut out, value)?;
    if out.overflowed {
        return Err(format!("JSON longer than {max} bytes"));
    }
    Ok(out.text)
}

/// Serialises `value` for `toJson`, but stops at about `wanted_bytes`. Also returns whether the JSON was truncated.
pub fn beginning(value: &Value, wanted_bytes: usize) -> Result<(String, bool), String> {
    let mut out = Out::new(wanted_bytes);
    write(&mut out, value)?;
    Ok((out.text, out.overflowed))
}

fn write(out: &mut Out, value: &Value) -> Result<(), String> {
    if out.overflowed {
        return Ok(());
    }

    match value {
        Value::Nil | Value::NilAny => out.push_str("null"),
        Value::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
        Value::Int(value, _) => out.push_str(&value.to_string()),
        Value::Float(value) => {
            let mut number = String::new();
            go::json::push_float(&mut number, *value)?;
            out.push_str(&number);
        }
        Value::Complex(..) => return Err("json: unsupported type: complex128".to_owned()),
        Value::Text(text) | Value::Marked(_, text) => push_text(out, text),
        Value::Time(moment) => push_text(out, &moment.json_text()?),
        Value::Zone(_) => out.push_str("{}"),
        Value::List(list) => {
            out.push('[');
            for item in &list.items {
                go::json::separate(out);
                write(out, item)?;
            }
            out.push(']');
        }
        Value::Map(map) => {
            let entries = map.entries.iter().map(|(key, value)| (&**key, value));
            return write_object(out, entries);
        }
        Value::Kv(labels) => go::json::push_pairs(out, labels.iter(), push_text),
        Value::Pair(name, text) => {
            let fields = [("Name", Value::Text(name.clone())), ("Value", Value::Text(text.clone()))];
            return write_object(out, fields.iter().map(|(key, value)| (*key, value)));
        }
        Value::Alert(alert) => {
            let keys = ["status", "labels", "annotations", "startsAt", "endsAt", "generatorURL", "fingerprint"];
            let fields = alert.fields();
            return write_object(out, keys.into_iter().zip(fields.iter().map(|(_, value)| value)));
        }
        Value::Data(data) => {
            let keys = [
                "receiver",
                "status",
                "alerts",
                "notification_reason",
                "groupLabels",
                "commonLabels",
                "commonAnnotations",
                "routeLabels",
                "externalURL",
            ];
            let fields = data.fields();
            return write_object(out, keys.into_iter().zip(fields.iter().map(|(_, value)| value)));
        }
    }
    Ok(())
}

fn write_object<'a>(out: &mut Out, entries: impl Iterator<Item = (&'a str, &'a Value)>) -> Result<(), String> {
    go::json::push_object(out, |out| {
        for (key, value) in entries {
            go::json::push_key(out, key, push_text);
            write(out, value)?;
        }
        Ok(())
    })
}

impl go::json::Buffer for Out {
    fn put(&mut self, text: &str) {
        self.push_str(text);
    }

    fn written(&self) -> &[u8] {
        self.text.as_bytes()
    }
}
