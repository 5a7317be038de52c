//! The paths of the pages and of the fragments that the script requests.

use http::Method;

use crate::web::access::Need;

/// A page, form target or fragment of the UI, identified by its path below the route prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Endpoint<'p> {
    Alerts,
    Silences,
    NewSilence,
    /// Expires several silences at once.
    ExpireSilences,
    /// Undoes a change of silences.
    RestoreSilences,
    Acknowledge,
    Silence(&'p str),
    EditSilence(&'p str),
    ExpireSilence(&'p str),
    ExtendSilence(&'p str),
    /// Skips the next window of a repeated silence.
    SkipSilence(&'p str),
    Why,
    /// The Why page of the alert with this fingerprint.
    WhyAlert(&'p str),
    Report,
    Timeline,
    Cluster,
    Routes,
    Status,
    /// Sends a test notification, or shows its result.
    SendTest,
    Help,
    /// `/ui/`, where Alertmanager has its second web interface. Redirects to the start page.
    UiRoot,
    Style,
    Script,
    /// The fragment with completions for a filter.
    Suggest,
    /// The fragment that lists the alerts that the editor's form matches.
    Preview,
    /// The fragment with the rows of one group.
    Group,
    /// The fragment with the live update of a list of alerts.
    Live,
    /// Server-sent events that announce changes.
    Stream,
}

impl<'p> Endpoint<'p> {
    /// Returns the endpoint for the request's `path`, from which the route prefix was removed.
    #[must_use]
    pub fn of(path: &'p str) -> Option<Self> {
        Some(match path {
            "/" | "/alerts" => Endpoint::Alerts,
            "/silences" => Endpoint::Silences,
            "/silences/new" => Endpoint::NewSilence,
            "/silences/expire" => Endpoint::ExpireSilences,
            "/silences/restore" => Endpoint::RestoreSilences,
            "/silences/acknowledge" => Endpoint::Acknowledge,
            "/why" => Endpoint::Why,
            "/report" => Endpoint::Report,
            "/timeline" => Endpoint::Timeline,
            "/cluster" => Endpoint::Cluster,
            "/routes" => Endpoint::Routes,
            "/status" => Endpoint::Status,
            "/status/test" => Endpoint::SendTest,
            "/help" => Endpoint::Help,
            "/ui/" => Endpoint::UiRoot,
            "/ui/style.css" => Endpoint::Style,
            "/ui/script.js" => Endpoint::Script,
            "/ui/suggest" => Endpoint::Suggest,
            "/ui/preview" => Endpoint::Preview,
            "/ui/group" => Endpoint::Group,
            "/ui/live" => Endpoint::Live,
            "/ui/stream" => Endpoint::Stream,
            _ => return Self::named(path),
        })
    }

    /// Returns the endpoint whose form posts to `path` below `/api/v2`. This is the inverse of [`Endpoint::form_path`].
    #[must_use]
    pub fn of_form(path: &'p str) -> Option<Self> {
        let endpoint = match path.strip_circumfix("/silence/", "/expire") {
            Some("selected") => Endpoint::ExpireSilences,
            Some(id) if is_segment(id) => Endpoint::ExpireSilence(id),
            _ => Self::of(path)?,
        };
        (endpoint.form_path()? == path).then_some(endpoint)
    }

    /// Returns the path below `/api/v2` to which this endpoint's form posts, or `None` if it changes no silence. Such
    /// forms post there so that a proxy's rules for the API's paths apply to them too.
    #[must_use]
    pub fn form_path(self) -> Option<String> {
        match self {
            Endpoint::NewSilence | Endpoint::RestoreSilences | Endpoint::Acknowledge => Some(self.label().to_owned()),
            Endpoint::EditSilence(id) | Endpoint::ExtendSilence(id) | Endpoint::SkipSilence(id) => {
                Some(self.label().replace(":id", id))
            }
            Endpoint::ExpireSilence(id) => Some(format!("/silence/{id}/expire")),
            Endpoint::ExpireSilences => Some("/silence/selected/expire".to_owned()),
            _ => None,
        }
    }

    fn named(path: &'p str) -> Option<Self> {
        if let Some(fingerprint) = path.strip_prefix("/why/") {
            return is_segment(fingerprint).then_some(Endpoint::WhyAlert(fingerprint));
        }

        let rest = path.strip_prefix("/silences/")?;
        let (id, act) = rest.split_once('/').map_or((rest, None), |(id, act)| (id, Some(act)));
        match act {
            _ if !is_segment(id) => None,
            None => Some(Endpoint::Silence(id)),
            Some("edit") => Some(Endpoint::EditSilence(id)),
            Some("expire") => Some(Endpoint::ExpireSilence(id)),
            Some("extend") => Some(Endpoint::ExtendSilence(id)),
            Some("skip") => Some(Endpoint::SkipSilence(id)),
            Some(_) => None,
        }
    }

    /// Returns the value of the label `handler` in the request metrics.
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Endpoint::Alerts => "/alerts",
            Endpoint::Silences => "/silences",
            Endpoint::NewSilence => "/silences/new",
            Endpoint::ExpireSilences => "/silences/expire",
            Endpoint::RestoreSilences => "/silences/restore",
            Endpoint::Silence(_) => "/silences/:id",
            Endpoint::EditSilence(_) => "/silences/:id/edit",
            Endpoint::ExpireSilence(_) => "/silences/:id/expire",
            Endpoint::ExtendSilence(_) => "/silences/:id/extend",
            Endpoint::SkipSilence(_) => "/silences/:id/skip",
            Endpoint::Acknowledge => "/silences/acknowledge",
            Endpoint::Why => "/why",
            Endpoint::WhyAlert(_) => "/why/:fingerprint",
            Endpoint::Report => "/report",
            Endpoint::Timeline => "/timeline",
            Endpoint::Cluster => "/cluster",
            Endpoint::Routes => "/routes",
            Endpoint::Status => "/status",
            Endpoint::SendTest => "/status/test",
            Endpoint::Help => "/help",
            Endpoint::UiRoot => "/ui/",
            Endpoint::Style => "/ui/style.css",
            Endpoint::Script => "/ui/script.js",
            Endpoint::Suggest => "/ui/suggest",
            Endpoint::Preview => "/ui/preview",
            Endpoint::Group => "/ui/group",
            Endpoint::Live => "/ui/live",
            Endpoint::Stream => "/ui/stream",
        }
    }

    /// Returns the allowed HTTP methods. HEAD is allowed wherever GET is.
    #[must_use]
    pub fn methods(self) -> &'static [Method] {
        match self {
            Endpoint::NewSilence
            | Endpoint::EditSilence(_)
            | Endpoint::ExpireSilence(_)
            | Endpoint::ExpireSilences
            | Endpoint::Acknowledge
            | Endpoint::SendTest => &[Method::GET, Method::HEAD, Method::POST],
            Endpoint::RestoreSilences | Endpoint::ExtendSilence(_) | Endpoint::SkipSilence(_) => &[Method::POST],
            _ => &[Method::GET, Method::HEAD],
        }
    }

    #[must_use]
    pub fn need(self, method: &Method) -> Need {
        match self {
            _ if method.is_safe() => Need::Read,
            Endpoint::SendTest => Need::Operate,
            _ => Need::Silence,
        }
    }

    /// Returns the relative path from this endpoint to the start page.
    #[must_use]
    pub fn root(self) -> &'static str {
        match self {
            Endpoint::EditSilence(_)
            | Endpoint::ExpireSilence(_)
            | Endpoint::ExtendSilence(_)
            | Endpoint::SkipSilence(_) => "../../",
            Endpoint::NewSilence
            | Endpoint::ExpireSilences
            | Endpoint::RestoreSilences
            | Endpoint::Acknowledge
            | Endpoint::SendTest
            | Endpoint::Silence(_)
            | Endpoint::WhyAlert(_)
            | Endpoint::UiRoot
            | Endpoint::Style
            | Endpoint::Script => "../",
            // Includes fragments, whose links are relative to the page that shows them.
            _ => "./",
        }
    }
}

/// Returns the `action` of a form for the page at the relative `url`. If the form changes silences, that is its path
/// below `/api/v2`.
pub fn form_action(url: &str) -> String {
    let (path, query) = url.split_at(url.find('?').unwrap_or(url.len()));
    let (root, page) = path.split_at(path.len() - path.trim_start_matches(['.', '/']).len());

    let below_api = Endpoint::of(&format!("/{page}")).and_then(Endpoint::form_path);
    below_api.map_or_else(|| url.to_owned(), |path| format!("{root}api/v2{path}{query}"))
}

/// Returns the relative path to the start page from `depth` levels below it. `depth` is clamped to between 1 and 4.
pub fn root_above(depth: usize) -> &'static str {
    &"../../../../"[..3 * depth.clamp(1, 4)]
}

fn is_segment(text: &str) -> bool {
    !text.is_empty() && !text.contains('/')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_form_that_changes_silences_posts_below_the_api() {
        for page in ["new", "expire", "restore", "acknowledge", "7/edit", "7/expire", "7/extend", "7/skip"] {
            let action = form_action(&format!("../silences/{page}?id=1"));
            let path = action.strip_circumfix("../api/v2", "?id=1").unwrap();
            assert!(path.starts_with(if page.ends_with("expire") { "/silence/" } else { "/silences/" }), "{action}");
            assert_eq!(Endpoint::of_form(path), Endpoint::of(&format!("/silences/{page}")));
        }

        for path in ["/silences", "/silence/7", "/silences/7", "/silences/7/expire", "/status/test", "/alerts"] {
            assert_eq!(Endpoint::of_form(path), None, "{path}");
        }
        assert_eq!(form_action("./status/test"), "./status/test");
    }

    #[test]
    fn paths_map_to_endpoints() {
        for (path, endpoint) in [
            ("/", Some(Endpoint::Alerts)),
            ("/silences/new", Some(Endpoint::NewSilence)),
            ("/silences/x", Some(Endpoint::Silence("x"))),
            ("/silences/x/edit", Some(Endpoint::EditSilence("x"))),
            ("/silences/x/y", None),
            ("/silences/", None),
            ("/silences//edit", None),
            ("/why/ab", Some(Endpoint::WhyAlert("ab"))),
            ("/ui/", Some(Endpoint::UiRoot)),
            ("/ui/x", None),
            ("/Alerts", None),
        ] {
            assert_eq!(Endpoint::of(path), endpoint, "{path}");
        }
    }
}
