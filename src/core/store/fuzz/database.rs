//! Edits of a bbolt file. Each three bytes of the input are a position and its new content.

#![no_main]

use store_fuzz::{DELTA, SNAPSHOT, read, repair_checksums};

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let mut snapshot = SNAPSHOT.clone();
    for [low, high, byte] in input.as_chunks().0 {
        let position = usize::from(u16::from_le_bytes([*low, *high])) % snapshot.len();
        snapshot[position] = *byte;
    }
    repair_checksums(&mut snapshot);
    read(&snapshot, DELTA.as_bytes(), 32);
});
