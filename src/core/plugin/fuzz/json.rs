//! Parsing arbitrary state JSON never panics, and every parsed value round-trips.

#![no_main]

mod golden;

use libfuzzer_sys::fuzz_target;
use model::json::{from_json, from_slice, to_json};

fuzz_target!(|data: &[u8]| {
    let Some((ty, text)) = golden::split(data) else {
        return;
    };
    if let Ok(value) = from_slice(text, ty) {
        assert_eq!(from_json(&to_json(&value), ty), Ok(value));
    }
});
