//! Property tests of the parsers of unit files, environment files and `systemctl show` output.

use property::{check, check_mutations, line, number, one_of, text, word};
use proptest::{collection::vec, prelude::*};

use super::{facts, syntax};
use crate::clock;

fn escaped(word: &str, quote: char) -> String {
    let inner = word.replace('\\', "\\\\");
    let inner = inner.replace(quote, &format!("\\{quote}"));
    format!("{quote}{inner}{quote}")
}

#[test]
fn quoted_words_round_trip() {
    let inputs = (vec(text(), 0..=4), one_of(['"', '\'']), one_of([" ", " \t"]));
    check(1000, inputs, |(words, quote, gap)| {
        let quoted: Vec<String> = words.iter().map(|word| escaped(word, quote)).collect();
        assert_eq!(syntax::words(&quoted.join(gap)), words);
    });
}

#[test]
fn a_variable_round_trips_with_either_line_ending() {
    let inputs = (word(), line(), one_of(["\n", "\r\n", ""]));
    check(1000, inputs, |(name, value, ending)| {
        let file = format!("# A=1\n\n{name} = {}{ending}", escaped(&value, '"'));
        assert_eq!(syntax::variables(&file), [(name, value)]);
    });
}

#[test]
fn comments_and_line_endings_do_not_change_a_unit() {
    let sample = "[Service]\nUser = etcd\nExecStart=/bin/etcd \\\n  --name 'a b' \\\n  --debug\n";
    check_mutations(1000, &[sample], |unit| {
        let settings = syntax::settings(unit);
        let commented = unit.replace('\n', "\r\n; A=1\r\n");
        assert_eq!(syntax::settings(&commented), settings);
        !settings.is_empty()
    });
}

#[test]
fn a_time_span_is_the_sum_of_its_parts_unless_that_overflows() {
    let seconds = prop_oneof![number(), Just(i64::MAX.unsigned_abs() / 1_000_000)];
    let inputs = (one_of([0_u64, 1, 59]), seconds, 0..=999_999);
    check(1000, inputs, |(minutes, seconds, us)| {
        let sum = (i128::from(minutes) * 60 + i128::from(seconds)) * 1_000_000 + i128::from(us);
        let span = format!("{minutes}min {seconds}.{us:06}s");
        assert_eq!(clock::span_us(&span), i64::try_from(sum).ok());
    });
}

#[test]
fn damaged_properties_give_times_in_whole_seconds() {
    let samples = [
        "ActiveState=active\nNextElapseUSecMonotonic=5us\n",
        "ActiveState=active\nNextElapseUSecMonotonic=1d 2h 3min 4.5s\n",
        "ActiveState=active\nMainPID=4711\nActiveEnterTimestamp=Sat 2026-11-21 03:59:59.5 \
         UTC\nExecStart={ path=/bin/etcd ; argv[]=/bin/etcd --name a ; ignore_errors=no }\n",
    ];
    check_mutations(3000, &samples, |block| {
        let fact = facts::parse("a.service", block, 1_795_233_599_123, 60_000_000);
        assert_eq!(fact.next_elapse_ms % 1000, 0);
        assert_eq!(fact.active_since_ms % 1000, 0);
        assert!(fact.exec_start.iter().all(|line| block.contains(line)));
        fact.next_elapse_ms != 0 || fact.active_since_ms != 0
    });
}
