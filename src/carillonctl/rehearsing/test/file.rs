//! Reads a test file (docs/test-a-configuration.md). Each mistake is reported with its line and key.

use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
    time::Duration,
};

use crate::{
    alert::matcher::{ParseMode, valid_label_name},
    base::clock::Time,
    carillonctl::{
        configuration::{explain::explain, note::Note},
        rehearsing::wording::name_of,
    },
    config::{
        Config, ConfigError,
        places::{nearest_line, places},
    },
    go::{
        text::{parse_prometheus_duration, parse_time},
        yaml::{
            NodeId, Tree,
            decode::{Context, Decode, Decoder, Dump, Stop, View},
            emit::Doc,
            structure::structure,
        },
    },
    net::settings::values::{MatcherList, PromDuration},
};

/// The default start of a test, as a Unix time: Monday, 3 January 2000, 12:00 UTC.
const START: i64 = 946_900_800;
const DURATION: Duration = Duration::from_secs(3600);
const DURATION_MAX: Duration = Duration::from_secs(31 * 86_400);

pub type Pairs = BTreeMap<String, String>;

structure! {
    File "test file" checked {
        config_file: String;
        tests: Vec<Test>;
    }
}

structure! {
    Test "tests" checked {
        name: String;
        start: Start;
        duration: Option<PromDuration>;
        alerts: Vec<Alert>;
        silences: Vec<Silence>;
        silences_send_resolved: bool = true;
        expected_notifications: Option<Vec<Expected>>;
    }
}

structure! {
    Alert "alerts" checked {
        labels: Pairs;
        annotations: Pairs;
        from: PromDuration;
        until: Option<PromDuration>;
        expected_receivers: Option<Vec<String>>;
        expected_inhibited: Option<bool>;
    }
}

structure! {
    Silence "silences" checked {
        matchers: MatcherList;
        from: PromDuration;
        until: Option<PromDuration>;
        comment: String;
    }
}

structure! {
    Expected "expected_notifications" checked {
        at: Option<Span>;
        receiver: String;
        integration: Option<String>;
        firing: Alerts;
        resolved: Alerts;
        contains: Texts;
    }
}

fn require(holds: bool, key: &str, reason: &str) -> Result<(), Stop> {
    if holds { Ok(()) } else { Err(Stop::because(reason).at_key(key)) }
}

impl File {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        require(!self.tests.is_empty(), "tests", "there is no test")
    }
}

impl Test {
    fn check(&mut self, decoder: &mut Decoder<'_>) -> Result<(), Stop> {
        let duration = self.duration();
        decoder.check_key("duration", require(duration <= DURATION_MAX, "", "a test lasts at most 31d"));

        let late = "this is after the end of the test: set a longer duration";
        for (index, alert) in self.alerts.iter().enumerate() {
            decoder.check_key(&format!("alerts[{index}].from"), require(alert.from.0 <= duration, "", late));
        }
        for (index, expected) in self.expected_notifications.iter().flatten().enumerate() {
            let is_inside = expected.at.is_none_or(|at| at.first <= duration);
            decoder.check_key(&format!("expected_notifications[{index}].at"), require(is_inside, "", late));
        }

        require(!self.alerts.is_empty(), "alerts", "a test needs an alert")
    }

    pub fn start(&self) -> Time {
        self.start.0.or(Time::from_timestamp(START, 0)).unwrap_or_default()
    }

    pub fn duration(&self) -> Duration {
        self.duration.map_or(DURATION, |duration| duration.0)
    }

    pub fn expects_anything(&self) -> bool {
        let expects = |alert: &Alert| alert.expected_receivers.is_some() || alert.expected_inhibited.is_some();
        self.expected_notifications.is_some() || self.alerts.iter().any(expects)
    }

    /// Finds the receivers and integrations that this test's `expected_notifications` name, but that `config` lacks.
    /// Returns for each its YAML path within the test, and an error message.
    pub fn unknown_names(&self, config: &Config) -> Vec<(String, String)> {
        let mut found = Vec::new();
        for (index, expected) in self.expected_notifications.iter().flatten().enumerate() {
            let Some(receiver) = config.receiver(&expected.receiver) else {
                found.push((format!("[{index}].receiver"), format!("there is no receiver {:?}", expected.receiver)));
                continue;
            };

            let names: Vec<String> = receiver.integrations.iter().map(name_of).collect();
            if let Some(name) = &expected.integration
                && !names.contains(name)
            {
                found.push((format!("[{index}].integration"), format!("{name:?} is none of [{}]", names.join(", "))));
            }
        }

        found.into_iter().map(|(key, what)| (format!("expected_notifications{key}"), what)).collect()
    }
}

fn check_order(from: PromDuration, until: Option<PromDuration>) -> Result<(), Stop> {
    require(until.is_none_or(|until| from.0 < until.0), "until", "until must be later than from")
}

impl Alert {
    fn check(&mut self, decoder: &mut Decoder<'_>) -> Result<(), Stop> {
        let mode: ParseMode = decoder.context.option();
        for (key, pairs) in [("labels", &self.labels), ("annotations", &self.annotations)] {
            if let Some(name) = pairs.keys().find(|name| !valid_label_name(mode, name)) {
                decoder.check_key(key, Err(Stop::because(format!("invalid name {name:?}"))));
            }
        }

        require(self.labels.values().any(|value| !value.is_empty()), "labels", "an alert needs a label")?;
        check_order(self.from, self.until)
    }
}

impl Silence {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        require(!self.matchers.0.is_empty(), "matchers", "a silence needs a matcher")?;
        check_order(self.from, self.until)
    }
}

impl Expected {
    fn check(&mut self, _: &mut Decoder<'_>) -> Result<(), Stop> {
        require(!self.receiver.is_empty(), "receiver", "a notification needs a receiver")?;
        require(self.at.is_some(), "at", "a notification needs a time, such as 30s or 0s..1m")?;
        require(self.firing.count() + self.resolved.count() > 0, "firing", "give firing or resolved: both default to 0")
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Start(Option<Time>);

/// The time at which a notification is expected: one offset such as `30s`, or an inclusive range such as `0s..1m`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Span {
    pub first: Duration,
    pub last: Duration,
}

#[derive(Clone, Debug)]
pub enum Alerts {
    Count(u64),
    /// The alerts that a notification is expected to list, each described by some of its labels. Each description must
    /// match a different alert of the notification.
    Sets(Vec<Pairs>),
}

/// A list of strings, which a test file may also give as a single string.
#[derive(Clone, Debug, Default)]
pub struct Texts(pub Vec<String>);

impl Default for Alerts {
    fn default() -> Self {
        Alerts::Count(0)
    }
}

impl Alerts {
    pub fn count(&self) -> usize {
        match self {
            Alerts::Count(count) => usize::try_from(*count).unwrap_or(usize::MAX / 2).min(usize::MAX / 2),
            Alerts::Sets(sets) => sets.len(),
        }
    }
}

fn decode_text<T>(
    into: &mut T,
    decoder: &mut Decoder<'_>,
    id: NodeId,
    read: impl Fn(&str) -> Result<T, Stop>,
) -> Result<bool, Stop> {
    let mut text = String::new();
    if !text.decode(decoder, id)? {
        return Ok(false);
    }

    *into = read(&text).map_err(|stop| decoder.at(stop, id))?;
    Ok(true)
}

fn is_list(decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
    decoder.enter(id, |_, view, _| Ok(matches!(view, View::List(_))))
}

impl Decode for Start {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        decode_text(self, decoder, id, |text| match parse_time(text) {
            Ok(time) if (86_400..7_000_000_000).contains(&time.timestamp()) => Ok(Start(Some(time))),
            _ => Err(Stop::because(format!("{text:?} is no time like 2027-01-09T03:00:00+01:00"))),
        })
    }
}

impl Decode for Span {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        decode_text(self, decoder, id, |text| {
            let read = |text: &str| parse_prometheus_duration(text.trim());
            let (first, last) = text.split_once("..").unwrap_or((text, text));
            let span = Span { first: read(first)?, last: read(last)? };
            if span.first <= span.last { Ok(span) } else { Err(Stop::because("the range ends before it begins")) }
        })
    }
}

impl Decode for Alerts {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        if is_list(decoder, id)? {
            let mut sets = Vec::new();
            let is_read = sets.decode(decoder, id)?;
            *self = Alerts::Sets(sets);
            return Ok(is_read);
        }

        let mut count = 0;
        let is_read = u64::decode(&mut count, decoder, id)?;
        *self = Alerts::Count(count);
        Ok(is_read)
    }
}

impl Decode for Texts {
    fn decode(&mut self, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
        if is_list(decoder, id)? {
            return self.0.decode(decoder, id);
        }
        decode_text(self, decoder, id, |text| Ok(Texts(vec![text.to_owned()])))
    }
}

/// Implements `Dump` as a stub. `structure!` requires that trait, but a test file is never written back.
macro_rules! no_dump {
    ($($type:ty),*) => {$(
        impl Dump for $type {
            fn dump(&self) -> Doc {
                Doc::Null
            }

            fn is_zero(&self) -> bool {
                true
            }
        }
    )*};
}

no_dump!(Start, Span, Alerts, Texts);

/// A parsed test file, with the line numbers of its keys.
pub struct ParsedFile {
    pub file: File,
    /// The first line of each key, by its path.
    lines: HashMap<String, u32>,
}

impl ParsedFile {
    /// Parses and validates `text`, one document of a test file.
    ///
    /// # Errors
    /// The document is invalid. The notes list all mistakes, sorted by line.
    pub fn of(text: &str, mode: ParseMode) -> Result<Self, Vec<Note>> {
        let tree = Tree::parse(text).map_err(|error| explain(&error.into(), &[]))?;
        let mut decoder = Decoder::new(&tree, Context { dir: Path::new(""), option: &mode });

        let mut file = File::default();
        if let Some(root) = tree.root()
            && let Err(stop) = file.decode(&mut decoder, root)
        {
            decoder.fail(stop);
        }
        if decoder.faults.is_empty() && file.tests.is_empty() {
            decoder.fail(Stop::because("there is no test"));
        }

        let places = places(text);
        if decoder.faults.is_empty() {
            let lines = places.into_iter().rev().map(|place| (place.path, place.line)).collect();
            return Ok(ParsedFile { file, lines });
        }
        Err(explain(&ConfigError::Invalid { message: String::new(), faults: decoder.faults }, &places))
    }

    /// Returns a note with the message `what`, located at `key` of the test with the index `test`. An empty `key` means
    /// the test itself.
    pub fn note(&self, test: usize, key: &str, what: String) -> Note {
        let path = format!("tests[{test}]{}{key}", if key.is_empty() { "" } else { "." });
        Note { line: nearest_line(&path, |path| self.lines.get(path).copied()), path, what, ..Note::default() }
    }
}
