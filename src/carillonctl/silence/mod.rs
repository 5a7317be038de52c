//! The `silence` commands: `expire` is here, the others in modules of their own.

mod add;
mod import;
mod matched;
mod query;
mod slips;
mod update;

use std::io::Write;

use super::{
    args::{SilenceCommand, SilenceExpireArgs},
    context::Context,
    error::CtlError,
};

/// Runs a `silence` subcommand.
///
/// # Errors
/// The command failed.
pub async fn run(command: SilenceCommand, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    match command {
        SilenceCommand::Add(args) => add::run(&args, context, out).await,
        SilenceCommand::Expire(args) => expire(&args, context).await,
        SilenceCommand::Import(args) => import::run(&args, context, out).await,
        SilenceCommand::Query(args) => query::run(&args, context, out).await,
        SilenceCommand::Update(args) => update::run(&args, context, out).await,
    }
}

async fn expire(args: &SilenceExpireArgs, context: &Context) -> Result<(), CtlError> {
    if args.ids.is_empty() {
        return Err(CtlError::NoIds);
    }

    let server = context.server().await?;
    for id in &args.ids {
        server.expire(id).await?;
    }
    Ok(())
}
