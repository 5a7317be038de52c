//! Reads when alerts fired in the past from a Prometheus's series `ALERTS`. The queries return only the times at which
//! alerts begin and end.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use serde::{Deserialize, de::DeserializeOwned};

use super::{
    episodes::Episodes,
    relabel::{LabelMap, Relabeling},
};
use crate::{
    alert::Labels,
    app::rehearsal::Firing,
    base::clock::Time,
    carillonctl::{
        args::Globals,
        error::CtlError,
        server::{QueryParam, Server},
        terminal::Progress,
    },
};

const FIRING: &str = r#"ALERTS{alertstate="firing"}"#;
/// The maximum number of steps in one range query. Prometheus allows 11,000.
const STEPS_MAX: i32 = 5760;
/// A range query that Prometheus rejects as too large is retried with half as many steps, but not with fewer than this.
const STEPS_MIN: i32 = 45;
pub const FIRINGS_MAX: usize = 250_000;

pub struct Source<'s> {
    pub url: &'s str,
    pub globals: &'s Globals,
    pub step: TimeDelta,
    /// The warnings for the user, collected so far, about Prometheus data that may be missing or wrong.
    pub warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Envelope<T> {
    data: Option<T>,
    #[serde(default)]
    error: String,
    #[serde(default)]
    warnings: Vec<String>,
}

#[derive(Deserialize)]
struct Data {
    result: Vec<Series>,
}

#[derive(Deserialize)]
struct Series {
    metric: LabelMap,
    #[serde(default)]
    values: Vec<(f64, serde::de::IgnoredAny)>,
}

#[derive(Deserialize)]
struct RuleGroup {
    /// The rule group's evaluation interval, in seconds.
    interval: f64,
    rules: Vec<Rule>,
}

#[derive(Deserialize)]
struct Rule {
    name: String,
    labels: Option<LabelMap>,
}

struct Refusal {
    /// The HTTP status of the failed request. `None` if there was no response.
    status: Option<u16>,
    error: CtlError,
}

impl Source<'_> {
    /// Sends a request to Prometheus's API, collects its warnings, and returns its `data`. Each request gets the whole
    /// `--timeout`.
    async fn get<T: DeserializeOwned>(&mut self, path: &str, query: &[QueryParam]) -> Result<T, Refusal> {
        let server = Server::at(self.url, self.globals).map_err(|error| Refusal { status: None, error })?;
        let response =
            server.fetch(path, query).await.map_err(|error| Refusal { status: None, error: error.into() })?;

        let refusal = |why: &str| Refusal {
            status: Some(response.status),
            error: CtlError::Text(format!("{}{path} answered {}: {why}", server.shown(), response.status)),
        };
        if matches!(response.status, 401 | 403) {
            return Err(refusal("access is denied; --prometheus.http.config.file takes a login"));
        }

        let envelope: Envelope<T> =
            serde_json::from_slice(&response.body).map_err(|_| refusal("this is no answer of a Prometheus"))?;
        for warning in &envelope.warnings {
            let warning = format!("{} warns: {warning}", server.shown());
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }

        match envelope.data {
            Some(data) if response.status == 200 => Ok(data),
            _ => Err(refusal(&envelope.error)),
        }
    }

    async fn relabeling(&mut self) -> Result<Relabeling, CtlError> {
        #[derive(Deserialize)]
        struct Config {
            yaml: String,
        }

        match self.get::<Config>("/api/v1/status/config", &[]).await {
            Ok(config) => Ok(Relabeling::of(&config.yaml, &mut self.warnings)),
            Err(Refusal { status: None | Some(401), error }) => Err(error),
            Err(Refusal { error, .. }) => {
                self.warnings
                    .push(format!("External labels and relabelling are not known; --label adds labels ({error})."));
                Ok(Relabeling::default())
            }
        }
    }

    async fn rule_groups(&mut self) -> Vec<RuleGroup> {
        #[derive(Deserialize)]
        struct Rules {
            groups: Vec<RuleGroup>,
        }

        let query = [("type", "alert".to_owned()), ("exclude_alerts", "true".to_owned())];
        let groups = self.get::<Rules>("/api/v1/rules", &query).await.map(|rules| rules.groups).unwrap_or_default();

        if groups.is_empty() {
            self.warnings.push(
                "The server lists no rules, so a rule that runs less often than every 5m seems to flap.".to_owned(),
            );
        }
        groups
    }

    /// Returns each period between `from` and `until` in which an alert fired, with the labels that Alertmanager would
    /// get. `labels` are additional external labels. `progress` advances once for each hour that was read.
    ///
    /// # Errors
    /// A request fails, or there are more than `limit` firings.
    pub async fn firings(
        &mut self,
        (from, until): (Time, Time),
        labels: &LabelMap,
        limit: usize,
        progress: &mut Progress,
    ) -> Result<Vec<Firing>, CtlError> {
        let mut relabeling = self.relabeling().await?;
        relabeling.external.extend(labels.clone());

        let query = [("query", FIRING.to_owned()), ("time", from.timestamp().to_string())];
        let first: Data = self.get("/api/v1/query", &query).await.map_err(|refusal| refusal.error)?;

        let groups = self.rule_groups().await;
        let step = self.step;
        let mut alerts = BTreeMap::new();
        // Adds the starts and ends in `edges`, and returns the number of firings so far.
        let mut add = |mut edges: Vec<(Time, bool, Labels)>| {
            edges.sort_unstable_by_key(|(at, begins, _)| (*at, *begins));
            for (at, begins, alert) in edges {
                alerts
                    .entry(alert)
                    .or_insert_with_key(|alert| Episodes::new(interval(&groups, alert), step))
                    .add(at, begins);
            }
            alerts.values().map(|episodes| episodes.firings.len()).sum::<usize>()
        };
        let mut count = add(first.result.into_iter().map(|series| (from, true, alert_labels(series.metric))).collect());

        let mut start = from + self.step;
        let mut steps = STEPS_MAX;
        while start <= until {
            let end = (start + self.step * (steps - 1)).min(until);
            match self.edges(start, end).await {
                // Prometheus answers 422 to a query above --query.max-samples, and 503 to a timeout.
                Err(Refusal { status: Some(422 | 503), .. }) if steps > STEPS_MIN => steps /= 2,
                Err(Refusal { error, .. }) => return Err(error),
                Ok(found) => {
                    count = add(found);
                    for _ in (start - from).num_hours()..(end - from).num_hours() {
                        progress.step();
                    }
                    start += self.step * steps;
                }
            }

            if count > limit {
                return Err(CtlError::Text(format!(
                    "there are more than {FIRINGS_MAX} firings: choose a shorter period"
                )));
            }
        }

        self.note_holes(from, until).await;
        Ok(alerts.iter().flat_map(|(labels, episodes)| firings(&relabeling, labels, episodes, until)).collect())
    }

    /// Returns the times from `start` to `end` at which an alert's series appears (`true`) or vanishes (`false`).
    async fn edges(&mut self, start: Time, end: Time) -> Result<Vec<(Time, bool, Labels)>, Refusal> {
        let before = format!("{FIRING} offset {}s", self.step.num_seconds());
        let appearing = format!("{FIRING} unless {before}");
        let vanishing = format!("{before} unless {FIRING}");

        let mut found = Vec::new();
        for (query, begins) in [(appearing, true), (vanishing, false)] {
            let data = self.range(query, start, end, self.step).await?;
            for Series { metric, values } in data.result {
                let alert = alert_labels(metric);
                let moments = values.iter().filter_map(|(at, _)| Time::from_timestamp(*at as i64, 0));
                found.extend(moments.map(|at| (at, begins, alert.clone())));
            }
        }

        Ok(found)
    }

    async fn range(&mut self, query: String, start: Time, end: Time, step: TimeDelta) -> Result<Data, Refusal> {
        let query = [
            ("query", query),
            ("start", start.timestamp().to_string()),
            ("end", end.timestamp().to_string()),
            ("step", step.num_seconds().to_string()),
        ];
        self.get("/api/v1/query_range", &query).await
    }

    /// Adds a warning if Prometheus has no data for the start of the time range. For a time beyond its retention, it
    /// answers as if nothing had fired.
    async fn note_holes(&mut self, from: Time, until: Time) {
        let step = TimeDelta::seconds(((until - from).num_seconds() / 200).max(1));
        let Ok(data) = self.range("group(up) or group(ALERTS)".to_owned(), from, until, step).await else { return };

        let first =
            data.result.iter().filter_map(|series| Time::from_timestamp(series.values.first()?.0 as i64, 0)).min();
        match first {
            None => self.warnings.push("Prometheus has no data of this period.".to_owned()),
            Some(first) if first > from => self
                .warnings
                .push(format!("Prometheus has data only from about {}.", first.format("%Y-%m-%d %H:%M UTC"))),
            Some(_) => {}
        }
    }
}

fn alert_labels(metric: LabelMap) -> Labels {
    metric.iter().filter(|(name, _)| !matches!(name.as_str(), "__name__" | "alertstate")).collect()
}

/// Returns the shortest evaluation interval of the rules that may have produced `alert`, or zero if no rule fits.
fn interval(groups: &[RuleGroup], alert: &Labels) -> TimeDelta {
    let has = |(name, value): (&String, &String)| value.contains("{{") || alert.get(name).unwrap_or_default() == value;
    let fits = |rule: &Rule| alert.get("alertname") == Some(&rule.name) && rule.labels.iter().flatten().all(has);
    let intervals = groups.iter().filter(|group| group.rules.iter().any(fits)).map(|group| group.interval as u32);
    TimeDelta::seconds(intervals.min().unwrap_or_default().into())
}

/// Converts `episodes`, the periods in which the alert with `labels` fired, to `Firing`s with relabelled labels.
/// Returns nothing if relabelling drops the alert. An end after `until` is only a guess, so that firing gets no end.
fn firings(relabeling: &Relabeling, labels: &Labels, episodes: &Episodes, until: Time) -> Vec<Firing> {
    let labels = relabeling.apply(labels.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect());
    let Some(labels) = labels.map(Labels::from_pairs).filter(|labels| !labels.is_empty()) else { return Vec::new() };

    let firing = |&(from, end): &(Time, Option<Time>)| Firing {
        labels: labels.clone(),
        annotations: Labels::default(),
        from,
        until: end.filter(|end| *end <= until),
    };
    episodes.firings.iter().map(firing).collect()
}
