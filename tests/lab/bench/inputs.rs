//! `status` of one cluster, with a state that is mostly another provider's, and with the known
//! hosts of a large company.

use std::{fmt::Write as _, fs, path::Path};

use serde_json::json;

use super::{Error, Figures, Goal, memory, place};
use crate::{home::Home, peers::provider::Provider};

const STATE_BYTES: usize = 200_000_000;
const KNOWN_HOSTS: usize = 50_000;

pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let lab = place::lab(home, 3)?;
    let host = &lab.hosts()[0];
    let variables = place::variables(lab.hosts(), archives);
    let directory = lab.directory().join("inputs");
    let state = directory.join("terraform.tfstate");
    let place = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    place.apply("a cluster", &[])?;
    let status = |what| place.on_call(what, host, &["status"]);
    let baseline = Some(("the same with a small one", status("status")?));

    let known_hosts = host.known_hosts_file();
    let own = edit(&known_hosts, |own| {
        let (_, key) = own.lines().next().and_then(|line| line.split_once(' ')).unwrap_or_default();
        (0..KNOWN_HOSTS).fold(own.to_owned(), |mut text, number| {
            let _ = writeln!(text, "host-{number}.example {key}");
            text
        })
    })?;
    let what = "Status with 50,000 known hosts";
    figures.seconds(what, Goal::None, status(what)?, baseline);
    edit(&known_hosts, |_| own)?;

    let rules: Vec<_> = (0..100).map(|port| json!({ "port": port, "tags": ["a"] })).collect();
    let instances = json!([{ "attributes": { "rules": rules } }]);
    let other = json!({ "mode": "managed", "type": "other", "name": "a", "instances": instances });
    let other = format!("{other},");
    let others = format!("\"resources\":[{}", other.repeat(STATE_BYTES / other.len()));
    edit(&state, |text| {
        let compact = serde_json::from_str::<serde_json::Value>(text).unwrap_or_default();
        compact.to_string().replacen("\"resources\":[", &others, 1)
    })?;
    let what = "Status with a state of 200 MB";
    let (seconds, peak) = memory::watched(&provider.binary, || status(what));
    figures.seconds(what, Goal::None, seconds?, baseline);
    figures.add(("Resident memory of that status", "MiB", peak), Goal::Limit(1900.0), None);
    Ok(lab.down()?)
}

/// Returns the previous text.
fn edit(path: &Path, change: impl FnOnce(&str) -> String) -> Result<String, Error> {
    let failed = |source| Error::File { path: path.to_owned(), source };
    let text = fs::read_to_string(path).map_err(failed)?;
    fs::write(path, change(&text)).map_err(failed)?;
    Ok(text)
}
