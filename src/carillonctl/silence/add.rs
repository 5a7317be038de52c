//! `silence add`: creates a silence and prints its id. With `--dry-run` it prints the matching alerts instead.

use std::io::Write;

use serde_json::{Value, json};

use super::{matched, slips};
use crate::{
    alert::matcher::Matcher,
    carillonctl::{alert, args::SilenceAddArgs, context::Context, error::CtlError, parse, terminal},
};

pub async fn run(args: &SilenceAddArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let matchers = parse::matchers(context.mode, &parse::with_alertname(context.mode, &args.matchers))?;
    if matchers.is_empty() {
        return Err(CtlError::NoMatchers);
    }

    let silence = to_post(args, &matchers, context)?;
    let server = context.server().await?;
    let matched = if args.dry_run {
        let matched = matched::alerts(&server, &matchers).await?;
        alert::print(&matched, context, out)?;
        Ok(matched)
    } else {
        writeln!(out, "{}", server.post_silence(&silence).await?)?;
        out.flush()?;
        if !context.globals.shows_hints {
            return Ok(());
        }
        matched::alerts(&server, &matchers).await
    };

    if context.globals.shows_hints {
        let of_alerts = match matched {
            Ok(matched) => matched::hints(server, &matchers, &matched, context).await,
            Err(error) => vec![format!("the silence was created, but its alerts could not be counted: {error}")],
        };

        out.flush()?;
        for hint in of_alerts.into_iter().chain(slips::hints(context.mode, &args.matchers, &matchers)) {
            terminal::hint(&hint);
        }
    }
    Ok(())
}

/// Checks the flags, and returns the silence as the API takes it.
fn to_post(args: &SilenceAddArgs, matchers: &[Matcher], context: &Context) -> Result<Value, CtlError> {
    let starts = parse::time("start", &args.start)?.unwrap_or_else(|| context.clock.now().into());
    let ends = match parse::time("end", &args.end)? {
        Some(ends) => ends,
        None => starts.checked_add_signed(parse::silence_duration(&args.duration)?).ok_or(CtlError::StartsAfterEnd)?,
    };
    if starts > ends {
        return Err(CtlError::StartsAfterEnd);
    }

    if args.require_comment && args.comment.is_empty() && !args.dry_run {
        return Err(CtlError::NoComment);
    }

    let annotations = parse::pairs(context.mode, &args.annotation)?;
    let posted: Vec<_> = matchers
        .iter()
        .map(|matcher| {
            let op = matcher.op();
            json!({ "name": matcher.name(), "value": matcher.value(), "isRegex": op.is_regex(), "isEqual": op.is_equal() })
        })
        .collect();
    Ok(json!({
        "matchers": posted,
        "startsAt": parse::time_text(starts),
        "endsAt": parse::time_text(ends),
        "createdBy": args.author.clone().unwrap_or_else(user),
        "comment": args.comment,
        "annotations": annotations,
    }))
}

/// The current user's name, from `/etc/passwd`, else from `$USER`.
fn user() -> String {
    let listed = || {
        let uid = rustix::process::geteuid().as_raw().to_string();
        let list = std::fs::read_to_string("/etc/passwd").ok()?;
        list.lines().find_map(|line| {
            let mut fields = line.split(':');
            let name = fields.next()?;
            (fields.nth(1)? == uid).then(|| name.to_owned())
        })
    };

    listed().or_else(|| std::env::var("USER").ok()).unwrap_or_default()
}
