//! Parsing arbitrary state JSON never panics, and every parsed value round-trips.

#![no_main]

mod golden;

use model::json::{from_json, from_slice, to_json};
use libfuzzer_sys::fuzz_target;

fuzz_target!(|data: &[u8]| {
    let Some((ty, text)) = golden::split(data) else {
        return;
    };
    if let Ok(value) = from_slice(text, ty) {
        assert_eq!(from_json(&to_json(&value), ty), Ok(value));
    }
});
