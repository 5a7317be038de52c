//! The text of a row: its summary, or its description where rows have the same summary and differ in that.

use std::collections::{HashMap, HashSet};

use xxhash_rust::xxh64::xxh64;

use super::grouping::Member;
use crate::{
    alert::Labels,
    web::ui::{
        html::{Html, Prose, cut},
        shared::annotation_text::{SUMMARY_MAX, split_annotations, summary},
    },
};

#[derive(Clone, Default)]
pub struct RowTexts {
    /// Hashes of the summaries that do not tell their rows apart.
    generic: HashSet<u64>,
}

impl RowTexts {
    pub fn among<'s>(rows: impl Iterator<Item = Member<'s>>) -> Self {
        let mut first_descriptions = HashMap::new();
        let mut generic = HashSet::new();
        for member in rows {
            let alert = member.alert.entry.lock();
            let Some(summary) = alert.annotations.get("summary").map(hash) else { continue };

            let own = description(&alert.annotations).map(hash);
            if *first_descriptions.entry(summary).or_insert(own) != own {
                generic.insert(summary);
            }
        }
        RowTexts { generic }
    }

    pub fn line(&self, annotations: &Labels) -> Html {
        let text = self.replacement(annotations).map_or_else(|| summary(annotations), str::to_owned);
        Html::of(Prose(&cut(&text, SUMMARY_MAX)))
    }

    /// For the opened row: the annotations that become buttons, and those that its line does not show.
    pub fn body(&self, annotations: &Labels) -> (Vec<(&'static str, String)>, Labels) {
        let (links, others) = split_annotations(annotations);
        let Some(line) = self.replacement(annotations) else { return (links, others) };

        let is_whole = line.len() <= SUMMARY_MAX && !line.contains("://") && !line.contains('\n');
        let is_repeated = |value: &str| is_whole && value.trim() == line;
        let is_kept = |name: &str| name == "summary" || others.get(name).is_some_and(|value| !is_repeated(value));
        (links, annotations.restricted(is_kept))
    }

    fn replacement<'a>(&self, annotations: &'a Labels) -> Option<&'a str> {
        let is_generic = self.generic.contains(&hash(annotations.get("summary")?));
        if is_generic { description(annotations) } else { None }
    }
}

fn description(annotations: &Labels) -> Option<&str> {
    let texts = ["description", "message"].into_iter().filter_map(|name| annotations.get(name));
    texts.map(str::trim).find(|text| !text.is_empty())
}

fn hash(text: &str) -> u64 {
    xxh64(text.as_bytes(), 0)
}
