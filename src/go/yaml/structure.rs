//! Provides the macro `structure!`, which generates a struct for a block of the configuration file, with the code to
//! decode it from YAML and to dump it.

/// Declares a struct for a block of the configuration file, and implements `Structure`, `Decode` and `Dump` for it. The
/// input lists the keys with their types and defaults, in the order in which the configuration dump prints them.
///
/// Decoding starts from those defaults, which `initial()` returns. A block that is an explicit null gets the zero
/// values of `Default` instead.
///
/// A key marked `always` is dumped even when it is empty. So is a key with a default, which would otherwise come back
/// when the dump is loaded. A struct marked `checked` must have a method `check(&mut self, &mut Decoder)`, which
/// validates it after all keys were read. A last line `..field: Type;` includes the keys of another such struct.
macro_rules! structure {
    (@key $field:ident) => { stringify!($field) };
    (@key $field:ident $key:literal) => { $key };
    (@initial) => { Default::default() };
    (@initial $initial:expr) => { $initial };
    (@omit $self:ident $field:ident) => { $crate::go::yaml::decode::Dump::is_zero(&$self.$field) };
    (@omit $self:ident $field:ident $($default_or_always:tt)+) => { false };
    (@check) => { |_, _| Ok(()) };
    (@check checked) => { Self::check };
    (
        $(#[$meta:meta])*
        $name:ident $label:literal $($checked:ident)? {
            $( $field:ident $(as $key:literal)? : $type:ty $(= $initial:expr)? $(, $always:ident)? ; )*
            $( .. $included:ident : $included_type:ty ; )?
        }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Debug, Default)]
        pub struct $name { $( pub $field: $type, )* $( pub $included: $included_type, )? }

        impl $crate::go::yaml::decode::Structure for $name {
            const LABEL: &'static str = $label;

            fn keys() -> Vec<&'static str> {
                [$( $crate::go::yaml::structure::structure!(@key $field $($key)?), )*]
                    .into_iter()
                    $( .chain(<$included_type>::keys()) )?
                    .collect()
            }

            fn initial() -> Self {
                $name {
                    $( $field: $crate::go::yaml::structure::structure!(@initial $($initial)?), )*
                    $( $included: <$included_type>::initial(), )?
                }
            }

            fn decode_field(
                &mut self,
                key: &str,
                decoder: &mut $crate::go::yaml::decode::Decoder<'_>,
                id: $crate::go::yaml::NodeId,
            ) -> Result<bool, $crate::go::yaml::decode::Stop> {
                $(
                    if key == $crate::go::yaml::structure::structure!(@key $field $($key)?) {
                        return $crate::go::yaml::decode::Decode::decode(&mut self.$field, decoder, id);
                    }
                )*
                Ok(false $( || self.$included.decode_field(key, decoder, id)? )?)
            }
        }

        impl $crate::go::yaml::decode::Decode for $name {
            fn decode(
                &mut self,
                decoder: &mut $crate::go::yaml::decode::Decoder<'_>,
                id: $crate::go::yaml::NodeId,
            ) -> Result<bool, $crate::go::yaml::decode::Stop> {
                decoder.checked_structure(id, self, $crate::go::yaml::structure::structure!(@check $($checked)?))
            }
        }

        impl $crate::go::yaml::decode::Dump for $name {
            #[cfg(test)]
            fn describe(blocks: &mut $crate::go::yaml::decode::Blocks) {
                let initial = <Self as $crate::go::yaml::decode::Structure>::initial();
                $(
                    let key = $crate::go::yaml::structure::structure!(@key $field $($key)?);
                    let keys = blocks.entry($label).or_default();
                    // Stop at a structure that is already described, because a route contains routes.
                    if keys.iter().any(|(known, ..)| *known == key) {
                        return;
                    }

                    let default = (!$crate::go::yaml::decode::Dump::is_zero(&initial.$field)).then(|| initial.$field.dump());
                    keys.push((key, stringify!($type), default.unwrap_or_default()));
                    <$type>::describe(blocks);
                )*
                $( <$included_type>::describe(blocks); )?
            }

            fn dump(&self) -> $crate::go::yaml::emit::Doc {
                let mut entries = Vec::new();
                $(
                    if !$crate::go::yaml::structure::structure!(@omit self $field $($initial)? $($always)?) {
                        entries.push((
                            $crate::go::yaml::emit::Doc::from($crate::go::yaml::structure::structure!(@key $field $($key)?)),
                            $crate::go::yaml::decode::Dump::dump(&self.$field),
                        ));
                    }
                )*

                $( entries.extend($crate::go::yaml::decode::Dump::dump(&self.$included).into_entries()); )?
                $crate::go::yaml::emit::Doc::Map(entries)
            }

            fn unmasked(&self) -> $crate::go::yaml::emit::Doc {
                $crate::go::yaml::emit::Doc::Map(vec![
                    $( ($crate::go::yaml::structure::structure!(@key $field $($key)?).into(), $crate::go::yaml::decode::Dump::unmasked(&self.$field)), )*
                    $( (stringify!($included).into(), $crate::go::yaml::decode::Dump::unmasked(&self.$included)), )?
                ])
            }

            fn is_zero(&self) -> bool {
                true $( && $crate::go::yaml::decode::Dump::is_zero(&self.$field) )*
                    $( && $crate::go::yaml::decode::Dump::is_zero(&self.$included) )?
            }
        }
    };
}

pub(crate) use structure;
