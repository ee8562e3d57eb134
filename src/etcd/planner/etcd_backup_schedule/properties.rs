//! Property tests of the parsers of calendar and cron expressions.

use property::{check, check_mutations};
use proptest::prelude::*;

use super::timing::{calendar::Calendar, cron};

#[test]
fn an_accepted_calendar_has_a_positive_gap_between_runs() {
    let samples = [
        "Mon..Fri,Sun 2027-01,07-01/2 09..17:00,30:15.5 UTC",
        "2030..2032-2~3/1 0/6:0",
        "@1797845400",
    ];
    check_mutations(1000, &samples, |text| {
        let Ok(calendar) = Calendar::parse(text) else {
            return false;
        };
        let last_year = calendar.last_year();
        assert!(last_year.is_none_or(|year| (1970..=2199).contains(&year)));
        assert!(calendar.longest_gap_s().is_none_or(|gap_s| gap_s >= 60));
        true
    });
}

#[test]
fn cron_translates_only_to_valid_calendars() {
    let samples = ["*/15 9-17 1,15 jan-JUN/2 1-5", "5 0/6 */2 * 0,6"];
    check_mutations(1000, &samples, |text| {
        let Some(calendars) = cron::translate(text) else {
            return false;
        };
        for calendar in calendars {
            assert_eq!(Calendar::parse(&calendar).err(), None, "{calendar}");
        }
        true
    });
}

#[test]
fn a_cron_range_translates_like_the_list_of_its_values() {
    let inputs = (0..60).prop_flat_map(|first| (Just(first), first..60, 1..=30_usize));
    check(500, inputs, |(first, last, step)| {
        let minutes = (first..=last).step_by(step);
        let list: Vec<String> = minutes.map(|minute| minute.to_string()).collect();
        let by_range = cron::translate(&format!("{first}-{last}/{step} 3 * * sun"));
        assert!(by_range.is_some());
        let by_list = cron::translate(&format!("{} 03 * * 7", list.join(",")));
        assert_eq!(by_range, by_list);
    });
}
