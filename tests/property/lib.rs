//! Seeded property tests.
//!
//! Every run checks the same cases. `PROPERTY_SEED=n` selects others, and `PROPERTY_SCALE=n` checks
//! n times as many.

mod generator;
mod mutation;

use std::{
    env,
    fmt::Debug,
    panic::{AssertUnwindSafe, catch_unwind},
};

pub use generator::Generator;

const DEFAULT_SEED: u64 = 1;

/// Asserts that a result is an error whose `Debug` text contains `part`, so that a test cannot pass
/// on an unrelated failure. `|` separates parts of which any is right.
#[track_caller]
pub fn assert_error<T>(result: Result<T, impl Debug>, part: &str) {
    let Err(error) = result else { panic!("expected an error with {part:?}, but it succeeded") };
    let text = format!("{error:?}");
    assert!(part.split('|').any(|part| text.contains(part)), "expected {part:?} in {text}");
}

/// Calls `property`, which fails by panicking, with `cases` generated inputs.
pub fn check<T: Clone + Debug>(
    cases: usize,
    mut generate: impl FnMut(&mut Generator) -> T,
    mut property: impl FnMut(T),
) {
    let seed = setting("PROPERTY_SEED").unwrap_or(DEFAULT_SEED);
    let scale = setting("PROPERTY_SCALE").unwrap_or(1).max(1);
    let mut generator = Generator::new(seed);
    for round in 1..=scale {
        for _ in 0..cases {
            let input = generate(&mut generator);
            let outcome = catch_unwind(AssertUnwindSafe(|| property(input.clone())));
            assert!(
                outcome.is_ok(),
                "the property fails with PROPERTY_SEED={seed} PROPERTY_SCALE={round} for this \
                 input:\n{input:?}"
            );
        }
    }
}

/// Calls `accepts` with valid `samples` and `cases` mutations of them. It returns whether the
/// parser accepted the text, and asserts what must hold for the result.
///
/// The first mutations are the empty text, and each sample with a byte order mark and with CRLF.
pub fn check_mutations(cases: usize, samples: &[&str], mut accepts: impl FnMut(&str) -> bool) {
    let mut fixed = vec![String::new()];
    for sample in samples {
        assert!(accepts(sample), "this sample is not valid: {sample:?}");
        fixed.extend([format!("\u{feff}{sample}"), sample.replace('\n', "\r\n")]);
    }
    let mut accepted = 0;
    check(
        cases,
        |random| {
            let sample = random.pick(samples);
            fixed.pop().unwrap_or_else(|| random.mutate(sample))
        },
        |text| accepted += usize::from(accepts(&text)),
    );
    assert!(
        accepted > samples.len(),
        "only {accepted} mutations were accepted, so the results were hardly checked"
    );
}

fn setting(name: &str) -> Option<u64> {
    let text = env::var(name).ok()?;
    let number = text.parse();
    Some(number.unwrap_or_else(|error| panic!("{name} must be a whole number: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seed_determines_the_inputs() {
        let texts = |seed| Generator::new(seed).list(20..=20, |random| random.mutate("a=1"));
        assert_eq!(texts(1), texts(1));
        assert_ne!(texts(1), texts(2));
    }

    #[test]
    fn a_failure_names_the_seed_and_the_input() {
        let failure = catch_unwind(|| check(1, |_| "planted", |text| assert_eq!(text, "")));
        let failure = failure.expect_err("the property is false");
        let message = failure.downcast_ref::<String>().expect("a message");
        assert!(message.contains("PROPERTY_SEED="), "{message}");
        assert!(message.ends_with("\"planted\""), "{message}");
    }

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
