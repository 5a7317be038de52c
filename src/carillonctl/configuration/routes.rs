//! `config routes`: draws the routing tree, and shows which receivers get an alert.

use std::{collections::BTreeMap, io::Write, path::Path, sync::Arc};

use crate::{
    alert::{
        Labels,
        matcher::{MatchOp, ParseMode, parse_matcher},
        own::{UNDELIVERED_ALERT, is_undelivered_alarm},
    },
    carillonctl::{
        args::{RoutesArgs, RoutesCommand, RoutesTestArgs},
        context::Context,
        error::CtlError,
        parse, terminal,
    },
    config::{self, Config, Route},
    pipeline::{Router, on_call::is_watched},
};

/// Runs `config routes show` or `config routes test`.
///
/// # Errors
/// The configuration or a label is invalid, or the alert goes to other receivers than expected.
pub async fn run(args: &RoutesArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let config = load(args.config_file.as_deref(), context).await?;
    match &args.command {
        RoutesCommand::Show => show(&config.route, out),
        RoutesCommand::Test(test) => {
            parse::warn_of_ambiguity(context.mode, &test.labels);
            let labels = labels(&test.labels, context.mode)?;
            test_labels(&config.route, &labels, test, out)?;
            check_watch(&config, &labels, test)
        }
    }
}

/// Loads the configuration from `file`, or from the server if `file` is `None`.
async fn load(file: Option<&Path>, context: &Context) -> Result<Arc<Config>, CtlError> {
    let loaded = match file {
        Some(file) => {
            if context.has_url() {
                terminal::print_to_stderr("Warning: --config.file flag overrides the --alertmanager.url.");
            }
            config::load(file, &context.load_options())?
        }
        None if !context.has_url() => return Err(CtlError::NoConfig),
        None => super::loading::running(&context.server().await?, context).await?,
    };

    for warning in &loaded.warnings {
        terminal::print_to_stderr(&format!("Warning: {warning}"));
    }
    Ok(loaded.config)
}

fn show(root: &Route, out: &mut dyn Write) -> Result<(), CtlError> {
    writeln!(out, "Routing tree:\n.")?;
    draw(&whole(root), "", true, out)?;
    writeln!(out)?;
    Ok(())
}

fn test_labels(root: &Arc<Route>, labels: &Labels, args: &RoutesTestArgs, out: &mut dyn Write) -> Result<(), CtlError> {
    // Every alert matches at least the root route.
    let found = leading_to(root, &Router::new(root).targets(labels)).unwrap_or_else(|| whole(root));
    let mut receivers = Vec::new();
    found.collect_receivers(&mut receivers);
    let resolved = receivers.join(",");

    if args.tree {
        writeln!(out, "Matching routes:\n.")?;
        draw(&found, "", true, out)?;
        writeln!(out, "\n")?;
    }
    writeln!(out, "{resolved}")?;

    if args.verify_receivers.is_empty() || args.verify_receivers == resolved {
        return Ok(());
    }
    writeln!(out, "WARNING: Expected receivers did not match resolved receivers.")?;
    Err(CtlError::AlreadyPrinted)
}

/// Warns if the tested `labels` describe a `NotificationUndelivered` alert that Carillon would never raise, for example
/// because its `receiver` label names no existing receiver. Routing alone would not reveal that. With
/// `--verify.receivers`, this is an error.
fn check_watch(config: &Config, labels: &Labels, args: &RoutesTestArgs) -> Result<(), CtlError> {
    if !is_undelivered_alarm(labels) || is_watched(config, labels) {
        return Ok(());
    }

    let receiver = labels.get("receiver").unwrap_or_default();
    let text = format!(
        "Carillon never raises this {UNDELIVERED_ALERT}, because no fallback watches a receiver {receiver:?}. That \
         receiver and the fallback's must both have a route and an integration"
    );
    if !args.verify_receivers.is_empty() {
        return Err(CtlError::Text(text));
    }

    terminal::warn(&text);
    Ok(())
}

/// Parses `name=value` arguments into labels. If a name is given twice, the last value counts.
fn labels(args: &[String], mode: ParseMode) -> Result<Labels, CtlError> {
    let mut labels = BTreeMap::new();
    for arg in args {
        let matcher = parse_matcher(mode, arg).map_err(CtlError::RouteLabel)?;
        if matcher.op() != MatchOp::Equal {
            return Err(CtlError::NotARouteLabel);
        }
        labels.insert(matcher.name().to_owned(), matcher.value().to_owned());
    }

    labels.retain(|_, value| !value.is_empty());
    Ok(Labels::from_pairs(labels))
}

/// A node of the printed routing tree.
struct Drawn {
    line: String,
    /// The receiver that gets the alert given to `config routes test`, if that alert ends at this route. `None` for
    /// routes that it only passes through, and when the whole tree is drawn.
    receiver: Option<String>,
    children: Vec<Drawn>,
}

impl Drawn {
    fn collect_receivers(&self, receivers: &mut Vec<String>) {
        receivers.extend(self.receiver.clone());
        for child in &self.children {
            child.collect_receivers(receivers);
        }
    }
}

fn name(route: &Route) -> String {
    if route.matchers.is_empty() { "default-route".to_owned() } else { route.matchers.to_string() }
}

fn whole(route: &Route) -> Drawn {
    let continues = if route.continue_ { "  continue: true" } else { "" };
    Drawn {
        line: format!("{}{continues}  receiver: {}", name(route), route.receiver),
        receiver: None,
        children: route.routes.iter().map(|child| whole(child)).collect(),
    }
}

/// Returns the subtree of `route` with only the branches that end in one of `targets`, or `None` if no branch does.
fn leading_to(route: &Route, targets: &[&Route]) -> Option<Drawn> {
    let children: Vec<Drawn> = route.routes.iter().filter_map(|child| leading_to(child, targets)).collect();
    if !children.is_empty() {
        return Some(Drawn { line: name(route), receiver: None, children });
    }
    if targets.iter().all(|target| target.id != route.id) {
        return None;
    }

    let name = name(route);
    let receiver = route.receiver.to_string();
    Some(Drawn { line: format!("{name}  receiver: {receiver}"), receiver: Some(receiver), children })
}

fn draw(node: &Drawn, indent: &str, last: bool, out: &mut dyn Write) -> Result<(), CtlError> {
    let branch = if last { "└── " } else { "├── " };
    writeln!(out, "{indent}{branch}{}", node.line)?;

    let below = if last { "    " } else { "│   " };
    let indent = format!("{indent}{below}");
    for (index, child) in node.children.iter().enumerate() {
        draw(child, &indent, index + 1 == node.children.len(), out)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::goldens::{cases, get, mode, text};

    fn shown(root: &Route) -> String {
        let mut out = Vec::new();
        show(root, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    fn tested(root: &Arc<Route>, labels: &Labels, verify: Option<&str>) -> (String, bool) {
        let args =
            RoutesTestArgs { tree: true, verify_receivers: verify.unwrap_or_default().to_owned(), labels: Vec::new() };
        let mut out = Vec::new();
        let result = test_labels(root, labels, &args, &mut out);
        (String::from_utf8(out).unwrap(), result.is_ok())
    }

    fn root(text: &str, mode: ParseMode) -> Option<std::sync::Arc<Route>> {
        config::parse(text, Path::new("/"), &config::LoadOptions { mode, ..Default::default() })
            .ok()
            .map(|loaded| loaded.config.route.clone())
    }

    const FILE: &str = "\
route:
  receiver: r
  routes:
  - matchers: [a=b]
    continue: true
    routes:
    - {receiver: x, matchers: ['c=~\"d|e\"']}
  - {match: {z: y}, receiver: x}
receivers: [{name: r}, {name: x}]
";

    #[test]
    fn a_tree_is_drawn() {
        let root = root(FILE, ParseMode::Fallback).unwrap();
        assert_eq!(
            shown(&root),
            "\
Routing tree:
.
└── default-route  receiver: r
    ├── {a=\"b\"}  continue: true  receiver: r
    │   └── {c=~\"d|e\"}  receiver: x
    └── {z=\"y\"}  receiver: x

"
        );
    }

    #[test]
    fn other_receivers_than_expected_are_a_failure() {
        let root = root(FILE, ParseMode::Fallback).unwrap();
        let labels = labels(&["a=b".to_owned(), "c=d".to_owned(), "z=y".to_owned()], ParseMode::Fallback).unwrap();
        assert!(tested(&root, &labels, Some("x,x")).1);

        let (text, good) = tested(&root, &labels, Some("x"));
        assert!(text.ends_with("\n\n\nx,x\nWARNING: Expected receivers did not match resolved receivers.\n"), "{text}");
        assert!(!good);
    }

    #[test]
    fn the_alert_of_a_fallback_that_watches_nothing_is_not_verified() {
        let is_verified = |pager: &str, fallback: &str| {
            let file = format!(
                "route: {{receiver: {pager}, routes: [{{matchers: [alertname=NotificationUndelivered], receiver: sms}}]}}\n\
                 receivers: [{{name: {pager}, webhook_configs: [{{url: 'http://x/'}}]}}, {{name: sms, {fallback}}}]"
            );
            let line = "config routes test --config.file=DIR/file --verify.receivers=sms \
                        alertname=NotificationUndelivered receiver=pager undelivered_id=test";
            crate::carillonctl::testing::ctl(line, &[("file", &file)]).1
        };

        let hook = "webhook_configs: [{url: 'http://x/'}]";
        assert!(is_verified("pager", hook));
        assert!(!is_verified("shop/paging/pager", hook));
        assert!(!is_verified("pager", ""));
    }

    #[test]
    fn labels_accept_only_the_equals_operator_and_drop_empty_values() {
        let parsed = |args: &[&str]| {
            labels(&args.iter().map(|arg| (*arg).to_owned()).collect::<Vec<_>>(), ParseMode::Fallback)
                .map(|labels| labels.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>())
                .map_err(|error| error.to_string())
        };

        assert_eq!(parsed(&["b=1", "a=\"x y\"", "b=2", "c="]), Ok(vec!["a=x y".to_owned(), "b=2".to_owned()]));
        assert_eq!(parsed(&["a=~b"]), Err("Labels must be specified as key=value pairs".to_owned()));
        assert!(parsed(&["a"]).unwrap_err().starts_with("Failed to parse labels: "));
    }

    #[test]
    fn recorded_trees_are_drawn_as_recorded() {
        for (file, case, golden) in cases("routes") {
            for name in &case.modes {
                let golden = get(&golden, name);
                let root = root(&case.config, mode(name));
                let drawn = root.as_ref().map_or("rejected".to_owned(), |root| shown(root).trim_end().to_owned());
                assert_eq!(drawn, text(get(golden, "show")), "{file} {name}");

                let Some(root) = root else { continue };
                for (case_name, pairs) in &case.labels {
                    let labels = Labels::from_pairs(pairs.iter().filter(|(_, value)| !value.is_empty()));
                    let expected = get(get(golden, "test"), case_name);
                    if text(expected) == "rejected" {
                        continue;
                    }
                    let expected =
                        format!("{}\n\n\n{}\n", text(get(expected, "tree")), text(get(expected, "receivers")));
                    assert_eq!(tested(&root, &labels, None).0, expected, "{file} {name} {case_name}");
                }
            }
        }
    }
}
