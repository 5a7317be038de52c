//! `why`: explains whether and why an alert was notified, with the content of the web UI's Why page.

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal as _, Write},
};

use serde::Deserialize;

use super::{
    near_matches,
    period::{moment, zone},
};
use crate::{
    alert::{
        Labels,
        distinct::Distinguisher,
        label_set,
        matcher::{MatchOp, Matcher},
    },
    carillonctl::{
        args::Output,
        context::Context,
        error::CtlError,
        parse,
        server::{AlertFilter, QueryParam, Server},
        table::Table,
        terminal::{Paint, print_to_stderr, wrapped},
    },
    go::text::{format_api_time, quote},
};

/// The maximum number of alerts that `why` explains in full. If more alerts match, they are only listed.
const EXPLAINED_MAX: usize = 3;
const LISTED_MAX: usize = 20;
/// The maximum number of events shown for an alert, unless `-o extended` is given.
const EVENTS_MAX: usize = 10;

#[derive(Debug, clap::Args)]
pub struct WhyArgs {
    /// The zone of times, such as Europe/Berlin. By default this machine's.
    #[arg(long = "time-zone", value_name = "ZONE")]
    zone: Option<String>,
    /// Show all events from this moment on: a duration such as 2h, or a time such as 2026-01-02T03:04:05Z.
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

/// Finds the alerts that the arguments select, and prints the server's explanation for each.
///
/// # Errors
/// No alert or too many alerts match, or the server cannot explain them.
pub async fn run(args: &WhyArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let server = context.server().await?;
    let zone = zone(args.zone.as_ref());
    let Ok(tz) = zone.parse::<crate::base::time_zones::Tz>() else {
        return Err(CtlError::Text(format!("--time-zone: {zone:?} is no name like Europe/Berlin")));
    };

    let since = args.since.as_ref().map(|text| moment("since", text, context.clock.now(), tz)).transpose()?;
    let period = since.map(|since| ("since", format_api_time(since)));
    let query: Vec<QueryParam> =
        [("format", "json".to_owned()), ("tz", zone)].into_iter().chain(period.clone()).collect();

    let alerts = match args.matchers.as_slice() {
        [one] if is_fingerprint(one) => BTreeMap::from([(one.clone(), Labels::default())]),
        matchers => {
            let matchers = parse::selector(context.mode, matchers)?;
            match find(&server, period.clone(), &query, &matchers).await {
                Err(CtlError::NoAlert { text, .. }) => {
                    let known = candidates(&server.for_hints(), period, &matchers).await;
                    return Err(CtlError::NoAlert { text, hint: Some(near_matches::hint(&matchers, &known)) });
                }
                found => found?,
            }
        }
    };
    if alerts.len() > EXPLAINED_MAX {
        list(&server.for_hints(), &query, &alerts, out).await?;
        return Err(CtlError::Text(format!("{} alerts match: add a matcher, or give a fingerprint", alerts.len())));
    }

    let mut texts = Vec::new();
    for fingerprint in alerts.keys() {
        texts.push(server.fetch_text(&format!("/why/{fingerprint}"), &query).await?);
    }

    let form = if since.is_some() { Output::Extended } else { context.globals.output };
    print(&texts, form, context, out)
}

fn is_fingerprint(text: &str) -> bool {
    text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Lists `alerts` when too many match for `why` to explain each. Prints a table on standard error, with the server's
/// short explanation of each alert if that arrives in time. For scripts, also prints fingerprints and labels on
/// standard output, unless that is a terminal.
async fn list(
    server: &Server,
    query: &[QueryParam],
    alerts: &BTreeMap<String, Labels>,
    out: &mut dyn Write,
) -> io::Result<()> {
    if !io::stdout().is_terminal() {
        for (fingerprint, labels) in alerts.iter().take(LISTED_MAX) {
            writeln!(out, "{fingerprint}  {}", label_set(labels))?;
        }
        out.flush()?;
    }

    let mut sorted: Vec<(&String, &Labels)> = alerts.iter().collect();
    sorted.sort_by_key(|(_, labels)| *labels);
    let names = Distinguisher::among(&Vec::from_iter(sorted.iter().map(|(_, labels)| *labels)));

    let mut table = Table::default();
    for (fingerprint, labels) in sorted.into_iter().take(LISTED_MAX) {
        let alertname = labels.get("alertname").map(|name| ("alertname", name));
        let pairs = alertname.into_iter().chain(names.labels_with_severity(labels));
        let pairs = pairs.map(|(name, value)| format!("{name}={}", quote(value)));
        table.open_row(&[fingerprint, &pairs.collect::<Vec<_>>().join(" ")]);

        if let Ok(text) = server.fetch_text(&format!("/why/{fingerprint}"), query).await
            && let Ok(answer) = serde_json::from_str::<Answer>(&text)
        {
            table.open_row(&["", &answer.verdict]);
        }
    }
    if alerts.len() > LISTED_MAX {
        table.open_row(&["", &format!("and {} more", alerts.len() - LISTED_MAX)]);
    }

    print_to_stderr(&table.fitted());
    Ok(())
}

/// Fetches the labels of current and past alerts for a "did you mean" hint, after `matchers` have matched nothing. It
/// queries first with looser matchers, and then with none, since an unfiltered response may be too large at a big site.
/// Failed requests are ignored.
async fn candidates(server: &Server, period: Option<QueryParam>, matchers: &[Matcher]) -> Vec<Labels> {
    let widened = matchers.iter().filter(|matcher| matcher.op().is_equal()).filter_map(|matcher| {
        let pattern = format!("(?i).*{}.*", regex::escape(matcher.value()));
        Some(Matcher::new(MatchOp::from_flags(true, true), matcher.name(), pattern).ok()?.to_string())
    });

    let mut known = Vec::new();
    for filters in [widened.collect::<Vec<String>>(), Vec::new()] {
        let query: Vec<QueryParam> =
            filters.iter().map(|text| ("filter", text.clone())).chain(period.clone()).collect();
        let present = server.alerts(&AlertFilter { matchers: filters, ..AlertFilter::all() }).await;
        known.extend(present.unwrap_or_default().iter().map(|alert| parse::labels(&alert.value.labels)));
        known.extend(recorded(server, &query, &[]).await.unwrap_or_default().into_values());
    }
    known
}

/// Prints `texts`, the server's JSON explanations, one for each alert.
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

/// Returns the labels of the alerts that match `matchers`, by fingerprint. It tries three sources, and stops at the
/// first with a match: the current alerts, the newest entries of the server's log of notification decisions, and alerts
/// that ended before any decision about them was logged.
async fn find(
    server: &Server,
    period: Option<QueryParam>,
    page_query: &[QueryParam],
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
    let query: Vec<QueryParam> = filters().chain([("limit", "500".to_owned())]).chain(period).collect();
    let found = recorded(server, &query, matchers).await?;
    if !found.is_empty() {
        return Ok(found);
    }

    let query: Vec<QueryParam> = filters().chain(page_query.to_vec()).collect();
    unrecorded(server, &query).await
}

/// Searches the server's log of notification decisions with `query`. Returns the labels of the alerts in it that match
/// `matchers`, by fingerprint.
async fn recorded(
    server: &Server,
    query: &[QueryParam],
    matchers: &[Matcher],
) -> Result<BTreeMap<String, Labels>, CtlError> {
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

    let text = server.fetch_text("/api/v2/carillon/decisions", query).await?;
    let page: Page = serde_json::from_str(&text).map_err(CtlError::NotJson)?;

    let listed = page
        .decisions
        .into_iter()
        .flat_map(|decision| decision.alerts)
        .map(|alert| (alert.fingerprint, parse::labels(&alert.labels)));
    Ok(listed.filter(|(_, labels)| matchers.iter().all(|matcher| matcher.matches(labels))).collect())
}

async fn unrecorded(server: &Server, query: &[QueryParam]) -> Result<BTreeMap<String, Labels>, CtlError> {
    #[derive(Deserialize)]
    struct Found {
        ended: BTreeMap<String, BTreeMap<String, String>>,
        dropped: Vec<String>,
        #[serde(default)]
        gaps: Vec<String>,
    }

    let text = server.fetch_text("/why", query).await?;
    let Found { ended, dropped, gaps } = serde_json::from_str(&text).map_err(CtlError::NotJson)?;
    if ended.is_empty() {
        let text = "no alert matches, now or in the decision log".to_owned();
        let caveats = dropped.into_iter().chain(gaps.iter().map(|gap| format!("Incomplete: {gap}")));
        return Err(CtlError::NoAlert { text: caveats.fold(text, |text, line| text + "\n" + &line), hint: None });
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
