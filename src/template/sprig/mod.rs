//! Twenty template functions that Alertmanager lacks. Their names, arguments and results are those of the Sprig
//! library.

mod lists;
mod numbers;
#[cfg(test)]
mod tests;
mod texts;

use super::engine::{
    exec::Environment,
    params::{Param, Signature},
    value::{IntType, Value},
};

/// The number of bytes of string arguments that count as one step towards a rendering's limit on work. Searching a long
/// string takes time even if the result is small.
const BYTES_PER_STEP: usize = 64;

pub fn signature(name: &str) -> Option<Signature> {
    use Param::{Any, Float, Int, Text};

    let (fixed, variadic): (&'static [Param], _) = match name {
        "contains" | "hasPrefix" | "hasSuffix" | "trimPrefix" | "trimSuffix" | "splitList" => (&[Text, Text], None),
        "replace" => (&[Text, Text, Text], None),
        "trunc" => (&[Int, Text], None),
        "first" | "last" | "uniq" | "sortAlpha" | "int" | "float64" => (&[Any], None),
        "add" => (&[], Some(Any)),
        "default" | "mul" => (&[Any], Some(Any)),
        "sub" | "div" => (&[Any, Any], None),
        "round" => (&[Any, Int], Some(Float)),
        _ => return None,
    };
    Some(Signature { fixed, variadic })
}

/// Calls the Sprig template function `name`. `args` must match its signature.
pub fn call(name: &str, args: &[Value], environment: &mut Environment<'_>) -> Result<Value, String> {
    use Value::{Bool, Float, Int, Text};

    for text in args.iter().filter_map(Value::as_text) {
        environment.spend(text.len() / BYTES_PER_STEP, 0)?;
    }

    Ok(match (name, args) {
        ("default", [_, given, ..]) if given.truth() => given.clone(),
        ("default", [fallback, ..]) => fallback.clone(),

        ("contains", [Text(part), Text(text)]) => Bool(text.contains(&**part)),
        ("hasPrefix", [Text(prefix), Text(text)]) => Bool(text.starts_with(&**prefix)),
        ("hasSuffix", [Text(suffix), Text(text)]) => Bool(text.ends_with(&**suffix)),
        ("trimPrefix", [Text(prefix), Text(text)]) => Value::text(text.trim_prefix(&**prefix)),
        ("trimSuffix", [Text(suffix), Text(text)]) => Value::text(text.trim_suffix(&**suffix)),
        ("replace", [Text(old), Text(new), Text(text)]) => Value::text(texts::replace(text, old, new)?),
        ("trunc", [Int(bytes, _), Text(text)]) => Value::text(texts::truncate(text, *bytes)),
        ("splitList", [Text(separator), Text(text)]) => texts::split(text, separator, environment)?,

        ("first", [list]) => lists::items(list)?.first().cloned().unwrap_or(Value::NilAny),
        ("last", [list]) => lists::items(list)?.last().cloned().unwrap_or(Value::NilAny),
        ("uniq", [list]) => lists::distinct(list, environment)?,
        ("sortAlpha", [list]) => lists::sorted_texts(list, environment)?,

        ("int", [value]) => Int(numbers::whole(value), IntType::Int),
        ("float64", [value]) => Float(numbers::float(value)),
        ("add", terms) => numbers::combine(terms, i64::wrapping_add),
        ("sub", terms) => numbers::combine(terms, i64::wrapping_sub),
        ("mul", factors) => numbers::combine(factors, i64::wrapping_mul),
        ("div", [dividend, divisor]) => numbers::divide(dividend, divisor)?,
        ("round", [value, Int(places, _)]) => Float(numbers::round(value, *places, 0.5)),
        ("round", [value, Int(places, _), Float(up_from), ..]) => Float(numbers::round(value, *places, *up_from)),

        _ => return Err(format!("function {name} cannot be called so")),
    })
}
