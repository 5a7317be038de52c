//! Formats floating-point numbers for templates exactly as Go's `fmt` does.

use super::{format::Out, verbs::Spec, verbs::padded};

/// No `f64` has more decimal places than this; any further ones are zeros. The standard library's
/// formatting panics at a precision of 65,536 or more.
const DIGITS_MAX: usize = 1_074;

pub fn float(out: &mut Out, value: f64, spec: &Spec) -> bool {
    let (form, precision) = match spec.verb {
        'v' => ('g', None),
        'g' | 'G' => (spec.verb, None),
        'e' | 'E' => (spec.verb, Some(6)),
        'f' | 'F' => ('f', Some(6)),
        'b' | 'x' | 'X' => (spec.verb, None),
        _ => return false,
    };

    print(out, value, form, spec.precision.or(precision), spec, spec.plus);
    true
}

pub fn complex(out: &mut Out, real: f64, imaginary: f64, spec: &Spec) -> bool {
    if !matches!(spec.verb, 'v' | 'b' | 'x' | 'X' | 'g' | 'G' | 'e' | 'E' | 'f' | 'F') {
        return false;
    }

    out.push('(');
    float(out, real, spec);
    float(out, imaginary, &Spec { plus: true, ..spec.clone() });
    out.push_str("i)");
    true
}

fn print(out: &mut Out, value: f64, form: char, precision: Option<usize>, spec: &Spec, plus: bool) {
    let sign = match value.is_sign_negative() && !value.is_nan() {
        true => "-",
        false if plus => "+",
        false if spec.space => " ",
        false => "",
    };

    if !value.is_finite() {
        let name = match (value.is_nan(), sign) {
            (true, sign) => format!("{sign}NaN"),
            (false, "") => "+Inf".to_owned(),
            (false, sign) => format!("{sign}Inf"),
        };
        padded(out, &name, &Spec { zero: false, ..spec.clone() });
        return;
    }

    let mut digits = unsigned(value.abs(), form, precision);
    if spec.sharp && form != 'b' {
        digits = with_point(digits, form, precision);
    }

    let missing = spec.width.unwrap_or(0).saturating_sub(sign.len() + digits.len());
    if spec.zero && !spec.minus {
        out.push_str(sign);
        out.repeat('0', missing);
        out.push_str(&digits);
    } else {
        padded(out, &format!("{sign}{digits}"), &Spec { zero: false, ..spec.clone() });
    }
}

/// Implements Go's `strconv.FormatFloat` for a finite, non-negative `value`. Without a `precision`, it returns the
/// shortest text that parses back to the same number.
pub fn unsigned(value: f64, form: char, precision: Option<usize>) -> String {
    match form {
        'e' | 'E' => scientific(value, form, precision),
        'f' => match precision {
            Some(precision) => {
                let digits = precision.min(DIGITS_MAX);
                format!("{value:.digits$}{}", "0".repeat(precision - digits))
            }
            None => format!("{value}"),
        },
        'b' => binary(value),
        'x' | 'X' => hexadecimal(value, form, precision),
        _ => general(value, form, precision),
    }
}

/// Returns the mantissa and binary exponent, such that `value = mantissa * 2^exponent`.
fn decomposed(value: f64) -> (u64, i64) {
    let bits = value.to_bits();
    let exponent = i64::try_from(bits >> 52 & 0x7ff).unwrap_or(0);
    let fraction = bits & ((1 << 52) - 1);
    if exponent == 0 { (fraction, -1074) } else { (fraction | 1 << 52, exponent - 1075) }
}

/// Formats `value` for `%b`, as in `4503599627370496p-52`.
fn binary(value: f64) -> String {
    let (mantissa, exponent) = decomposed(value);
    format!("{mantissa}p{exponent:+}")
}

/// Formats `value` for `%x`, as in `0x1.8p+00`.
fn hexadecimal(value: f64, form: char, precision: Option<usize>) -> String {
    let (mut mantissa, mut exponent) = decomposed(value);
    if mantissa == 0 {
        exponent = 0;
    } else {
        // Shifts the leading one to bit 60, so that fifteen hex digits follow it.
        let shift = mantissa.leading_zeros() - 3;
        mantissa <<= shift;
        exponent += 60 - i64::from(shift);
    }

    if let Some(precision) = precision.filter(|precision| *precision < 15) {
        (mantissa, exponent) = rounded(mantissa, exponent, precision);
    }

    let mut digits = format!("{:015x}", mantissa & ((1 << 60) - 1));
    match precision {
        Some(precision) => {
            digits.truncate(precision);
            digits.push_str(&"0".repeat(precision.saturating_sub(digits.len())));
        }
        None => digits.truncate(digits.trim_end_matches('0').len()),
    }

    let point = if digits.is_empty() { "" } else { "." };
    let sign = if exponent < 0 { '-' } else { '+' };
    let text = format!("0x{}{point}{digits}p{sign}{:02}", mantissa >> 60, exponent.abs());
    if form == 'X' { text.to_ascii_uppercase() } else { text }
}

/// Rounds a float's binary `mantissa`, which has 60 fractional bits, to `digits` hexadecimal places, ties to even.
/// Returns the new mantissa and exponent.
fn rounded(mantissa: u64, exponent: i64, digits: usize) -> (u64, i64) {
    let dropped_bits = 60 - 4 * u32::try_from(digits).unwrap_or(15).min(15);
    let unit = 1_u64 << dropped_bits;
    let rest = mantissa & (unit - 1);

    let mut kept = mantissa - rest;
    let half = unit / 2;
    if rest > half || (rest == half && kept & unit != 0) {
        kept += unit;
    }

    if kept >> 61 != 0 { (kept >> 1, exponent + 1) } else { (kept, exponent) }
}

fn scientific(value: f64, form: char, precision: Option<usize>) -> String {
    let digits = precision.map(|precision| precision.min(DIGITS_MAX));
    let text = match digits {
        Some(digits) => format!("{value:.digits$e}"),
        None => format!("{value:e}"),
    };

    let (mantissa, exponent) = text.split_once('e').unwrap_or((&text, "0"));
    let exponent: i32 = exponent.parse().unwrap_or(0);
    let zeros = "0".repeat(precision.unwrap_or(0) - digits.unwrap_or(0));
    format!("{mantissa}{zeros}{form}{}{:02}", if exponent < 0 { '-' } else { '+' }, exponent.abs())
}

fn general(value: f64, form: char, precision: Option<usize>) -> String {
    let e = if form == 'G' { 'E' } else { 'e' };
    let exact = match precision {
        Some(precision) => format!("{value:.*e}", (precision.max(1) - 1).min(DIGITS_MAX)),
        None => format!("{value:e}"),
    };

    let (mantissa, exponent) = exact.split_once('e').unwrap_or((&exact, "0"));
    let exponent: i64 = exponent.parse().unwrap_or(0);
    let mut digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
    digits.truncate(digits.trim_end_matches('0').len().max(1));

    // The smallest exponent for which scientific notation is used.
    let threshold = match precision.map(|precision| precision.max(1)) {
        None => 6,
        Some(precision) => {
            let significant = digits.len();
            let narrows = precision > significant && significant as i64 > exponent;
            if narrows { significant as i64 } else { precision as i64 }
        }
    };

    if exponent < -4 || exponent >= threshold {
        return scientific(value, e, Some(digits.len() - 1));
    }
    positional(&digits, exponent)
}

/// Returns `digits` in plain decimal notation, with the point placed according to `exponent`.
fn positional(digits: &str, exponent: i64) -> String {
    if exponent < 0 {
        let zeros = usize::try_from(-exponent - 1).unwrap_or(0);
        return format!("0.{}{digits}", "0".repeat(zeros));
    }

    let whole = usize::try_from(exponent + 1).unwrap_or(0);
    if digits.len() <= whole {
        return format!("{digits}{}", "0".repeat(whole - digits.len()));
    }

    let (before, after) = digits.split_at(whole);
    format!("{before}.{after}")
}

/// Applies the `#` flag of `printf` to the formatted float `text`: adds a decimal point if there is none, and trailing
/// zeros for `%g` and `%x`. `form` is the verb.
fn with_point(text: String, form: char, precision: Option<usize>) -> String {
    let mark: &[char] = if matches!(form, 'x' | 'X') { &['p', 'P'] } else { &['e', 'E'] };
    let (mantissa, exponent) = match text.find(mark) {
        Some(at) => text.split_at(at),
        None => (text.as_str(), ""),
    };

    let mut mantissa = mantissa.to_owned();
    let mut missing = 0;
    if matches!(form, 'g' | 'G') {
        let digits: String = mantissa.chars().filter(char::is_ascii_digit).collect();
        missing = precision.unwrap_or(6).max(1).saturating_sub(digits.trim_start_matches('0').len().max(1));
    } else if form == 'x' {
        // Go counts the "x" of "0x" among the digits.
        let counted = mantissa.chars().skip(1).filter(|c| *c != '.').count();
        missing = precision.unwrap_or(6).saturating_sub(counted);
    }

    if !mantissa.contains('.') {
        mantissa.push('.');
    }
    mantissa.push_str(&"0".repeat(missing));
    format!("{mantissa}{exponent}")
}
