//! Refuses a team's template that would replace a shipped one, or that of another part. All templates share one set of
//! names, and the last definition wins.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    path::Path,
    rc::Rc,
    slice,
    sync::Arc,
};

use super::{
    findings::{At, Findings},
    part::File,
};
use crate::{
    carillonctl::{configuration::loading, context::Context},
    go::{
        text::quote,
        yaml::decode::{self, Decode as _, Decoder},
    },
    net::settings::paths,
    template::{Definition, Templates},
};

const TEMPLATES: &str = "templates";

/// A template, with its file and the entry of `templates` that names the file.
struct Defined<'f> {
    entry: At<'f>,
    file: Rc<Path>,
    definition: Definition,
}

pub fn check(main: &File<'_>, teams: &[File<'_>], context: &Context, findings: &mut Findings) {
    if teams.iter().all(|team| team.items(TEMPLATES).is_empty()) {
        return;
    }

    let dir = main.path.parent().unwrap_or(Path::new(""));
    let shipped: HashSet<Arc<str>> = Definition::shipped().into_iter().map(|definition| definition.name).collect();
    let mut known = HashMap::<_, _>::from_iter(defined_by(main, dir, context, findings));

    for team in teams {
        for (name, own) in defined_by(team, dir, context, findings) {
            let template = quote(&name);
            match known.get(&name) {
                Some(other) if other.definition.body == own.definition.body => {}
                Some(other) => {
                    let what = format!(
                        "{} defines the template {template} otherwise than {}, which {} names",
                        own.place(),
                        other.place(),
                        other.entry
                    );
                    findings.refuse(own.entry, what, advice(&own.definition, &other.definition, main.path));
                }
                None if shipped.contains(&name) => {
                    let what = format!("{} redefines the shipped template {template} for all teams", own.place());
                    let advice = format!(
                        "give it a name of its own and call that in the team's receivers, or name the file in {}",
                        main.path.display()
                    );
                    findings.refuse(own.entry, what, advice);
                }
                None => drop(known.insert(name, own)),
            }
        }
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

/// Returns the templates that `part` would have if it were alone. Its patterns are relative to `dir`.
fn defined_by<'f>(
    part: &File<'f>,
    dir: &Path,
    context: &Context,
    findings: &mut Findings,
) -> BTreeMap<Arc<str>, Defined<'f>> {
    let mut decoder = Decoder::new(&part.tree, decode::Context::default());
    let mut all = BTreeMap::new();
    for id in part.items(TEMPLATES) {
        let mut pattern = String::new();
        // `check-config` reports an entry that is no text.
        if pattern.decode(&mut decoder, *id) != Ok(true) || pattern.is_empty() {
            continue;
        }

        let entry = At { file: part.path, line: part.tree.line(*id), key: TEMPLATES };
        let is_relative = !pattern.starts_with(['/', '$']);
        paths::join(dir, &mut pattern);
        let pattern = loading::in_checkout(Path::new(&pattern), is_relative, context);
        let files = Templates::files(slice::from_ref(&pattern));
        if files.is_empty() {
            let what = format!("{} matches no file, so its templates are not checked", pattern.display());
            findings.note(entry, what, "--template.dir says where the files are in this checkout");
        }

        for file in files.into_iter().map(Rc::<Path>::from) {
            let definitions = Definition::in_file(&file).unwrap_or_else(|error| {
                findings.note(entry, format!("the templates of {} are not checked: {error}", file.display()), "");
                Vec::new()
            });
            for definition in definitions {
                if !definition.is_empty || !all.contains_key(&definition.name) {
                    all.insert(Arc::clone(&definition.name), Defined { entry, file: Rc::clone(&file), definition });
                }
            }
        }
    }
    all
}

impl Defined<'_> {
    fn place(&self) -> String {
        format!("{}:{}", self.file.display(), self.definition.line.unwrap_or(1))
    }
}
