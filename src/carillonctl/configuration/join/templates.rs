//! Refuses a team's template that would replace a shipped one, or that of another part. All templates share one set of
//! names, and the last definition wins.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
    rc::Rc,
    slice,
    sync::Arc,
};

use super::{
    findings::{At, Findings},
    part::File,
};
use crate::{
    carillonctl::{
        configuration::loading::{self, Redirects},
        context::Context,
    },
    go::{
        text::quote,
        yaml::decode::{self, Decode as _, Decoder},
    },
    net::settings::paths,
    template::{Definition, Templates},
};

const TEMPLATES: &str = "templates";

/// A template file, with the entry of `templates` that names it.
struct Named<'f> {
    entry: At<'f>,
    pattern: Rc<Path>,
    file: PathBuf,
    /// The path of `file` in a form that is the same however it is named.
    identity: PathBuf,
}

/// A template, and where it comes from.
struct Defined<'n> {
    source: &'n Named<'n>,
    definition: Definition,
}

pub fn check(main: &File<'_>, teams: &[File<'_>], context: &Context, findings: &mut Findings) {
    if teams.iter().all(|team| team.items(TEMPLATES).is_empty()) {
        return;
    }

    let dir = main.path.parent().unwrap_or(Path::new(""));
    let mut redirects = Redirects::default();
    let mut of_main = named_by(main, dir, context, &mut redirects, findings);
    let of_teams = Vec::from_iter(teams.iter().map(|team| named_by(team, dir, context, &mut redirects, findings)));
    leave_to_teams(&mut of_main, &of_teams);
    let shared = shared_files(of_teams.iter().chain([&of_main]));

    let shipped: HashSet<Arc<str>> = Definition::shipped().into_iter().map(|definition| definition.name).collect();
    let in_force = defined_in(&of_main, &HashSet::new(), findings);
    let mut known = HashMap::<_, _>::from_iter(in_force.into_iter().map(|it| (Arc::clone(&it.definition.name), it)));
    let common: HashSet<Arc<str>> = known.keys().chain(&shipped).cloned().collect();

    let defined = Vec::from_iter(of_teams.iter().flat_map(|files| defined_in(files, &shared, findings)));
    let mut checked = HashSet::new();
    for own in defined {
        let name = Arc::clone(&own.definition.name);
        // An empty template replaces none. It still counts among the teams, because another team's would replace it.
        let is_idle = own.definition.is_empty && common.contains(&name);
        if is_idle || !checked.insert((own.source.identity.as_path(), Arc::clone(&name))) {
            continue;
        }

        match known.get(&name) {
            Some(other) => compare(&own, other, main.path, findings),
            None if shipped.contains(&name) => {
                let what = format!("{} redefines the shipped template {} for all teams", own.place(), quote(&name));
                let advice = format!(
                    "give it a name of its own and call that in the team's receivers, or name the file in {}, \
                     without a wildcard",
                    main.path.display()
                );
                findings.refuse(own.source.entry, what, advice);
            }
            None => drop(known.insert(name, own)),
        }
    }
}

/// Removes the files that the main file finds only by a wildcard, and a team by another pattern. They are that team's.
fn leave_to_teams(of_main: &mut Vec<Named<'_>>, of_teams: &[Vec<Named<'_>>]) {
    let patterns: HashSet<Rc<Path>> = of_main.iter().map(|named| Rc::clone(&named.pattern)).collect();
    let claimed = of_teams.iter().flatten().filter(|named| !patterns.contains(&named.pattern));
    let claimed: HashSet<&PathBuf> = claimed.map(|named| &named.identity).collect();
    of_main.retain(|named| !loading::has_wildcard(&named.pattern) || !claimed.contains(&named.identity));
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

fn compare(own: &Defined<'_>, other: &Defined<'_>, main: &Path, findings: &mut Findings) {
    if own.definition.body == other.definition.body {
        return;
    }

    let what = format!(
        "{} defines the template {} otherwise than {}, which {} names",
        own.place(),
        quote(&own.definition.name),
        other.place(),
        other.source.entry
    );
    let advice = advice(&own.definition, &other.definition, main);
    // Text outside of any define is mostly a remark, which nobody calls.
    if own.definition.line.is_none() && other.definition.line.is_none() {
        findings.note(own.source.entry, what, &advice);
    } else {
        findings.refuse(own.source.entry, what, advice);
    }
}

fn advice(own: &Definition, other: &Definition, main: &Path) -> String {
    if own.body.replace('\r', "") == other.body.replace('\r', "") {
        "they differ only in their line ends, so save both files alike".to_owned()
    } else if own.line.is_none() {
        "text outside of a define is a template with the name of its file: remove that text, or rename the file"
            .to_owned()
    } else {
        format!("begin its name with that of the team, or keep one definition and name its file in {}", main.display())
    }
}

/// Returns the template files of `part` in the order in which they are loaded. Its patterns are relative to `dir`.
fn named_by<'f>(
    part: &File<'f>,
    dir: &Path,
    context: &Context,
    redirects: &mut Redirects,
    findings: &mut Findings,
) -> Vec<Named<'f>> {
    let mut decoder = Decoder::new(&part.tree, decode::Context::default());
    let mut all = Vec::new();
    for id in part.items(TEMPLATES) {
        let mut pattern = String::new();
        // `check-config` reports an entry that is no text.
        if pattern.decode(&mut decoder, *id) != Ok(true) || pattern.is_empty() {
            continue;
        }

        let entry = At { file: part.path, line: part.tree.line(*id), key: TEMPLATES };
        let is_relative = !pattern.starts_with(['/', '$']);
        paths::join(dir, &mut pattern);
        let local = loading::in_checkout(Path::new(&pattern), is_relative, context);
        if let Some((what, advice)) = redirects.doubt(Path::new(&pattern), &local) {
            findings.note(entry, format!("{what}, so this entry's templates are not checked"), advice);
        }

        let pattern = Rc::<Path>::from(local.as_path());
        for file in Templates::files(slice::from_ref(&local)) {
            let identity = fs::canonicalize(&file).unwrap_or_else(|_| file.clone());
            all.push(Named { entry, pattern: Rc::clone(&pattern), file, identity });
        }
    }
    all
}

/// Returns the templates that a part with these `files` would have if it were alone. Those of `shared` files are
/// returned even if the part replaces them, because another part may rely on them.
fn defined_in<'n>(files: &'n [Named<'n>], shared: &HashSet<&Path>, findings: &mut Findings) -> Vec<Defined<'n>> {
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
