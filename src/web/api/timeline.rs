//! `GET /carillon/timeline`: what happened to the matching alerts, as JSON or text.

use chrono::TimeDelta;
use http::{HeaderValue, header};

use super::{
    Handles,
    answer::{Answer, Body},
    filter::BadParameter,
    query::Query as Parameters,
    report::{parse_selection, wants_heartbeats},
    serialized,
};
use crate::history::merged::{
    report::ReportOptions,
    timeline::{Timeline, TimelineOptions},
};

const LINES_MAX: usize = 5_000;

pub(super) async fn get(handles: &Handles, parameters: &Parameters<'_>) -> Result<Answer, BadParameter> {
    let now = handles.clock.now();
    let text = |name| parameters.last(name).filter(|text| !text.is_empty());
    let (query, _) = parse_selection(handles, parameters, TimeDelta::days(1), now)?;
    let read = ReportOptions::read(None, None, text("tz"));
    let options = TimelineOptions {
        zone: read.map_err(|(name, why)| BadParameter(format!("bad {name}: {why}")))?.zone,
        has_heartbeats: wants_heartbeats(parameters)?,
        lines_max: LINES_MAX,
        is_shadow: handles.shadow.is_some(),
        is_page: false,
    };

    let format = text("format").unwrap_or("json");
    if !matches!(format, "json" | "text") {
        return Err(BadParameter("bad parameter format: neither json nor text".to_owned()));
    }

    let download = handles.decisions.limiter().download_permit().await;
    let addresses = (handles.cluster)().addresses();
    let timeline = Timeline::read(&handles.decisions, &handles.silences, &addresses, &query, &options, now).await;
    if format == "json" {
        return Ok(serialized::answer_in(&timeline, |text| download.of(text)));
    }

    let mut answer = Answer::new(Body::whole(download.of(timeline.text().into_bytes())));
    answer.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    Ok(answer)
}
