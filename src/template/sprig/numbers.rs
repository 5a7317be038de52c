//! Converts values to numbers, and computes with them. Sprig converts with the library spf13/cast, whose release 1.9
//! this module follows. A value that is not a number counts as 0.

use crate::template::engine::{
    numbers::{parse_float, parse_int},
    value::{IntType, Value},
};

pub fn whole(value: &Value) -> i64 {
    match value {
        Value::Int(number, _) => *number,
        Value::Float(number) => *number as i64,
        Value::Bool(truth) => i64::from(*truth),
        Value::Text(text) | Value::Marked(_, text) => parse_int(without_fraction(text)).unwrap_or(0),
        _ => 0,
    }
}

pub fn float(value: &Value) -> f64 {
    match value {
        Value::Float(number) => *number,
        Value::Text(text) | Value::Marked(_, text) => parse_float(text).unwrap_or(0.0),
        other => whole(other) as f64,
    }
}

/// Applies `operation` to the values as whole numbers, from left to right.
pub fn combine(values: &[Value], operation: fn(i64, i64) -> i64) -> Value {
    let result = values.iter().map(whole).reduce(operation);
    Value::Int(result.unwrap_or(0), IntType::Int64)
}

pub fn divide(dividend: &Value, divisor: &Value) -> Result<Value, String> {
    let divisor = whole(divisor);
    if divisor == 0 {
        return Err("integer divide by zero".to_owned());
    }

    Ok(Value::Int(whole(dividend).wrapping_div(divisor), IntType::Int64))
}

/// Rounds `value` to `places` decimals, upwards if the remaining fraction is at least `up_from`. The fraction of a
/// negative number is negative, so such a number is rounded down, as in Sprig.
pub fn round(value: &Value, places: i64, up_from: f64) -> f64 {
    let scale = 10_f64.powf(places as f64);
    let scaled = float(value) * scale;
    let rounded = if scaled.fract() >= up_from { scaled.ceil() } else { scaled.floor() };
    rounded / scale
}

/// Removes the fraction from a decimal number, so that `-12.5` becomes `-12`. Any other text is returned unchanged.
fn without_fraction(text: &str) -> &str {
    let Some((before, after)) = text.split_once('.') else {
        return text;
    };

    let unsigned = before.trim_prefix(['+', '-']);
    let is_decimal = unsigned.bytes().chain(after.bytes()).all(|byte| byte.is_ascii_digit());
    if is_decimal { before } else { text }
}
