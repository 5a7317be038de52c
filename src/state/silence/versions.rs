//! The versions of a silence as the history keeps them: what changed, how a version is stored, and which silences
//! matched past alerts. Pure.

use std::{collections::BTreeMap, sync::Arc};

use prost::Message as _;

use super::{
    index::Index,
    label_names::{limits_label_names, no_further_labels},
    model::{Act, RENEWALS_SPAN, Silence, Update},
    wire::{self, MeshSilence},
};
use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, Matcher},
    },
    base::text::cut_bytes,
};

/// The maximum lengths in bytes of the parts of a stored version, so that large silences cannot fill the decision log.
const MATCHERS_BYTES_MAX: usize = 512;
const COMMENT_BYTES_MAX: usize = 256;
const NAME_BYTES_MAX: usize = 128;
/// The maximum number of silences whose regular expressions [`candidates`] keeps compiled at once.
const COMPILED_MAX: usize = 100;

/// A change of this node's silences, made here or received from a peer. Automatic renewals are left out.
pub enum Revision<'a> {
    /// `before` is `None` if this node did not have the silence.
    Changed { act: Act, before: Option<&'a Silence>, after: &'a Silence },
    /// The silence's retention is over.
    Removed(&'a Silence),
}

/// A callback for each [`Revision`]. It runs while the silences are locked.
pub type Recorder = Box<dyn Fn(Revision<'_>) + Send + Sync>;

/// One version of a silence.
#[derive(Clone, Debug)]
pub struct Version {
    pub silence: Arc<Silence>,
    /// The change that made this version, or `None` if only the version itself is known.
    pub act: Option<Act>,
    /// The beginning of matchers that were too long to store. `silence` then has none, and matches nothing.
    cut_matchers: Option<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct VersionMessage {
    #[prost(message, optional, tag = "1")]
    silence: Option<MeshSilence>,
    #[prost(string, tag = "2")]
    act: String,
    #[prost(string, optional, tag = "3")]
    cut_matchers: Option<String>,
    #[prost(bool, tag = "4")]
    may_acknowledge: bool,
}

impl<'a> Revision<'a> {
    /// Compares two versions of a silence. Returns `None` if no person has changed anything that a version keeps, or if
    /// the kind of change is not known. It compares contents, because only changes by a login say what they were.
    pub(super) fn between(before: Option<&'a Silence>, after: &'a Silence) -> Option<Self> {
        let act = match before {
            _ if after.was_ended() => Act::Ended,
            Some(before) => edit(before, after)?,
            // A silence starts no earlier than it is created, so one that started before its last change was edited.
            None if after.updated_at - after.starts_at >= RENEWALS_SPAN => return None,
            None => Act::Created,
        };
        Some(Revision::Changed { act, before, after })
    }
}

fn edit(before: &Silence, after: &Silence) -> Option<Act> {
    let is_automatic = after.updated_at - before.updated_at < RENEWALS_SPAN;
    let has_recurred = is_automatic && before.schedule().is_some() && after.schedule().is_none();
    let only_end_differs = before.starts_at.timestamp() == after.starts_at.timestamp()
        && before.comment == after.comment
        && before.created_by == after.created_by;

    if has_recurred || (only_end_differs && after.ends_at == before.ends_at) {
        None
    } else if !only_end_differs || after.ends_at < before.ends_at {
        Some(Act::Edited)
    } else if is_automatic && before.acknowledgement().is_some() {
        None
    } else {
        Some(Act::Extended)
    }
}

impl Version {
    /// Returns the version that `silence` is, without knowledge of the change that made it.
    #[must_use]
    pub fn of(silence: Arc<Silence>) -> Self {
        Version { silence, act: None, cut_matchers: None }
    }

    /// Encodes `silence` without its annotations, and with long texts cut.
    #[must_use]
    pub fn encode(silence: &Silence, act: Option<Act>) -> Vec<u8> {
        let matchers = matchers_text(silence);
        let is_cut = matchers.len() > MATCHERS_BYTES_MAX;
        let update = |update: &Update| Box::new(Update { by: cut_bytes(&update.by, NAME_BYTES_MAX).into(), ..*update });

        let short = Silence {
            id: silence.id.clone(),
            matcher_sets: if is_cut { Arc::from([]) } else { Arc::clone(&silence.matcher_sets) },
            created_by: cut_bytes(&silence.created_by, NAME_BYTES_MAX).into(),
            comment: cut_bytes(&silence.comment, COMMENT_BYTES_MAX).into(),
            annotations: BTreeMap::new(),
            update: silence.last_update().map(update),
            preserved: None,
            ..*silence
        };
        let message = VersionMessage {
            silence: Some(wire::message(&short)),
            act: act.map_or("", Act::as_str).to_owned(),
            cut_matchers: is_cut.then_some(matchers),
            may_acknowledge: silence.may_acknowledge,
        };
        message.encode_to_vec()
    }

    /// Decodes what [`Version::encode`] wrote. Returns `None` if `bytes` is invalid.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let message = VersionMessage::decode(bytes).ok()?;
        let silence = Silence { may_acknowledge: message.may_acknowledge, ..wire::read(message.silence?).ok()? };
        silence.release();

        let act = Act::ALL.into_iter().find(|act| act.as_str() == message.act);
        Some(Version { silence: Arc::new(silence), act, cut_matchers: message.cut_matchers })
    }

    /// Returns the matchers as text. Like the next two texts, it is cut in the same way whether or not the version was
    /// stored.
    #[must_use]
    pub fn matchers(&self) -> String {
        self.cut_matchers.clone().unwrap_or_else(|| matchers_text(&self.silence))
    }

    /// Like [`Self::matchers`], with the words "no further labels" for the matcher that means them.
    #[must_use]
    pub fn matchers_in_words(&self) -> String {
        let word = |matcher: &Matcher, set: &[Matcher]| {
            if limits_label_names(matcher.name(), matcher.op(), matcher.value()) {
                no_further_labels(matcher.value(), set.iter().map(Matcher::name))
            } else {
                matcher.to_string()
            }
        };
        self.cut_matchers.clone().unwrap_or_else(|| sets_text(&self.silence, word))
    }

    #[must_use]
    pub fn author(&self) -> String {
        cut_bytes(&self.silence.created_by, NAME_BYTES_MAX)
    }

    #[must_use]
    pub fn comment(&self) -> String {
        cut_bytes(&self.silence.comment, COMMENT_BYTES_MAX)
    }

    /// Returns the login that made this version, if there was one.
    #[must_use]
    pub fn login(&self) -> Option<&str> {
        self.silence.last_update().map(|update| &*update.by)
    }
}

fn matchers_text(silence: &Silence) -> String {
    sets_text(silence, |matcher, _| matcher.to_string())
}

fn sets_text(silence: &Silence, word: impl Fn(&Matcher, &[Matcher]) -> String) -> String {
    let braced = |set: &[Matcher]| format!("{{{}}}", Vec::from_iter(set.iter().map(|it| word(it, set))).join(", "));
    cut_bytes(&Vec::from_iter(silence.matcher_sets.iter().map(|set| braced(set))).join(" or "), MATCHERS_BYTES_MAX)
}

/// Returns for each of `silences` whether it matches one of `alerts`. Each alert comes with a test of whether a silence
/// counts for it at all.
pub fn matching<'a, F: Fn(&Silence) -> bool>(
    silences: &[&Silence],
    alerts: &(impl Iterator<Item = (&'a Labels, F)> + Clone),
) -> Vec<bool> {
    let mut matched = vec![false; silences.len()];
    candidates(silences, alerts, |at, labels, counts| {
        matched[at] = matched[at] || (counts(silences[at]) && silences[at].matches(labels));
    });
    matched
}

/// Calls `each` for the pairs of one of `silences` and one of `alerts` that may match, perhaps more than once. It gets
/// the silence's position, and the alert's labels and value. Most other pairs cost nothing.
pub fn candidates<'a, A>(
    silences: &[&Silence],
    alerts: &(impl Iterator<Item = (&'a Labels, A)> + Clone),
    mut each: impl FnMut(usize, &Labels, &A),
) {
    let is_released = |matcher: &Matcher| matcher.op().is_regex() && !matcher.is_compiled();
    let (released, ready): (Vec<usize>, Vec<usize>) =
        (0..silences.len()).partition(|at| silences[*at].matcher_sets.iter().flatten().any(is_released));

    let mut try_out = |batch: &[usize]| {
        let mut index = Index::default();
        let mut unindexed: BTreeMap<&str, Vec<(usize, &Matcher)>> = BTreeMap::new();
        for (slot, &at) in (1..).zip(batch) {
            let keys = index.insert(slot, silences[at]);
            if let Some(expression) = required_expression(silences[at]).filter(|_| keys.is_empty()) {
                index.remove(slot, &keys);
                unindexed.entry(expression.name()).or_default().push((at, expression));
            }
        }
        let shared = unindexed.values().flat_map(|all| all.chunks(COMPILED_MAX));
        let shared = Vec::from_iter(shared.map(|some| (any_of(some), some)));

        for (labels, alert) in alerts.clone() {
            index.candidates(labels, 0, |slot, _| {
                if let Some(&at) = usize::try_from(slot - 1).ok().and_then(|slot| batch.get(slot)) {
                    each(at, labels, &alert);
                }
            });
            for (_, some) in shared.iter().filter(|(any, _)| any.as_ref().is_none_or(|any| any.matches(labels))) {
                some.iter().for_each(|(at, _)| each(*at, labels, &alert));
            }
        }
    };

    if !ready.is_empty() {
        try_out(&ready);
    }
    for batch in released.chunks(COMPILED_MAX) {
        try_out(batch);
        for at in batch {
            silences[*at].release();
        }
    }
}

/// Returns the longest regular expression that every alert of `silence` has to match.
fn required_expression(silence: &Silence) -> Option<&Matcher> {
    let [set] = &silence.matcher_sets[..] else { return None };
    // `\Q` without its end would quote the expressions that follow it in `any_of`.
    let is_plain = |it: &&Matcher| {
        it.op() == MatchOp::Regex && !limits_label_names(it.name(), it.op(), it.value()) && !it.value().contains(r"\Q")
    };
    set.iter().filter(is_plain).max_by_key(|it| it.value().len())
}

/// Joins `expressions` for one label, so that one pass over a value rules out all of them. Returns `None` if the result
/// is too large.
fn any_of(expressions: &[(usize, &Matcher)]) -> Option<Matcher> {
    let texts = Vec::from_iter(expressions.iter().map(|(_, it)| format!("(?:{})", it.value())));
    Matcher::new(MatchOp::Regex, expressions.first()?.1.name(), texts.join("|")).ok()
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;
    use crate::{alert::matcher::MatchOp, base::clock::Time};

    fn at(minute: i64) -> Time {
        Time::from_timestamp(1_800_000_000 + 60 * minute, 0).unwrap()
    }

    fn silence(pattern: &str) -> Silence {
        let matcher = Matcher::new(MatchOp::Regex, "host", pattern).unwrap();
        Silence::with_matchers("s", vec![matcher], at(0), at(60), at(0))
    }

    fn act(before: Option<&Silence>, after: &Silence) -> Option<Act> {
        match Revision::between(before, after)? {
            Revision::Changed { act, .. } => Some(act),
            Revision::Removed(_) => None,
        }
    }

    #[test]
    fn the_kind_of_a_change_follows_from_the_two_versions() {
        let first = silence("db");
        let later = |end, comment: &str| Silence {
            updated_at: at(5),
            ends_at: at(end),
            comment: comment.into(),
            ..first.clone()
        };

        assert_eq!(act(None, &first), Some(Act::Created));
        for (after, expected) in [
            (later(90, "c"), Some(Act::Extended)),
            (later(90, "other"), Some(Act::Edited)),
            (later(30, "c"), Some(Act::Edited)),
            (later(5, "c"), Some(Act::Ended)),
            (later(60, "c"), None),
        ] {
            assert_eq!(act(Some(&first), &after), expected, "{after:?}");
        }
        assert_eq!(act(None, &later(90, "c")), None, "a node that has missed the first version knows no change");
    }

    #[test]
    fn the_automatic_renewal_of_an_acknowledgement_is_no_change() {
        let first = Silence { comment: "ACK! mine".into(), ..silence("db") };
        let renewed = Silence { updated_at: at(0) + TimeDelta::nanoseconds(1), ends_at: at(65), ..first.clone() };

        assert_eq!(act(Some(&first), &renewed), None);
        assert_eq!(act(Some(&first), &Silence { updated_at: at(1), ..renewed }), Some(Act::Extended));
    }

    #[test]
    fn an_alert_is_not_tried_against_expressions_that_one_pass_rules_out() {
        let silences = Vec::from_iter((0..250).map(|n| silence(&format!("(?i).*db{n}x.*"))));
        let silences = Vec::from_iter(&silences);
        let alerts = ["web", "a-DB7X", "db249x"].map(|host| Labels::from_pairs([("host", host)]));

        let mut tried = [0; 3];
        candidates(&silences, &alerts.iter().zip(0..), |_, _, alert: &usize| tried[*alert] += 1);
        assert_eq!(tried, [0, 100, 50]);

        let matched = matching(&silences, &alerts.iter().map(|labels| (labels, |_: &Silence| true)));
        assert_eq!(Vec::from_iter((0..250).filter(|at| matched[*at])), [7, 249]);
    }

    #[test]
    fn a_large_silence_is_stored_cut_and_then_matches_nothing() {
        let large = Silence { comment: "€".repeat(50_000).into(), ..silence(&format!("{}db", "web|".repeat(2_000))) };
        let large = large.signed(Some("ana"), Act::Created);
        let bytes = Version::encode(&large, Some(Act::Created));
        assert!(bytes.len() < 1_000, "{}", bytes.len());

        let read = Version::decode(&bytes).unwrap();
        let whole = Version::of(Arc::new(large));
        assert_eq!((read.matchers(), read.comment()), (whole.matchers(), whole.comment()));
        assert_eq!((read.act, read.login()), (Some(Act::Created), Some("ana")));
        assert!(read.matchers().starts_with("{host=~\"web|") && read.matchers().ends_with('…'));

        let labels = Labels::from_pairs([("host", "db")]);
        let alerts = std::iter::once((&labels, |_: &Silence| true));
        assert_eq!(matching(&[&read.silence, &whole.silence, &silence("d.")], &alerts), [false, true, true]);
    }
}
