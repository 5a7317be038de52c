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
    if env::var_os(DIRECTORY).is_none() {
        return output;
    }

    let (messages, rest): (Vec<&str>, Vec<&str>) = output.lines().partition(|line| line.starts_with(PREFIX));
    let input = format!("{variables:?}");
    let name = format!("{}-{:016x}", test.replace("::", "-"), xxh64(input.as_bytes(), 0));
    write_text(&name, &format!("{input}\n{}\n", messages.join("\n")));
    rest.join("\n")
}

/// Records the messages of a run that has no child.
pub fn write(name: &str, messages: &[impl Debug]) {
    if env::var_os(DIRECTORY).is_some() {
        write_text(name, &format!("{messages:#?}\n"));
    }
}

fn write_text(name: &str, text: &str) {
    let Some(directory) = env::var_os(DIRECTORY) else { return };
    fs::create_dir_all(&directory).expect("a directory for the record");
    fs::write(Path::new(&directory).join(name), text).expect("a record");
}
