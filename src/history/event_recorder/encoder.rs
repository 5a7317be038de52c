//! The two encodings of protobuf messages: binary and JSON. Both leave out fields that have their default value.

use std::{fmt, io::Write as _, time::Duration};

use prost::encoding::{WireType, encode_key, encode_varint};

use crate::{
    base::clock::Time,
    go::json::{Buffer, push_array, push_key, push_object, push_pairs},
};

/// A protobuf field's number, and its name in JSON.
pub type Field = (u32, &'static str);

/// Writes the fields of a message, in the order of the calls.
pub trait Encoder: Sized {
    /// Returns the encoding of one message, whose fields the closure `fields` writes.
    fn encode(fields: impl FnOnce(&mut Self)) -> Vec<u8>;
    fn message(&mut self, field: Field, fields: impl FnOnce(&mut Self));
    fn messages<T>(&mut self, field: Field, items: impl IntoIterator<Item = T>, fields: impl Fn(&mut Self, T));
    fn map<'a>(&mut self, field: Field, entries: impl Iterator<Item = (&'a str, &'a str)>);
    fn string(&mut self, field: Field, value: &str);
    fn strings(&mut self, field: Field, values: &[&str]);
    fn bool(&mut self, field: Field, value: bool);
    fn uint32(&mut self, field: Field, value: u32);
    fn uint64(&mut self, field: Field, value: u64);
    fn uint64s(&mut self, field: Field, values: &[u64]);
    /// Writes an enum field. `value` is the number and the name of the variant.
    fn variant(&mut self, field: Field, value: (u32, &str));
    fn time(&mut self, field: Field, value: Time);
    fn duration(&mut self, field: Field, value: Duration);
}

/// An encoder for protobuf's JSON mapping. It writes a message on one line.
pub struct Json(Vec<u8>);

impl Buffer for Json {
    fn put(&mut self, text: &str) {
        self.0.put(text);
    }

    fn written(&self) -> &[u8] {
        &self.0
    }
}

impl Json {
    fn key(&mut self, name: &str) -> &mut Self {
        push_key(self, name, Json::quoted);
        self
    }

    /// Writes a string. Unlike Go's `encoding/json`, protobuf's mapping escapes only what JSON requires.
    fn quoted(&mut self, text: &str) {
        // Writing to a Vec cannot fail.
        let _ = serde_json::to_writer(&mut self.0, text);
    }

    fn raw(&mut self, text: fmt::Arguments<'_>) {
        // Writing to a Vec cannot fail.
        let _ = self.0.write_fmt(text);
    }

    fn array<T>(&mut self, name: &str, items: impl IntoIterator<Item = T>, write: impl Fn(&mut Self, T)) {
        let mut items = items.into_iter().peekable();
        if items.peek().is_some() {
            push_array(self.key(name), items, write);
        }
    }
}

impl Encoder for Json {
    fn encode(fields: impl FnOnce(&mut Self)) -> Vec<u8> {
        let mut json = Json(Vec::with_capacity(512));
        push_object(&mut json, fields);
        json.0
    }

    fn message(&mut self, (_, name): Field, fields: impl FnOnce(&mut Self)) {
        push_object(self.key(name), fields);
    }

    fn messages<T>(&mut self, (_, name): Field, items: impl IntoIterator<Item = T>, fields: impl Fn(&mut Self, T)) {
        self.array(name, items, |out, item| push_object(out, |out| fields(out, item)));
    }

    fn map<'a>(&mut self, (_, name): Field, entries: impl Iterator<Item = (&'a str, &'a str)>) {
        let mut entries = entries.peekable();
        if entries.peek().is_some() {
            push_pairs(self.key(name), entries, Json::quoted);
        }
    }

    fn string(&mut self, (_, name): Field, value: &str) {
        if !value.is_empty() {
            self.key(name).quoted(value);
        }
    }

    fn strings(&mut self, (_, name): Field, values: &[&str]) {
        self.array(name, values, |out, value| out.quoted(value));
    }

    fn bool(&mut self, (_, name): Field, value: bool) {
        if value {
            self.key(name).raw(format_args!("true"));
        }
    }

    fn uint32(&mut self, (_, name): Field, value: u32) {
        if value != 0 {
            self.key(name).raw(format_args!("{value}"));
        }
    }

    fn uint64(&mut self, (_, name): Field, value: u64) {
        if value != 0 {
            self.key(name).raw(format_args!("\"{value}\""));
        }
    }

    fn uint64s(&mut self, (_, name): Field, values: &[u64]) {
        self.array(name, values, |out, value| out.raw(format_args!("\"{value}\"")));
    }

    fn variant(&mut self, field: Field, (number, name): (u32, &str)) {
        if number != 0 {
            self.string(field, name);
        }
    }

    fn time(&mut self, (_, name): Field, value: Time) {
        self.key(name).raw(format_args!("\"{}{}Z\"", value.format("%Y-%m-%dT%H:%M:%S"), Fraction(nanos(value))));
    }

    fn duration(&mut self, (_, name): Field, value: Duration) {
        self.key(name).raw(format_args!("\"{}{}s\"", value.as_secs(), Fraction(value.subsec_nanos())));
    }
}

/// Displays nanoseconds as a decimal fraction of zero, three, six or nine digits.
struct Fraction(u32);

impl fmt::Display for Fraction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => Ok(()),
            nanos if nanos % 1_000_000 == 0 => write!(f, ".{:03}", nanos / 1_000_000),
            nanos if nanos % 1_000 == 0 => write!(f, ".{:06}", nanos / 1_000),
            nanos => write!(f, ".{nanos:09}"),
        }
    }
}

/// Returns the nanoseconds of `time`, capped below one second. During a leap second, chrono returns a larger value,
/// which protobuf does not allow.
fn nanos(time: Time) -> u32 {
    time.timestamp_subsec_nanos().min(999_999_999)
}

/// An encoder for protobuf's binary format.
pub struct Binary(Vec<u8>);

impl Binary {
    fn bytes(&mut self, number: u32, bytes: &[u8]) {
        encode_key(number, WireType::LengthDelimited, &mut self.0);
        encode_varint(bytes.len() as u64, &mut self.0);
        self.0.extend_from_slice(bytes);
    }

    fn seconds(&mut self, field: Field, seconds: u64, nanos: u32) {
        self.message(field, |out| {
            out.uint64((1, "seconds"), seconds);
            out.uint32((2, "nanos"), nanos);
        });
    }
}

impl Encoder for Binary {
    fn encode(fields: impl FnOnce(&mut Self)) -> Vec<u8> {
        let mut binary = Binary(Vec::new());
        fields(&mut binary);
        binary.0
    }

    fn message(&mut self, (number, _): Field, fields: impl FnOnce(&mut Self)) {
        self.bytes(number, &Self::encode(fields));
    }

    fn messages<T>(&mut self, field: Field, items: impl IntoIterator<Item = T>, fields: impl Fn(&mut Self, T)) {
        for item in items {
            self.message(field, |out| fields(out, item));
        }
    }

    fn map<'a>(&mut self, field: Field, entries: impl Iterator<Item = (&'a str, &'a str)>) {
        self.messages(field, entries, |out, (key, value)| {
            out.bytes(1, key.as_bytes());
            out.bytes(2, value.as_bytes());
        });
    }

    fn string(&mut self, (number, _): Field, value: &str) {
        if !value.is_empty() {
            self.bytes(number, value.as_bytes());
        }
    }

    fn strings(&mut self, (number, _): Field, values: &[&str]) {
        for value in values {
            self.bytes(number, value.as_bytes());
        }
    }

    fn bool(&mut self, field: Field, value: bool) {
        self.uint64(field, value.into());
    }

    fn uint32(&mut self, field: Field, value: u32) {
        self.uint64(field, value.into());
    }

    fn uint64(&mut self, (number, _): Field, value: u64) {
        if value != 0 {
            prost::encoding::uint64::encode(number, &value, &mut self.0);
        }
    }

    fn uint64s(&mut self, (number, _): Field, values: &[u64]) {
        prost::encoding::uint64::encode_packed(number, values, &mut self.0);
    }

    fn variant(&mut self, field: Field, (number, _): (u32, &str)) {
        self.uint32(field, number);
    }

    fn time(&mut self, field: Field, value: Time) {
        self.seconds(field, value.timestamp().cast_unsigned(), nanos(value));
    }

    fn duration(&mut self, field: Field, value: Duration) {
        self.seconds(field, value.as_secs(), value.subsec_nanos());
    }
}
