//! Loads the old and the new configuration for `diff`, from two files, or from a running server and a file.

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
    /// The old configuration, or the error if the old file is invalid.
    pub old: Result<Loaded, CtlError>,
    pub new: Loaded,
}

impl Sides {
    /// Loads the old and the new configuration from `files`. With only one file, the old configuration comes from
    /// `server`.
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
                // The server's template files cannot be read from here, so those of the new file are used for both.
                Arc::make_mut(&mut old.config).templates.clone_from(&new.config.templates);

                Ok(Sides { old: Ok(old), new })
            }
            _ => Err(CtlError::NoConfig),
        }
    }
}

/// Whether the old configuration at `path` is really invalid, in which case `diff --fail-on` lets its fix pass. Returns
/// `false` for signs of a faulty CI job, such as an empty file from a failed `git show` or a missing variable. Such a
/// job would otherwise pass every commit.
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
