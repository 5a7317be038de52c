//! Loads the two configurations that are compared.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::{
    carillonctl::{configuration::loading, context::Context, error::CtlError, server::Server},
    config::{self, ConfigError, LoadOptions, Loaded, environment},
    go::yaml,
};

pub struct Sides {
    /// An error if the old file is broken.
    pub old: Result<Loaded, CtlError>,
    pub new: Loaded,
}

impl Sides {
    /// With one file, the old configuration is the server's.
    pub async fn load(
        files: &[PathBuf],
        old_extra_file: Option<&Path>,
        server: Option<&Server>,
        context: &Context,
    ) -> Result<Self, CtlError> {
        match (files, server) {
            ([first, second], _) => {
                let old = loading::file(first, old_extra_file.or(context.globals.extra_file.as_deref()), context);
                match old {
                    Err(error) if !is_broken(first, old_extra_file, context) => Err(error),
                    old => Ok(Sides { old, new: loading::load(second, context)? }),
                }
            }
            ([_], _) if old_extra_file.is_some() => Err(CtlError::Text("--old-extra-file needs two files".to_owned())),
            ([new], Some(server)) => {
                let mut old = loading::running(server, context).await?;
                let new = loading::load(new, context)?;
                // The server's template files are out of reach.
                Arc::make_mut(&mut old.config).templates.clone_from(&new.config.templates);

                Ok(Sides { old: Ok(old), new })
            }
            _ => Err(CtlError::NoConfig),
        }
    }
}

/// Whether the fault is in the old files, and not in the job that checks them. A job whose `git show` has left an empty
/// file, or that lacks a variable, would otherwise pass every commit.
fn is_broken(path: &Path, extra_file: Option<&Path>, context: &Context) -> bool {
    let options = LoadOptions { extra_file: extra_file.map(Path::to_owned), ..context.load_options() };

    let is_empty = config::read(path).is_ok_and(|text| yaml::documents(&text).is_empty());
    let mut texts = std::iter::once(path).chain(extra_file).filter_map(|path| config::read(path).ok());
    let lacks_variable =
        options.environment.is_some_and(|known| texts.any(|text| environment::lacks_variable(&text, known)));
    if is_empty || lacks_variable {
        return false;
    }

    !matches!(config::load(path, &options), Ok(_) | Err(ConfigError::Read { .. }))
}
