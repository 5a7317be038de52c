//! Silences in Alertmanager's protobuf (tests/alertmanager/cluster.md): the same bytes are in the store, in the
//! snapshot file and between nodes.
//!
//! Alertmanager before 0.32 has one list of matchers (field 2), and later releases have sets of matchers (field 11).
//! Both are written, and either is read.

use std::collections::BTreeMap;

use prost::Message;
use prost_types::Timestamp;

use super::model::{Act, MatcherText, PreservedFields, Silence, SilenceId, Update};
use crate::{
    alert::matcher::{MatchOp, Matcher, MatcherError},
    base::storage::{
        snapshot::SnapshotError,
        timestamp::{from_time, to_time},
    },
};

#[derive(Clone, PartialEq, prost::Message)]
pub struct MeshSilence {
    #[prost(message, optional, tag = "1")]
    silence: Option<SilenceMessage>,
    #[prost(message, optional, tag = "2")]
    expires_at: Option<Timestamp>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SilenceMessage {
    #[prost(string, tag = "1")]
    id: String,
    #[prost(message, repeated, tag = "2")]
    matchers: Vec<MatcherMessage>,
    #[prost(message, optional, tag = "3")]
    starts_at: Option<Timestamp>,
    #[prost(message, optional, tag = "4")]
    ends_at: Option<Timestamp>,
    #[prost(message, optional, tag = "5")]
    updated_at: Option<Timestamp>,
    #[prost(message, repeated, tag = "7")]
    comments: Vec<CommentMessage>,
    #[prost(string, tag = "8")]
    created_by: String,
    #[prost(string, tag = "9")]
    comment: String,
    #[prost(btree_map = "string, string", tag = "10")]
    annotations: BTreeMap<String, String>,
    #[prost(message, repeated, tag = "11")]
    matcher_sets: Vec<SetMessage>,
    #[prost(message, repeated, tag = "12")]
    receiver_matcher_sets: Vec<SetMessage>,
    /// Who made the last change. Only Carillon has this field. Its number is high, because Alertmanager still adds
    /// fields.
    #[prost(message, optional, tag = "1001")]
    update: Option<UpdateMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct UpdateMessage {
    #[prost(string, tag = "1")]
    by: String,
    #[prost(message, optional, tag = "2")]
    at: Option<Timestamp>,
    #[prost(string, tag = "3")]
    act: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct MatcherMessage {
    #[prost(enumeration = "Type", tag = "1")]
    op: i32,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(string, tag = "3")]
    pattern: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, prost::Enumeration)]
#[repr(i32)]
enum Type {
    Equal = 0,
    Regexp = 1,
    NotEqual = 2,
    NotRegexp = 3,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SetMessage {
    #[prost(message, repeated, tag = "1")]
    matchers: Vec<MatcherMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct CommentMessage {
    #[prost(string, tag = "1")]
    author: String,
    #[prost(string, tag = "2")]
    comment: String,
    #[prost(message, optional, tag = "3")]
    timestamp: Option<Timestamp>,
}

/// Encodes `silence` as protobuf.
#[must_use]
pub fn encode(silence: &Silence) -> Vec<u8> {
    message(silence).encode_to_vec()
}

/// Returns the size of `silence` in bytes, as Alertmanager measures it for `--silences.max-silence-size-bytes`. That is
/// the encoded size without the second copy of the matchers, which is written for older Alertmanagers.
#[must_use]
pub fn size(silence: &Silence) -> usize {
    let mut message = message(silence);
    if let Some(silence) = &mut message.silence {
        silence.matchers.clear();
    }
    message.encoded_len()
}

/// Converts `silence` to its protobuf message.
#[must_use]
pub fn message(silence: &Silence) -> MeshSilence {
    let preserved = silence.preserved.as_deref();
    let matcher_sets = match preserved.and_then(|preserved| preserved.broken.as_ref()) {
        Some(broken) => broken.iter().map(|set| set_of_texts(set)).collect(),
        None => silence.matcher_sets.iter().map(|set| set_of_matchers(set)).collect::<Vec<_>>(),
    };

    MeshSilence {
        silence: Some(SilenceMessage {
            id: silence.id.as_str().to_owned(),
            matchers: matcher_sets.first().map_or_else(Vec::new, |set: &SetMessage| set.matchers.clone()),
            starts_at: Some(from_time(silence.starts_at)),
            ends_at: Some(from_time(silence.ends_at)),
            updated_at: Some(from_time(silence.updated_at)),
            comments: Vec::new(),
            created_by: silence.created_by.as_ref().to_owned(),
            comment: silence.comment.as_ref().to_owned(),
            annotations: silence.annotations.clone(),
            matcher_sets,
            receiver_matcher_sets: preserved.map_or_else(Vec::new, |preserved| {
                preserved.receiver_sets.iter().map(|set| set_of_texts(set)).collect()
            }),
            update: silence.update.as_deref().map(|update| UpdateMessage {
                by: update.by.to_string(),
                at: Some(from_time(update.at)),
                act: update.act.as_str().to_owned(),
            }),
        }),
        expires_at: Some(from_time(silence.expires_at)),
    }
}

/// Decodes a silence from protobuf.
///
/// # Errors
/// `bytes` is not a valid silence.
pub fn decode(bytes: &[u8]) -> Result<Silence, SnapshotError> {
    read(MeshSilence::decode(bytes).map_err(|error| SnapshotError::Decode(error.to_string()))?)
}

/// Converts a protobuf message to a silence. Matchers that do not compile are no error here: see
/// [`Silence::is_usable`].
///
/// # Errors
/// The message has no silence.
pub fn read(message: MeshSilence) -> Result<Silence, SnapshotError> {
    let silence = message.silence.ok_or(SnapshotError::InvalidState)?;
    let mut sets = silence.matcher_sets;
    if sets.is_empty() && !silence.matchers.is_empty() {
        sets.push(SetMessage { matchers: silence.matchers });
    }

    let compiled: Result<Vec<Box<[Matcher]>>, MatcherError> =
        sets.iter().map(|set| set.matchers.iter().map(compile).collect()).collect();
    let (matcher_sets, broken) = match compiled {
        Ok(matcher_sets) => (matcher_sets, None),
        Err(_) => (Vec::new(), Some(sets.into_iter().map(texts_of_set).collect())),
    };

    let receiver_sets: Vec<_> = silence.receiver_matcher_sets.into_iter().map(texts_of_set).collect();
    let has_preserved = broken.is_some() || !receiver_sets.is_empty();
    let preserved = has_preserved.then(|| Box::new(PreservedFields { broken, receiver_sets }));

    let (created_by, comment) = match silence.comments.into_iter().next() {
        Some(first) => (first.author, first.comment),
        None => (silence.created_by, silence.comment),
    };

    Ok(Silence {
        id: SilenceId::from(silence.id),
        matcher_sets: matcher_sets.into(),
        starts_at: to_time(silence.starts_at.as_ref()),
        ends_at: to_time(silence.ends_at.as_ref()),
        updated_at: to_time(silence.updated_at.as_ref()),
        expires_at: to_time(message.expires_at.as_ref()),
        created_by: created_by.into(),
        comment: comment.into(),
        annotations: silence.annotations,
        update: silence.update.map(|update| {
            let act = Act::ALL.into_iter().find(|act| act.as_str() == update.act).unwrap_or(Act::Edited);
            Box::new(Update { by: update.by.into(), act, at: to_time(update.at.as_ref()) })
        }),
        preserved,
        may_acknowledge: true,
    })
}

fn type_of(op: MatchOp) -> Type {
    match op {
        MatchOp::Equal => Type::Equal,
        MatchOp::Regex => Type::Regexp,
        MatchOp::NotEqual => Type::NotEqual,
        MatchOp::NotRegex => Type::NotRegexp,
    }
}

fn op_of(message: &MatcherMessage) -> MatchOp {
    // An unknown number is read as `Equal`, the first variant, as protobuf's own getters do.
    match message.op() {
        Type::Equal => MatchOp::Equal,
        Type::Regexp => MatchOp::Regex,
        Type::NotEqual => MatchOp::NotEqual,
        Type::NotRegexp => MatchOp::NotRegex,
    }
}

fn compile(message: &MatcherMessage) -> Result<Matcher, MatcherError> {
    Matcher::new(op_of(message), message.name.as_str(), message.pattern.as_str())
}

fn set_of_matchers(set: &[Matcher]) -> SetMessage {
    let matcher = |matcher: &Matcher| MatcherMessage {
        op: type_of(matcher.op()) as i32,
        name: matcher.name().to_owned(),
        pattern: matcher.value().to_owned(),
    };
    SetMessage { matchers: set.iter().map(matcher).collect() }
}

fn set_of_texts(set: &[MatcherText]) -> SetMessage {
    let matcher = |text: &MatcherText| MatcherMessage {
        op: type_of(text.op) as i32,
        name: text.name.clone(),
        pattern: text.value.clone(),
    };
    SetMessage { matchers: set.iter().map(matcher).collect() }
}

fn texts_of_set(set: SetMessage) -> Vec<MatcherText> {
    let text =
        |message: MatcherMessage| MatcherText { op: op_of(&message), name: message.name, value: message.pattern };
    set.matchers.into_iter().map(text).collect()
}
