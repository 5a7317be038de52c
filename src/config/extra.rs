//! `--config.extra-file`: a second file for the keys that only Carillon has, which other tools would refuse in the main
//! file (docs/reference/server.md).

use std::{
    collections::{HashMap, HashSet},
    path::Path,
};

use super::{
    ConfigError, content,
    environment::{self, Environment, Expansion},
    places::{self, Place, line_of},
    read, refuse_faults,
    schema::top::{File, Global, Receiver},
    unread_document,
};
use crate::go::{
    text::quote,
    yaml::{
        Fault, Kind, NodeId, Tree,
        decode::{Context, Decode as _, Decoder, Dump as _, Stop, Structure as _},
    },
};

const KEYS: [&str; 4] = ["global", "receivers", "templates", "event_recorder"];
const GLOBAL_KEY: &str = "smtp_auth_oauth2";

pub(super) struct ExtraFile<'p> {
    pub path: &'p Path,
    pub text: String,
    tree: Tree,
    places: Vec<Place>,
    pub content_hash: u64,
}

/// Rewrites an `error` that was found in the `--config.extra-file` at `path`, so that each message names that file, the
/// line and the key. `places` gives the line of each key.
fn named(path: &Path, places: &[Place], error: ConfigError) -> ConfigError {
    let ConfigError::Invalid { faults, .. } = error else { return error };

    let text = |fault: &Fault| {
        let line =
            fault.line.or_else(|| line_of(places, &fault.path)).map(|line| format!(":{line}")).unwrap_or_default();
        let key = if fault.path.is_empty() { String::new() } else { format!("{}: ", fault.path) };
        format!("{}{line}: {key}{}", path.display(), fault.reason)
    };
    let message = Vec::from_iter(faults.iter().map(text)).join("; ");
    ConfigError::Extra { path: path.to_owned(), message, faults }
}

impl<'p> ExtraFile<'p> {
    /// Reads and parses the `--config.extra-file` at `path`. The environment variables that it uses are recorded in
    /// `expansion`, so that their values are masked like those of the main file.
    pub fn read(
        path: &'p Path,
        environment: Option<Environment>,
        expansion: &mut Expansion,
    ) -> Result<Self, ConfigError> {
        let text = read(path)?;
        let mut tree = Tree::parse(&text).map_err(|error| named(path, &[], error.into()))?;
        let content_hash = content::hash(&tree);
        let places = places::of_tree(&tree, places::ALL);

        if let Some(environment) = environment {
            expansion.apply(&mut tree, environment).map_err(|error| named(path, &[], error))?;
        }
        Ok(ExtraFile { path, places, text, tree, content_hash })
    }

    /// Fails if `faults`, the errors found in the `--config.extra-file`, is not empty. The error names that file and
    /// looks up each key's line in it. `expansion` masks the values of environment variables.
    pub fn refuse(&self, faults: Vec<Fault>, expansion: &Expansion) -> Result<(), ConfigError> {
        let refused = refuse_faults(&mut Decoder::new(&self.tree, Context::default()), faults);
        refused.map_err(|error| named(self.path, &self.places, expansion.hide_from(error, &self.text)))
    }

    /// Merges the settings of the `--config.extra-file` into the `main` configuration, except its receivers. Those are
    /// returned instead, since they have to inherit from `global` before they are added.
    pub fn add_to(
        &self,
        main: &mut File,
        context: Context<'_>,
        expansion: &Expansion,
    ) -> Result<Vec<Receiver>, ConfigError> {
        let mut decoder = Decoder::new(&self.tree, context);
        let Some(root) = self.tree.root().filter(|root| !decoder.is_null(*root)) else { return Ok(Vec::new()) };

        let mut own = File::default();
        let decoded = own.decode(&mut decoder, root).and_then(|_| self.add_global_key(root, main, &mut decoder));
        if let Err(stop) = decoded {
            decoder.fail(stop);
        }

        let fault =
            |path: &str, reason: &str| Fault { path: path.to_owned(), reason: reason.to_owned(), ..Fault::default() };
        let mut faults = decoder.faults;
        if faults.is_empty() {
            for place in self.places.iter().filter(|place| is_misplaced(place)) {
                faults.push(fault(&place.path, "this key belongs in the main file"));
            }
        }

        if main.event_recorder.is_zero() {
            main.event_recorder = own.event_recorder;
        } else if !own.event_recorder.is_zero() {
            faults.push(fault("event_recorder", "the main file has this key too"));
        }
        main.templates.append(&mut own.templates);

        self.refuse(faults, expansion)?;
        Ok(own.receivers)
    }

    /// Copies `global.smtp_auth_oauth2` ([`GLOBAL_KEY`]), the only global setting allowed in the `--config.extra-file`,
    /// into the `main` configuration. It is skipped if the extra file has errors.
    fn add_global_key(&self, root: NodeId, main: &mut File, decoder: &mut Decoder<'_>) -> Result<(), Stop> {
        let global = main.global.get_or_insert_with(|| Box::new(Global::initial()));
        let node = self.child(root, "global").and_then(|global| self.child(global, GLOBAL_KEY));

        if let Some(node) = node
            && decoder.faults.is_empty()
        {
            global.integrations.decode_field(GLOBAL_KEY, decoder, node)?;
        }
        Ok(())
    }

    fn child(&self, parent: NodeId, name: &str) -> Option<NodeId> {
        let Kind::Map(entries) = self.tree.kind(parent) else { return None };
        entries
            .iter()
            .find(|(key, _)| matches!(self.tree.kind(*key), Kind::Scalar { text, .. } if **text == *name))
            .map(|(_, value)| *value)
    }

    /// Returns a message for each part of the `--config.extra-file` that has no effect: a second YAML document, or the
    /// integrations of a receiver that the `main` file does not define. `own` are the extra file's receivers. These are
    /// not errors, so that the extra file cannot block changes to the main file.
    pub fn ignored_parts(&self, main: &File, own: &[Receiver]) -> Vec<String> {
        let known: HashSet<&String> = main.receivers.iter().map(|receiver| &receiver.name).collect();
        let mut parts = Vec::new();
        for receiver in own.iter().filter(|receiver| !receiver.integrations.is_zero()) {
            if !known.contains(&receiver.name) {
                parts.push(format!("{}, so these integrations get nothing", self.lacking(receiver)));
            }
        }

        parts.extend(unread_document(self.path, &self.text));
        parts
    }

    fn lacking(&self, receiver: &Receiver) -> String {
        format!("{}: the main file has no receiver {}", self.path.display(), quote(&receiver.name))
    }

    /// Appends the integrations of `own`, the receivers in the `--config.extra-file`, to the receivers of the same name
    /// in `main`. Returns warnings about variables that are not expanded, and about empty receivers that `main` lacks.
    pub fn add_receivers(&self, main: &mut File, own: Vec<Receiver>, is_expanding: bool) -> Vec<String> {
        let path = self.path.display();
        let unexpanded = environment::unexpanded(&self.places, is_expanding);
        let mut warnings =
            Vec::from_iter(unexpanded.map(|(place, what)| format!("{path}:{}: {}: {what}", place.line, place.path)));

        let mut lists: HashMap<&str, _> =
            main.receivers.iter_mut().map(|known| (known.name.as_str(), &mut known.integrations)).collect();
        for receiver in own {
            match lists.get_mut(receiver.name.as_str()) {
                Some(known) => known.append(receiver.integrations),
                None if receiver.integrations.is_zero() => warnings.push(self.lacking(&receiver)),
                None => {}
            }
        }

        warnings
    }
}

fn is_misplaced(place: &Place) -> bool {
    match place.path.split_once('.') {
        None => !place.key.is_empty() && !KEYS.contains(&&*place.key),
        Some(("global", key)) => key == place.key && key != GLOBAL_KEY,
        Some((parent, key)) => parent.starts_with("receivers[") && key == "labels",
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::config::{LoadOptions, Loaded, parse};

    const MAIN: &str = "global: {smtp_from: a@example.org, smtp_smarthost: 'mail:25', smtp_auth_username: a}\n\
                        route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://x/'}]}]";

    fn load(extra: &str) -> Result<Loaded, String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("extra.yml");
        std::fs::write(&path, extra).unwrap();

        let options = LoadOptions {
            extra_file: Some(path),
            environment: Some(|_| Some("hidden".to_owned())),
            ..LoadOptions::default()
        };
        parse(MAIN, Path::new("/"), &options).map_err(|error| error.to_string())
    }

    #[test]
    fn extra_integrations_follow_those_of_the_main_file_and_are_masked() {
        let extra = "\u{feff}global: {smtp_auth_oauth2: {client_id: id, client_secret: hidden, token_url: 'http://t/'}}\r\n\
                     receivers:\r\n- name: r\r\n  webhook_configs: [{url: 'http://y/hidden'}]\r\n  email_configs: [{to: $(TO)}]\r\n- name: other\r\n";
        let loaded = load(extra).unwrap();

        let kinds = Vec::from_iter(loaded.config.receivers[0].integrations.iter().map(|one| (one.kind, one.index)));
        assert_eq!(kinds, [("email", 0), ("webhook", 0), ("webhook", 1)]);
        assert!(!loaded.original.contains("hidden") && loaded.original.contains(" auth_oauth2"), "{}", loaded.original);
        assert!(loaded.warnings.len() == 1 && loaded.warnings[0].contains("no receiver \"other\""));

        let commented = load(&format!("{extra}# note")).unwrap();
        let changed = load(&extra.replace("//y", "//z")).unwrap();
        assert!(commented.content_hash == loaded.content_hash && changed.content_hash != loaded.content_hash);
        assert_ne!(changed.hash, loaded.hash);
        assert_eq!(load("# nothing yet\n").unwrap().config.receivers[0].integrations.len(), 1);
    }

    #[test]
    fn lost_integrations_and_a_second_document_load_and_are_named() {
        let good = "---\nreceivers: [{name: r, webhook_configs: [{url: 'http://y/'}]}]\n";
        for (extra, said) in [
            (good.replace("name: r", "name: s"), "extra.yml: the main file has no receiver \"s\""),
            (good.repeat(2), "extra.yml:3: a second document"),
            (format!("---\n{good}"), "extra.yml:2: a second document"),
        ] {
            let loaded = load(&extra).unwrap();
            assert!(matches!(&loaded.ignored_parts[..], [part] if part.contains(said)), "{:?}", loaded.ignored_parts);
            assert_eq!(loaded.warnings, loaded.ignored_parts);
        }

        for extra in [good, "receivers: [{name: s}]"] {
            assert_eq!(load(extra).unwrap().ignored_parts, Vec::<String>::new());
        }
    }

    #[test]
    fn an_error_names_the_file_the_line_and_the_key() {
        for (extra, said) in [
            ("\nroute: {receiver: r}", "extra.yml:2: route: this key belongs in the main file"),
            ("global:\n  resolve_timeout: 1m", "extra.yml:2: global.resolve_timeout: this key belongs"),
            ("receivers:\n- name: r\n  labels: {a: b}", "extra.yml:3: receivers[0].labels: this key belongs"),
            ("receivers:\n- name: r\n  slack_configs: [{channel: a}]", "extra.yml:3: receivers[0].slack_configs[0]"),
            ("receivers:\n- name: r\n  matrix_config: []", "extra.yml:3: receivers[0]"),
            ("receivers: [", "extra.yml:"),
        ] {
            let error = load(extra).unwrap_err();
            assert!(error.contains(said), "{error}");
        }
    }
}
