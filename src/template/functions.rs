//! Implements the template functions that Alertmanager adds to Go's, and Carillon's own for chat messages. Functions
//! borrowed from the Sprig library are passed on to the module `sprig`.

use std::{collections::BTreeMap, sync::Arc};

use base64::{Engine as _, engine::general_purpose::URL_SAFE};
use regex::{Captures, Regex};

use super::{
    casing,
    chat::Markup,
    engine::{
        builtins,
        exec::Environment,
        floats, format,
        limits::{PASSED_JSON_BYTES, TEXT_BYTES_MAX},
        numbers::parse_float,
        params::{Param, Signature},
        value::{IntType, List, ListKind, Map, Mark, Value},
    },
    gotime::{self, Moment, Zone},
    json, layout, sprig,
};
use crate::go::{self, text::parse_go_duration};

/// Whether `name` is a function that templates can call.
pub fn is_known(name: &str) -> bool {
    builtins::is_builtin(name) || signature(name).is_some()
}

/// Whether `name` is a function that Alertmanager lacks.
pub fn is_own(name: &str) -> bool {
    matches!(name, "chatEscape" | "chatLink") || sprig::signature(name).is_some()
}

pub fn signature(name: &str) -> Option<Signature> {
    use Param::{Any, AnyList, Text, Time};

    let (fixed, variadic): (&'static [Param], _) = match name {
        "toUpper" | "toLower" | "title" | "trimSpace" | "safeHtml" | "safeUrl" | "urlUnescape" | "base64encode"
        | "base64decode" | "routeLabels" => (&[Text], None),
        "join" => (&[Text, Any], None),
        "addDuration" => (&[Any, Any], None),
        "match" | "toDate" | "mustToDate" | "chatEscape" => (&[Text, Text], None),
        "reReplaceAll" | "chatLink" => (&[Text, Text, Text], None),
        "stringSlice" => (&[], Some(Text)),
        "date" | "tz" => (&[Text, Time], None),
        "since" => (&[Time], None),
        "humanizeDuration" | "toJson" => (&[Any], None),
        "list" | "dict" => (&[], Some(Any)),
        "append" => (&[AnyList], Some(Any)),
        "now" => (&[], None),
        _ => return sprig::signature(name),
    };
    Some(Signature { fixed, variadic })
}

/// Calls the function `name`. `args` must match its signature. `is_printed` says whether the result goes directly to
/// the output.
pub fn call(name: &str, args: &[Value], is_printed: bool, environment: &mut Environment<'_>) -> Result<Value, String> {
    let text = |at: usize| args.get(at).and_then(Value::as_text).map_or("", |text| &**text);
    let moment = |at: usize| match args.get(at) {
        Some(Value::Time(moment)) => moment.clone(),
        _ => Moment::utc(gotime::zero_time()),
    };

    Ok(match name {
        "toUpper" => Value::text(casing::upper(text(0))),
        "toLower" => Value::text(casing::lower(text(0))),
        "title" => Value::text(casing::title(text(0))),
        "trimSpace" => Value::text(text(0).trim()),
        "join" => join(text(0), args.get(1).unwrap_or(&Value::Nil))?,
        "match" => Value::Bool(environment.regex(text(0))?.is_match(text(1))),
        "reReplaceAll" => {
            let regex = environment
                .regex(text(0))
                .map_err(|problem| format!("regexp: Compile({}): {problem}", backquoted(text(0))))?;
            Value::text(replace_all(&regex, text(1), text(2))?)
        }
        "stringSlice" => Value::flat_list(ListKind::Strings, args.to_vec()),
        "safeHtml" => Value::Marked(Mark::Html, Arc::from(text(0))),
        "safeUrl" => Value::Marked(Mark::Url, Arc::from(text(0))),
        "chatEscape" => Value::Marked(Mark::Html, text(0).parse::<Markup>()?.escape(text(1)).into()),
        "chatLink" => Value::Marked(Mark::Html, text(0).parse::<Markup>()?.link(text(1), text(2)).into()),
        "urlUnescape" => Value::text(query_unescaped(text(0))?),
        "base64encode" => Value::text(URL_SAFE.encode(text(0))),
        "base64decode" => Value::text(base64_decoded(text(0))?),
        "date" => Value::text(moment(1).format(text(0))),
        "tz" => Value::Time(moment(1).in_zone(Zone::load(text(0))?)),
        "now" => Value::Time(Moment { at: environment.now(), zone: Zone::local() }),
        "since" => Value::Int(Moment::utc(environment.now()).since(&moment(0)), IntType::Duration),
        "addDuration" => add_duration(args)?,
        "toDate" => Value::Time(layout::parse(text(0), text(1)).unwrap_or_else(|_| Moment::utc(gotime::zero_time()))),
        "mustToDate" => Value::Time(layout::parse(text(0), text(1))?),
        "humanizeDuration" => Value::text(humanize_duration(args.first().unwrap_or(&Value::Nil))?),
        "toJson" => Value::text(to_json(args.first().unwrap_or(&Value::Nil), is_printed, environment)?),
        "list" => Value::List(Arc::new(List::new(ListKind::Any, args.to_vec())?)),
        "append" => append(args)?,
        "dict" => dict(args)?,
        "routeLabels" => Value::text(environment.route_label(text(0))?),
        _ => sprig::call(name, args, environment)?,
    })
}

/// Implements `toJson`. If the rendering has a size limit, JSON that is too long is truncated, and the rendering ends.
/// The limit may be higher unless `is_printed`, which says that the JSON goes directly to the output.
fn to_json(value: &Value, is_printed: bool, environment: &mut Environment<'_>) -> Result<String, String> {
    let wanted_bytes = environment.wanted_bytes;
    if wanted_bytes >= TEXT_BYTES_MAX {
        return json::to_json(value, TEXT_BYTES_MAX);
    }

    // JSON that is passed on gets a larger budget, because the result of `trunc` or `contains` may still fit.
    let budget = if is_printed { wanted_bytes } else { wanted_bytes.max(PASSED_JSON_BYTES) };
    let (text, is_cut) = json::beginning(value, budget)?;
    environment.is_cut |= is_cut;
    Ok(text)
}

/// Joins the elements of any list, each printed as by `print`.
pub fn join(separator: &str, list: &Value) -> Result<Value, String> {
    match list {
        Value::List(list) => format::join(&list.items, separator, TEXT_BYTES_MAX).map(Value::text),
        Value::Nil | Value::NilAny => Ok(Value::text("")),
        other => Err(format!("expected a list; got {}", other.type_name())),
    }
}

/// Implements `addDuration`: adds a duration such as `-30m` to a time, and returns Unix milliseconds. The two arguments
/// may come in either order.
fn add_duration(args: &[Value]) -> Result<Value, String> {
    let ([Value::Text(duration), Value::Time(time)] | [Value::Time(time), Value::Text(duration)]) = args else {
        let types: Vec<_> = args.iter().map(Value::type_name).collect();
        return Err(format!("expected string and time.Time; got {}", types.join(" and ")));
    };

    let duration = parse_go_duration(duration).map_err(|error| error.to_string())?;
    let sum = time.at.checked_add_signed(duration).ok_or("time out of range")?;
    Ok(Value::Int(sum.timestamp_millis(), IntType::Int64))
}

fn append(args: &[Value]) -> Result<Value, String> {
    let mut items = match args.first() {
        Some(Value::List(list)) => list.items.clone(),
        _ => Vec::new(),
    };
    items.extend(args.iter().skip(1).cloned());
    Ok(Value::List(Arc::new(List::new(ListKind::Any, items)?)))
}

fn dict(args: &[Value]) -> Result<Value, String> {
    if !args.len().is_multiple_of(2) {
        return Err("dict requires an even number of arguments".to_owned());
    }

    let mut entries = BTreeMap::new();
    for pair in args.chunks(2) {
        let [Value::Text(key), value] = pair else {
            return Err("dict keys must be strings".to_owned());
        };
        entries.insert(Arc::clone(key), value.clone());
    }
    Ok(Value::Map(Arc::new(Map::new(entries)?)))
}

fn backquoted(text: &str) -> String {
    if text.contains('`') { super::engine::ast::quoted(text) } else { format!("`{text}`") }
}

/// Implements Go's `Regexp.ReplaceAllString`.
fn replace_all(regex: &Regex, replacement: &str, text: &str) -> Result<String, String> {
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    for captures in regex.captures_iter(text) {
        let Some(whole) = captures.get(0) else {
            continue;
        };

        out.push_str(text.get(copied..whole.start()).unwrap_or(""));
        expand(&mut out, replacement, &captures);
        copied = whole.end();
        if out.len() > TEXT_BYTES_MAX {
            return Err(format!("text longer than {TEXT_BYTES_MAX} bytes"));
        }
    }

    out.push_str(text.get(copied..).unwrap_or(""));
    Ok(out)
}

/// Appends `replacement` to `out`, and expands `$1`, `${1}`, `$name` and `$$` as Go does. `$name` takes the longest
/// possible name, and unknown groups expand to nothing.
fn expand(out: &mut String, replacement: &str, captures: &Captures<'_>) {
    let mut rest = replacement;
    while let Some(dollar) = rest.find('$') {
        out.push_str(rest.get(..dollar).unwrap_or(""));
        rest = rest.get(dollar + 1..).unwrap_or("");
        if let Some(after) = rest.strip_prefix('$') {
            out.push('$');
            rest = after;
            continue;
        }

        let Some((name, after)) = group_name(rest) else {
            // In a malformed reference, the dollar sign is literal text.
            out.push('$');
            continue;
        };
        rest = after;

        let group = match name.parse::<usize>() {
            Ok(number) => captures.get(number),
            Err(_) => captures.name(name),
        };
        out.push_str(group.map_or("", |found| found.as_str()));
    }
    out.push_str(rest);
}

fn group_name(text: &str) -> Option<(&str, &str)> {
    let braced = text.strip_prefix('{');
    let inner = braced.unwrap_or(text);
    let length = inner.len() - inner.trim_start_matches(|c: char| c == '_' || c.is_alphanumeric()).len();
    let (name, after) = inner.split_at_checked(length)?;
    if name.is_empty() {
        return None;
    }

    Some((name, if braced.is_some() { after.strip_prefix('}')? } else { after }))
}

fn query_unescaped(text: &str) -> Result<String, String> {
    go::url::query_unescape(text).map(String::from).map_err(|error| error.to_string())
}

fn base64_decoded(text: &str) -> Result<String, String> {
    // Go's decoder skips line ends.
    let text: String = text.chars().filter(|c| !matches!(c, '\r' | '\n')).collect();
    match URL_SAFE.decode(&text) {
        Ok(bytes) => Ok(String::from_utf8_lossy_owned(bytes)),
        Err(base64::DecodeError::InvalidByte(at, _) | base64::DecodeError::InvalidLastSymbol { offset: at, .. }) => {
            Err(format!("illegal base64 data at input byte {at}"))
        }
        Err(_) => Err(format!("illegal base64 data at input byte {}", text.len() / 4 * 4)),
    }
}

fn humanize_duration(value: &Value) -> Result<String, String> {
    let seconds = match value {
        Value::Float(seconds) => *seconds,
        Value::Int(nanos, IntType::Duration) => *nanos as f64 / 1e9,
        Value::Int(seconds, IntType::Int | IntType::Int64) => *seconds as f64,
        Value::Text(text) => parse_float(text).ok_or_else(|| {
            format!("strconv.ParseFloat: parsing {}: invalid syntax", super::engine::ast::quoted(text))
        })?,
        other => {
            return Err(format!("can't convert {} to float", if other.is_nil() { "<nil>" } else { other.type_name() }));
        }
    };
    Ok(humanized(seconds))
}

fn humanized(mut seconds: f64) -> String {
    let four_digits = |value: f64| {
        let sign = if value < 0.0 { "-" } else { "" };
        format!("{sign}{}", floats::unsigned(value.abs(), 'g', Some(4)))
    };

    if seconds.is_nan() {
        return "NaN".to_owned();
    }
    if seconds.is_infinite() {
        return if seconds > 0.0 { "+Inf" } else { "-Inf" }.to_owned();
    }
    if seconds == 0.0 {
        return "0s".to_owned();
    }

    if seconds.abs() < 1.0 {
        let mut prefix = "";
        for next in ["m", "u", "n", "p", "f", "a", "z", "y"] {
            if seconds.abs() >= 1.0 {
                break;
            }
            prefix = next;
            seconds *= 1000.0;
        }
        return format!("{}{prefix}s", four_digits(seconds));
    }

    let sign = if seconds < 0.0 { "-" } else { "" };
    let seconds = seconds.abs();
    let whole = seconds as i64;
    let s = whole % 60;
    let m = whole / 60 % 60;
    let h = whole / 3600 % 24;
    let d = whole / 86_400;

    if d != 0 {
        format!("{sign}{d}d {h}h {m}m {s}s")
    } else if h != 0 {
        format!("{sign}{h}h {m}m {s}s")
    } else if m != 0 {
        format!("{sign}{m}m {s}s")
    } else {
        format!("{sign}{}s", four_digits(seconds))
    }
}
