//! Property tests with proptest.
//!
//! Every run checks the same cases. `PROPTEST_RNG_SEED=n` selects others, and `PROPTEST_CASES=n`
//! sets their number.

mod mutation;
mod values;

use std::{cell::Cell, fmt::Debug};

pub use mutation::{mutated, mutated_bytes};
use proptest::{
    prelude::*,
    test_runner::{Config, RngSeed, TestRunner, contextualize_config},
};
pub use values::{bytes, hex, line, number, one_of, port, text, word};

/// Asserts that a result is an error whose `Debug` text contains `part`, so that a test cannot pass
/// on an unrelated failure. `|` separates parts of which any is right.
#[track_caller]
pub fn assert_error<T>(result: Result<T, impl Debug>, part: &str) {
    let Err(error) = result else { panic!("expected an error with {part:?}, but it succeeded") };
    let text = format!("{error:?}");
    assert!(part.split('|').any(|part| text.contains(part)), "expected {part:?} in {text}");
}

/// Calls `property`, which fails by panicking, with `cases` inputs.
#[track_caller]
pub fn check<S: Strategy>(cases: usize, inputs: S, property: impl Fn(S::Value)) {
    let config = contextualize_config(Config {
        cases: cases.try_into().expect("a small number"),
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::default()
    });
    let result = TestRunner::new(config).run(&inputs, |input| {
        property(input);
        Ok(())
    });
    result.unwrap_or_else(|error| panic!("the property fails: {error}"));
}

/// Calls `accepts` with valid `samples` and `cases` mutations of them. It returns whether the
/// parser accepted the text, and asserts what must hold for the result.
///
/// It also gets the empty text, and each sample with a byte order mark and with CRLF.
#[track_caller]
pub fn check_mutations(cases: usize, samples: &[&str], accepts: impl Fn(&str) -> bool) {
    accepts("");
    for sample in samples {
        assert!(accepts(sample), "this sample is not valid: {sample:?}");
        accepts(&format!("\u{feff}{sample}"));
        accepts(&sample.replace('\n', "\r\n"));
    }
    let accepted = Cell::new(0);
    check(cases, mutated(samples), |text| accepted.update(|n| n + usize::from(accepts(&text))));
    let accepted = accepted.get();
    assert!(
        accepted > samples.len(),
        "only {accepted} mutations were accepted, so the results were hardly checked"
    );
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    #[test]
    fn mutations_expose_typical_mistakes_of_parsers() {
        let fails = |accepts: fn(&str) -> bool| {
            let failure = catch_unwind(|| check_mutations(2000, &["size=15"], accepts)).err();
            let message = failure.and_then(|failure| failure.downcast::<String>().ok());
            message.is_some_and(|message| message.starts_with("the property fails"))
        };
        // Slicing at a byte offset, and arithmetic without a check.
        assert!(fails(|text| text.len() < 5 || text.split_at(5).0 == "size="));
        assert!(fails(|text| {
            let size = text.strip_prefix("size=");
            size.and_then(|size| size.parse::<u64>().ok()).is_some_and(|size| size * 1000 != 1)
        }));
    }
}
