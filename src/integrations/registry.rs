//! The traits that each integration's settings implement, and the macro that turns the list of integrations into a
//! receiver's `*_configs` lists and the keys of `global`.

use std::{any::Any, fmt::Debug, sync::Arc};

use super::{BuildContext, BuildError, Notifier, Shared};
use crate::go::yaml::{
    NodeId,
    decode::{Decoder, Dump, Stop, Structure},
    emit::Doc,
};

/// The settings of an integration: one entry of a receiver's `NAME_configs`, declared with `structure!`.
pub trait Settings: Any + Debug + Dump + Send + Sync {
    /// The type with the integration's keys in the `global` section, or `()` if it has none.
    type Global: GlobalKeys
    where
        Self: Sized;

    /// Completes this integration's settings: a value that it does not set is taken from the `global` section, if that
    /// has a key for it.
    ///
    /// # Errors
    /// A required value is neither in the entry nor in `global`, or the resulting values conflict.
    fn inherit(&mut self, global: &mut Self::Global, shared: &Shared<'_>) -> Result<(), Stop>
    where
        Self: Sized;

    /// Fills in the defaults that this integration gets only if some route uses its receiver. This mimics Alertmanager,
    /// whose printed configuration lacks those defaults for unused receivers.
    fn complete_if_routed(&mut self) {}

    /// Removes what [`Settings::inherit`] has filled in although a file must not state it, so that the printed
    /// configuration can be loaded. Loading fills it in again.
    fn remove_derived(&mut self) {}

    /// Builds the integration's notifier. It is called at startup and at every reload.
    ///
    /// # Errors
    /// A configured certificate, key or proxy cannot be used.
    fn build(&self, context: &BuildContext) -> Result<Box<dyn Notifier>, BuildError>;

    /// Returns the configured timeout of a request, if there is one. The integration applies it itself.
    fn timeout(&self) -> Option<std::time::Duration> {
        None
    }

    /// Returns migration advice if the vendor has retired the configured service, or has announced that it will.
    fn deprecation(&self) -> Option<&'static str> {
        None
    }
}

/// The keys that an integration has in the `global` section of the configuration.
pub trait GlobalKeys: Structure + Dump {
    /// The sort key that orders this integration's keys among the others when the `global` section is printed. The
    /// order is the one that Alertmanager prints.
    const POSITION: u8 = u8::MAX;

    /// Validates this integration's keys in the `global` section.
    ///
    /// # Errors
    /// Mutually exclusive keys are set.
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

/// The validated configuration of one integration of a receiver, including the values inherited from `global`.
#[derive(Clone, Debug)]
pub struct IntegrationConfig {
    /// The integration's name in the notification log and in metrics, such as `webhook` or `email`.
    pub kind: &'static str,
    /// The entry's zero-based index in the receiver's `NAME_configs` list.
    pub index: usize,
    pub send_resolved: bool,
    pub settings: Arc<dyn Settings>,
}

/// Expands to a call of the built-in template `$name`, for use as the default value of a configuration key.
macro_rules! default_template {
    ($name:literal) => {
        concat!("{{ template \"", $name, "\" . }}").to_owned()
    };
}

/// Generates `NAMES`, `Lists` and `Globals` from a list of `module::Settings` pairs. Each module's name is its
/// integration's name. The pairs before the semicolon are the integrations that Alertmanager has too.
macro_rules! integrations {
    ($($name:ident :: $settings:ident),*; $($own:ident :: $own_settings:ident,)*) => {
        /// The names of the integrations that also exist in Prometheus Alertmanager. Metrics for these are always
        /// exported, whereas Carillon's own integrations get metrics only when they are configured.
        pub const NAMES: &[&str] = &[$(stringify!($name)),*];

        registry::integrations!(@all $($name::$settings,)* $($own::$own_settings,)*);
    };
    (@all $($name:ident :: $settings:ident,)*) => {
        /// The integration lists of one receiver, such as `slack_configs` and `email_configs`. A YAML null in a list is
        /// kept as `None`, so that `inherit` can report which entry is missing.
        #[derive(Clone, Debug, Default)]
        pub struct Lists {
            $($name: Vec<Option<Box<$name::$settings>>>,)*
        }

        /// The keys of all integrations in the `global` section.
        #[derive(Clone, Debug, Default)]
        pub struct Globals {
            $($name: <$name::$settings as Settings>::Global,)*
        }

        // This constant only provides a scope for the imports.
        const _: () = {
            use $crate::go::yaml::{NodeId, decode::{Decode as _, Decoder, Dump, Stop, Structure}, emit::Doc};

            type GlobalOf<T> = <T as Settings>::Global;

            impl Lists {
                /// Completes each integration of the receiver with the values that it inherits from the `global`
                /// section. Returns the errors, each with the path of its entry, such as `slack_configs[0]`.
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

                /// Fills in the defaults that apply only if a route uses this receiver, by calling
                /// [`Settings::complete_if_routed`] on each of its integrations.
                pub fn complete_if_routed(&mut self) {
                    $(for entry in self.$name.iter_mut().flatten() {
                        entry.complete_if_routed();
                    })*
                }

                /// Calls [`Settings::remove_derived`] on each of the receiver's integrations.
                pub fn remove_derived(&mut self) {
                    $(for entry in self.$name.iter_mut().flatten() {
                        entry.remove_derived();
                    })*
                }

                /// Returns the configurations of all the receiver's integrations, ordered by kind and then by index.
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
                /// Validates each integration's keys in the `global` section ([`GlobalKeys::check`]), and returns the
                /// errors.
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
