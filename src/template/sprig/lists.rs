//! Sorts lists, and removes their duplicates.

use std::{collections::HashSet, slice, sync::Arc};

use crate::template::engine::{
    exec::Environment,
    format,
    limits::TEXT_BYTES_MAX,
    value::{List, ListKind, Value},
};

pub fn items(list: &Value) -> Result<&[Value], String> {
    match list {
        Value::List(list) => Ok(&list.items),
        Value::Nil | Value::NilAny => Err("expected a list; got nil".to_owned()),
        other => Err(format!("expected a list; got {}", other.type_name())),
    }
}

/// Implements `uniq`: keeps the first of all items with the same type and content.
pub fn distinct(list: &Value, environment: &mut Environment<'_>) -> Result<Value, String> {
    let mut seen = HashSet::new();
    let mut kept = Vec::new();
    for item in items(list)? {
        // Items are hashed, because comparing each with every other would take too long in a large group.
        let content = text_of(item, "%#v", environment)?;
        if seen.insert((item.type_name(), content)) {
            kept.push(item.clone());
        }
    }

    Ok(Value::List(Arc::new(List::new(ListKind::Any, kept)?)))
}

/// Implements `sortAlpha`: returns the items other than nil as strings, sorted by their bytes. A `value` that is not a
/// list counts as one item.
pub fn sorted_texts(value: &Value, environment: &mut Environment<'_>) -> Result<Value, String> {
    let items = match value {
        Value::List(list) => {
            environment.spend(list.items.len(), 0)?;
            list.items.iter().filter(|item| !item.is_nil()).collect()
        }
        single => vec![single],
    };

    let mut texts = Vec::new();
    for item in items {
        texts.push(text_of(item, "%v", environment)?);
    }
    texts.sort_unstable();

    Ok(Value::flat_list(ListKind::Strings, texts.into_iter().map(Value::Text).collect()))
}

/// Returns a string `item` unchanged, and any other as `printf` formats it with `verb`.
fn text_of(item: &Value, verb: &str, environment: &mut Environment<'_>) -> Result<Arc<str>, String> {
    let text = match item.as_text() {
        Some(text) => Arc::clone(text),
        None => format::sprintf(verb, slice::from_ref(item), TEXT_BYTES_MAX)?.into(),
    };
    environment.spend(1, text.len())?;
    Ok(text)
}
