//! `why`: prints the Why page of an alert.

use std::{collections::BTreeMap, io::Write};

use serde::Deserialize;

use super::period::{moment, zone};
use crate::{
    alert::{Labels, label_set, matcher::Matcher},
    carillonctl::{
        args::Output,
        context::Context,
        error::CtlError,
        parse,
        server::{AlertFilter, Pair, Server},
        table::Table,
        terminal::{Paint, wrapped},
    },
    go::text::format_api_time,
};

/// More alerts are only listed.
const EXPLAINED_MAX: usize = 3;
const LISTED_MAX: usize = 20;
/// Without `-o extended`.
const EVENTS_MAX: usize = 10;

#[derive(Debug, clap::Args)]
pub struct WhyArgs {
    /// The zone of times, such as Europe/Berlin. By default this machine's.
    #[arg(long = "time-zone", value_name = "ZONE")]
    zone: Option<String>,
    /// Show all events from this moment on: so long ago, or a time such as 2026-01-02T03:04:05Z.
    #[arg(long, value_name = "WHEN")]
    since: Option<String>,
    /// A fingerprint, or name=value, name!=value, name=~regex or name!~regex; the first may be an alertname instead.
    #[arg(value_name = "MATCHER", required = true)]
    matchers: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Answer {
    labels: BTreeMap<String, String>,
    state: Option<String>,
    verdict: String,
    texts: Vec<String>,
    steps: Vec<Step>,
    events: Vec<Event>,
    gaps: Vec<String>,
}

#[derive(Deserialize)]
struct Step {
    title: String,
    texts: Vec<String>,
}

#[derive(Deserialize)]
struct Event {
    at: String,
    text: String,
    detail: String,
}

/// # Errors
/// No alert or too many match, or the server cannot explain them.
pub async fn run(args: &WhyArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let server = context.server().await?;
    let zone = zone(args.zone.as_ref());
    if zone.parse::<crate::base::time_zones::Tz>().is_err() {
        return Err(CtlError::Text(format!("--time-zone: {zone:?} is no name like Europe/Berlin")));
    }

    let since = args.since.as_ref().map(|text| moment("since", text, context.clock.now())).transpose()?;
    let period = since.map(|since| ("since", format_api_time(since)));
    let query: Vec<Pair> = [("format", "json".to_owned()), ("tz", zone)].into_iter().chain(period.clone()).collect();

    let alerts = match args.matchers.as_slice() {
        [one] if is_fingerprint(one) => BTreeMap::from([(one.clone(), Labels::default())]),
        matchers => {
            let matchers = parse::matchers(context.mode, &parse::with_alertname(context.mode, matchers))?;
            find(&server, period, &query, &matchers).await?
        }
    };
    if alerts.len() > EXPLAINED_MAX {
        for (fingerprint, labels) in alerts.iter().take(LISTED_MAX) {
            writeln!(out, "{fingerprint}  {}", label_set(labels))?;
        }
        return Err(CtlError::Text(format!("{} alerts match: add a matcher, or give a fingerprint", alerts.len())));
    }

    let mut texts = Vec::new();
    for fingerprint in alerts.keys() {
        texts.push(server.own(&format!("/why/{fingerprint}"), &query).await?);
    }

    let form = if since.is_some() { Output::Extended } else { context.globals.output };
    print(&texts, form, context, out)
}

fn is_fingerprint(text: &str) -> bool {
    text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Prints the server's answers, one for each alert.
fn print(texts: &[String], form: Output, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    for (index, text) in texts.iter().enumerate() {
        let answer =
            serde_json::from_str(text).map_err(|_| CtlError::Text("the server is too old for this".to_owned()))?;
        if context.globals.output != Output::Json {
            write!(out, "{}{}", if index > 0 { "\n" } else { "" }, describe(&answer, form))?;
        }
    }

    if context.globals.output == Output::Json {
        writeln!(out, "[{}]", texts.iter().map(|text| text.trim()).collect::<Vec<_>>().join(","))?;
    }
    Ok(())
}

/// By fingerprint: the alerts that match now, or else those of the newest decisions, or else those that ended before
/// any.
async fn find(
    server: &Server,
    period: Option<Pair>,
    page_query: &[Pair],
    matchers: &[Matcher],
) -> Result<BTreeMap<String, Labels>, CtlError> {
    let texts: Vec<String> = matchers.iter().map(ToString::to_string).collect();
    let alerts = server.alerts(&AlertFilter { matchers: texts.clone(), ..AlertFilter::all() }).await?;
    if !alerts.is_empty() {
        return Ok(alerts
            .into_iter()
            .map(|alert| (alert.value.fingerprint, parse::labels(&alert.value.labels)))
            .collect());
    }

    let filters = || texts.iter().map(|text| ("filter", text.clone()));
    let query: Vec<Pair> = filters().chain([("limit", "500".to_owned())]).chain(period).collect();
    let found = recorded(server, &query, matchers).await?;
    if !found.is_empty() {
        return Ok(found);
    }

    let query: Vec<Pair> = filters().chain(page_query.to_vec()).collect();
    unrecorded(server, &query).await
}

/// The matching alerts in the decision log.
async fn recorded(server: &Server, query: &[Pair], matchers: &[Matcher]) -> Result<BTreeMap<String, Labels>, CtlError> {
    #[derive(Deserialize)]
    struct Page {
        decisions: Vec<Decision>,
    }
    #[derive(Deserialize)]
    struct Decision {
        alerts: Vec<Listed>,
    }
    #[derive(Deserialize)]
    struct Listed {
        fingerprint: String,
        #[serde(default)]
        labels: BTreeMap<String, String>,
    }

    let text = server.own("/api/v2/carillon/decisions", query).await?;
    let page: Page = serde_json::from_str(&text).map_err(CtlError::NotJson)?;

    let listed = page
        .decisions
        .into_iter()
        .flat_map(|decision| decision.alerts)
        .map(|alert| (alert.fingerprint, parse::labels(&alert.labels)));
    Ok(listed.filter(|(_, labels)| matchers.iter().all(|matcher| matcher.matches(labels))).collect())
}

async fn unrecorded(server: &Server, query: &[Pair]) -> Result<BTreeMap<String, Labels>, CtlError> {
    #[derive(Default, Deserialize)]
    struct Found {
        ended: BTreeMap<String, BTreeMap<String, String>>,
        dropped: Vec<String>,
    }

    // An older server answers with a page.
    let Found { ended, dropped } = serde_json::from_str(&server.own("/why", query).await?).unwrap_or_default();
    if ended.is_empty() {
        let text = "no alert matches, now or in the decision log".to_owned();
        return Err(CtlError::Text(dropped.iter().fold(text, |text, line| text + "\n" + line)));
    }

    Ok(ended.into_iter().map(|(fingerprint, labels)| (fingerprint, parse::labels(&labels))).collect())
}

fn describe(answer: &Answer, form: Output) -> String {
    let mut text = format!("{}\n", label_set(&parse::labels(&answer.labels)));
    text.extend(answer.state.iter().map(|state| wrapped(state, "")));
    text += &format!("\n{}\n", Paint::of_output().strong(wrapped(&answer.verdict, "").trim_end()));
    text.extend(answer.texts.iter().map(|line| wrapped(line, "")));

    let mut table = Table::default();
    table.open_row(&[]);
    for Step { title, texts } in &answer.steps {
        for (index, line) in texts.iter().enumerate() {
            table.open_row(&[if index == 0 { title } else { "" }, line]);
        }
    }

    table.open_row(&[]);
    let shown = if form == Output::Extended { usize::MAX } else { EVENTS_MAX };
    for Event { at, text, detail } in answer.events.iter().take(shown) {
        table.open_row(&[at, &if detail.is_empty() { text.clone() } else { format!("{text}: {detail}") }]);
    }
    text += &table.fitted();

    if answer.events.len() > shown {
        text += "-o extended has older events.\n";
    }
    text.extend(answer.gaps.iter().map(|gap| wrapped(&format!("Incomplete: {gap}"), "")));
    text
}
