//! `receiver test`: has the server send a test notification, and prints the result of each integration.

use std::io::Write;

use serde_json::json;

use super::{
    args::{Output, ReceiverTestArgs},
    context::Context,
    error::CtlError,
    model::TestAttempt,
    output, parse,
    terminal::Paint,
};

/// Has the server test a receiver, and prints the result of each attempt.
///
/// # Errors
/// The server rejects the request, or an integration failed.
pub async fn test(args: &ReceiverTestArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let body = json!({
        "labels": parse::pairs(context.mode, &args.labels)?,
        "annotations": parse::pairs(context.mode, &args.annotation)?,
        "resolved": args.resolved,
        "dryRun": args.dry_run,
    });
    let name = args.name.as_deref().unwrap_or_default();
    let report = context.server().await?.test_receiver(name, &body).await?;

    let attempts = &report.value.attempts;
    if context.globals.output == Output::Json {
        output::json(&report.raw, out)?;
    } else {
        let paint = Paint::of_output();
        if attempts.is_empty() {
            writeln!(out, "The receiver {name:?} has no integrations: alerts that are routed to it are not sent.")?;
        }
        for attempt in attempts {
            print_attempt(attempt, paint, out)?;
        }
    }

    // An integration has failed if its last attempt has.
    let failed = attempts.iter().enumerate().any(|(at, attempt)| {
        let is_last = attempts.get(at + 1).is_none_or(|next| next.attempt == 1);
        is_last && attempt.outcome == "failed"
    });
    if failed { Err(CtlError::AlreadyPrinted) } else { Ok(()) }
}

fn print_attempt(attempt: &TestAttempt, paint: Paint, out: &mut dyn Write) -> Result<(), CtlError> {
    let TestAttempt { integration, index, attempt: number, outcome, message, seconds } = attempt;
    let prefix = format!("{integration}[{index}], attempt {number}");

    match outcome.as_str() {
        "rehearsed" => {
            let indented: String = message.lines().map(|line| format!("  {line}\n")).collect();
            writeln!(out, "{prefix}: {}\n{indented}", paint.good("would send"))?;
        }
        "sent" if !message.is_empty() => {
            writeln!(
                out,
                "{prefix}: {} after {seconds:.3} s, but not as configured: {message}",
                paint.warning("sent")
            )?;
        }
        "sent" => writeln!(out, "{prefix}: {} after {seconds:.3} s", paint.good("sent"))?,
        "failed" => writeln!(out, "{prefix}: {} after {seconds:.3} s: {message}", paint.bad("failed"))?,
        other => writeln!(out, "{prefix}: {}: {message}", paint.warning(other))?,
    }
    Ok(())
}
