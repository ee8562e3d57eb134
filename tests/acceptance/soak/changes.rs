//! Every change of a cluster that runs, killed again and again while clients write.

use std::fs;

use lab::{HostSpec, Release};
use tests::{Outcome, Site, cluster::while_writing};

use crate::{
    killed::{Kill, apply_with_kills},
    nodes::on,
};

#[test]
fn no_change_that_is_killed_loses_a_write() -> Outcome {
    let site = Site::prepared("changes", vec![HostSpec::new(Release::Bookworm); 4])?;
    let newest = fs::read_to_string(site.directory().join("main.tf"))?;
    let at = |version: &str| -> Outcome {
        site.write("main.tf", &newest)?;
        let text = site.with(&format!("version = \"{version}\""))?;
        site.write("main.tf", &text)
    };
    on(&site, &[1, 2, 3])?;
    at("3.5.35")?;
    site.apply()?.expect_ok();
    let change = |kill: Kill, wanted: &dyn Fn() -> Outcome| -> Outcome {
        wanted()?;
        while_writing(&[site.member(1)], || {
            let kills = apply_with_kills(&site, kill)?;
            assert!(kills > 3, "killed {kills} times");
            Ok(())
        })?;
        site.expect_no_change()
    };
    change(Kill::Steps, &|| at("3.6.16"))?;
    change(Kill::Calls, &|| at("3.5.35"))?;
    change(Kill::Steps, &|| on(&site, &[1, 4, 3]))?;
    change(Kill::Calls, &|| on(&site, &[1]))?;
    change(Kill::Steps, &|| on(&site, &[1, 2, 3]))?;
    site.down()
}
