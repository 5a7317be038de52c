//! Extracts values from the XML responses of SNS and STS.

use crate::net::http_client::Response;

/// Returns the unescaped text of the first XML element `name` in `body`.
pub(super) fn element(body: &str, name: &str) -> Option<String> {
    let (_, rest) = body.split_once(&format!("<{name}>"))?;
    let (text, _) = rest.split_once(&format!("</{name}>"))?;
    Some(unescaped(text.trim()))
}

fn unescaped(text: &str) -> String {
    const ENTITIES: [(&str, &str); 6] =
        [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&#39;", "'"), ("&amp;", "&")];

    let mut text = text.to_owned();
    for (entity, plain) in ENTITIES {
        if text.contains(entity) {
            text = text.replace(entity, plain);
        }
    }
    text
}

/// Returns the `<Code>` of an error response, or `None` if it has none.
pub(super) fn code(response: &Response) -> Option<String> {
    element(&String::from_utf8_lossy(&response.body), "Code")
}

/// Returns `Code: Message` from an error response, or the whole body if it has no code.
pub(super) fn error_detail(response: &Response) -> String {
    let body = String::from_utf8_lossy(&response.body);
    match (element(&body, "Code"), element(&body, "Message")) {
        (Some(code), Some(message)) => format!("{code}: {message}"),
        (Some(code), None) => code,
        _ => body.into_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_element_is_found_and_unescaped() {
        let body = "<E><Error><Code> X </Code><Message>a &amp;lt; &quot;b&quot;</Message></Error></E>";
        assert_eq!(element(body, "Code").as_deref(), Some("X"));
        assert_eq!(element(body, "Message").as_deref(), Some("a &lt; \"b\""));
        assert_eq!(element(body, "Nope"), None);
    }
}
