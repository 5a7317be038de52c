//! Stores the named templates and the parsed template strings of the configuration, and renders route labels.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet, HashMap},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;

use super::{
    TemplateError, Templates,
    data::Data,
    engine::{
        ast::{Node, Pipe, Tree},
        exec::{self, RouteLabels},
        html, limits,
        parse::{self, Trees},
        reach,
    },
    functions,
};
use crate::{
    alert::Labels,
    base::{encoding, files},
};

/// The files with the built-in templates: for plain texts, the mail body and chat messages.
pub(super) const SHIPPED: [(&str, &str); 3] = [
    ("default.tmpl", include_str!("default.tmpl")),
    ("email.tmpl", include_str!("email.tmpl")),
    ("chat.tmpl", include_str!("chat.tmpl")),
];

/// All templates that can be called by name: the built-in ones, and those from the user's files. A later definition
/// replaces an earlier one of the same name.
#[derive(Default)]
pub struct Set {
    trees: BTreeMap<Arc<str>, Arc<Tree>>,
    /// The names of the built-in templates that the user has not redefined.
    shipped: BTreeSet<Arc<str>>,
}

impl Set {
    /// Returns a set with the built-in templates.
    pub fn shipped() -> Result<Self, TemplateError> {
        let mut set = Set::default();
        for (name, text) in SHIPPED {
            set.add(name, text)?;
        }

        set.shipped = set.trees.keys().cloned().collect();
        Ok(set)
    }

    pub fn len(&self) -> usize {
        self.trees.len()
    }

    /// Parses the file `text`, and adds its definitions. The file's own body is added under `name`.
    pub fn add(&mut self, name: &str, text: &str) -> Result<(), TemplateError> {
        for (name, tree) in parse::parse(name, text, &functions::is_known)? {
            if !tree.is_empty() {
                self.shipped.remove(&name);
            }
            replace(&mut self.trees, name, tree);
        }
        Ok(())
    }

    /// Adds every file that `globs` match. The globs are read in order, and the matches of each are sorted.
    pub fn add_globs(&mut self, globs: &[PathBuf]) -> Result<(), TemplateError> {
        for pattern in globs {
            for path in matches(pattern)? {
                self.add_file(&path)?;
            }
        }
        Ok(())
    }

    fn add_file(&mut self, path: &Path) -> Result<(), TemplateError> {
        let (name, text) = read(path)?;
        self.add(&name, &text)
    }

    pub fn is_shipped(&self, name: &str) -> bool {
        self.shipped.contains(name)
    }

    /// Whether `name` and all templates that it calls are built-in ones that the user has not redefined. The recursion
    /// ends, because no built-in template calls itself.
    pub fn is_wholly_shipped(&self, name: &str) -> bool {
        let calls_only_shipped =
            |tree: &Arc<Tree>| reach::called(&tree.root).iter().all(|called| self.is_wholly_shipped(called));
        self.is_shipped(name) && self.get(name).is_some_and(calls_only_shipped)
    }

    fn get(&self, name: &str) -> Option<&Arc<Tree>> {
        self.trees.get(name)
    }
}

/// Returns the name that the body of the template file at `path` gets, and the file's text.
pub(super) fn read(path: &Path) -> Result<(String, String), TemplateError> {
    let bytes =
        files::read_config(path).map_err(|error| TemplateError::new(format!("open {}: {error}", path.display())))?;
    let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    Ok((name, encoding::any_text(&bytes)))
}

/// Stores `tree` under `name`. As in Go, an empty body never replaces an existing definition.
fn replace(trees: &mut BTreeMap<Arc<str>, Arc<Tree>>, name: Arc<str>, tree: Arc<Tree>) {
    if !tree.is_empty() || !trees.contains_key(&name) {
        trees.insert(name, tree);
    }
}

pub fn matches(pattern: &Path) -> Result<Vec<PathBuf>, TemplateError> {
    let text = pattern.to_string_lossy();
    // Stars do not cross folders, dot files match like others, and `**` is two stars.
    let options = glob::MatchOptions {
        case_sensitive: true,
        require_literal_separator: true,
        require_literal_leading_dot: false,
    };
    let text = collapse_stars(&text);
    let paths = glob::glob_with(&text, options).map_err(|_| TemplateError::new("syntax error in pattern"))?;

    // Unreadable paths do not match, as in Go.
    let mut found: Vec<PathBuf> = paths.filter_map(Result::ok).collect();
    found.sort();
    Ok(found)
}

fn collapse_stars(pattern: &str) -> String {
    let mut out = String::with_capacity(pattern.len());
    for c in pattern.chars() {
        if c != '*' || !out.ends_with('*') {
            out.push(c);
        }
    }
    out
}

/// A parsed template string from the configuration: its body, and the templates that it defines for its own use.
pub struct Program {
    main: Arc<Tree>,
    local: Trees,
    /// This template as prepared for HTML escaping, or the error from preparing it. `None` until it is first rendered
    /// as HTML.
    pub(super) plan: Mutex<Option<Result<Arc<html::Plan>, TemplateError>>>,
}

impl Program {
    pub fn parse(source: &str) -> Result<Self, TemplateError> {
        let mut local = parse::parse("", source, &functions::is_known)?;
        let main = local.remove("").ok_or_else(|| TemplateError::new("template: : no body"))?;
        Ok(Program { main, local, plan: Mutex::default() })
    }

    pub fn main(&self) -> &Tree {
        &self.main
    }

    /// Whether this template string can call a user-defined template that reads the alerts, either itself or through a
    /// built-in template. See [`Templates::has_custom_list`].
    pub fn has_custom_list(&self, set: &Set) -> bool {
        let reads_alerts = |pipe: &Pipe| ["Alerts", "toJson"].iter().any(|word| pipe.to_string().contains(word));

        let mut called = BTreeSet::new();
        let mut unread = Vec::from_iter(self.main.root.iter().map(|node| (node, false)));
        while let Some((node, is_custom)) = unread.pop() {
            let (pipe, is_custom) = match node {
                Node::Template { name, pipe, .. } => {
                    let is_custom = is_custom || self.local.contains_key(name) || !set.is_shipped(name);
                    let body = self.find(set, name).filter(|_| called.insert((name, is_custom)));
                    unread.extend(body.into_iter().flat_map(|tree| &tree.root).map(|node| (node, is_custom)));
                    (pipe.as_ref(), is_custom)
                }
                Node::If(branch) | Node::With(branch) | Node::Range(branch) => {
                    let bodies = branch.body.iter().chain(branch.otherwise.iter().flatten());
                    unread.extend(bodies.map(|node| (node, is_custom)));
                    (Some(&branch.pipe), is_custom)
                }
                Node::Action(pipe) => (Some(pipe), is_custom),
                Node::Text { .. } | Node::Break(_) | Node::Continue(_) => continue,
            };

            if is_custom && pipe.is_some_and(reads_alerts) {
                return true;
            }
        }
        false
    }

    /// Looks up the template `name`. A definition inside this template string wins over one in the shared `set`, unless
    /// its body is empty.
    pub fn find<'a>(&'a self, set: &'a Set, name: &str) -> Option<&'a Tree> {
        if name.is_empty() {
            return Some(&self.main);
        }

        match (self.local.get(name), set.get(name)) {
            (Some(own), None) => Some(own),
            (Some(own), Some(_)) if !own.is_empty() => Some(own),
            (_, shared) => shared.map(|tree| &**tree),
        }
    }
}

/// The state of rendering a route's labels. Each is rendered once, when it is first needed.
struct Rendering<'a> {
    templates: &'a Templates,
    data: &'a Data,
    configured: HashMap<&'a str, &'a str>,
    done: RefCell<HashMap<String, Result<String, TemplateError>>>,
    /// The names of the route labels that are being rendered, outermost first. There are several if one label refers to
    /// another.
    open: RefCell<Vec<String>>,
}

impl RouteLabels for Rendering<'_> {
    fn label(&self, name: &str) -> Result<String, String> {
        self.render(name).map_err(|error| error.message)
    }
}

impl Rendering<'_> {
    fn render(&self, name: &str) -> Result<String, TemplateError> {
        let Some(source) = self.configured.get(name) else {
            return Ok(String::new());
        };
        if let Some(done) = self.done.borrow().get(name) {
            return done.clone();
        }

        self.check_open(name)?;
        self.open.borrow_mut().push(name.to_owned());
        let result = self.evaluate(source);
        self.open.borrow_mut().pop();

        self.done.borrow_mut().insert(name.to_owned(), result.clone());
        result
    }

    fn check_open(&self, name: &str) -> Result<(), TemplateError> {
        let open = self.open.borrow();
        if let Some(at) = open.iter().position(|label| label == name) {
            let mut circle: Vec<&str> = open.iter().skip(at).map(String::as_str).collect();
            circle.push(name);
            return Err(TemplateError::new(format!("route label cycle detected: {}", circle.join(" -> "))));
        }

        if open.len() >= limits::ROUTE_LABEL_DEPTH_MAX {
            return Err(TemplateError::new("route labels call each other too deeply"));
        }
        Ok(())
    }

    fn evaluate(&self, source: &str) -> Result<String, TemplateError> {
        let program = self.templates.program(source)?;
        exec::render_text(&self.templates.set, &program, self.data, &self.templates.clock, self, usize::MAX)
            .map(|rendered| rendered.text)
    }
}

/// Renders a route's `configured` labels. See [`Templates::route_labels`].
pub fn render_route_labels(
    templates: &Templates,
    configured: &[(&str, &str)],
    data: &Data,
) -> (Labels, Vec<(String, TemplateError)>) {
    let data = data.before_route_labels(configured);
    let rendering = Rendering {
        templates,
        data: &data,
        configured: configured.iter().copied().collect(),
        done: RefCell::default(),
        open: RefCell::default(),
    };

    let mut finished = Vec::new();
    let mut failed = Vec::new();
    for (name, _) in configured {
        match rendering.render(name) {
            Ok(text) => finished.push((*name, text)),
            Err(error) => failed.push(((*name).to_owned(), error)),
        }
    }
    (Labels::from_pairs(finished), failed)
}
