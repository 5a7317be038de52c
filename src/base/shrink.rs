//! Returns the memory that an alert storm has left in a collection.

/// Shrinks a map, set, queue or heap that is less than a quarter full. Cheap enough to follow each removal.
macro_rules! shrink {
    ($collection:expr) => {{
        let collection = &mut $collection;
        if collection.capacity() > 4 * collection.len().max(256) {
            collection.shrink_to(2 * collection.len());
        }
    }};
}

pub(crate) use shrink;
