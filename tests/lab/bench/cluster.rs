//! A CA and clusters on clean hosts.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use super::{Error, Figures, Goal, baseline, election, memory, place};
use crate::Host;
use crate::command::command;
use crate::home::Home;
use crate::peers::provider::Provider;

/// Hosts, and so members of each cluster.
const HOSTS: usize = 3;
/// The cookie that go-plugin passes to a provider to show that it was started by a CLI (`Handshake`
/// in both CLIs' `plugin/serve.go`).
const COOKIE: (&str, &str) =
    ("TF_PLUGIN_MAGIC_COOKIE", "d602bf8f470bc67ca7faa0386276bbdd4330efaf76d1a219cb4d6991ca9872b2");

pub(super) fn measure(
    home: &Home,
    provider: &Provider,
    archives: &Path,
    figures: &mut Figures,
) -> Result<(), Error> {
    let script = baseline::creation(home, HOSTS, archives)?;
    let lab = place::lab(home, HOSTS)?;
    let login = baseline::login(&lab)?;
    let alone = baseline::bare_etcd(home, &lab)?;
    let nothing = baseline::plan_of_nothing(home, provider, lab.directory())?;

    let directory = lab.directory().join("clusters");
    let variables = place::variables(lab.hosts(), archives);
    let place = place::Place::new(home, provider, directory, "clusters.tf", &variables)?;
    let (create, peak) = memory::watched(&provider.binary, || place.apply("create", &[]));
    let create = create? - election::seconds(lab.hosts())?;
    // The first refresh also closes the journals of the creation.
    let first_plan = place.plan("plan", &[])?;
    let plan = place.plan("plan", &[])?;
    let second = place.apply("second cluster", &["-var=desired={more_clusters=1}"])?;
    let host = &lab.hosts()[0];
    let status = place.on_call("status", host, &["status"])?;
    let discovery = place.on_call("discovery", host, &["discover", &host.address().to_string()])?;
    let (read_only, as_root) = plans_with_both_logins(&place, lab.hosts())?;
    let handshake = handshake(&provider.binary)?;
    lab.down()?;

    let what = "Create a CA and 3 members on clean hosts, without the first election";
    let baseline = ("a parallel shell script with step-ca and TLS", script);
    figures.seconds(what, Goal::Ratio(1.1), create, Some(baseline));
    let baseline = ("etcd alone until its first write", alone);
    figures.seconds("Second cluster on the same hosts", Goal::None, second, Some(baseline));
    let baseline = ("tofu plan of nothing and one SSH login", nothing + login);
    figures.seconds("First plan after the creation", Goal::None, first_plan, Some(baseline));
    figures.seconds("Plan without changes", Goal::Ratio(1.7), plan, Some(baseline));
    let what = "Plan of 2 clusters through the read-only login";
    figures.seconds(what, Goal::Ratio(1.0), read_only, Some(("the plan as root", as_root)));
    let baseline = Some(("one SSH login", login));
    figures.seconds("Status of 2 clusters", Goal::None, status, baseline);
    figures.seconds(
        "Discovery of a host, and of the 2 that it leads to",
        Goal::None,
        discovery,
        baseline,
    );
    let what = "Start of the provider to its handshake";
    figures.add((what, "ms", handshake * 1000.0), Goal::None, None);
    figures.add(("Resident memory in apply", "MiB", peak), Goal::Limit(64.0), None);
    Ok(())
}

/// Seconds for a plan through the read-only login, and as root.
fn plans_with_both_logins(place: &place::Place<'_>, hosts: &[Host]) -> Result<(f64, f64), Error> {
    let script = "useradd -m -p '*' drift; cp -r ~root/.ssh ~drift; chown -R drift ~drift";
    for host in hosts {
        host.root_text(&["sh", "-ec", script])?;
    }
    let all =
        ["-var=desired={more_clusters=1}", "-var=read_only_user=drift", "-var=read_only=true"];
    place.apply("read-only login", &all[..2])?;
    // Root has logged in before, too. A first login also starts the user manager of systemd.
    place.plan("first read-only plan", &all)?;
    Ok((place.plan("read-only plan", &all)?, place.plan("plan", &all[..2])?))
}

/// Seconds from the provider's start until it prints its handshake line.
fn handshake(binary: &Path) -> Result<f64, Error> {
    let failed = |source| Error::File { path: binary.to_owned(), source };
    let mut provider = command(&[binary]);
    provider.env(COOKIE.0, COOKIE.1).env("PLUGIN_PROTOCOL_VERSIONS", "5");
    // As both CLIs do. The provider then generates a certificate, its first use of random numbers.
    provider.env("PLUGIN_CLIENT_CERT", include_str!("client.crt"));
    provider.stdout(Stdio::piped()).stderr(Stdio::null());
    let started = Instant::now();
    let mut child = provider.spawn().map_err(failed)?;
    let stdout = child.stdout.take().expect("the provider's output is piped");
    let read = BufReader::new(stdout).read_line(&mut String::new());
    let seconds = started.elapsed().as_secs_f64();
    child.kill().and_then(|()| child.wait()).map_err(failed)?;
    read.map_err(failed)?;
    Ok(seconds)
}
