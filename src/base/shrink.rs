//! Frees the unused capacity that a burst of alerts has left in a collection.

/// Shrinks the capacity of a map, set, queue or heap that is less than a quarter full. It is cheap enough to call after
/// each removal.
macro_rules! shrink {
    ($collection:expr) => {{
        let collection = &mut $collection;
        if collection.capacity() > 4 * collection.len().max(256) {
            collection.shrink_to(2 * collection.len());
        }
    }};
}

pub(crate) use shrink;
