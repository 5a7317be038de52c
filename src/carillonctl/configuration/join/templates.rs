//! Refuses a template that would replace a shipped one, or that of another file. All templates share one set of names,
//! and the last definition wins.
//!
//! Only the files that the main file names without a wildcard are its own, and may replace anything. Any team may have
//! put a file where a wildcard finds it.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
    slice,
    sync::Arc,
};

use super::{
    findings::{At, Findings},
    part::{File, key_text},
};
use crate::{
    carillonctl::{
        configuration::loading::{self, Redirects},
        context::Context,
    },
    config::matching,
    go::{text::quote, yaml::NodeId},
    net::settings::paths,
    template::{Definition, Templates},
};

const TEMPLATES: &str = "templates";

/// A template file, with the entry of `templates` that names it.
struct Named<'f> {
    entry: At<'f>,
    by_wildcard: bool,
    file: PathBuf,
    /// The path of `file` in a form that is the same however it is named.
    identity: PathBuf,
}

/// A template, and where it comes from.
struct Defined<'n> {
    source: &'n Named<'n>,
    definition: Definition,
}

pub fn check(main: &File, teams: &[File], context: &Context, findings: &mut Findings) {
    let has_wildcard = patterns(main).any(|(_, pattern)| loading::has_wildcard(Path::new(&pattern)));
    if !has_wildcard && teams.iter().all(|team| team.items(TEMPLATES).is_empty()) {
        return;
    }

    let dir = main.path.parent().unwrap_or(Path::new(""));
    let mut redirects = Redirects::default();
    let of_main = named_by(main, dir, context, &mut redirects, findings);
    let of_teams = Vec::from_iter(teams.iter().map(|team| named_by(team, dir, context, &mut redirects, findings)));

    let exact = of_main.iter().filter(|named| !named.by_wildcard);
    let exact: HashSet<&Path> = exact.map(|named| named.identity.as_path()).collect();
    let (own, found): (Vec<_>, Vec<_>) = of_main.iter().partition(|named| exact.contains(named.identity.as_path()));
    let in_force = defined_in(own, &HashSet::new(), findings);

    let mut shared = shared_files(of_teams.iter());
    shared.extend(of_main.iter().map(|named| named.identity.as_path()));
    let mut others = defined_in(found, &shared, findings);
    others.extend(of_teams.iter().flat_map(|files| defined_in(files, &shared, findings)));

    let called = LazyCell::new(|| called_names([main].into_iter().chain(teams), in_force.iter().chain(&others)));
    for (own, replaced) in replacements(&in_force, &others) {
        let Some(other) = replaced else {
            refuse_shipped(own, &main.path, findings);
            continue;
        };

        let what = format!(
            "{} defines the template {} otherwise than {}, which {} names",
            own.place(),
            quote(&own.definition.name),
            other.place(),
            other.source.entry
        );
        let advice = advice(&own.definition, &other.definition, &main.path);
        // Text outside of any define is mostly a remark, which nobody calls.
        let are_remarks = own.definition.line.is_none() && other.definition.line.is_none();
        if are_remarks && !called.contains(&*own.definition.name) {
            findings.note(own.source.entry, what, &advice);
        } else {
            findings.refuse(own.source.entry, what, advice);
        }
    }
}

/// Returns each of `others` that differs from an earlier one, or from one that is `in_force` in the main file's own
/// files, together with that one. `None` stands for a shipped template, of which each file's first is returned.
fn replacements<'d, 'n>(
    in_force: &'d [Defined<'n>],
    others: &'d [Defined<'n>],
) -> Vec<(&'d Defined<'n>, Option<&'d Defined<'n>>)> {
    let shipped: HashSet<Arc<str>> = Definition::shipped().into_iter().map(|definition| definition.name).collect();
    let mut known: HashMap<&str, &Defined<'_>> = in_force.iter().map(|it| (&*it.definition.name, it)).collect();
    let common: HashSet<&str> = known.keys().copied().chain(shipped.iter().map(|name| &**name)).collect();

    let mut all = Vec::new();
    let mut checked = HashSet::new();
    let mut replacing_shipped = HashSet::new();
    for own in others {
        let name = &*own.definition.name;
        let file = own.source.identity.as_path();
        // An empty template replaces none. It still counts among the others, because one of theirs would replace it.
        let is_idle = own.definition.is_empty && common.contains(name);
        if is_idle || !checked.insert((file, name)) {
            continue;
        }

        match known.get(name) {
            Some(other) if other.definition.body == own.definition.body => {}
            Some(other) => all.push((own, Some(*other))),
            None if shipped.contains(name) => all.extend(replacing_shipped.insert(file).then_some((own, None))),
            None => drop(known.insert(name, own)),
        }
    }
    all
}

fn refuse_shipped(own: &Defined<'_>, main: &Path, findings: &mut Findings) {
    let what = format!("{} redefines the shipped template {} for all teams", own.place(), quote(&own.definition.name));
    let advice = format!(
        "give it a name of its own, and call that in the team's receivers. If all teams shall get it, add the file to \
         the templates of {}, without a wildcard",
        main.display()
    );
    findings.refuse(own.source.entry, what, advice);
}

/// Returns the names of the templates that a value in `parts`, or one of `templates`, calls.
fn called_names<'a>(
    parts: impl Iterator<Item = &'a File>,
    templates: impl Iterator<Item = &'a Defined<'a>>,
) -> HashSet<&'a str> {
    let values = parts.flat_map(|part| part.tree.ids().filter_map(|id| key_text(&part.tree, id)));
    let texts = values.chain(templates.map(|defined| &*defined.definition.body));

    let after_keyword =
        texts.flat_map(|text| text.match_indices("template").map(|(at, word)| &text[at + word.len()..]));
    after_keyword.filter_map(|rest| rest.trim_start().strip_prefix(['"', '`'])?.split(['"', '`']).next()).collect()
}

/// Returns the identities of the files that several `parts` name.
fn shared_files<'n>(parts: impl Iterator<Item = &'n Vec<Named<'n>>>) -> HashSet<&'n Path> {
    let mut first_parts = HashMap::new();
    let mut shared = HashSet::new();
    for (part, files) in parts.enumerate() {
        for file in files.iter().map(|named| named.identity.as_path()) {
            if *first_parts.entry(file).or_insert(part) != part {
                shared.insert(file);
            }
        }
    }
    shared
}

fn advice(own: &Definition, other: &Definition, main: &Path) -> String {
    if own.body.replace('\r', "") == other.body.replace('\r', "") {
        "they differ only in their line ends, so save both files alike".to_owned()
    } else if own.line.is_none() {
        "text outside of a define is a template with the name of its file: remove that text, or rename the file"
            .to_owned()
    } else {
        format!(
            "begin its name with that of the team, there and in the team's calls. If one file shall replace the other \
             for all teams, name both only at the end of the templates of {}, without a wildcard, and that file last",
            main.display()
        )
    }
}

/// Returns the entries of `templates` in `part`. `check-config` reports one that is no text.
fn patterns(part: &File) -> impl Iterator<Item = (At<'_>, String)> {
    let decoded = |id: &NodeId| Some((part.at(TEMPLATES, *id), matching::decode::<String>(&part.tree, *id).ok()?));
    part.items(TEMPLATES).iter().filter_map(decoded).filter(|(_, pattern)| !pattern.is_empty())
}

/// Returns the template files of `part` in the order in which they are loaded. Its patterns are relative to `dir`.
fn named_by<'f>(
    part: &'f File,
    dir: &Path,
    context: &Context,
    redirects: &mut Redirects,
    findings: &mut Findings,
) -> Vec<Named<'f>> {
    let mut all = Vec::new();
    for (entry, mut pattern) in patterns(part) {
        let by_wildcard = loading::has_wildcard(Path::new(&pattern));
        let is_relative = !pattern.starts_with(['/', '$']);
        paths::join(dir, &mut pattern);
        let local = loading::in_checkout(Path::new(&pattern), is_relative, context);
        if let Some((what, advice)) = redirects.doubt(Path::new(&pattern), &local) {
            findings.note(entry, format!("{what}, so this entry's templates are not checked"), advice);
        }

        for file in Templates::files(slice::from_ref(&local)) {
            let identity = fs::canonicalize(&file).unwrap_or_else(|_| file.clone());
            all.push(Named { entry, by_wildcard, file, identity });
        }
    }
    all
}

/// Returns the templates that a part with these `files` would have if it were alone. Those of `shared` files are
/// returned even if the part replaces them, because another part may rely on them.
fn defined_in<'n>(
    files: impl IntoIterator<Item = &'n Named<'n>>,
    shared: &HashSet<&Path>,
    findings: &mut Findings,
) -> Vec<Defined<'n>> {
    let mut all = Vec::new();
    let mut in_force = BTreeMap::new();
    for source in files {
        let definitions = Definition::in_file(&source.file).unwrap_or_else(|error| {
            let what = format!("the templates of {} are not checked: {error}", source.file.display());
            findings.note(source.entry, what, "");
            Vec::new()
        });

        for definition in definitions {
            if shared.contains(source.identity.as_path()) {
                all.push(Defined { source, definition: definition.clone() });
            }
            if !definition.is_empty || !in_force.contains_key(&definition.name) {
                in_force.insert(Arc::clone(&definition.name), Defined { source, definition });
            }
        }
    }

    all.extend(in_force.into_values());
    all
}

impl Defined<'_> {
    fn place(&self) -> String {
        format!("{}:{}", self.source.file.display(), self.definition.line.unwrap_or(1))
    }
}
