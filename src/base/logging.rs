//! Log lines in Alertmanager's form: `time=… level=INFO source=file.rs:12 msg="…" key=value`, or the same as JSON.
//!
//! All other modules log through `tracing` and know nothing of the format.

mod writer;

use std::{fmt, io, sync::OnceLock, time::Duration};

use chrono::SecondsFormat;
use tracing::{
    Event, Level, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{
    Layer,
    filter::LevelFilter,
    fmt::{FmtContext, FormatEvent, FormatFields, format::Writer},
    layer::SubscriberExt,
    registry::LookupSpan,
    util::SubscriberInitExt,
};

use self::writer::LogWriter;
use crate::base::clock::Clock;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogLevel {
    Debug,
    Info,
    Warn,
    Error,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    Logfmt,
    Json,
}

/// The maximum time that the process waits at exit for the last log lines to be written. A stalled reader of standard
/// error cannot delay the exit further.
const LAST_LINES_TIME: Duration = Duration::from_secs(1);

static WRITER: OnceLock<LogWriter> = OnceLock::new();

/// Starts logging to standard error. Later calls have no effect.
///
/// # Errors
/// Fails if the writer thread cannot be started.
pub fn start(level: LogLevel, format: LogFormat, clock: Clock) -> io::Result<()> {
    let writer = LogWriter::to(io::stderr())?;
    let level = match level {
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Error => LevelFilter::ERROR,
    };

    // Only Carillon's own events are logged, because libraries log too much at the same levels.
    let filter = tracing_subscriber::filter::Targets::new().with_target("carillon", level);
    let lines = tracing_subscriber::fmt::layer().with_writer(writer.clone()).event_format(Line { format, clock });

    // A second start (two servers in one process) keeps the first subscriber.
    if tracing_subscriber::registry().with(lines.with_filter(filter)).try_init().is_ok() {
        let _ = WRITER.set(writer);
    }
    Ok(())
}

/// Waits until the lines logged so far are written. Call it before the process exits.
pub fn finish() {
    if let Some(writer) = WRITER.get() {
        writer.flush(LAST_LINES_TIME);
    }
}

/// Returns the number of log lines that were dropped because standard error was not read fast enough.
#[must_use]
pub fn dropped_lines() -> u64 {
    WRITER.get().map_or(0, LogWriter::dropped)
}

struct Line {
    format: LogFormat,
    clock: Clock,
}

impl<S, N> FormatEvent<S, N> for Line
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let meta = event.metadata();
        let level = match *meta.level() {
            Level::ERROR => "ERROR",
            Level::WARN => "WARN",
            Level::INFO => "INFO",
            Level::DEBUG | Level::TRACE => "DEBUG",
        };
        let file = meta.file().unwrap_or("unknown").rsplit("src/").next().unwrap_or("unknown");
        let source = format!("{file}:{}", meta.line().unwrap_or(0));
        let time = self.clock.now().to_rfc3339_opts(SecondsFormat::Millis, true);

        let mut fields = Fields::default();
        event.record(&mut fields);

        match self.format {
            LogFormat::Logfmt => {
                write!(writer, "time={time} level={level} source={source} msg=")?;
                write_text(&mut writer, &fields.message)?;
                for (key, value) in &fields.values {
                    write!(writer, " {key}=")?;
                    write_text(&mut writer, &value.text())?;
                }
            }
            LogFormat::Json => {
                write!(writer, "{{\"time\":{},\"level\":\"{level}\",\"source\":{}", json(&time), json(&source))?;
                write!(writer, ",\"msg\":{}", json(&fields.message))?;
                for (key, value) in &fields.values {
                    write!(writer, ",{}:{}", json(key), value.json())?;
                }
                writer.write_char('}')?;
            }
        }
        writer.write_char('\n')
    }
}

fn json(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Writes `text`, in quotes if it contains a character that would break logfmt.
fn write_text(writer: &mut Writer<'_>, text: &str) -> fmt::Result {
    let is_plain = |c: char| c > ' ' && !matches!(c, '"' | '=' | '\\') && !c.is_control();
    if !text.is_empty() && text.chars().all(is_plain) { writer.write_str(text) } else { writer.write_str(&json(text)) }
}

enum Value {
    Text(String),
    Number(String),
}

impl Value {
    fn text(&self) -> String {
        match self {
            Value::Text(text) | Value::Number(text) => text.clone(),
        }
    }

    fn json(&self) -> String {
        match self {
            Value::Text(text) => json(text),
            Value::Number(text) => text.clone(),
        }
    }
}

/// The message and the other fields of one log event, in their order in the source.
#[derive(Default)]
struct Fields {
    message: String,
    values: Vec<(&'static str, Value)>,
}

impl Fields {
    fn push(&mut self, field: &Field, value: Value) {
        match (field.name(), value) {
            ("message", value) => self.message = value.text(),
            (name, value) => self.values.push((name, value)),
        }
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.push(field, Value::Text(format!("{value:?}")));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.push(field, Value::Text(value.to_owned()));
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        self.push(field, Value::Text(value.to_string()));
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.push(field, Value::Number(value.to_string()));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.push(field, Value::Number(value.to_string()));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.push(field, Value::Number(value.to_string()));
    }
}
