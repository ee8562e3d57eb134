//! What a run prints: its progress, and the state of a lab after a failure.

use std::{
    error::Error,
    fs,
    io::{self, Write as _},
    time::Instant,
};

use tests::Site;

/// The output of the last apply that was interrupted.
pub(super) const INTERRUPTED: &str = "interrupted.log";
/// The provider's log of that apply.
pub(super) const PROVIDER: &str = "provider.log";

const DESCRIBE_HOST: &str = r#"
df -h /var | tail -n 1
for unit in $(systemctl list-units --all --plain --no-legend 'etcd-*.service' 'step-ca*.service' old.service | cut -d ' ' -f 1); do
  echo "-- $unit: $(systemctl is-active "$unit")"
  journalctl -q -o short-iso --no-hostname -n 15 -u "$unit" | cut -c -400
done
tail -n 15 /var/log/etcd-backups/*.log /var/lib/etcd-node/log.jsonl 2>&1 | cut -c -400
"#;

#[derive(Clone, Copy)]
pub(super) struct Log {
    pub(super) seed: u64,
    pub(super) started: Instant,
}

impl Log {
    pub(super) fn report(self, line: &str) {
        let (seed, seconds) = (self.seed, self.started.elapsed().as_secs());
        let _ = writeln!(io::stderr(), "seed {seed}, {seconds} s: {line}");
    }

    /// Prints the configuration, the last interrupted apply and the hosts' logs, and then the
    /// error.
    pub(super) fn failure(self, site: &Site, error: &(dyn Error + 'static)) {
        for (name, most) in
            [("main.tf", 80), ("resources.tf.json", 400), (INTERRUPTED, 100), (PROVIDER, 60)]
        {
            if let Ok(text) = fs::read_to_string(site.directory().join(name)) {
                let lines: Vec<&str> = text.lines().collect();
                let end = lines[lines.len().saturating_sub(most)..].join("\n");
                self.report(&format!("the end of {name}:\n{end}"));
            }
        }
        for host in site.hosts() {
            let text = host.root_text(&["sh", "-c", DESCRIBE_HOST]);
            let text = text.unwrap_or_else(|error| error.to_string());
            self.report(&format!("host {} ({}):\n{text}", host.name(), host.address()));
        }
        let causes = std::iter::successors(Some(error), |&error| error.source());
        let causes: Vec<String> = causes.map(ToString::to_string).collect();
        self.report(&format!("failed: {}", causes.join(": ")));
    }
}
