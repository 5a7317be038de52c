//! `silence import`: posts the silences of a JSON file, several at a time.

use std::io::{self, Read as _, Write};

use futures_util::{StreamExt as _, stream};
use serde_json::Value;

use super::update::posted;
use crate::{
    base::encoding::text_of,
    carillonctl::{
        args::SilenceImportArgs,
        context::Context,
        error::{CtlError, ServerError},
        parse,
        server::Server,
        terminal::{self, Progress},
    },
};

pub async fn run(args: &SilenceImportArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let text = read_input(args)?;
    let silences: Vec<Value> = serde_json::from_str(&text).map_err(CtlError::NotJson)?;
    let all = silences.len();
    let server = context.server().await?;

    let mut progress = Progress::new("silences", all, &context.clock);
    let mut failed = 0;
    let mut imported = stream::iter(silences)
        .map(|silence| import(&server, silence, args.force))
        .buffer_unordered(args.workers.max(1));

    while let Some((id, outcome)) = imported.next().await {
        progress.step();
        match outcome {
            Ok(new) => writeln!(out, "{new}")?,
            Err(error) => {
                progress.clear();
                terminal::print_to_stderr(&format!("Error adding silence id='{id}': {error}"));
                failed += 1;
            }
        }
    }

    if failed > 0 { Err(CtlError::Import { failed, all }) } else { Ok(()) }
}

/// Reads the file to import, or standard input if no file is given.
fn read_input(args: &SilenceImportArgs) -> Result<String, CtlError> {
    if let Some(path) = &args.file {
        return parse::file(path);
    }

    let mut bytes = Vec::new();
    io::stdin().read_to_end(&mut bytes).map_err(|source| CtlError::Read { path: "stdin".into(), source })?;
    text_of(&bytes).map_err(|source| CtlError::NoText { path: "stdin".into(), source })
}

/// Posts one imported `silence`, as a new one if `force` is set or the server does not know its id. Returns the id that
/// it had in the file, and the id from the server or the error.
async fn import(server: &Server, silence: Value, force: bool) -> (String, Result<String, ServerError>) {
    let id = silence.get("id").and_then(Value::as_str).unwrap_or_default().to_owned();
    let mut silence = posted(&silence);
    if force {
        without_id(&mut silence);
    }

    let outcome = match server.post_silence(&silence).await {
        // The server does not know the id, so a new silence is created.
        Err(ServerError::Refused { status: 404, .. }) if !force && !id.is_empty() => {
            without_id(&mut silence);
            server.post_silence(&silence).await
        }
        outcome => outcome,
    };
    (id, outcome)
}

fn without_id(silence: &mut Value) {
    if let Some(silence) = silence.as_object_mut() {
        silence.remove("id");
    }
}
