//! Parses the body of `POST /alerts` into [`Posted`] alerts, which borrow from the body.
//!
//! There are three checks, as in Alertmanager:
//! 1. JSON and types: 400, no alert is accepted.
//! 2. The schema: 422, no alert is accepted. Alerts with an invalid `generatorURL` are still accepted, without it.
//! 3. Labels and times of each alert: 400 with all errors, valid alerts are accepted.

use std::{borrow::Cow, time::Duration};

use chrono::{DateTime, TimeDelta};

use super::{
    gotime,
    json_reader::{Kind, Reader, SyntaxError},
};
use crate::{
    alert::{
        Posted, Zone, Zones, fingerprint_of,
        matcher::{ParseMode, valid_label_name},
        sort_pairs,
    },
    base::clock::{Time, delta},
    go::{
        text::{is_go_zero, parse_zoned_time, quote},
        url::is_request_uri,
    },
    web::api::answer::Fault,
};

pub type Pairs<'a> = Vec<(Cow<'a, str>, Cow<'a, str>)>;

/// An `endsAt` that is further in the past than this suggests that the sender's clock is wrong, because Prometheus
/// resends a resolved alert for only 15 minutes.
const LONG_AGO: TimeDelta = TimeDelta::minutes(30);

/// The expected number of labels of an alert, for which memory is reserved.
const PAIRS_EXPECTED: usize = 12;

/// The maximum number of parsed alerts that are held at once. They take many times the memory of their JSON text.
const BATCH_MAX: usize = 2048;

/// One alert as parsed from `POST /alerts`, before missing times get their defaults and before it is validated.
#[derive(Debug, Default)]
pub struct Draft<'a> {
    labels: Option<Pairs<'a>>,
    annotations: Pairs<'a>,
    generator_url: Cow<'a, str>,
    starts_at: Option<Time>,
    ends_at: Option<Time>,
    zones: Zones,
    /// Whether the alert has `"status": "resolved"`, which the API ignores but some senders expect to work.
    says_resolved: bool,
}

impl Draft<'_> {
    /// Adds the alert's index and name to an error, because a request may contain many alerts.
    fn with_alert(&self, index: usize, error: &str) -> String {
        let mut labels = self.labels.iter().flatten();
        let name = labels.find(|(name, _)| name == "alertname").map(|(_, name)| format!(", {}", quote(name)));
        format!("{error} (alert {index}{})", name.unwrap_or_default())
    }
}

/// Parses and schema-checks `text`, the body of `POST /alerts`. If it is valid, passes the alerts to `take` in batches
/// of at most [`BATCH_MAX`]. An invalid `generatorURL` is only removed from its alert, and the first such error is
/// returned as `Ok(Some(_))`.
pub fn read<'a>(text: &'a str, take: &mut dyn FnMut(Vec<Draft<'a>>)) -> Result<Option<Fault>, Fault> {
    if Reader::is_blank(text) {
        return Err(Fault::required("alerts", "body"));
    }

    let parse = |take: &mut dyn FnMut(Vec<Draft<'a>>)| {
        let mut list = List::default();
        list.read(&mut Reader::new(text), take).map_err(|error| fault(&error.to_string()))?;
        match (list.type_error, list.schema) {
            (Some(error), _) => Err(fault(&error)),
            (None, Some(schema)) => Err(schema),
            (None, None) => Ok((list.drafts, list.bad_link)),
        }
    };

    // A list of more than one batch is parsed twice, because an error at its end must reject the earlier batches too.
    let mut is_long = false;
    let checked = parse(&mut |_| is_long = true)?;
    let (last, bad_link) = if is_long { parse(take)? } else { checked };
    take(last);
    Ok(bad_link)
}

fn fault(why: &str) -> Fault {
    Fault::new(400, format!("parsing alerts body from \"\" failed, because {why}"))
}

#[derive(Default)]
struct List<'a> {
    drafts: Vec<Draft<'a>>,
    // The first error of each kind. Parsing continues, because syntax errors further on take precedence.
    type_error: Option<String>,
    schema: Option<Fault>,
    bad_link: Option<Fault>,
}

impl<'a> List<'a> {
    /// Parses the JSON array of posted alerts. Each full batch of alerts is passed to the callback `take`. The last
    /// batch stays in `self.drafts`.
    fn read(&mut self, reader: &mut Reader<'a>, take: &mut dyn FnMut(Vec<Draft<'a>>)) -> Result<(), SyntaxError> {
        match reader.kind()? {
            Kind::Null => reader.skip(),
            Kind::Array => reader.array(|reader, index| {
                if self.drafts.len() == BATCH_MAX {
                    take(std::mem::take(&mut self.drafts));
                }
                self.element(reader, index)
            }),
            kind => {
                self.type_error = Some(unmarshal_error(kind, "Go value of type models.PostableAlerts"));
                reader.skip()
            }
        }
    }

    fn element(&mut self, reader: &mut Reader<'a>, index: usize) -> Result<(), SyntaxError> {
        if self.type_error.is_some() {
            return reader.skip();
        }

        let mut element = Element::default();
        match reader.kind()? {
            Kind::Object => reader.object(|reader, name| element.field(reader, &name))?,
            // Alertmanager panics here.
            Kind::Null => {
                self.schema.get_or_insert_with(|| Fault::required(&index.to_string(), "body"));
                return reader.skip();
            }
            kind => {
                self.type_error = Some(unmarshal_error(kind, ELEMENT));
                return reader.skip();
            }
        }

        let mut draft = element.draft;
        self.type_error = element.times_error.or(element.labels_error).map(|error| draft.with_alert(index, &error));
        if self.schema.is_none() {
            // Alerts of one rule share their `generatorURL`, so a repeated URL is not checked again.
            let is_checked = self.drafts.last().is_some_and(|last| last.generator_url == draft.generator_url);
            let bad_link = if is_checked { None } else { draft.drop_bad_link(index) };
            match draft.check_schema(index) {
                Ok(()) => self.bad_link = self.bad_link.take().or(bad_link),
                Err(fault) => self.schema = Some(bad_link.unwrap_or(fault)),
            }
            self.drafts.push(draft);
        }
        Ok(())
    }
}

/// Go's name for the type of one posted alert, as it appears in Alertmanager's errors.
const ELEMENT: &str = "Go value of type struct { Annotations models.LabelSet \"json:\\\"annotations,omitempty\\\"\"; \
    EndsAt strfmt.DateTime \"json:\\\"endsAt,omitempty\\\"\"; StartsAt strfmt.DateTime \"json:\\\"startsAt,omitempty\\\"\" }";

pub fn unmarshal_error(kind: Kind, into: &str) -> String {
    format!("json: cannot unmarshal {} into {into}", kind.name())
}

/// One posted alert while it is being parsed, with the first errors about fields of the wrong type or format.
///
/// Alertmanager decodes an alert in two passes: annotations and times first, then the rest. So `times_error` takes
/// precedence over `labels_error`, whatever the order of the keys.
#[derive(Default)]
struct Element<'a> {
    draft: Draft<'a>,
    times_error: Option<String>,
    labels_error: Option<String>,
}

impl<'a> Element<'a> {
    fn field(&mut self, reader: &mut Reader<'a>, name: &str) -> Result<(), SyntaxError> {
        let known = ["labels", "annotations", "startsAt", "endsAt", "generatorURL", "status"];
        let Some(field) = known.iter().find(|known| name == **known || name.eq_ignore_ascii_case(known)) else {
            return reader.skip();
        };

        let draft = &mut self.draft;
        match *field {
            "labels" => keep_first_error(&mut self.labels_error, read_map(reader, "Alert.labels", &mut draft.labels)?),
            "annotations" => {
                let mut pairs = Some(std::mem::take(&mut draft.annotations));
                keep_first_error(&mut self.times_error, read_map(reader, ".annotations", &mut pairs)?);
                draft.annotations = pairs.unwrap_or_default();
            }
            "startsAt" => keep_first_error(
                &mut self.times_error,
                read_zoned_time(reader, &mut draft.starts_at, &mut draft.zones.start)?,
            ),
            "endsAt" => keep_first_error(
                &mut self.times_error,
                read_zoned_time(reader, &mut draft.ends_at, &mut draft.zones.end)?,
            ),
            "status" if reader.kind()? == Kind::String => draft.says_resolved = reader.string()? == "resolved",
            "status" => reader.skip()?,
            _ => keep_first_error(&mut self.labels_error, read_url(reader, &mut draft.generator_url)?),
        }
        Ok(())
    }
}

/// Stores the error of `result` in `error`, unless that already holds one.
pub fn keep_first_error(error: &mut Option<String>, result: Result<(), String>) {
    if let Err(message) = result {
        error.get_or_insert(message);
    }
}

/// The result of reading a JSON value of an expected type. The outer error means malformed JSON. The inner error means
/// a value of the wrong type, which has been skipped.
pub type Typed<T> = Result<Result<T, String>, SyntaxError>;

/// Reads a JSON object of strings, such as an alert's `labels`, into `map`. As in Go, if the field occurs twice, the
/// second object adds to the first, and a JSON null clears `map`. `field_path` names the field in errors.
pub fn read_map<'a>(reader: &mut Reader<'a>, field_path: &str, map: &mut Option<Pairs<'a>>) -> Typed<()> {
    match reader.kind()? {
        Kind::Null => {
            *map = None;
            reader.skip().map(Ok)
        }
        Kind::Object => {
            let pairs = map.get_or_insert_with(|| Vec::with_capacity(PAIRS_EXPECTED));
            let mut result = Ok(());
            reader.object(|reader, name| {
                let value = match reader.kind()? {
                    Kind::String => reader.string()?,
                    Kind::Null => {
                        reader.skip()?;
                        Cow::Borrowed("")
                    }
                    kind => {
                        if result.is_ok() {
                            let pointer = name.replace('~', "~0").replace('/', "~1");
                            result = Err(unmarshal_error(
                                kind,
                                &format!("Go struct field {field_path}.{pointer} of type string"),
                            ));
                        }
                        return reader.skip();
                    }
                };

                pairs.push((name, value));
                Ok(())
            })?;
            Ok(result)
        }
        kind => {
            reader.skip()?;
            Ok(Err(unmarshal_error(kind, &format!("Go struct field {field_path} of type models.LabelSet"))))
        }
    }
}

/// Reads a timestamp into `time`. A JSON null leaves `time` unchanged.
pub fn read_time(reader: &mut Reader<'_>, time: &mut Option<Time>) -> Typed<()> {
    read_zoned_time(reader, time, &mut Zone::default())
}

fn read_zoned_time(reader: &mut Reader<'_>, time: &mut Option<Time>, zone: &mut Zone) -> Typed<()> {
    match reader.kind()? {
        Kind::String => {
            let text = reader.string()?;
            let Ok((read, minutes)) = parse_zoned_time(&text) else { return Ok(Err(gotime::parse_error(&text))) };

            *time = Some(read);
            *zone = Zone(minutes);
            Ok(Ok(()))
        }
        Kind::Null => reader.skip().map(Ok),
        kind => {
            reader.skip()?;
            Ok(Err(unmarshal_error(kind, "Go value of type string")))
        }
    }
}

fn read_url<'a>(reader: &mut Reader<'a>, url: &mut Cow<'a, str>) -> Typed<()> {
    match reader.kind()? {
        Kind::String => {
            *url = reader.string()?;
            Ok(Ok(()))
        }
        Kind::Null => reader.skip().map(Ok),
        kind => {
            reader.skip()?;
            Ok(Err(unmarshal_error(kind, "Go value of type string")))
        }
    }
}

impl<'a> Draft<'a> {
    /// Clears an invalid `generatorURL` and returns the error about it. `index` is the alert's position in the request.
    fn drop_bad_link(&mut self, index: usize) -> Option<Fault> {
        let url = &*self.generator_url;
        if url.is_empty() || is_request_uri(url) {
            return None;
        }

        let message = format!("{index}.generatorURL in body must be of type uri: {}", quote(url));
        self.generator_url = Cow::Borrowed("");
        Some(Fault::new(601, message))
    }

    /// Returns a warning if the alert is probably not what its sender meant: it says "resolved" without an `endsAt`, or
    /// it ended long ago.
    pub fn warning(&self, now: Time) -> Option<String> {
        let name = || self.labels.iter().flatten().find(|(name, _)| name == "alertname").map_or("", |(_, name)| name);
        match self.ends_at.filter(|end| !is_go_zero(*end)) {
            None if self.says_resolved => {
                Some(format!("{} says resolved without endsAt: it is taken for firing", quote(name())))
            }
            Some(end) if now - end > LONG_AGO => {
                let minutes = (now - end).num_minutes();
                Some(format!("{} ended {minutes} minutes ago: is the sender's clock behind?", quote(name())))
            }
            _ => None,
        }
    }

    fn check_schema(&self, index: usize) -> Result<(), Fault> {
        if self.labels.is_none() { Err(Fault::required(&format!("{index}.labels"), "body")) } else { Ok(()) }
    }

    /// Turns the draft into a [`Posted`] alert, with defaults for missing values. Go's zero time counts as missing.
    pub fn complete(self, now: Time, resolve_timeout: Duration) -> Posted<'a> {
        let mut labels = self.labels.unwrap_or_default();
        labels.retain(|(_, value)| !value.is_empty());
        sort_pairs(&mut labels);
        let mut annotations = self.annotations;
        sort_pairs(&mut annotations);

        let starts_at = self.starts_at.filter(|start| !is_go_zero(*start));
        let ends_at = self.ends_at.filter(|end| !is_go_zero(*end));
        let end = if ends_at.is_some() { self.zones.end } else { Zone::LOCAL };

        Posted {
            fingerprint: fingerprint_of(labels.iter().map(|(name, value)| (&**name, &**value))),
            labels,
            annotations,
            generator_url: self.generator_url,
            starts_at: starts_at.or(ends_at).unwrap_or(now),
            ends_at: ends_at.unwrap_or_else(|| saturating_sum(now, resolve_timeout)),
            timeout: ends_at.is_none(),
            start_given: starts_at.is_some(),
            zones: Zones { start: if starts_at.is_some() { self.zones.start } else { end }, end },
        }
    }
}

fn saturating_sum(now: Time, duration: Duration) -> Time {
    now.checked_add_signed(delta(duration)).unwrap_or(DateTime::<chrono::Utc>::MAX_UTC)
}

/// Checks the times, label names and annotation names of `posted`. The error is Alertmanager's message.
pub fn check(posted: &Posted<'_>, mode: ParseMode) -> Result<(), String> {
    if posted.ends_at < posted.starts_at {
        return Err("start time must be before end time".into());
    }
    if posted.labels.is_empty() {
        return Err("at least one label pair required".into());
    }

    check_names(&posted.labels, mode).map_err(|name| format!("invalid label set: invalid name {}", quote(name)))?;
    check_names(&posted.annotations, mode).map_err(|name| format!("invalid annotations: invalid name {}", quote(name)))
}

/// Checks the names in `pairs`. The error is the first invalid name.
fn check_names<'p>(pairs: &'p Pairs<'_>, mode: ParseMode) -> Result<(), &'p str> {
    let bad = pairs.iter().find(|(name, _)| !valid_label_name(mode, name));
    bad.map_or(Ok(()), |(name, _)| Err(name))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::go::text::parse_time;

    fn read(text: &str) -> Result<(Vec<Draft<'_>>, Option<Fault>), Fault> {
        let mut all = Vec::new();
        let read = super::read(text, &mut |drafts| all.extend(drafts));
        assert!(read.is_ok() || all.is_empty(), "nothing of a refused body is taken");
        Ok((all, read?))
    }

    #[test]
    fn a_long_list_is_taken_once_and_only_if_its_end_is_good() {
        let list = |last: &str| format!("[{}{last}]", r#"{"labels":{"a":"b"}},"#.repeat(2 * BATCH_MAX));
        assert_eq!(read(&list(r#"{"labels":{"a":"c"}}"#)).unwrap().0.len(), 2 * BATCH_MAX + 1);
        assert_eq!(refused(&list("{}")), (602, format!("{}.labels in body is required", 2 * BATCH_MAX)));
    }

    fn refused(body: &str) -> (u16, String) {
        let fault = read(body).map(|(drafts, _)| drafts.len()).unwrap_err();
        (fault.code, fault.message.replace("parsing alerts body from \"\" failed, because ", "… "))
    }

    fn now() -> Time {
        parse_time("2026-01-01T00:00:00Z").unwrap()
    }

    fn posted(body: &str) -> Posted<'_> {
        read(body).unwrap().0.remove(0).complete(now(), Duration::from_secs(300))
    }

    #[test]
    fn an_alert_with_an_invalid_link_is_accepted_without_it() {
        let (drafts, fault) = read(r#"[{"labels":{"a":"b"},"generatorURL":"graph"},{"labels":{"a":"c"}}]"#).unwrap();
        assert_eq!((drafts.len(), drafts[0].generator_url.as_ref()), (2, ""));
        assert_eq!(fault.unwrap().message, "0.generatorURL in body must be of type uri: \"graph\"");
    }

    #[test]
    fn probable_mistakes_cause_a_warning() {
        let warning = |body: &str| read(body).unwrap().0.remove(0).warning(now());
        let resolved = r#"[{"labels":{"alertname":"A"},"status":"resolved"}]"#;
        assert_eq!(warning(resolved).unwrap(), "\"A\" says resolved without endsAt: it is taken for firing");

        let old = (now() - TimeDelta::hours(2)).to_rfc3339();
        let late = format!(r#"[{{"labels":{{"alertname":"A"}},"endsAt":"{old}"}}]"#);
        assert_eq!(warning(&late).unwrap(), "\"A\" ended 120 minutes ago: is the sender's clock behind?");
        assert_eq!(warning(r#"[{"labels":{"alertname":"A"},"status":"firing"}]"#), None);
    }

    #[test]
    fn wrong_types_have_the_errors_of_alertmanager() {
        for (body, message) in [
            ("{}", "… json: cannot unmarshal object into Go value of type models.PostableAlerts"),
            (
                r#"[{"labels":1}]"#,
                "… json: cannot unmarshal number into Go struct field Alert.labels of type models.LabelSet (alert 0)",
            ),
            (
                r#"[{"labels":{"x/y~z":1}}]"#,
                "… json: cannot unmarshal number into Go struct field Alert.labels.x~1y~0z of type string (alert 0)",
            ),
            (
                r#"[{"annotations":{"x":[]}}]"#,
                "… json: cannot unmarshal array into Go struct field .annotations.x of type string (alert 0)",
            ),
            (r#"[{"startsAt":1}]"#, "… json: cannot unmarshal number into Go value of type string (alert 0)"),
            (
                r#"[{},{"labels":{"alertname":"Disk","a":1},"startsAt":"x"}]"#,
                "… parsing time \"x\" as \"2006-01-02\": cannot parse \"x\" as \"2006\" (alert 1, \"Disk\")",
            ),
            (r#"[{"labels":1},2"#, "… unexpected EOF"),
        ] {
            assert_eq!(refused(body), (400, message.to_owned()), "{body}");
        }

        assert!(refused("[1]").1.starts_with(
            "… json: cannot unmarshal number into Go value of type struct { Annotations models.LabelSet \"json:\\\"ann"
        ));
    }

    #[test]
    fn the_first_violation_of_the_schema_is_reported() {
        for (body, code, message) in [
            ("", 602, "alerts in body is required"),
            (" \n", 602, "alerts in body is required"),
            (r#"[{"labels":{"a":"b"}},{"annotations":{}},{}]"#, 602, "1.labels in body is required"),
            (r#"[{"labels":null}]"#, 602, "0.labels in body is required"),
            (r#"[{"generatorURL":"x"}]"#, 601, "0.generatorURL in body must be of type uri: \"x\""),
            (r#"[{"labels":{"a":"b"}},null]"#, 602, "1 in body is required"),
        ] {
            assert_eq!(refused(body), (code, message.to_owned()), "{body}");
        }
    }

    #[test]
    fn keys_are_read_in_any_case_and_unknown_ones_ignored() {
        let alert = posted(r#"[{"LABELS":{"a":"c"},"StartsAT":"2030-01-01T00:00:00Z","x":[{"y":1e3}]}]"#);
        assert_eq!((alert.labels.len(), alert.starts_at), (1, parse_time("2030-01-01T00:00:00Z").unwrap()));
    }

    #[test]
    fn empty_labels_are_removed_and_empty_annotations_kept() {
        let alert = posted(r#"[{"labels":{"b":"1","a":"","c":null},"annotations":{"z":"","y":"1"}}]"#);
        assert_eq!(alert.labels, [("b".into(), Cow::from("1"))]);
        assert_eq!(alert.annotations, [("y".into(), Cow::from("1")), ("z".into(), Cow::from(""))]);
    }

    #[test]
    fn missing_times_have_defaults() {
        let minutes = |n: u64| now() + delta(Duration::from_secs(60 * n));
        let alert = posted(r#"[{"labels":{"a":"b"},"endsAt":"0001-01-01T00:00:00.000Z"}]"#);
        assert_eq!((alert.starts_at, alert.ends_at, alert.timeout), (now(), minutes(5), true));

        let alert = posted(r#"[{"labels":{"a":"b"},"endsAt":"2026-01-01T00:07:00Z"}]"#);
        assert_eq!((alert.starts_at, alert.ends_at, alert.timeout), (minutes(7), minutes(7), false));

        let alert = posted(r#"[{"labels":{"a":"b"},"endsAt":""}]"#);
        assert_eq!(alert.ends_at, DateTime::UNIX_EPOCH);
    }

    #[test]
    fn labels_given_twice_are_merged() {
        let alert = posted(r#"[{"labels":{"a":"b"},"labels":{"c":"d","a":"x"}}]"#);
        assert_eq!(alert.labels, [("a".into(), Cow::from("x")), ("c".into(), Cow::from("d"))]);
    }

    #[test]
    fn an_alert_needs_labels_valid_names_and_an_end_after_its_start() {
        for (body, message) in [
            (r#"[{"labels":{}}]"#, "at least one label pair required"),
            (r#"[{"labels":{"":"b"}}]"#, "invalid label set: invalid name \"\""),
            (r#"[{"labels":{"a":"b"},"annotations":{"":"x"}}]"#, "invalid annotations: invalid name \"\""),
            (r#"[{"labels":{},"startsAt":"2026-01-02","endsAt":"2026-01-01"}]"#, "start time must be before end time"),
        ] {
            assert_eq!(check(&posted(body), ParseMode::Fallback), Err(message.to_owned()), "{body}");
        }
    }

    proptest! {
        #[test]
        fn no_body_panics(
            text in any::<String>(),
            near in "\\[(\\{(\"(labels|startsAt|annotations|generatorURL|x)\":(\\{\"a\":(\"b\"|null|1)\\}|\"[0-9T:Z.-]{0,24}\"|null|[0-9.e-]{1,5}),?){0,3}\\},?){0,3}\\]?",
        ) {
            for body in [text, near] {
                if let Ok((drafts, _)) = read(&body) {
                    for draft in drafts {
                        let _ = check(&draft.complete(now(), Duration::MAX), ParseMode::Classic);
                    }
                }
            }
        }
    }
}
