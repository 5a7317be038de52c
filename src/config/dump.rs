//! Writes the effective configuration as text, without secrets and without the values of environment variables.
//! That text can be loaded, and then means the same: `carillonctl` learns from it what a server runs.

use super::{environment::Expansion, schema::top::File};
use crate::go::yaml::{
    decode::Dump as _,
    emit::{self, Doc},
};

/// Returns `file` as YAML, with secrets and the values of environment variables masked. Receivers are written one at a
/// time, because as one document they would take several times the memory of their text.
pub fn masked_text(mut file: File, expansion: &Expansion) -> String {
    for receiver in &mut file.receivers {
        receiver.integrations.remove_derived();
    }

    // The first receiver stays in the file, so that the key `receivers` is written in its usual position.
    let mut further = file.receivers.split_off(file.receivers.len().min(1)).into_iter();
    let mut dump = file.dump();
    expansion.hide_in_file(&mut dump);

    let mut text = String::new();
    for (key, value) in dump.into_entries() {
        let is_receivers = key == Doc::from("receivers");
        text += &emit::to_text(&Doc::Map(vec![(key, value)]));

        if is_receivers {
            for receiver in &mut further {
                let mut dump = receiver.dump();
                expansion.hide_in_receiver(&mut dump);
                text += &emit::to_text(&Doc::List(vec![dump]));
            }
        }
    }
    text
}
