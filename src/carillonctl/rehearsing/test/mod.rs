//! `test`: runs unit tests of a configuration in virtual time, and compares the notifications with the expected ones.

mod file;
mod judge;
mod junit;
mod narrow;
mod results;
#[cfg(test)]
mod tests;
mod timeline;

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Read as _, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use self::{
    file::{ParsedFile, Test},
    judge::{Played, judge, play},
    narrow::Narrower,
    results::{Case, Suite, Verdict},
    timeline::Item,
};
use super::{effects::some_of, wording::length};
use crate::{
    base::encoding,
    carillonctl::{
        args::{Output, existing_file},
        configuration::{loading, note::Note},
        context::Context,
        error::CtlError,
        parse,
        terminal::{Paint, wrapped},
    },
    go::{re2, yaml},
};

const FILE_BYTES_MAX: u64 = 4 << 20;
const DOCUMENTS_MAX: usize = 100;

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
    read: ParsedFile,
    config_file: PathBuf,
    config: Arc<Narrower>,
}

/// Runs the tests of all files, and prints the results.
///
/// # Errors
/// A test fails, or cannot be run.
pub async fn run(args: &TestArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let as_json = context.globals.output == Output::Json && !args.print;

    let mut suites = Vec::new();
    for path in &args.files {
        let file = path.display().to_string();
        let cases = run_file(path, &file, args, context, out).await?;
        if !as_json {
            print_cases(&cases, &file, args, out)?;
        }
        suites.push(Suite { file, cases });
    }

    if let Some(path) = &args.junit {
        let written = fs::write(path, junit::text(&suites, context.clock.now()));
        written.map_err(|source| CtlError::Read { path: path.clone(), source })?;
    }

    conclude(&suites, as_json, args, out)
}

/// Runs the tests of the file at `path`. A file that cannot be read counts as one test with an error.
async fn run_file(
    path: &Path,
    file: &str,
    args: &TestArgs,
    context: &Context,
    out: &mut dyn Write,
) -> Result<Vec<Case>, CtlError> {
    let documents = match open(path, args, context) {
        Ok(documents) => documents,
        Err(text) => {
            let verdict = Verdict::Error(text);
            return Ok(vec![Case { name: file.to_owned(), line: None, config_file: None, verdict }]);
        }
    };

    let mut cases = Vec::new();
    for document in &documents {
        cases.extend(run_document(document, file, args, context, out).await?);
    }
    Ok(cases)
}

/// Prints the summary, and fails unless all tests have passed.
fn conclude(suites: &[Suite], as_json: bool, args: &TestArgs, out: &mut dyn Write) -> Result<(), CtlError> {
    let cases = || suites.iter().flat_map(|suite| &suite.cases);
    let failed = cases().filter(|case| !matches!(case.verdict, Verdict::Passed)).count();
    let all = cases().count();
    if all == 0 {
        return Err(CtlError::Text("no test matches --run".to_owned()));
    }

    if as_json {
        writeln!(out, "{}", serde_json::json!({ "passed": all - failed, "failed": failed, "files": suites }))?;
    } else if failed > 0 {
        writeln!(out, "{failed} of {all} tests failed.")?;
    } else if !args.print {
        let files: BTreeSet<&str> = cases().filter_map(|case| case.config_file.as_deref()).collect();
        writeln!(out, "{}{all} of {all} tests passed.", wrapped(&format!("Tested {}.", some_of(&files)), "    "))?;
    }

    if failed > 0 { Err(CtlError::AlreadyPrinted) } else { Ok(()) }
}

fn print_cases(cases: &[Case], file: &str, args: &TestArgs, out: &mut dyn Write) -> io::Result<()> {
    let paint = Paint::of_output();

    for Case { name, line, verdict, .. } in cases {
        let location = line.map(|line| format!(" ({file}:{line})")).unwrap_or_default();
        match verdict {
            Verdict::Passed if args.print => {}
            Verdict::Passed => writeln!(out, "{} {name}", paint.good("PASS"))?,
            Verdict::Failed(text) => writeln!(out, "{} {name}{location}\n{}", paint.bad("FAIL"), text.trim_end())?,
            Verdict::Error(text) => writeln!(out, "{} {name}\n  {}", paint.bad("ERROR"), text.replace('\n', "\n  "))?,
        }
    }
    Ok(())
}

fn text_of(notes: &[Note], file: &str) -> String {
    notes.iter().map(|note| note.text(file)).collect::<Vec<_>>().join("\n")
}

/// Reads the YAML documents of a test file, and loads their configurations. A document without `config_file` uses that
/// of the previous document.
fn open(path: &Path, args: &TestArgs, context: &Context) -> Result<Vec<Document>, String> {
    let mut bytes = Vec::new();
    let size = fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    let size = size.map_err(|error| error.to_string())?;

    let too_large =
        || format!("a test file may have {} MiB and {DOCUMENTS_MAX} documents: split it", FILE_BYTES_MAX >> 20);
    if size as u64 > FILE_BYTES_MAX {
        return Err(too_large());
    }

    let text = encoding::text_of(&bytes).map_err(|error| error.to_string())?;
    let mut parts = yaml::documents(&text);
    if parts.len() > DOCUMENTS_MAX {
        return Err(too_large());
    }

    if parts.is_empty() {
        parts.push((0, ""));
    }

    let mut documents: Vec<Document> = Vec::new();
    for (lines_before, part) in parts {
        let read = ParsedFile::of(&("\n".repeat(lines_before) + part), context.mode);
        let read = read.map_err(|notes| text_of(&notes, &path.display().to_string()))?;

        let config_file = if let Some(given) = &args.config_file {
            given.clone()
        } else if !read.file.config_file.is_empty() {
            path.parent().unwrap_or(Path::new("")).join(&read.file.config_file)
        } else if let Some(previous) = documents.last() {
            previous.config_file.clone()
        } else {
            return Err("give config_file in the test file, or --config.file".to_owned());
        };

        let config = match documents.iter().find(|known| known.config_file == config_file) {
            Some(known) => Arc::clone(&known.config),
            None => Arc::new(Narrower::new(loading::load(&config_file, context).map_err(|error| error.to_string())?)),
        };
        documents.push(Document { read, config_file, config });
    }
    Ok(documents)
}

async fn run_document(
    Document { read, config_file, config }: &Document,
    file: &str,
    args: &TestArgs,
    context: &Context,
    out: &mut dyn Write,
) -> Result<Vec<Case>, CtlError> {
    let mut cases = Vec::new();
    for (index, test) in read.file.tests.iter().enumerate() {
        let name = if test.name.is_empty() { format!("unnamed#{index}") } else { test.name.clone() };
        let is_chosen = args.run.is_empty() || args.run.iter().any(|pattern| pattern.is_match(&name));
        if !is_chosen {
            continue;
        }

        let alerts: Vec<_> = test.alerts.iter().map(|alert| parse::labels(&alert.labels)).collect();
        let loaded = &config.for_alerts(&alerts);
        let verdict = if args.print {
            match play(test, loaded, context) {
                Ok(played) => {
                    print(&name, test, &played, out)?;
                    Ok(Verdict::Passed)
                }
                Err(mistakes) => Err(mistakes),
            }
        } else {
            judge(test, loaded, context).await
        };
        let verdict = verdict.unwrap_or_else(|mistakes| {
            let notes: Vec<Note> = mistakes.into_iter().map(|(key, what)| read.note(index, &key, what)).collect();
            Verdict::Error(text_of(&notes, file))
        });

        cases.push(Case {
            name,
            line: read.note(index, "", String::new()).line,
            config_file: Some(config_file.display().to_string()),
            verdict,
        });
    }
    Ok(cases)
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
