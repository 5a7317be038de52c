//! Describes the parameters of template functions and methods, so that a call's arguments can be checked as in Go.

use super::value::{IntType, ListKind, Value};

/// The Go type that a template function or method expects for one parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Param {
    Any,
    Text,
    /// Go's `[]string`.
    Strings,
    /// Go's `[]interface {}`.
    AnyList,
    Time,
    Duration,
    Int,
    Float,
    Zone,
}

/// The parameter types of a template function: the fixed parameters, and the type of any further arguments if it is
/// variadic.
#[derive(Clone, Copy, Debug)]
pub struct Signature {
    pub fixed: &'static [Param],
    pub variadic: Option<Param>,
}

impl Signature {
    /// The type of the argument at `index`.
    pub fn param(&self, index: usize) -> Param {
        self.fixed.get(index).copied().or(self.variadic).unwrap_or(Param::Any)
    }

    /// Checks that the function `name` accepts `given` arguments. The error is Go's message.
    pub fn check_count(&self, name: &str, given: usize) -> Result<(), String> {
        let wanted = self.fixed.len();
        match self.variadic {
            Some(_) if given < wanted => {
                Err(format!("wrong number of args for {name}: want at least {wanted} got {given}"))
            }
            None if given != wanted => Err(format!("wrong number of args for {name}: want {wanted} got {given}")),
            _ => Ok(()),
        }
    }
}

impl Param {
    pub fn type_name(self) -> &'static str {
        match self {
            Param::Any => "interface {}",
            Param::Text => "string",
            Param::Strings => "[]string",
            Param::AnyList => "[]interface {}",
            Param::Time => "time.Time",
            Param::Duration => "time.Duration",
            Param::Int => "int",
            Param::Float => "float64",
            Param::Zone => "*time.Location",
        }
    }

    /// Whether a parameter of this type accepts `nil`.
    pub fn takes_nil(self) -> bool {
        matches!(self, Param::Any | Param::Strings | Param::AnyList | Param::Zone)
    }

    /// Whether `value` is assignable to a parameter of this type.
    pub fn takes(self, value: &Value) -> bool {
        match (self, value) {
            (Param::Any, _)
            | (Param::Text, Value::Text(_))
            | (Param::Float, Value::Float(_))
            | (Param::Time, Value::Time(_))
            | (Param::Zone, Value::Zone(_))
            | (Param::Duration, Value::Int(_, IntType::Duration))
            | (Param::Int, Value::Int(_, IntType::Int)) => true,
            (Param::Strings, Value::List(list)) => matches!(list.kind, ListKind::Strings | ListKind::JoinableStrings),
            (Param::AnyList, Value::List(list)) => list.kind == ListKind::Any,
            _ => false,
        }
    }
}
