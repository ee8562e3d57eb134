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
    delivery: &'static str,
    duration: &'static str,
    sent: &'static str,
}

const CASES: [Case; 3] = [
    Case {
        delivery: "upload",
        duration: "Create a CA and 3 members, far, `upload`",
        sent: "Sent with `upload`",
    },
    Case {
        delivery: "relay",
        duration: "Create a CA and 3 members, far, `relay`",
        sent: "Sent with `relay`",
    },
    Case {
        delivery: "direct",
        duration: "Create a CA and 3 members, far, `direct`",
        sent: "Sent with `direct`",
    },
];

pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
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
        if case.delivery == "direct" {
            let url = mirror::serve(&lab, archives).map_err(Error::Network)?;
            variables["download_mirror"] = json!(url);
        }
        let directory = lab.directory().join("far");
        let place = place::Place::new(home, provider, directory, "far.tf", &variables)?;
        let create = place.apply("create, far", &[])?;
        let bytes = u32::try_from(link.take_sent_bytes()).unwrap_or(u32::MAX);
        let plan = place.plan("plan, far", &[])?;
        lab.down()?;

        let sending = link.sending_time(bytes).as_secs_f64();
        let floor = Some(("the bytes sent, at 20 Mbit/s", sending));
        figures.seconds(case.duration, Goal::None, create, floor);
        let megabytes = f64::from(bytes) / 1e6;
        figures.add((case.sent, "MB", megabytes), Goal::None, None);
        if case.delivery == "upload" {
            figures.seconds("Plan without change, far", Goal::None, plan, None);
        }
    }
    Ok(())
}
