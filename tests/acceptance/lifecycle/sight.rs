//! An on-call operator gets an overview of all clusters, and discovers them without a state.

use std::{fs, io::Write as _, time::Instant};

use lab::{Host, HostSpec, Release, peers::provider::Cli};
use serde_json::Value as Json;
use tests::{Outcome, Run, Site, newcomer::Newcomer, page::code};

use crate::manual::installation::get_started;

const SEE: &str = "docs/guides/monitoring.md";
const TAKE_OVER: &str = "docs/guides/take-over-an-existing-cluster.md";

/// Installs a stopped etcd and a stopped step-ca, as another tool would.
fn add_unmanaged_units(host: &Host) -> Outcome {
    for (unit, program) in [("etcd-old", "etcd --name old"), ("step-other", "step-ca")] {
        let path = format!("etc/systemd/system/{unit}.service");
        fs::write(
            host.root_directory().join(path),
            format!("[Service]\nExecStart=/usr/bin/{program}\n"),
        )?;
    }
    Ok(())
}

#[test]
fn status_and_discovery_find_clusters_without_a_state() -> Outcome {
    let site = Site::new("sight", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    let newcomer = Newcomer::new(&site)?;
    get_started(&newcomer, |text| text)?;
    let commands = |section: &str| code(SEE, section, "shell");

    let all = newcomer.follow(&commands("## Check all clusters")?[0])?;
    all.expect_ok();
    for words in ["ready k8s 3 of 3", "ready main", "none none"] {
        all.expect_output(words);
    }
    newcomer.follow(&commands("## Check one cluster")?[0])?.expect_output("follower");
    let anywhere = newcomer.follow(&commands("## Use a remote state, or none")?[0])?;
    anywhere.expect_ok();
    assert_eq!(anywhere.text.matches("3 of 3").count(), 3, "{anywhere}");

    // The login can be given by options alone.
    let first = &site.hosts()[0];
    let program = newcomer.home().join(".local/bin/terraform-provider-etcd");
    for words in [&["status"][..], &["discover", &first.address().to_string()]] {
        let mut command = std::process::Command::new(&program);
        command.current_dir(newcomer.home()).args(words).args(["--user", first.user()]);
        command.arg("--identity").arg(first.private_key_file());
        command.arg("--known-hosts").arg(first.known_hosts_file());
        let started = Instant::now();
        Run::from(command.output()?).expect_ok();
        let _ = writeln!(std::io::stderr(), "{} took {:?}", words[0], started.elapsed());
    }

    // It refreshes by itself, shows the latest steps, and exits when its reader does.
    let watched = newcomer.follow(
        "terraform-provider-etcd status --watch | sed '/^HEALTH *CLUSTER/{x;/./{x;q};x;h}'",
    )?;
    assert_eq!(watched.text.matches("CLUSTER").count(), 2, "{watched}");
    watched.expect_output("etcd_cluster/k8s: ");

    // Problems appear in the output and in the exit code.
    let host = &site.hosts()[1];
    host.root_text(&["systemctl", "stop", "etcd-k8s-2"])?;
    let stopped = newcomer.follow(&commands("## Check all clusters")?[0])?;
    assert_eq!(stopped.code, 1, "{stopped}");
    stopped.expect_output("unit etcd-k8s-2.service is stopped");
    let doctor = newcomer.follow(&code(SEE, "## Diagnose a cluster", "shell")?[0])?;
    assert_eq!(doctor.code, 1, "{doctor}");
    doctor.expect_output("unit etcd-k8s-2.service is stopped tofu plan tofu apply");
    host.root_text(&["systemctl", "start", "etcd-k8s-2"])?;
    newcomer.follow(&commands("## Export HTML or JSON")?[0])?.expect_ok();
    let json: Json = serde_json::from_slice(&fs::read(newcomer.home().join("etcd.json"))?)?;
    assert_eq!(json["clusters"][0]["healthy_members"], 3, "{json}");
    let page = fs::read_to_string(newcomer.home().join("etcd.html"))?;
    assert!(page.contains("No problems found"), "{page}");

    // The data source reports the same problems.
    let check = newcomer
        .read(&code("docs/data-sources/status.md", "## Example Usage", "terraform")?.concat());
    fs::write(newcomer.home().join("check.tf"), check)?;
    let plan = newcomer.follow("tofu plan -detailed-exitcode")?;
    plan.expect_ok();
    assert!(!plan.text.contains("Warning"), "{plan}");

    // The state is lost, and so is the configuration.
    newcomer.follow("rm terraform.tfstate* *.tf")?.expect_ok();
    // An unmanaged etcd is not listed.
    let other = "systemd-run --unit=other /opt/bin/etcd-3.* --name=theirs --data-dir=/run/theirs \
                 --listen-client-urls=http://127.0.0.1:12379 \
                 --advertise-client-urls=http://127.0.0.1:12379 \
                 --listen-peer-urls=http://127.0.0.1:12380";
    host.root_text(&["sh", "-c", other])?;
    add_unmanaged_units(host)?;
    let commands = code(TAKE_OVER, "## Import a cluster that this provider created", "shell")?;
    newcomer.follow(&commands[0])?.expect_ok();
    newcomer.follow("tofu fmt -check -diff")?.expect_ok();
    let found = fs::read_to_string(newcomer.home().join("main.tf"))?;
    assert!(
        found.contains("# unmanaged etcd member theirs on")
            && found.contains("(other.service) was deployed by an unknown tool"),
        "{found}"
    );
    assert_eq!(found.matches("and is stopped").count(), 1, "{found}");
    assert_eq!(found.matches("# step-ca on").count(), 1, "{found}");
    let taken = newcomer.follow(&commands[1])?;
    taken.expect_ok();
    taken.expect_output("2 to import, 0 to add, 0 to change, 0 to destroy");
    newcomer.follow("tofu plan -detailed-exitcode")?.expect_ok();

    host.root_text(&["systemctl", "is-active", "other"])?;

    // Hosts without any records are not reported as healthy.
    for host in site.hosts() {
        host.root_text(&[
            "sh",
            "-c",
            "rm /var/lib/etcd-node/ledger.json /etc/etcd-node/ledger.json",
        ])?;
    }
    let anywhere = code(SEE, "## Use a remote state, or none", "shell")?.concat();
    let of_hosts =
        anywhere.lines().find(|line| line.contains("--host")).ok_or("a command for hosts")?;
    let nothing = newcomer.follow(of_hosts)?;
    assert_eq!(nothing.code, 3, "{nothing}");
    site.down()
}

#[test]
fn terraform_query_generates_a_configuration_that_only_imports() -> Outcome {
    if !lab::peers::cli::has_newest_terraform_or_skip() {
        return Ok(());
    }
    let mut site = Site::new("query", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
    site.cli = Cli::NewestTerraform;
    site.example("quickstart")?;
    // Terraform's own generator would write null for it.
    site.write("main.tf", &site.with("restart_trigger = \"\"")?)?;
    site.set(&site.quickstart())?;
    site.init()?;
    site.apply()?.expect_ok();
    let id = site.state("etcd_cluster.demo")?["id"].clone();

    // The state and the resources are lost. The query names only a host that does not run the CA.
    fs::remove_file(site.directory().join("terraform.tfstate"))?;
    site.set(&serde_json::json!({}))?;
    site.write("main.tf", &site.head())?;
    let hosts = site.hosts();
    let address = |index: usize| hosts[index].address().to_string();
    add_unmanaged_units(&hosts[1])?;
    let example =
        |kind| code(&format!("docs/list-resources/{kind}.md"), "## Example Usage", "terraform");
    let lists = [example("step_ca")?, example("cluster")?].concat().concat();
    let lists = lists.replace("10.0.1.10", &address(2));
    site.write("main.tfquery.hcl", &lists)?;
    let query = site.run(&["query", "-no-color", "-generate-config-out=imported.tf"])?;
    query.expect_ok();
    for words in [
        format!("hosts={},name=main", address(0)),
        format!("hosts={},name=demo", [0, 1, 2].map(address).join(",")),
        "Warning: Unmanaged clusters are not listed".to_owned(),
        "Warning: Unmanaged CAs are not listed".to_owned(),
        format!("terraform-provider-etcd discover {}", address(2)),
    ] {
        query.expect_output(&words);
    }
    let apply = site.apply()?;
    apply.expect_ok();
    apply.expect_output("2 imported, 0 added, 0 changed, 0 destroyed");
    assert_eq!(site.state("etcd_cluster.found_0")?["id"], id);
    site.expect_no_change()?;

    // The reference advises replacing the issuer with a reference.
    let generated = fs::read_to_string(site.directory().join("imported.tf"))?;
    let parts = generated
        .split_once("  issuer = {\n")
        .and_then(|(before, rest)| Some((before, rest.split_once("\n  }\n")?.1)));
    let (before, after) = parts.ok_or_else(|| generated.clone())?;
    let reference = "  issuer = etcd_step_ca.found_0.issuer\n";
    site.write("imported.tf", &[before, reference, after].concat())?;
    site.expect_no_change()?;

    // Names select results, and an unreachable host does not hide its cluster.
    hosts[1].root_text(&["systemctl", "stop", "ssh"])?;
    let selecting = lists.replace("config {", "config {\nnames = [\"demo\"]");
    site.write("main.tfquery.hcl", &selecting)?;
    let query = site.run(&["query", "-no-color"])?;
    query.expect_ok();
    query.expect_output("name=demo");
    query.expect_output(&format!("{} is unreachable", address(1)));
    assert!(!query.text.contains("name=main"), "{query}");
    site.down()
}
