//! Gauges in the Prometheus text format, for the textfile collector of `node_exporter`.

use std::{collections::BTreeMap, fmt};

use crate::name::Name;

/// The metrics that only a renewal timer can keep current: the free disk space, and whether the CAs
/// respond.
pub const REPORT_FILE: &str = "/var/lib/etcd-node/metrics/report.prom";

/// The certificates on a host.
pub const CERTIFICATES_FILE: &str = "/var/lib/etcd-node/metrics/certificates.prom";

/// The version of the helper that timers run.
pub const HELPER_FILE: &str = "/var/lib/etcd-node/metrics/helper.prom";

/// What a backup schedule is configured to do. An apply writes it.
pub fn schedule_file(schedule: &Name) -> String {
    format!("/var/lib/etcd-node/metrics/schedule-{schedule}.prom")
}

/// The help text of each gauge, and its values by their labels. `node_exporter` rejects a series
/// that appears twice.
#[derive(Debug, Default)]
pub struct Gauges(BTreeMap<String, (&'static str, BTreeMap<String, i64>)>);

impl Gauges {
    pub fn add(&mut self, (name, help): (&str, &'static str), labels: &[(&str, &str)], value: i64) {
        let labels = labels.iter().map(|(label, text)| {
            let escaped = text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
            format!("{label}=\"{escaped}\"")
        });
        let (_, series) = self.0.entry(name.to_owned()).or_insert((help, BTreeMap::new()));
        series.insert(labels.collect::<Vec<_>>().join(","), value);
    }
}

impl fmt::Display for Gauges {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, (help, series)) in &self.0 {
            writeln!(formatter, "# HELP {name} {help}\n# TYPE {name} gauge")?;
            for (labels, value) in series {
                writeln!(formatter, "{name}{{{labels}}} {value}")?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn groups_the_series_of_a_gauge_and_escapes_their_labels() {
        let mut gauges = Gauges::default();
        for (name, path) in [("a", "/x"), ("b", "/x"), ("a", "/\"y\\"), ("a", "/x")] {
            gauges.add((name, "Help."), &[("path", path)], 1);
        }
        assert_eq!(
            gauges.to_string(),
            "# HELP a Help.\n# TYPE a gauge\na{path=\"/\\\"y\\\\\"} 1\na{path=\"/x\"} 1\n# HELP b \
             Help.\n# TYPE b gauge\nb{path=\"/x\"} 1\n"
        );
    }
}
