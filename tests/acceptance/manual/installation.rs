//! From release files to a cluster, following the docs as a new user would.

use std::{error::Error, fs};

use lab::{HostSpec, Release};
use tests::{Outcome, Site, frozen, newcomer::Newcomer, page::code};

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

mod soak {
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

        let write = |text: &str| fs::write(newcomer.home().join("main.tf"), text);
        write(&expected.replace("\n  issuer ", "\n  quota_backend_bytes = 4294967296\n  issuer "))?;
        let change = newcomer.follow("tofu plan")?;
        change.expect_ok();
        change.expect_output("restart nodes 1, 2, 3 one at a time (the leader last)");
        let applied = newcomer.follow(&code(GUIDE, "## 7.", "shell")?[0])?;
        applied.expect_ok();
        applied.expect_output("etcd_cluster k8s: restart node 2: done in ");
        write(&expected.replace("\n  name ", "\n  deletion_protection = false\n  name "))?;
        newcomer.follow(&code(GUIDE, "## 8.", "shell")?[0])?.expect_ok();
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
