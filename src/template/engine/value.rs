//! The Go values that templates can create or access, with their types.

use std::{collections::BTreeMap, sync::Arc};

use super::limits;
use crate::{
    alert::Labels,
    template::{
        data::{AlertData, Data},
        gotime::{Moment, Zone},
    },
};

#[derive(Clone, Debug)]
pub enum Value {
    /// No value at all. It is the `.` of a template that is called without an argument, and what a nil interface
    /// becomes in a pipeline.
    Nil,
    /// A Go `interface{}` that holds nil, such as the value of a key that a `dict` lacks.
    NilAny,
    Bool(bool),
    Int(i64, IntType),
    Float(f64),
    Complex(f64, f64),
    Text(Arc<str>),
    /// Text that is marked as safe HTML or as a safe URL. An HTML template does not escape it where that kind of
    /// content is expected.
    Marked(Mark, Arc<str>),
    List(Arc<List>),
    Map(Arc<Map>),
    Kv(Labels),
    Pair(Arc<str>, Arc<str>),
    Data(Arc<Data>),
    Alert(Arc<AlertData>),
    Time(Moment),
    Zone(Zone),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IntType {
    Int,
    Int64,
    Uint8,
    /// A `time.Duration` in nanoseconds.
    Duration,
    /// A `time.Month`, where January is 1.
    Month,
    /// A `time.Weekday`, where Sunday is 0.
    Weekday,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    Html,
    Url,
}

#[derive(Debug)]
pub struct List {
    pub kind: ListKind,
    pub items: Vec<Value>,
    depth: u16,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListKind {
    /// `[]interface {}`, made by `list` and `append`.
    Any,
    /// `[]string`, made by `stringSlice`.
    Strings,
    /// A list of strings that has the method `Join`. The methods `Names` and `Values` of a label set return it.
    JoinableStrings,
    Alerts,
    /// `[]template.Alert`, the result of `.Firing`, `.Resolved` and `.New`. Unlike `Alerts`, it has no methods.
    SomeAlerts,
    Pairs,
}

#[derive(Debug)]
pub struct Map {
    pub entries: BTreeMap<Arc<str>, Value>,
    depth: u16,
}

impl List {
    pub fn new(kind: ListKind, items: Vec<Value>) -> Result<Self, String> {
        let depth = depth_over(items.iter())?;
        Ok(List { kind, items, depth })
    }
}

impl Map {
    pub fn new(entries: BTreeMap<Arc<str>, Value>) -> Result<Self, String> {
        let depth = depth_over(entries.values())?;
        Ok(Map { entries, depth })
    }
}

/// Returns the nesting depth of a list or map that holds `elements`. Fails above `VALUE_DEPTH_MAX`, because dropping
/// and printing a deeper value could overflow the stack.
fn depth_over<'a>(elements: impl Iterator<Item = &'a Value>) -> Result<u16, String> {
    let inner = elements.map(Value::depth).max().unwrap_or(0);
    if inner >= limits::VALUE_DEPTH_MAX {
        return Err(format!("lists and maps nested deeper than {} levels", limits::VALUE_DEPTH_MAX));
    }
    Ok(inner + 1)
}

/// The category of a value for comparison functions such as `eq` and `lt`, which treat the Go types of one category
/// alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Basic {
    Bool,
    Int,
    Uint,
    Float,
    Complex,
    Text,
    Other,
}

impl Value {
    pub fn text(text: impl AsRef<str>) -> Self {
        Value::Text(Arc::from(text.as_ref()))
    }

    pub fn int(value: usize) -> Self {
        Value::Int(i64::try_from(value).unwrap_or(i64::MAX), IntType::Int)
    }

    /// Returns a list of `items` without checking its depth. The items must not be lists or maps.
    pub fn flat_list(kind: ListKind, items: Vec<Value>) -> Self {
        Value::List(Arc::new(List { kind, items, depth: 1 }))
    }

    pub fn strings<'a>(kind: ListKind, texts: impl Iterator<Item = &'a str>) -> Self {
        Value::flat_list(kind, texts.map(Value::text).collect())
    }

    fn depth(&self) -> u16 {
        match self {
            Value::List(list) => list.depth,
            Value::Map(map) => map.depth,
            _ => 0,
        }
    }

    /// Returns the name of this value's Go type, as error messages show it.
    pub fn type_name(&self) -> &'static str {
        match self {
            Value::Nil | Value::NilAny => "interface {}",
            Value::Bool(_) => "bool",
            Value::Int(_, kind) => kind.name(),
            Value::Float(_) => "float64",
            Value::Complex(..) => "complex128",
            Value::Text(_) => "string",
            Value::Marked(Mark::Html, _) => "template.HTML",
            Value::Marked(Mark::Url, _) => "template.URL",
            Value::List(list) => list.kind.name(),
            Value::Map(_) => "map[string]interface {}",
            Value::Kv(_) => "template.KV",
            Value::Pair(..) => "template.Pair",
            Value::Data(_) => "template.Data",
            Value::Alert(_) => "template.Alert",
            Value::Time(_) => "time.Time",
            Value::Zone(_) => "*time.Location",
        }
    }

    pub fn basic(&self) -> Basic {
        match self {
            Value::Bool(_) => Basic::Bool,
            Value::Int(_, IntType::Uint8) => Basic::Uint,
            Value::Int(..) => Basic::Int,
            Value::Float(_) => Basic::Float,
            Value::Complex(..) => Basic::Complex,
            Value::Text(_) | Value::Marked(..) => Basic::Text,
            _ => Basic::Other,
        }
    }

    pub fn is_nil(&self) -> bool {
        matches!(self, Value::Nil | Value::NilAny)
    }

    /// The truth value for `if`, `with`, `and`, `or` and `not`. Structs are always true.
    pub fn truth(&self) -> bool {
        match self {
            Value::Nil | Value::NilAny => false,
            Value::Bool(value) => *value,
            Value::Int(value, _) => *value != 0,
            Value::Float(value) => *value != 0.0,
            Value::Complex(real, imaginary) => *real != 0.0 || *imaginary != 0.0,
            Value::Text(text) | Value::Marked(_, text) => !text.is_empty(),
            Value::List(list) => !list.items.is_empty(),
            Value::Map(map) => !map.entries.is_empty(),
            Value::Kv(labels) => !labels.is_empty(),
            Value::Pair(..) | Value::Data(_) | Value::Alert(_) | Value::Time(_) | Value::Zone(_) => true,
        }
    }

    /// Returns the text if the value is a string, including one that is marked as safe HTML or as a safe URL.
    pub fn as_text(&self) -> Option<&Arc<str>> {
        match self {
            Value::Text(text) | Value::Marked(_, text) => Some(text),
            _ => None,
        }
    }
}

impl IntType {
    pub fn name(self) -> &'static str {
        match self {
            IntType::Int => "int",
            IntType::Int64 => "int64",
            IntType::Uint8 => "uint8",
            IntType::Duration => "time.Duration",
            IntType::Month => "time.Month",
            IntType::Weekday => "time.Weekday",
        }
    }
}

impl ListKind {
    pub fn name(self) -> &'static str {
        match self {
            ListKind::Any => "[]interface {}",
            ListKind::Strings => "[]string",
            ListKind::JoinableStrings => "template.Strings",
            ListKind::Alerts => "template.Alerts",
            ListKind::SomeAlerts => "[]template.Alert",
            ListKind::Pairs => "template.Pairs",
        }
    }
}

/// Labels in display order: `alertname` first, the rest by name.
pub fn sorted_pairs(labels: &Labels) -> impl Iterator<Item = (&str, &str)> {
    let name = labels.get("alertname").map(|value| ("alertname", value));
    name.into_iter().chain(labels.iter().filter(|(name, _)| *name != "alertname"))
}

/// Formats `pairs` as `a=1, b=2`, which is how label sets and lists of pairs print.
pub fn pairs_text<'a>(pairs: impl Iterator<Item = (&'a str, &'a str)>) -> String {
    let mut out = String::new();
    for (i, (name, value)) in pairs.enumerate() {
        if i > 0 {
            out.push_str(", ");
        }
        out.push_str(name);
        out.push('=');
        out.push_str(value);
    }
    out
}

/// Returns the result of the Go method `String` for `value`, or `None` if its type has no such method.
pub fn stringer_text(value: &Value) -> Option<String> {
    match value {
        Value::Kv(labels) => Some(pairs_text(sorted_pairs(labels))),
        Value::List(list) if list.kind == ListKind::Pairs => {
            Some(pairs_text(list.items.iter().filter_map(|item| match item {
                Value::Pair(name, value) => Some((&**name, &**value)),
                _ => None,
            })))
        }
        Value::Time(moment) => Some(moment.to_string()),
        Value::Zone(zone) => Some(zone.name()),
        Value::Int(nanos, IntType::Duration) => Some(crate::template::gotime::duration_text(*nanos)),
        Value::Int(month, IntType::Month) => Some(crate::template::layout::month_name(*month)),
        Value::Int(day, IntType::Weekday) => Some(crate::template::layout::weekday_name(*day)),
        _ => None,
    }
}
