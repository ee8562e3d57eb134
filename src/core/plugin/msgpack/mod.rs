//! The type-directed msgpack encoding of values (go-cty `cty/msgpack`).

mod decode;
mod encode;
#[cfg(test)]
mod properties;
#[cfg(test)]
mod tests;

use model::{Type, Value};

/// The extension type of a refined unknown value (go-cty `cty/msgpack/unknown.go`).
const REFINED: i8 = 0x0c;
/// The longest refinement that go-cty accepts.
const REFINEMENT_LIMIT: usize = 1024;
/// The nesting limit, far above that of any real configuration.
const DEPTH_LIMIT: usize = 100;

/// The bytes are not a value of the expected type.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The input is truncated or is not msgpack.
    #[error("the input is not valid msgpack")]
    Malformed,
    #[error("expected {expected}, found {found}")]
    Mismatch { found: String, expected: String },
    #[error("the object attribute {0} is missing or not in the schema")]
    Member(String),
    #[error("the value is nested more than {DEPTH_LIMIT} levels deep")]
    TooDeep,
    #[error("the type of a dynamic value is invalid")]
    Type,
}

/// Decodes a value. Empty input is null. Never panics, whatever the input.
pub fn decode(bytes: &[u8], ty: &Type) -> Result<Value, DecodeError> {
    if bytes.is_empty() {
        return Ok(Value::Null);
    }
    decode::Reader { bytes }.value(ty, 0)
}

/// Encodes a value of type `ty`. Missing object attributes become null.
pub fn encode(value: &Value, ty: &Type) -> Vec<u8> {
    let mut out = Vec::new();
    encode::write(&mut out, value, ty, encode::Numbers::Shortest);
    out
}

/// Encodes a state, with all numbers as strings.
///
/// After a refresh, Terraform compares the in-memory representations of two states
/// (`states/state_equal.go`). A number from a state file or a string has 512 bits of precision, but
/// one from a msgpack integer has 64, so `-refresh-only` would always report a change.
pub(crate) fn encode_state(value: &Value, ty: &Type) -> Vec<u8> {
    let mut out = Vec::new();
    encode::write(&mut out, value, ty, encode::Numbers::Text);
    out
}
