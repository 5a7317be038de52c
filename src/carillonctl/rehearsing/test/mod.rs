//! `test`: rehearses the tests of a file, and compares what is sent with what they expect.

mod file;
mod junit;
#[cfg(test)]
mod tests;
mod timeline;

use std::{
    collections::{BTreeSet, HashMap},
    fs,
    io::{self, Read as _, Write},
    ops::ControlFlow,
    path::{Path, PathBuf},
};

use self::{
    file::{Read, Test},
    timeline::{Got, Item, Line, Mark},
};
use super::{effects::some_of, length, name_of, offset, rendered::Renderer, unsendable};
use crate::{
    alert::{Labels, label_set},
    app::rehearsal::{self, Event, Firing, RehearsalError, Script, ScriptedSilence},
    base::clock::delta,
    carillonctl::{
        Context,
        args::{Output, existing_file},
        configuration::{explain::Note, routes::targets},
        error::CtlError,
        parse,
        table::Table,
        terminal::{Paint, wrapped},
    },
    config::Loaded,
    go::{re2, yaml},
    integrations::Reason,
    net::settings::{encoding::any_text, values::PromDuration},
};

const FILE_BYTES_MAX: u64 = 4 << 20;
const DOCUMENTS_MAX: usize = 100;
const NOTIFICATIONS_MAX: usize = 20_000;
/// A longer timeline shows only the lines around the differences.
const LINES_MAX: usize = 40;

#[derive(Debug, clap::Args)]
pub struct TestArgs {
    /// The configuration, instead of the config_file of each test file.
    #[arg(long = "config.file", value_name = "FILE", value_parser = existing_file)]
    config_file: Option<PathBuf>,
    /// Run only the tests whose names contain a match. May be repeated.
    #[arg(long, value_name = "REGEX", value_parser = re2::compile)]
    run: Vec<regex::Regex>,
    /// Print what is sent as expected_notifications, and compare nothing.
    #[arg(long)]
    print: bool,
    /// Write the results as JUnit XML into this file.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
    /// The test files.
    #[arg(value_name = "FILE", value_parser = existing_file, required = true)]
    files: Vec<PathBuf>,
}

struct Document {
    read: Read,
    config_file: PathBuf,
    loaded: Loaded,
}

#[derive(serde::Serialize)]
struct Suite {
    file: String,
    #[serde(rename = "tests")]
    cases: Vec<Case>,
}

#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
struct Case {
    name: String,
    line: Option<u32>,
    config_file: Option<String>,
    #[serde(flatten)]
    verdict: Verdict,
}

#[derive(serde::Serialize)]
#[serde(tag = "result", content = "reason", rename_all = "lowercase")]
enum Verdict {
    Passed,
    Failed(String),
    /// The test or its configuration is wrong.
    Error(String),
}

/// What a test's rehearsal led to.
struct Played {
    got: Vec<Got>,
    reasons: BTreeSet<Line>,
}

/// # Errors
/// A test fails, or cannot be run.
pub async fn run(args: &TestArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let mut suites = Vec::new();
    let as_json = context.globals.output == Output::Json && !args.print;
    for path in &args.files {
        let file = path.display().to_string();
        let mut cases = Vec::new();
        match open(path, args, context) {
            Ok(documents) => {
                for document in &documents {
                    cases.extend(run_document(document, &file, args, context, out).await?);
                }
            }
            Err(text) => {
                cases.push(Case { name: file.clone(), line: None, config_file: None, verdict: Verdict::Error(text) })
            }
        }
        if !as_json {
            print_cases(&cases, &file, args, out)?;
        }
        suites.push(Suite { file, cases });
    }
    if let Some(path) = &args.junit {
        let written = fs::write(path, junit::text(&suites, context.clock.now()));
        written.map_err(|source| CtlError::Read { path: path.clone(), source })?;
    }
    let cases = || suites.iter().flat_map(|suite| &suite.cases);
    let failed = cases().filter(|case| !matches!(case.verdict, Verdict::Passed)).count();
    let all = cases().count();
    match failed {
        _ if all == 0 => return Err(CtlError::Text("no test matches --run".to_owned())),
        _ if as_json => {
            writeln!(out, "{}", serde_json::json!({ "passed": all - failed, "failed": failed, "files": suites }))?
        }
        0 if args.print => {}
        0 => {
            let files: BTreeSet<&str> = cases().filter_map(|case| case.config_file.as_deref()).collect();
            writeln!(out, "{}{all} of {all} tests passed.", wrapped(&format!("Tested {}.", some_of(&files)), "    "))?;
        }
        _ => writeln!(out, "{failed} of {all} tests failed.")?,
    }
    if failed > 0 { Err(CtlError::AlreadyPrinted) } else { Ok(()) }
}

fn print_cases(cases: &[Case], file: &str, args: &TestArgs, out: &mut dyn Write) -> io::Result<()> {
    let paint = Paint::of_output();
    cases.iter().try_for_each(|Case { name, line, verdict, .. }| {
        let place = line.map(|line| format!(" ({file}:{line})")).unwrap_or_default();
        match verdict {
            Verdict::Passed if args.print => Ok(()),
            Verdict::Passed => writeln!(out, "{} {name}", paint.good("PASS")),
            Verdict::Failed(text) => writeln!(out, "{} {name}{place}\n{}", paint.bad("FAIL"), text.trim_end()),
            Verdict::Error(text) => writeln!(out, "{} {name}\n  {}", paint.bad("ERROR"), text.replace('\n', "\n  ")),
        }
    })
}

fn text_of(notes: &[Note], file: &str) -> String {
    notes.iter().map(|note| note.text(file)).collect::<Vec<_>>().join("\n")
}

/// The documents of a test file. One without a `config_file` has that of the document before it.
fn open(path: &Path, args: &TestArgs, context: &Context) -> Result<Vec<Document>, String> {
    let mut bytes = Vec::new();
    let size = fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let size = size.map_err(|error| error.to_string())?;
    let text = any_text(&bytes);
    let mut parts = yaml::documents(&text);
    if size as u64 > FILE_BYTES_MAX || parts.len() > DOCUMENTS_MAX {
        return Err(format!(
            "a test file may have {} MiB and {DOCUMENTS_MAX} documents: split it",
            FILE_BYTES_MAX >> 20
        ));
    }
    parts.extend(parts.is_empty().then_some((0, "")));
    let mut documents: Vec<Document> = Vec::new();
    for (lines_before, part) in parts {
        let read = Read::of(&("\n".repeat(lines_before) + part), context.mode);
        let read = read.map_err(|notes| text_of(&notes, &path.display().to_string()))?;
        let named = Some(&read.file.config_file).filter(|name| !name.is_empty());
        let beside = named.map(|name| path.parent().unwrap_or(Path::new("")).join(name));
        let config_file = args.config_file.clone().or(beside).or_else(|| Some(documents.last()?.config_file.clone()));
        let config_file = config_file.ok_or("give config_file in the test file, or --config.file")?;
        let loaded = match documents.iter().find(|known| known.config_file == config_file) {
            Some(known) => known.loaded.clone(),
            None => context.load(&config_file).map_err(|error| error.to_string())?,
        };
        documents.push(Document { read, config_file, loaded });
    }
    Ok(documents)
}

async fn run_document(
    Document { read, config_file, loaded }: &Document,
    file: &str,
    args: &TestArgs,
    context: &Context,
    out: &mut dyn Write,
) -> Result<Vec<Case>, CtlError> {
    let mut cases = Vec::new();
    for (index, test) in read.file.tests.iter().enumerate() {
        let name = if test.name.is_empty() { format!("unnamed#{index}") } else { test.name.clone() };
        if !args.run.is_empty() && !args.run.iter().any(|pattern| pattern.is_match(&name)) {
            continue;
        }
        let verdict = if args.print {
            let played = play(test, loaded, context);
            played.map(|played| print(&name, test, &played, out)).map(|printed| printed.map(|()| Verdict::Passed))
        } else {
            judge(test, loaded, context).await.map(Ok)
        };
        let verdict = verdict.unwrap_or_else(|mistakes| {
            let notes: Vec<Note> = mistakes.into_iter().map(|(key, what)| read.note(index, &key, what)).collect();
            Ok(Verdict::Error(text_of(&notes, file)))
        })?;
        cases.push(Case {
            name,
            line: read.note(index, "", String::new()).line,
            config_file: Some(config_file.display().to_string()),
            verdict,
        });
    }
    Ok(cases)
}

/// Keys below the test, and what is wrong there.
type Mistakes = Vec<(String, String)>;

async fn judge(test: &Test, loaded: &Loaded, context: &Context) -> Result<Verdict, Mistakes> {
    let mut mistakes = test.unknown_names(&loaded.config);
    if !test.expects_anything() {
        mistakes
            .push((String::new(), "the test expects nothing; --print writes its expected_notifications".to_owned()));
    }
    if !mistakes.is_empty() {
        return Err(mistakes);
    }
    let mut text = routing(test, loaded);
    if let Some(expected) = &test.expected_notifications {
        let Played { mut got, reasons } = play(test, loaded, context)?;
        text +=
            &render(test, &mut got, loaded, context).await.map_err(|error| vec![(String::new(), error.to_string())])?;
        let mut lines = timeline::compare(test.start(), expected, &got);
        if lines.iter().any(|line| line.mark != Mark::Agrees) {
            lines.extend(reasons);
            lines.sort();
            text += &table(&lines);
        }
    } else {
        let first = unsendable::first_messages(loaded, script(test).firings, context);
        let failed = |error: CtlError| vec![(String::new(), error.to_string())];
        let mut got = Vec::from_iter(first.map_err(failed)?.into_iter().map(|sent| Got { sent, rendered: None }));
        text += &render(test, &mut got, loaded, context).await.map_err(failed)?;
    }
    Ok(if text.is_empty() { Verdict::Passed } else { Verdict::Failed(text) })
}

fn script(test: &Test) -> Script {
    let start = test.start();
    let end = test.start() + delta(test.duration());
    // What lies after the end does not happen, and may be too far away for a time.
    let at =
        |offset: PromDuration| start + delta(offset.0.min(test.duration() * 2 + std::time::Duration::from_secs(2)));
    let firing = |alert: &file::Alert| Firing {
        labels: parse::labels(&alert.labels),
        annotations: Labels::from_pairs(&alert.annotations),
        from: at(alert.from),
        until: alert.until.map(at),
    };
    let silence = |silence: &file::Silence| ScriptedSilence {
        matchers: silence.matchers.0.clone(),
        comment: silence.comment.clone(),
        from: at(silence.from),
        until: silence.until.map(at),
    };
    let firings = test.alerts.iter().map(firing).collect();
    let silences = test.silences.iter().map(silence).collect();
    Script { start, end, firings, silences, time_limit: None }
}

/// A line for each `expected_receivers` and `expected_inhibited` that does not hold.
fn routing(test: &Test, loaded: &Loaded) -> String {
    let firings = script(test).firings;
    let mut text = String::new();
    let mut inhibitors = HashMap::new();
    for (alert, Firing { labels, from, .. }) in test.alerts.iter().zip(&firings) {
        if alert.expected_receivers.is_none() && alert.expected_inhibited.is_none() {
            continue;
        }
        let firing = || firings.iter().filter(|other| other.fires_at(*from)).map(|other| &other.labels);
        inhibitors.retain(|at, _| *at == from);
        let inhibitor = inhibitors.entry(from).or_insert_with(|| rehearsal::inhibitor(&loaded.config, firing(), *from));
        let inhibited = inhibitor.inhibited_by(labels, *from);
        let name = label_set(labels);
        match (inhibited, alert.expected_inhibited.unwrap_or(false)) {
            (None, true) => text += &format!("    {name} is not inhibited\n"),
            (Some((source, rule)), false) => {
                let source = firing().find(|other| other.fingerprint() == source).map(label_set).unwrap_or_default();
                text += &format!("    {name} is inhibited by {source} (inhibit_rules[{rule}])\n");
            }
            _ => {}
        }
        let receivers: Vec<&str> = targets(&loaded.config.route, labels).iter().map(|route| &*route.receiver).collect();
        if let Some(expected) = alert.expected_receivers.as_ref().filter(|expected| **expected != receivers) {
            text += &format!("    {name} goes to [{}], not to [{}]\n", receivers.join(", "), expected.join(", "));
        }
    }
    text
}

fn play(test: &Test, loaded: &Loaded, context: &Context) -> Result<Played, Mistakes> {
    let mut played = Played { got: Vec::new(), reasons: BTreeSet::new() };
    let rehearsed = rehearsal::rehearse(
        loaded,
        context.mode,
        &Script { time_limit: context.time_left(), ..script(test) },
        |event| {
            match event {
                Event::Sent(sent) => played.got.push(Got { sent: *sent, rendered: None }),
                Event::Decided(decision) => played.reasons.extend(timeline::reasons(test.start(), &decision)),
            }
            if played.got.len() > NOTIFICATIONS_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        },
    );
    match rehearsed {
        Err(RehearsalError::Silence { index, reason }) => return Err(vec![(format!("silences[{index}]"), reason)]),
        Err(error) => return Err(vec![(String::new(), error.to_string())]),
        Ok(()) if played.got.len() > NOTIFICATIONS_MAX => {
            return Err(vec![("duration".to_owned(), format!("more than {NOTIFICATIONS_MAX} notifications are sent"))]);
        }
        Ok(()) => {}
    }
    Ok(played)
}

/// Builds the messages, and keeps those that an expectation is about. Returns a line for each reason why some cannot be
/// built.
async fn render(test: &Test, all: &mut [Got], loaded: &Loaded, context: &Context) -> Result<String, CtlError> {
    let about_text = || test.expected_notifications.iter().flatten().filter(|each| !each.contains.0.is_empty());
    let renderer = Renderer::of(loaded)?;
    let mut known = BTreeSet::new();
    let mut text = String::new();
    for Got { sent, rendered } in all {
        if context.time_left().is_some_and(|left| left.is_zero()) {
            return Err(RehearsalError::Timeout.into());
        }
        let target = format!("{} {}", sent.notification.receiver, name_of(&sent.integration));
        if about_text().any(|expected| expected.receiver == *sent.notification.receiver) {
            *rendered = Some(renderer.render(sent).await);
        }
        if sent.notification.reason != Reason::RepeatIntervalElapsed
            && let Some(error) = renderer.failure(sent).await
            && known.insert((target.clone(), error.clone()))
        {
            let at = length(offset(test.start(), sent.notification.now));
            text += &format!(
                "    {}",
                wrapped(&format!("the message to {target} at {at} cannot be built: {error}"), "      ")
            );
        }
    }
    Ok(text)
}

fn table(lines: &[Line]) -> String {
    let differs = |line: &Line| matches!(line.mark, Mark::Missing | Mark::Unexpected);
    let is_near = |index: usize| lines.iter().take(index + 3).skip(index.saturating_sub(2)).any(differs);
    let shown = lines.iter().enumerate().filter(|(index, _)| lines.len() <= LINES_MAX || is_near(*index));
    let mut table = Table::default();
    let mut left_out = lines.len();
    for (_, line) in shown.take(LINES_MAX) {
        let sign = match line.mark {
            Mark::Missing => '-',
            Mark::Unexpected => '+',
            Mark::Agrees | Mark::Reason => ' ',
        };
        table.open_row(&[&format!("  {sign} {}", line.when), &line.receiver, &line.alerts, &line.remark]);
        left_out -= 1;
    }
    table.fitted() + &if left_out > 0 { format!("    and {left_out} more lines\n") } else { String::new() }
}

fn print(name: &str, test: &Test, played: &Played, out: &mut dyn Write) -> io::Result<()> {
    let flushes = Item::flushes(test.start(), &played.got);
    let none = if flushes.is_empty() { " []" } else { "" };
    writeln!(out, "    # {}\n    expected_notifications:{none}", name.replace(['\n', '\r'], " "))?;
    for flush in flushes {
        let is_word = flush.receiver.starts_with(char::is_alphabetic)
            && flush.receiver.chars().all(|c| c.is_alphanumeric() || "-_./".contains(c))
            && !flush.receiver.eq_ignore_ascii_case("null");
        let receiver = if is_word { flush.receiver.to_owned() } else { serde_json::json!(flush.receiver).to_string() };
        write!(out, "      - {{at: {}, receiver: {receiver}", length(flush.at))?;
        for (key, count) in [("firing", flush.firing.len()), ("resolved", flush.resolved.len())] {
            if count > 0 {
                write!(out, ", {key}: {count}")?;
            }
        }
        writeln!(out, "}}")?;
    }
    Ok(())
}
