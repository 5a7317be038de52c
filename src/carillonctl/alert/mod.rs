//! `alert query` and `alert add`. A query prints amtool's tables for scripts, and the more readable `overview` on a
//! terminal.

mod muted;
mod overview;

use std::{collections::BTreeMap, io::Write};

use serde_json::json;

use self::overview::View;
use super::{
    args::{AlertAddArgs, AlertQueryArgs, Output},
    context::Context,
    error::CtlError,
    model::{Alert, Item},
    nodes, output, parse,
    server::AlertFilter,
    table::Table,
    terminal::{self, Paint},
};

/// Runs `alert query`: prints the matching alerts, and a hint if it can tell why there are none.
///
/// # Errors
/// The request to the server fails.
pub async fn query(args: &AlertQueryArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let any = args.active || args.inhibited || args.silenced || args.unprocessed;
    let filter = AlertFilter {
        active: args.active || !any,
        inhibited: args.inhibited,
        silenced: args.silenced,
        unprocessed: args.unprocessed,
        receiver: args.receiver.clone(),
        matchers: parse::with_alertname(context.mode, &args.matchers),
    };
    parse::warn_of_ambiguity(context.mode, &filter.matchers);

    let server = context.server().await?;
    let alerts = server.alerts(&filter).await?;
    print(&alerts, context, out)?;

    if context.globals.shows_hints && alerts.is_empty() && !args.matchers.is_empty() {
        out.flush()?;
        match muted::hint(&server.for_hints(), filter).await {
            Some(hint) => terminal::hint(&hint),
            None => context.hint_at_command(&args.matchers),
        }
    }
    Ok(())
}

/// Prints `alerts` in the format of `--output`, or as an overview on a terminal.
///
/// # Errors
/// The output cannot be written.
pub fn print(alerts: &[Item<Alert>], context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    if context.globals.output == Output::Json {
        return output::json_list(alerts, out);
    }

    let mut alerts: Vec<&Alert> = alerts.iter().map(|alert| &alert.value).collect();
    alerts.sort_by_key(|alert| alert.starts_at.0);

    let layout = &context.globals.date_format;
    if let Some(columns) = context.globals.columns
        && !context.is_set("output")
    {
        let date_format = context.is_set("date.format").then_some(layout.as_str());
        let view = View { columns, now: context.clock.now(), date_format, paint: Paint::of_output() };
        return Ok(write!(out, "{}", overview::text(alerts, &view))?);
    }

    let table = if context.globals.output == Output::Simple {
        simple_table(&alerts, layout)
    } else {
        extended_table(&alerts, layout)
    };
    Ok(write!(out, "{}", table.text())?)
}

fn simple_table(alerts: &[&Alert], layout: &str) -> Table {
    let mut table = Table::default();
    table.row(["Alertname", "Starts At", "Summary", "State"]);

    for Alert { labels, annotations, starts_at, status, .. } in alerts {
        let text = |map: &BTreeMap<String, String>, name: &str| map.get(name).cloned().unwrap_or_default();
        let name = text(labels, "alertname");
        let summary = text(annotations, "summary");
        table.row([&*name, &starts_at.format(layout), &summary, &status.state]);
    }
    table
}

fn extended_table(alerts: &[&Alert], layout: &str) -> Table {
    let mut table = Table::default();
    table.row(["Labels", "Annotations", "Starts At", "Ends At", "Generator URL", "State"]);

    for alert in alerts {
        table.row([
            &*all(&alert.labels),
            &all(&alert.annotations),
            &alert.starts_at.format(layout),
            &alert.ends_at.format(layout),
            &alert.generator_url,
            &alert.status.state,
        ]);
    }
    table
}

/// Formats `labels` as `a="1" b="2"`, without escaping, as amtool does.
fn all(labels: &BTreeMap<String, String>) -> String {
    let mut texts: Vec<String> = labels.iter().map(|(name, value)| format!("{name}=\"{value}\"")).collect();
    // amtool sorts the formatted pairs, not the names.
    texts.sort();
    texts.join(" ")
}

/// Runs `alert add`: posts one alert, to each node if there are several.
///
/// # Errors
/// A label or a time is invalid, or no server accepts the alert.
pub async fn add(args: &AlertAddArgs, context: &Context) -> Result<(), CtlError> {
    let labels = parse::pairs(context.mode, &parse::with_alertname(context.mode, &args.labels))?;
    let annotations = parse::pairs(context.mode, &args.annotation)?;
    let start = parse::time("start", &args.start)?;
    let end = parse::time("end", &args.end)?;

    let mut alert = json!({ "labels": labels, "annotations": annotations, "generatorURL": args.generator_url });
    for (key, at) in [("startsAt", start), ("endsAt", end)] {
        if let Some(at) = at {
            alert[key] = json!(parse::time_text(at));
        }
    }

    let alerts = json!([alert]);
    if context.globals.urls.len() > 1 {
        return nodes::post_alerts(&context.globals, &alerts).await;
    }
    Ok(context.server().await?.post_alerts(&alerts).await?)
}
