//! From release files to a cluster, following the docs as a new user would.

use std::{error::Error, fs};

use lab::{
    HostSpec, Release,
    bucket::{self, Bucket},
};
use tests::{Outcome, Site, frozen, newcomer::Newcomer, page::code};

use crate::backups::{Age, found};

const GUIDE: &str = "docs/guides/getting-started.md";
const MAINTENANCE: &str = "docs/guides/maintenance.md";
const RECOVERY: &str = "docs/guides/when-hosts-die.md";

#[test]
fn the_readme_leads_from_a_release_to_a_cluster() -> Outcome {
    let site = Site::new("readme", vec![HostSpec::new(Release::Bookworm); 3])?;
    let newcomer = Newcomer::new(&site)?;
    newcomer.install()?;
    // The files that registries require.
    let stem = format!("terraform-provider-etcd_{}_", env!("CARGO_PKG_VERSION"));
    let check =
        newcomer.follow(&format!("cd release && ls && sha256sum --strict -c {stem}SHA256SUMS"))?;
    check.expect_ok();
    for end in ["SHA256SUMS", "linux_amd64.zip", "manifest.json"] {
        check.expect_output(&format!("{stem}{end}"));
    }
    apply_the_quickstart(&newcomer)?;
    frozen::keep(&newcomer.home().join("examples/quickstart"), site.hosts())?;
    site.down()
}

fn apply_the_quickstart(newcomer: &Newcomer<'_>) -> Outcome {
    newcomer.follow(&code(GUIDE, "## 3.", "shell")?[0])?.expect_ok();
    let commands = code(GUIDE, "## 5.", "shell")?;
    let hosts = r#"echo 'hosts = ["10.0.1.10", "10.0.1.11", "10.0.1.12"]' > terraform.tfvars"#;
    let applied = newcomer.follow(&format!("cd examples/quickstart\n{hosts}\n{}", commands[0]))?;
    applied.expect_ok();
    applied.expect_output("Apply complete! Resources: 2 added");
    let check = commands[1].replace("k8s", "demo");
    let health = newcomer.follow(&format!("cd examples/quickstart\n{check}"))?;
    assert_eq!(health.text.matches("is healthy").count(), 3, "{health}");
    Ok(())
}

/// Follows the first guide with an edit to its configuration, and returns that configuration.
pub(crate) fn get_started(
    newcomer: &Newcomer<'_>,
    change: impl FnOnce(String) -> String,
) -> Result<String, Box<dyn Error>> {
    newcomer.install()?;
    get_started_when_installed(newcomer, change)
}

fn get_started_when_installed(
    newcomer: &Newcomer<'_>,
    change: impl FnOnce(String) -> String,
) -> Result<String, Box<dyn Error>> {
    newcomer.follow(&code(GUIDE, "## 3.", "shell")?[0])?.expect_ok();
    let expected = newcomer.read(&change(code(GUIDE, "## 4.", "terraform")?.concat()));
    fs::write(newcomer.home().join("main.tf"), &expected)?;
    let created = newcomer.follow(&code(GUIDE, "## 5.", "shell")?[0])?;
    created.expect_ok();
    // A caller may have renamed the cluster.
    let shown = newcomer.read(&code(GUIDE, "## 5.", "text")?[0]);
    for line in shown.lines().filter(|line| *line != "..." && !line.contains("k8s")) {
        created.expect_output(line.trim());
    }
    Ok(expected)
}

/// Follows the steps after [`get_started`], in which the client writes `/app/color`, and returns
/// the longer configuration.
pub(crate) fn add_backups_and_a_client(
    site: &Site,
    newcomer: &Newcomer<'_>,
    bucket: &Bucket,
    configuration: &str,
) -> Result<String, Box<dyn Error>> {
    let (of_data, of_ca) = (tempfile::tempdir()?, tempfile::tempdir()?);
    let schedules = code(GUIDE, "## 6.", "terraform")?
        .concat()
        .replacen("age1…", &Age::new(of_data.path())?.recipient, 1)
        .replace("age1…", &Age::new(of_ca.path())?.recipient)
        .replace("acme-etcd", bucket.name())
        .replace("https://s3.example.org", &bucket.endpoint())
        .replace("etcd-backup", bucket::KEY);
    let mut configuration = format!("{configuration}\n{schedules}");
    fs::write(newcomer.home().join("main.tf"), &configuration)?;
    fs::write(newcomer.home().join("backup-secret.txt"), bucket::SECRET)?;
    newcomer.follow(&code(GUIDE, "## 6.", "shell")?[1])?.expect_ok();
    for folder in ["k8s", "ca-main"] {
        assert!(!found(&bucket.path(folder), ".db.age").is_empty(), "{folder}");
    }

    configuration += &newcomer.read(&code(GUIDE, "## 7.", "terraform")?.concat());
    fs::write(newcomer.home().join("main.tf"), &configuration)?;
    newcomer.follow("tofu apply")?.expect_ok();
    let put = newcomer.read(&code(GUIDE, "## 7.", "shell")?.concat());
    site.hosts()[2].root_text(&["sh", "-ec", &put])?;
    Ok(configuration)
}

mod soak {
    use lab::Family;
    use tests::cluster::Member;

    use super::*;

    #[test]
    fn a_user_without_root_installs_from_git_and_creates_a_cluster() -> Outcome {
        let site = Site::new("source", vec![HostSpec::new(Release::Bookworm); 3])?;
        let newcomer = Newcomer::with_sources(&site)?;
        let install = &code("docs/guides/install.md", "## Build from source", "shell")?[1];
        // The machine's /tmp is a small tmpfs.
        let install = format!("export TMPDIR=$HOME\n{install}");
        let installed = newcomer.follow(&install.replace("URL", "file://$HOME/repository"))?;
        installed.expect_ok();
        installed.expect_output("is installed for OpenTofu and Terraform");
        get_started_when_installed(&newcomer, |text| text)?;
        site.down()
    }

    #[test]
    fn the_guide_leads_to_a_cluster_and_back() -> Outcome {
        let site = Site::new("guide", vec![HostSpec::new(Release::Bookworm); 3])?;
        let newcomer = Newcomer::new(&site)?;
        let gateway = site.lab.network().ok_or("a network")?.gateway(Family::V4);
        let bucket = Bucket::start_at(gateway)?;
        let expected = get_started(&newcomer, |text| text)?;
        for command in [
            code(GUIDE, "## 5.", "shell")?.remove(1),
            code(MAINTENANCE, "## Run etcdctl", "shell")?.concat(),
        ] {
            let health = newcomer.follow(&command)?;
            assert_eq!(health.text.matches("is healthy").count(), 3, "{health}");
        }
        newcomer.follow("rm terraform.tfstate*")?.expect_ok();
        newcomer.follow(&code(RECOVERY, "## The state is lost", "shell")?[0])?.expect_ok();
        newcomer.follow("tofu plan -detailed-exitcode")?.expect_ok();

        let expected = add_backups_and_a_client(&site, &newcomer, &bucket, &expected)?;
        let commands = code(GUIDE, "## 8.", "shell")?;
        let table = code(GUIDE, "## 8.", "text")?.concat();
        newcomer.follow(&commands[0])?.expect_output(table.trim_suffix("...\n"));
        let undone = newcomer.follow(&commands[1])?;
        let in_readme = code("README.md", "## What sets it apart", "text")?.concat();
        in_readme.lines().skip(1).for_each(|line| undone.expect_output(line));
        let member = Member { cluster: "k8s", ..site.member(1) };
        assert_eq!(member.etcdctl(&["get", "/app/color"])?, "/app/color\ngreen");

        let write = |text: &str| fs::write(newcomer.home().join("main.tf"), text);
        write(
            &expected.replace("\n  version ", "\n  quota_backend_bytes = 4294967296\n  version "),
        )?;
        let change = newcomer.follow("tofu plan")?;
        change.expect_ok();
        change.expect_output("restart nodes 1, 2, 3 one at a time (the leader last)");
        let applied = newcomer.follow(&code(GUIDE, "## 9.", "shell")?[0])?;
        applied.expect_ok();
        applied.expect_output("etcd_cluster k8s: restart node 2: done in ");
        write(&expected.replace("\n  name ", "\n  deletion_protection = false\n  name "))?;
        newcomer.follow(&code(GUIDE, "## 10.", "shell")?[0])?.expect_ok();
        site.down()
    }

    #[test]
    fn a_local_mirror_allows_an_offline_installation() -> Outcome {
        const GUIDE: &str = "docs/guides/air-gap.md";
        let site = Site::new("air-gap", vec![HostSpec::new(Release::Bookworm); 3])?;
        let newcomer = Newcomer::new(&site)?;
        newcomer.install()?;
        newcomer.follow(&code(GUIDE, "## 1.", "shell")?[0])?.expect_ok();
        let directory = newcomer.home().join("etcd-mirror");
        let block = code(GUIDE, "## 2.", "terraform")?.concat();
        let block = block.replace("/srv/etcd-mirror", &directory.display().to_string());
        let (_, download) = block.split_once("{\n").ok_or("a block")?;
        let inside = format!("provider \"etcd\" {{\n{}", download.trim_end().trim_end_matches('}'));
        newcomer.has_internet.set(false);
        get_started_when_installed(&newcomer, |text| {
            text.replacen("provider \"etcd\" {\n", &inside, 1)
        })?;
        site.down()
    }
}
