//! Reads attribute values as Rust types.

use std::collections::BTreeMap;

use model::{Attribute, Path, Problem, Problems, Value};

pub fn text(values: &Value, name: &str) -> Option<String> {
    values.get(name).as_str().map(str::to_owned)
}

/// Reads an integer, or `None` if the value is unset or unknown. A fractional or out-of-range
/// number is an error, because treating it as unset would silently select the default.
pub fn integer(value: &Value, place: Path, diagnostics: &mut Problems) -> Option<i64> {
    let Value::Number(number) = value.plain() else {
        return None;
    };
    let whole = number.as_i64();
    if whole.is_none() {
        let why = if number.as_str().contains('.') {
            "has a fractional part"
        } else {
            "is out of range"
        };
        let detail = format!("The value must be a whole number, but {number} {why}.");
        diagnostics.push(Problem::error("Not a whole number", detail).at(place));
    }
    whole
}

/// Reads a list of strings.
pub fn texts(values: &Value, name: &str) -> Vec<String> {
    let elements = values.get(name).as_list().unwrap_or_default();
    elements
        .iter()
        .filter_map(|text| text.as_str().map(str::to_owned))
        .collect()
}

/// Reads a map of strings.
pub fn text_map(values: &Value, name: &str) -> BTreeMap<String, String> {
    let entries = values.get(name).as_map();
    entries
        .into_iter()
        .flatten()
        .filter_map(|(name, value)| Some((name.clone(), value.as_str()?.to_owned())))
        .collect()
}

/// The non-secret arguments as JSON. They are stored on the hosts so that an import can recover
/// them.
pub fn record(values: &Value, attributes: &[Attribute]) -> String {
    let given = attributes
        .iter()
        .filter(|attribute| !matches!(attribute.mode, model::Mode::Computed))
        .filter(|attribute| !attribute.sensitive && !attribute.write_only)
        .map(|attribute| {
            (
                attribute.name.to_owned(),
                model::json::to_json(values.get(attribute.name)),
            )
        });
    serde_json::Value::Object(given.collect()).to_string()
}
