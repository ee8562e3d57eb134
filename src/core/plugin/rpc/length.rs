//! The limit on the length of the collections in a configuration.

use model::{Diagnostic, Diagnostics, Segment, Value};

/// The most elements in one list, set or map, and the most blocks of one type.
const MAX_ELEMENTS: usize = 10_000;

/// Refuses a configuration with a longer collection at any depth.
pub(super) fn check(config: &Value) -> Result<(), Diagnostics> {
    for (name, value) in config.as_map().into_iter().flatten() {
        let length = longest(value);
        if length > MAX_ELEMENTS {
            let detail = format!(
                "{name} contains a collection of {length} elements, but the limit is \
                 {MAX_ELEMENTS}. Check the expression that generates it."
            );
            let error = Diagnostic::error("Too many elements", detail);
            return Err(error.at(Segment::Name(name.clone())).into());
        }
    }
    Ok(())
}

fn longest(value: &Value) -> usize {
    match value.plain() {
        Value::List(items) => items.iter().map(longest).fold(items.len(), usize::max),
        Value::Map(items) => items.values().map(longest).fold(items.len(), usize::max),
        _ => 0,
    }
}
