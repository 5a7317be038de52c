//! Hashes a YAML file's content, independent of its formatting. Nodes of different releases compare the hash, so it
//! must not change.

use std::collections::HashMap;

use md5::{Digest as _, Md5};

use crate::go::yaml::{
    Kind, NodeId, Tree,
    scalar::{self, Scalar},
};

/// The hash of a YAML scalar of at most this many bytes is not cached, because computing it again costs no more than a
/// lookup.
const SHORT_BYTES_MAX: usize = 54;

/// Hashes the content of `tree`, ignoring comments, spacing, quotes and the order of keys. The result is never 0.
pub(super) fn hash(tree: &Tree) -> u64 {
    tree.root().map_or(0, |root| of_node(tree, root, &mut HashMap::new())).max(1)
}

/// Hashes the YAML node `id` and everything below it. `known` caches the hashes of lists, maps and long scalars, so
/// that a node is not hashed again for each alias that refers to it.
fn of_node(tree: &Tree, id: NodeId, known: &mut HashMap<NodeId, u64>) -> u64 {
    let is_worth_keeping = !matches!(tree.kind(id), Kind::Scalar { text, .. } if text.len() <= SHORT_BYTES_MAX);
    if is_worth_keeping && let Some(hash) = known.get(&id) {
        return *hash;
    }

    let mut child = |id: NodeId| of_node(tree, id, known).to_be_bytes();
    let hash = match tree.kind(id) {
        Kind::Alias(target) => u64::from_be_bytes(child(*target)),
        Kind::Scalar { text, plain, tag } if scalar::resolve(text, *plain, *tag) == Ok(Scalar::Null) => {
            digest(b'n', &[])
        }
        Kind::Scalar { text, .. } => digest(b's', text.as_bytes()),
        Kind::List(items) => digest(b'l', &items.iter().copied().flat_map(child).collect::<Vec<u8>>()),
        Kind::Map(entries) => {
            let mut pairs: Vec<[[u8; 8]; 2]> =
                entries.iter().map(|(key, value)| [child(*key), child(*value)]).collect();
            pairs.sort_unstable();
            digest(b'm', pairs.as_flattened().as_flattened())
        }
    };

    if is_worth_keeping {
        known.insert(id, hash);
    }
    hash
}

fn digest(kind: u8, bytes: &[u8]) -> u64 {
    let digest = Md5::new_with_prefix([kind]).chain_update(bytes).finalize();
    digest.iter().take(8).fold(0, |hash, byte| hash << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::config::{LoadOptions, environment::Environment, parse};

    fn of(text: &str) -> u64 {
        hash(&Tree::parse(text).unwrap())
    }

    #[test]
    fn formatting_does_not_change_the_hash() {
        for text in ["{a: [x, x, 1], b: null}", "# note\nb:\n\n'a':\n  - &it \"x\" # note\n  - *it\n  - '1'\n"] {
            assert_eq!(of(text), 0xca2f_5a37_3e8a_41b1, "{text}");
        }
    }

    #[test]
    fn different_values_or_list_orders_change_the_hash() {
        for (one, other) in [("[a, b]", "[b, a]"), ("a: b", "b: a"), ("a: b", "[a, b]"), ("a: null", "a: 'null'")] {
            assert_ne!(of(one), of(other), "{one}");
        }
    }

    #[test]
    fn nested_aliases_are_not_unfolded() {
        let lines: Vec<String> = (0..100).map(|level| format!("- &a{} [*a{level}, *a{level}]\n", level + 1)).collect();
        assert_ne!(of(&format!("- &a0 x\n{}", lines.concat())), of(&format!("- &a0 z\n{}", lines.concat())));
    }

    #[test]
    fn secrets_change_the_content_hash_and_the_environment_does_not() {
        let load = |host: &str, environment: Environment| {
            let text = "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://HOST/$(POD)'}]}]";
            let options = LoadOptions { environment: Some(environment), ..LoadOptions::default() };
            parse(&text.replace("HOST", host), Path::new(""), &options).unwrap()
        };

        let one = load("east", |_| Some("one".to_owned()));
        let two = load("east", |_| Some("two".to_owned()));
        assert_eq!(one.content_hash, two.content_hash);
        assert_ne!(one.hash, two.hash);
        assert_ne!(one.content_hash, load("west", |_| Some("one".to_owned())).content_hash);
    }
}
