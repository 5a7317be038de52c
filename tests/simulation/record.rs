//! Records Carillon's messages in the directory `CARILLON_RECORD`, so that `diff -r` can compare two builds.
//!
//! A new hash map or metric alone can reorder simultaneous messages.

use std::{env, fmt::Debug, fs, path::Path};

use xxhash_rust::xxh64::xxh64;

const DIRECTORY: &str = "CARILLON_RECORD";
const PREFIX: &str = "MESSAGE ";

/// A child prints its messages for its parent.
pub fn print(messages: &[impl Debug]) {
    if env::var_os(DIRECTORY).is_some() {
        println!();
        messages.iter().for_each(|message| println!("{PREFIX}{message:?}"));
    }
}

/// Moves the messages from a child's output to a file that is named after the child's input. Returns the rest.
pub fn save(test: &str, variables: &[(&str, String)], output: String) -> String {
    let Some(directory) = env::var_os(DIRECTORY) else { return output };
    let (messages, rest): (Vec<&str>, Vec<&str>) = output.lines().partition(|line| line.starts_with(PREFIX));
    let input = format!("{variables:?}");
    let name = format!("{}-{:016x}", test.replace("::", "-"), xxh64(input.as_bytes(), 0));
    fs::create_dir_all(&directory).expect("a directory for the record");
    fs::write(Path::new(&directory).join(name), format!("{input}\n{}\n", messages.join("\n"))).expect("a record");
    rest.join("\n")
}
