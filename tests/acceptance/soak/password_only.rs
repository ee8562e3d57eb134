//! Everything that the provider does to a cluster also works while its members ignore client
//! certificates.

use lab::{Family, HostSpec, Release, bucket::Bucket};
use serde_json::json;
use tests::{Outcome, Site, page::code};

use crate::{
    access::clients::password_only::{ON, Scene, TOKEN_KEYS},
    backups::{GUIDE as BACKUPS, TAKE, log_in, schedule},
};

const OPERATOR: &str = "--user ops:ops-password";

/// A cluster on the first `members` hosts, after the guide's two applies.
fn switched_on(
    site: Site,
    members: usize,
    lines: &str,
) -> Result<Scene, Box<dyn std::error::Error>> {
    let scene = Scene::new(site)?;
    use_hosts(&scene, &(1..=members).collect::<Vec<_>>())?;
    scene.configure_users("")?;
    scene.converge(lines)?;
    scene.converge(&format!("{ON}\n{lines}"))?;
    Ok(scene)
}

fn use_hosts(scene: &Scene, numbers: &[usize]) -> Outcome {
    let address = |number: &usize| scene.site.hosts()[number - 1].address().to_string();
    let mut variables = scene.site.quickstart();
    variables["hosts"] = json!(numbers.iter().map(address).collect::<Vec<_>>());
    scene.site.set(&variables)
}

#[test]
fn members_are_replaced_upgraded_and_recovered() -> Outcome {
    let site = Site::prepared("password-members", vec![HostSpec::new(Release::Bookworm); 4])?;
    let scene = switched_on(site, 3, "")?;
    let lines = format!("{ON}\nuser = \"etcd-other\"\nversion = \"3.6.18\"");
    scene.converge_under_a_writer(&format!("{ON}\nuser = \"etcd-other\""), "etcd-other")?;
    scene.converge_under_a_writer(&lines, "3.6.18")?;

    use_hosts(&scene, &[1, 2, 4])?;
    scene.converge(&lines)?;
    scene.expect_one_key(&[1, 2, 4])?;
    scene.expect_protected(&[1, 4])?;
    assert!(scene.shell(3, &format!("ls {TOKEN_KEYS}"))?.contains("No such file"));

    // A login needs quorum.
    for (number, key) in [(2, 2), (4, 3)] {
        scene.shell(
            number,
            &format!(
                "systemctl stop etcd-demo-{key}; rm -r /var/lib/etcd-members/etcd-demo-{key}/member"
            ),
        )?;
    }
    scene.site.plan()?.expect_output("Cluster demo has lost quorum");
    scene.converge(&format!("{lines}\nrestore {{\n from = \"member:1\"\n trigger = \"1\"\n}}"))?;
    scene.expect(4, &format!("{OPERATOR} get /app/a"), "/app/a")?;
    scene.expect_protected(&[2])?;
    scene.site.down()
}

#[test]
fn backups_timers_and_a_new_cluster_from_a_backup_need_no_password() -> Outcome {
    let mut site = Site::prepared("password-backups", vec![HostSpec::new(Release::Bookworm); 3])?;
    log_in(&mut site);
    let bucket = Bucket::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4))?;
    let version = "version = \"3.7.5\"";
    let scene = switched_on(site, 3, version)?;
    scene.expect_protected(&[1])?;
    let rehearsal = code(BACKUPS, "## 4. Test restores", "terraform")?.concat();
    let rehearsal = rehearsal.replace("secrets_version = 1", "");
    let schedule = schedule(&bucket, &scene.age)?;
    let schedule = schedule.replace("\n\n  s3 {", &format!("\n\n{rehearsal}\n  s3 {{"));
    scene.site.write("schedule.tf", &schedule)?;
    scene.converge(&format!("{ON}\n{version}"))?;
    let host = &scene.site.hosts()[0];
    host.root_text(&TAKE)?;
    let rehearsed = scene.shell(1, "/opt/etcd-node/current/etcd-node rehearse demo")?;
    assert!(rehearsed.contains("with all 1 keys"), "{rehearsed}");
    let defragmented = scene.shell(
        1,
        "systemctl start defragment-etcd-demo; grep '\"defragment\"' /var/lib/etcd-node/log.jsonl",
    )?;
    assert!(defragmented.contains("MiB"), "{defragmented}");

    let restore = scene.snapshot("last")?;
    scene.site.destroy()?.expect_ok();
    for file in ["schedule.tf", "rbac.tf"] {
        scene.site.write(file, "")?;
    }
    scene.converge(&format!("{ON}\n{version}\n{restore}"))?;
    scene.expect(2, &format!("{OPERATOR} get /app/a"), "/app/a")?;
    scene.expect_protected(&[3])?;
    scene.site.down()
}
