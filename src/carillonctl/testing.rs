//! Runs command lines in tests.

use std::{collections::BTreeMap, fs, path::Path};

use super::{command_line::Action, context::Context, read_command_line, run};

/// Writes `files` to a temporary directory, and runs `line` with `DIR` replaced by that directory. Returns the output
/// followed by any error message, and whether the command succeeded.
pub fn ctl(line: &str, files: &[(&str, &str)]) -> (String, bool) {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    let dir = folder.path().to_str().unwrap();
    let words = line.split(' ').map(|word| word.replace("DIR", dir));
    let Ok(Action::Run(cli)) = read_command_line(words, || Ok(BTreeMap::new())) else { panic!("{line} is wrong") };

    let mut out = Vec::new();
    let error = run(*cli, &mut out).err();
    let text = String::from_utf8(out).unwrap() + &error.as_ref().map(ToString::to_string).unwrap_or_default();
    (text.replace(&format!("{dir}/"), ""), error.is_none())
}

/// Returns the context of a command that has no flags.
pub fn context() -> Context {
    let Ok(Action::Run(cli)) = read_command_line(["version".to_owned()], || Ok(BTreeMap::new())) else {
        panic!("no command")
    };
    Context::new(cli.globals).unwrap()
}

/// Reads the example file `name` from the repository's `config` directory.
pub fn example(name: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("config").join(name)).unwrap()
}
