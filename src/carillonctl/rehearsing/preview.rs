//! `preview`: shows what each integration of a configuration file would send for one alert.

use std::{
    fs,
    io::Write,
    ops::ControlFlow,
    path::{Path, PathBuf},
    sync::Arc,
};

use chrono::{SubsecRound as _, TimeDelta};
use serde_json::json;

use super::{
    rendered::{Rendered, Renderer},
    wording::name_of,
};
use crate::{
    alert::Labels,
    app::rehearsal::{self, Event, Firing, Script, Sent},
    base::clock::{Time, delta},
    carillonctl::{
        args::{Output, existing_file},
        configuration::loading,
        context::Context,
        error::CtlError,
        parse,
        terminal::Paint,
    },
    config::{Config, Loaded, Route},
    pipeline::Router,
};

#[derive(Debug, clap::Args)]
pub struct PreviewArgs {
    /// The configuration.
    #[arg(long = "config.file", value_name = "FILE", value_parser = existing_file)]
    config_file: PathBuf,
    /// This receiver, wherever the routes lead.
    #[arg(long, value_name = "NAME")]
    receiver: Option<String>,
    /// An annotation: name=value. May be repeated.
    #[arg(long, value_name = "ANNOTATION")]
    annotation: Vec<String>,
    /// Write each mail as an HTML file into this directory.
    #[arg(long, value_name = "DIRECTORY")]
    html: Option<PathBuf>,
    /// name=value; the first may be an alertname instead.
    #[arg(value_name = "LABEL", required = true)]
    labels: Vec<String>,
}

/// Prints the firing and the resolved message of each integration that the alert reaches.
///
/// # Errors
/// The file is invalid, or an integration would fail.
pub async fn run(args: &PreviewArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let mut loaded = rehearsal::unmuted(&loading::load(&args.config_file, context)?);
    if let Some(name) = &args.receiver {
        loaded = only_to(name, loaded)?;
    }

    let labels = parse::labels(&parse::pairs(context.mode, &parse::with_alertname(context.mode, &args.labels))?);
    let annotations = Labels::from_pairs(parse::pairs(context.mode, &args.annotation)?);
    let router = Router::new(&loaded.config.route);
    let routes = router.targets(&labels);
    let script = script(&routes, labels.clone(), annotations, context.clock.now());
    let all = first_and_resolved(&loaded, &script, context)?;

    let as_json = context.globals.output == Output::Json;
    let renderer = Renderer::of(&loaded)?;
    let mut list = Vec::new();
    let mut has_failed = false;
    for sent in &all {
        let rendered = renderer.render(sent).await;
        has_failed |= !rendered.as_ref().is_ok_and(|rendered| rendered.fault.is_none());

        let html = rendered.as_ref().ok().and_then(|rendered| rendered.html.as_ref());
        let file = match (&args.html, html) {
            (Some(directory), Some(html)) => Some(save(directory, sent, html)?),
            _ => None,
        };

        if as_json {
            list.push(to_json(sent, &rendered));
        } else {
            print(sent, &rendered, file.as_deref(), out)?;
        }
    }

    if as_json {
        writeln!(out, "{}", json!(list))?;
    } else if all.is_empty() {
        let names: Vec<&str> = routes.iter().map(|route| &*route.receiver).collect();
        writeln!(out, "Nothing is sent: the alert goes to {}, without an integration.", names.join(" and "))?;
    }

    if has_failed { Err(CtlError::AlreadyPrinted) } else { Ok(()) }
}

/// Simulates the alert in `script` with the configuration `loaded`, in virtual time. Returns the first firing and the
/// resolved notification of each integration, sorted by receiver and integration.
fn first_and_resolved(loaded: &Loaded, script: &Script, context: &Context) -> Result<Vec<Sent>, CtlError> {
    let mut all = Vec::new();
    rehearsal::rehearse(loaded, context.mode, script, |event| {
        if let Event::Sent(sent) = event {
            all.push(*sent);
        }
        ControlFlow::Continue(())
    })?;

    all.retain(|sent| sent.notification.log_count == 0 || !sent.notification.is_firing());
    all.sort_by_key(|sent| (Arc::clone(&sent.notification.receiver), name_of(&sent.integration)));
    Ok(all)
}

fn to_json(sent: &Sent, rendered: &Result<Rendered, String>) -> serde_json::Value {
    json!({
        "receiver": sent.notification.receiver,
        "integration": name_of(&sent.integration),
        "status": sent.notification.status(),
        "message": rendered.as_ref().ok(),
        "error": rendered.as_ref().err(),
    })
}

/// Prints the `rendered` message of the notification `sent`, or why it would fail. `file` is where the HTML of a mail
/// was saved.
fn print(
    sent: &Sent,
    rendered: &Result<Rendered, String>,
    file: Option<&Path>,
    out: &mut dyn Write,
) -> Result<(), CtlError> {
    let paint = Paint::of_output();
    let receiver = &sent.notification.receiver;
    let integration = name_of(&sent.integration);
    let status = sent.notification.status();
    writeln!(out, "{}", paint.strong(&format!("== {receiver}, {integration}, {status}")))?;

    match rendered {
        Ok(rendered) => {
            writeln!(out, "{}", rendered.text.trim_end())?;
            if let Some(fault) = &rendered.fault {
                writeln!(out, "{} {fault}", paint.bad("A template fails:"))?;
            }
        }
        Err(error) => writeln!(out, "{} {error}", paint.bad("It would fail:"))?,
    }

    let has_html = rendered.as_ref().is_ok_and(|rendered| rendered.html.is_some());
    match file {
        Some(file) => writeln!(out, "\nAs HTML: {}\n", file.display())?,
        None if has_html => writeln!(out, "\n--html=DIRECTORY writes this mail as HTML.\n")?,
        None => writeln!(out)?,
    }
    Ok(())
}

fn only_to(name: &str, loaded: Loaded) -> Result<Loaded, CtlError> {
    let receiver =
        loaded.config.receiver(name).ok_or_else(|| CtlError::Text(format!("there is no receiver {name:?}")))?;

    let route = Route { receiver: Arc::clone(&receiver.name), routes: Vec::new(), ..(*loaded.config.route).clone() };
    Ok(Loaded { config: Arc::new(Config { route: Arc::new(route), ..(*loaded.config).clone() }), ..loaded })
}

/// Returns the scenario that `preview` simulates: one alert fires until each of `routes` has notified of it, and then
/// resolves.
fn script(routes: &[&Route], labels: Labels, annotations: Labels, now: Time) -> Script {
    let longest = |of: fn(&Route) -> std::time::Duration| {
        routes.iter().map(|route| delta(of(route)).min(TimeDelta::days(31))).max().unwrap_or_default()
    };

    let start = now.trunc_subsecs(0);
    let until = start + longest(|route| route.group_wait) + TimeDelta::seconds(1);
    let firings = vec![Firing { labels, annotations, from: start, until: Some(until) }];
    Script { start, end: until + longest(|route| route.group_interval), firings, ..Script::default() }
}

fn save(directory: &Path, sent: &Sent, html: &str) -> Result<PathBuf, CtlError> {
    let receiver = sent.notification.receiver.replace(|c: char| !c.is_alphanumeric() && c != '-', "_");
    let path = directory.join(format!("{receiver}-{}-{}.html", sent.integration.index, sent.notification.status()));

    // The byte order mark tells a browser the encoding, as the mail's header would.
    let written = fs::create_dir_all(directory).and_then(|()| fs::write(&path, format!("\u{feff}{html}")));
    written.map_err(|source| CtlError::Read { path: path.clone(), source })?;
    Ok(path)
}
