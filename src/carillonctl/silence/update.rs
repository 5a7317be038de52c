//! `silence update`: reads silences, changes some fields, and posts them again. Other fields stay as the server sent
//! them.

use std::{collections::BTreeMap, io::Write};

use serde_json::{Value, value::RawValue};

use super::query::{print, print_ids};
use crate::{
    carillonctl::{
        args::SilenceUpdateArgs,
        context::Context,
        error::CtlError,
        model::{Item, Silence},
        output::json_text,
        parse,
        server::Server,
    },
    state::silence::Schedule,
};

/// The keys of a silence, in the order in which Alertmanager's JSON has them.
const KEYS: [&str; 9] =
    ["id", "status", "updatedAt", "annotations", "comment", "createdBy", "endsAt", "matchers", "startsAt"];

/// The fields of a silence, each with its original JSON.
type Fields = BTreeMap<String, Box<RawValue>>;

pub async fn run(args: &SilenceUpdateArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    if args.ids.is_empty() {
        return Err(CtlError::NoIds);
    }

    let server = context.server().await?;
    let mut updated = Vec::new();
    for id in &args.ids {
        updated.push(update(&server, id, args).await?);
    }

    if args.quiet { print_ids(&updated, out) } else { print(updated, context, out) }
}

/// Applies `args` to the silence `id`, and returns the updated silence.
async fn update(server: &Server, id: &str, args: &SilenceUpdateArgs) -> Result<Item<Silence>, CtlError> {
    let silence = server.silence(id).await?;
    let mut fields = changed(&silence, args)?;
    let whole: Value = serde_json::from_str(text(&fields).as_str()).map_err(CtlError::NotJson)?;
    let id = server.post_silence(&posted(&whole)).await?;

    // If the comment has a recurring schedule, the server chooses the times, so the silence is read back. That may fail
    // behind a load balancer, where another node may not know a new id yet.
    if matches!(Schedule::parse(&args.comment), Ok(Some(_)))
        && let Ok(stored) = server.silence(&id).await
    {
        return Ok(stored);
    }

    set(&mut fields, "id", &id)?;
    let raw = RawValue::from_string(text(&fields)).map_err(CtlError::NotJson)?;
    Item::read(raw).map_err(CtlError::NotJson)
}

fn changed(silence: &Item<Silence>, args: &SilenceUpdateArgs) -> Result<Fields, CtlError> {
    let mut fields: Fields = serde_json::from_str(silence.raw.get()).map_err(CtlError::NotJson)?;

    let starts = parse::time("start", &args.start)?.unwrap_or(silence.value.starts_at.0);
    let ends = match (parse::time("end", &args.end)?, args.duration.as_str()) {
        (Some(ends), _) => ends,
        (None, "") => silence.value.ends_at.0,
        (None, duration) => {
            starts.checked_add_signed(parse::silence_duration(duration)?).ok_or(CtlError::StartsAfterEnd)?
        }
    };
    if starts > ends {
        return Err(CtlError::StartsAfterEnd);
    }

    set(&mut fields, "startsAt", &parse::time_text(starts))?;
    set(&mut fields, "endsAt", &parse::time_text(ends))?;
    if !args.comment.is_empty() {
        set(&mut fields, "comment", &args.comment)?;
    }
    Ok(fields)
}

fn set(fields: &mut Fields, key: &str, value: &str) -> Result<(), CtlError> {
    let raw = RawValue::from_string(json_text(value)).map_err(CtlError::NotJson)?;
    fields.insert(key.to_owned(), raw);
    Ok(())
}

fn text(fields: &Fields) -> String {
    let known = KEYS.iter().filter_map(|key| fields.get_key_value(*key));
    let others = fields.iter().filter(|(key, _)| !KEYS.contains(&key.as_str()));
    let parts: Vec<String> =
        known.chain(others).map(|(key, raw)| format!("{}:{}", json_text(key), raw.get())).collect();
    format!("{{{}}}", parts.join(","))
}

/// Returns `silence` with only the fields that a client may post. The server sets the other fields.
pub fn posted(silence: &Value) -> Value {
    const KEYS: [&str; 7] = ["id", "matchers", "startsAt", "endsAt", "createdBy", "comment", "annotations"];
    let keys = KEYS.iter().filter_map(|key| Some(((*key).to_owned(), silence.get(key)?.clone())));
    Value::Object(keys.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unchanged_fields_keep_the_servers_json() {
        let raw = r#"{"id":"i","comment":"\u003cc\u003e","endsAt":"2026-11-24T13:00:00.000Z","matchers":[],"new":[1],"startsAt":"2026-11-24T12:00:00.000Z","updatedAt":"2026-11-24T12:00:00.000Z"}"#;
        let silence = Item::read(RawValue::from_string(raw.to_owned()).unwrap()).unwrap();
        let args = SilenceUpdateArgs {
            quiet: false,
            duration: "3h".into(),
            start: String::new(),
            end: String::new(),
            comment: String::new(),
            ids: vec![],
        };

        assert_eq!(
            text(&changed(&silence, &args).unwrap()),
            r#"{"id":"i","updatedAt":"2026-11-24T12:00:00.000Z","comment":"\u003cc\u003e","endsAt":"2026-11-24T15:00:00.000Z","matchers":[],"startsAt":"2026-11-24T12:00:00.000Z","new":[1]}"#
        );

        let late = SilenceUpdateArgs { start: "2027-01-01T00:00:00Z".into(), duration: String::new(), ..args };
        assert!(matches!(changed(&silence, &late), Err(CtlError::StartsAfterEnd)));
    }
}
