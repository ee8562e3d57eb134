//! A CA and a cluster on clean hosts behind a slow link.

use std::path::Path;

use serde_json::json;

use super::{Error, Figures, Goal, place};
use crate::containers::link::Link;
use crate::home::Home;
use crate::peers::mirror;
use crate::peers::provider::Provider;

/// A value of `download.delivery`, with the rows of the duration and of the bytes sent.
struct Case {
    delivery: Option<&'static str>,
    duration: &'static str,
    sent: &'static str,
}

macro_rules! case {
    ($delivery:expr, $name:literal) => {
        Case {
            delivery: $delivery,
            duration: concat!("Create a CA and 3 members, far, ", $name),
            sent: concat!("Sent with ", $name),
        }
    };
}

const CASES: [Case; 4] = [
    case!(Some("direct"), "`direct`"),
    case!(None, "the default"),
    case!(Some("relay"), "`relay`"),
    case!(Some("upload"), "`upload`"),
];

pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let mut direct = 0.0;
    for case in CASES {
        let lab = place::lab(home, 3)?;
        let link = Link::far();
        let known_hosts = lab.directory().join("known_hosts.far");
        let proxies = link.connect(lab.hosts(), &known_hosts).map_err(Error::Network)?;
        let mut variables = place::variables(lab.hosts(), archives);
        variables["known_hosts_file"] = json!(known_hosts);
        variables["delivery"] = json!(case.delivery);
        variables["proxies"] = proxies
            .iter()
            .map(|proxy| json!({ "host": proxy.ip(), "port": proxy.port() }))
            .collect();
        variables["download_mirror"] =
            json!(mirror::serve(&lab, archives).map_err(Error::Network)?);
        let directory = lab.directory().join("far");
        let place = place::Place::new(home, provider, directory, "far.tf", &variables)?;
        let create = place.apply("create, far", &[])?;
        let bytes = u32::try_from(link.take_sent_bytes()).unwrap_or(u32::MAX);
        let plan = place.plan("plan, far", &[])?;
        lab.down()?;

        if case.delivery == Some("direct") {
            direct = create;
        }
        let (goal, baseline) = if case.delivery.is_none() {
            (Goal::Ratio(1.8), ("the same with `direct`", direct))
        } else {
            (Goal::None, ("the bytes sent, at 20 Mbit/s", link.sending_time(bytes).as_secs_f64()))
        };
        figures.seconds(case.duration, goal, create, Some(baseline));
        let megabytes = f64::from(bytes) / 1e6;
        figures.add((case.sent, "MB", megabytes), Goal::None, None);
        if case.delivery.is_none() {
            figures.seconds("Plan without change, far", Goal::None, plan, None);
        }
    }
    Ok(())
}
