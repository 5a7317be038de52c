//! `GET /carillon/report`: who was notified of what, as JSON or CSV.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use http::{HeaderValue, header};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::{
    Handles,
    answer::{Answer, Body},
    decisions::parse_query,
    filter::BadParameter,
    query::Query as Parameters,
    serialized,
};
use crate::{
    base::clock::Time,
    history::{
        decision_log::{DownloadPermit, Query},
        merged::{
            Depth, MergedHistory,
            report::{Report, ReportOptions, Row, idle_receivers},
        },
    },
};

pub(super) async fn get(handles: &Handles, parameters: &Parameters<'_>) -> Result<Answer, BadParameter> {
    let now = handles.clock.now();
    let text = |name| parameters.last(name).filter(|text| !text.is_empty());
    let (query, since) = parse_selection(handles, parameters, TimeDelta::days(7), now)?;
    let options = ReportOptions::read(text("by"), text("night"), text("tz"))
        .map_err(|(name, why)| BadParameter(format!("bad {name}: {why}")))?;

    let format = text("format").unwrap_or("json");
    if !matches!(format, "json" | "csv") {
        return Err(BadParameter("bad parameter format: neither json nor csv".to_owned()));
    }
    let has_heartbeats = wants_heartbeats(parameters)?;

    let download = handles.decisions.limiter().download_permit().await;
    let mut history = MergedHistory::read(&handles.decisions, &query, Depth::Outcomes, now).await;
    history.add_stored_silences(handles.silences.all());
    history.name_nodes(&(handles.cluster)().addresses());
    let idle_receivers = idle_receivers(&history, &handles.config.load_full().config, &query);
    let heartbeats_left_out = if has_heartbeats { 0 } else { history.leave_out_heartbeats() };
    let report = Report::of(&history, since, &options, &handles.silences.all(), handles.silences.kept_from(now));
    let report = report.with_untold(&history, &options);
    drop(history);

    let shadow =
        handles.shadow.as_ref().map(|log| log.compare(&query, &handles.config.load_full().config, &options, now));
    let report = Report { heartbeats_left_out, idle_receivers, shadow, ..report };

    if format == "csv" {
        return Ok(csv_file(&report, download));
    }
    Ok(serialized::answer_in(&fields(report), |text| download.of(text)))
}

/// Parses the parameters that select alerts, receivers and a period, and also returns the period's start. `length` is
/// that of a period without `since`.
pub(super) fn parse_selection(
    handles: &Handles,
    parameters: &Parameters<'_>,
    length: TimeDelta,
    now: Time,
) -> Result<(Query, Time), BadParameter> {
    let Query { matchers, receiver, since, until, .. } = parse_query(&handles.alerts, handles.mode, now, parameters)?;
    let since = since.or(until.unwrap_or(now).checked_sub_signed(length));
    let Some(since) = since.filter(|since| *since < until.unwrap_or(now)) else {
        return Err(BadParameter("bad parameter since: the period is empty".to_owned()));
    };

    let words = parameters.all("word").map(str::to_lowercase).collect();
    Ok((Query { matchers, words, receiver, since: Some(since), until, ..Query::default() }, since))
}

pub(super) fn wants_heartbeats(parameters: &Parameters<'_>) -> Result<bool, BadParameter> {
    let text = parameters.last("heartbeats").filter(|text| !text.is_empty());
    text.map_or(Ok(true), str::parse)
        .map_err(|_| BadParameter("bad parameter heartbeats: neither true nor false".to_owned()))
}

#[derive(Serialize)]
#[serde(untagged)]
enum Field {
    Plain(Value),
    Rows(#[serde(serialize_with = "one_by_one")] Vec<Row>),
}

/// Returns the top-level JSON fields of `report`, sorted by key. The report's table rows are converted to JSON only
/// while they are serialized, because as one [`Value`] they would take ten times their size.
fn fields(mut report: Report) -> BTreeMap<String, Field> {
    let tables = [("receivers", &mut report.receivers), ("subjects", &mut report.subjects)];
    let mut fields = BTreeMap::from(tables.map(|(name, rows)| (name.to_owned(), Field::Rows(std::mem::take(rows)))));

    if let Value::Object(others) = json!(report) {
        for (name, value) in others {
            fields.entry(name).or_insert(Field::Plain(value));
        }
    }
    fields
}

fn one_by_one<S: Serializer>(rows: &[Row], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(rows.iter().map(|row| json!(row)))
}

fn csv_file(report: &Report, download: DownloadPermit) -> Answer {
    let mut text = report.csv();
    // Spreadsheets take the encoding from the byte order mark.
    text.insert(0, '\u{feff}');

    let mut answer = Answer::new(Body::whole(download.of(text.into_bytes())));
    let headers = answer.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/csv; charset=utf-8"));
    headers.insert(header::CONTENT_DISPOSITION, HeaderValue::from_static("attachment; filename=report.csv"));
    answer
}
