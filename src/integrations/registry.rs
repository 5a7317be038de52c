//! What an integration implements, and what is generated from the list of integrations.

use std::{any::Any, fmt::Debug, sync::Arc};

use super::{BuildContext, BuildError, Notifier, Shared};
use crate::go::yaml::{
    NodeId,
    decode::{Decoder, Dump, Stop, Structure},
    emit::Doc,
};

/// The settings of an integration: one entry of a receiver's `NAME_configs`, declared with `structure!`.
pub trait Settings: Any + Debug + Dump + Send + Sync {
    /// Its keys in `global`; `()` if it has none.
    type Global: GlobalKeys
    where
        Self: Sized;

    /// Fills in what the entry leaves to `global`.
    ///
    /// # Errors
    /// A required value is in neither place, or the resulting values do not go together.
    fn inherit(&mut self, global: &mut Self::Global, shared: &Shared<'_>) -> Result<(), Stop>
    where
        Self: Sized;

    /// Adds defaults that Alertmanager's dump of the configuration shows only for receivers that a route uses.
    fn complete_if_routed(&mut self) {}

    /// Runs at the start and at every reload.
    ///
    /// # Errors
    /// Certificates, keys or proxies that cannot be used.
    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError>;

    /// The configured limit of a request, which the integration applies itself.
    fn timeout(&self) -> Option<std::time::Duration> {
        None
    }

    /// What to change, if the vendor has retired the configured service or has announced to.
    fn deprecation(&self) -> Option<&'static str> {
        None
    }
}

/// An integration's keys in `global`.
pub trait GlobalKeys: Structure + Dump {
    /// Where Alertmanager's dump has them, lowest first. That order differs from the one in receivers.
    const POSITION: u8 = u8::MAX;

    /// # Errors
    /// Keys are given that exclude each other.
    fn check(&self) -> Result<(), Stop> {
        Ok(())
    }
}

impl GlobalKeys for () {}

impl Structure for () {
    const LABEL: &'static str = "global";

    fn keys() -> Vec<&'static str> {
        Vec::new()
    }

    fn initial() {}

    fn decode_field(&mut self, _: &str, _: &mut Decoder<'_>, _: NodeId) -> Result<bool, Stop> {
        Ok(false)
    }
}

impl Dump for () {
    fn dump(&self) -> Doc {
        Doc::Null
    }

    fn is_zero(&self) -> bool {
        true
    }
}

/// One integration of a receiver, checked and with everything inherited.
#[derive(Clone, Debug)]
pub struct IntegrationConfig {
    /// `webhook`, `email`, …: the name in the notification log and in metrics.
    pub kind: &'static str,
    /// Within the list of its kind, from 0.
    pub index: usize,
    pub send_resolved: bool,
    pub settings: Arc<dyn Settings>,
}

/// The default of a key: a call of a template of `template/default.tmpl`.
macro_rules! default_template {
    ($name:literal) => {
        concat!("{{ template \"", $name, "\" . }}").to_owned()
    };
}

/// Generates `NAMES`, `Lists` and `Globals` from pairs of `module::Settings`. The module's name is the integration's.
/// Those before the semicolon are Alertmanager's.
macro_rules! integrations {
    ($($name:ident :: $settings:ident),*; $($own:ident :: $own_settings:ident,)*) => {
        /// Alertmanager's integrations. Their metrics always exist; those of the others only when they are configured.
        pub const NAMES: &[&str] = &[$(stringify!($name)),*];

        registry::integrations!(@all $($name::$settings,)* $($own::$own_settings,)*);
    };
    (@all $($name:ident :: $settings:ident,)*) => {
        /// The `NAME_configs` keys of a receiver. A null entry is kept, so that `inherit` can refuse it by name.
        #[derive(Clone, Debug, Default)]
        pub struct Lists {
            $($name: Vec<Option<Box<$name::$settings>>>,)*
        }

        /// The keys that integrations have in `global`.
        #[derive(Clone, Debug, Default)]
        pub struct Globals {
            $($name: <$name::$settings as Settings>::Global,)*
        }

        // A scope for the imports.
        const _: () = {
            use $crate::go::yaml::{NodeId, decode::{Decode as _, Decoder, Dump, Stop, Structure}, emit::Doc};

            type GlobalOf<T> = <T as Settings>::Global;

            impl Lists {
                /// Completes every entry. Returns the failures, each with the path of its entry: `slack_configs[0]`.
                pub fn inherit(&mut self, globals: &mut Globals, shared: &Shared<'_>) -> Vec<(String, Stop)> {
                    let mut failures = Vec::new();
                    $(for (index, entry) in self.$name.iter_mut().enumerate() {
                        let result = match entry {
                            Some(entry) => entry.inherit(&mut globals.$name, shared),
                            None => Err(Stop::because(concat!("missing ", stringify!($name), " config"))),
                        };
                        if let Err(stop) = result {
                            failures.push((format!("{}[{index}]", $name::$settings::LABEL), stop));
                        }
                    })*
                    failures
                }

                pub fn append(&mut self, other: Lists) {
                    $(self.$name.extend(other.$name);)*
                }

                /// See [`Settings::complete_if_routed`].
                pub fn complete_if_routed(&mut self) {
                    $(for entry in self.$name.iter_mut().flatten() {
                        entry.complete_if_routed();
                    })*
                }

                /// All entries, in the order of the list.
                #[must_use]
                pub fn configs(&self) -> Vec<IntegrationConfig> {
                    let mut all = Vec::new();
                    $(all.extend(self.$name.iter().flatten().enumerate().map(|(index, entry)| IntegrationConfig {
                        kind: stringify!($name),
                        index,
                        send_resolved: entry.send_resolved,
                        settings: std::sync::Arc::new($name::$settings::clone(entry)),
                    }));)*
                    all
                }
            }

            impl Structure for Lists {
                const LABEL: &'static str = "receivers";

                fn keys() -> Vec<&'static str> {
                    vec![$($name::$settings::LABEL),*]
                }

                fn initial() -> Self {
                    Self::default()
                }

                fn decode_field(&mut self, key: &str, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
                    $(if key == $name::$settings::LABEL {
                        return self.$name.decode(decoder, id);
                    })*
                    Ok(false)
                }
            }

            impl Dump for Lists {
                #[cfg(test)]
                fn describe(blocks: &mut $crate::go::yaml::decode::Blocks) {
                    $($name::$settings::describe(blocks);)*
                }

                fn dump(&self) -> Doc {
                    let lists = [$(($name::$settings::LABEL, &self.$name as &dyn Dump)),*];
                    let given = lists.into_iter().filter(|(_, list)| !list.is_zero());
                    Doc::Map(given.map(|(key, list)| (key.into(), list.dump())).collect())
                }

                fn is_zero(&self) -> bool {
                    $(self.$name.is_empty())&&*
                }
            }

            impl Globals {
                /// The failures of [`GlobalKeys::check`].
                #[must_use]
                pub fn check(&self) -> Vec<Stop> {
                    [$(self.$name.check()),*].into_iter().filter_map(Result::err).collect()
                }
            }

            impl Structure for Globals {
                const LABEL: &'static str = "global";

                fn keys() -> Vec<&'static str> {
                    [$(GlobalOf::<$name::$settings>::keys()),*].concat()
                }

                fn initial() -> Self {
                    Globals { $($name: Structure::initial(),)* }
                }

                fn decode_field(&mut self, key: &str, decoder: &mut Decoder<'_>, id: NodeId) -> Result<bool, Stop> {
                    Ok($(self.$name.decode_field(key, decoder, id)?)||*)
                }
            }

            impl Dump for Globals {
                #[cfg(test)]
                fn describe(blocks: &mut $crate::go::yaml::decode::Blocks) {
                    $(GlobalOf::<$name::$settings>::describe(blocks);)*
                }

                fn dump(&self) -> Doc {
                    let mut parts = [$((GlobalOf::<$name::$settings>::POSITION, self.$name.dump())),*];
                    parts.sort_by_key(|(position, _)| *position);
                    Doc::Map(parts.into_iter().flat_map(|(_, part)| part.into_entries()).collect())
                }

                fn is_zero(&self) -> bool {
                    $(self.$name.is_zero())&&*
                }
            }
        };
    };
}

pub(super) use default_template;
pub(super) use integrations;
