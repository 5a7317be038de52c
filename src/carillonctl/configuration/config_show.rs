//! `config show`: prints the server's configuration, as amtool does.

use std::io::Write;

use crate::carillonctl::{args::Output, context::Context, error::CtlError, output};

/// Prints the server's configuration, and with `-o extended` its version and uptime.
///
/// # Errors
/// The request to the server fails.
pub async fn run(context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let status = context.server().await?.status().await?;
    let raw = status.raw;
    let status = status.value;
    let original = &status.config.original;

    match context.globals.output {
        Output::Json => output::json(&raw, out)?,
        Output::Simple => writeln!(out, "{original}")?,
        Output::Extended => {
            let version = &status.version;
            writeln!(out, "{original}")?;
            writeln!(out, "buildUser {}", version.build_user)?;
            writeln!(out, "goVersion {}", version.go_version)?;
            writeln!(out, "revision {}", version.revision)?;
            writeln!(out, "version {}", version.version)?;
            writeln!(out, "branch {}", version.branch)?;
            writeln!(out, "buildDate {}", version.build_date)?;
            writeln!(out, "uptime {}", status.uptime)?;
        }
    }
    Ok(())
}
