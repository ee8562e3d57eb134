//! The shell steps of the example workflows, with the environment that GitHub would give them.

use std::{error::Error, fs};

use lab::bucket::{self, Bucket};
use serde_json::json;
use tests::{Outcome, Run};

use super::{UNIT, add_unit, read};
use crate::tree::{Tree, files};

const KEY: &str = "first line of the key\nsecond line of the key";

/// Tries to end a code block, and to issue a workflow command.
const MARKUP: &str = "```\n::error::forged\n<img src=x>\n";

/// The text of a job, given as `WORKFLOW/JOB`.
fn job(name: &str) -> Result<String, Box<dyn Error>> {
    let (file, job) = name.split_once('/').ok_or("a job")?;
    let text = read(&format!("terragrunt-examples/.github/workflows/{file}.yml"))?;
    let (_, rest) = text.split_once(&format!("\n  {job}:\n")).ok_or(name)?;
    Ok(rest.split("\n\n").take(1).collect())
}

/// The entries of the `env` of a job's last step.
fn environment(workflow: &str) -> Vec<(&str, &str)> {
    let lines = workflow.lines().map(str::trim);
    let entries = lines.skip_while(|line| *line != "env:").skip(1);
    entries.filter_map(|line| line.split_once(": ")).collect()
}

/// Runs a job's shell step in `live/etcd`, or else in `live/plain`. Returns the log and the job
/// summary.
fn run(
    tree: &mut Tree,
    name: &str,
    settings: &[(&str, &str)],
) -> Result<(Run, String), Box<dyn Error>> {
    let workspace = tree.live("..").canonicalize()?;
    fs::create_dir_all(workspace.join(".github"))?;
    let script = read("terragrunt-examples/.github/run.sh")?;
    fs::write(workspace.join(".github/run.sh"), script)?;
    let (temporary, summary) = (tempfile::tempdir()?, workspace.join("summary.md"));
    fs::write(&summary, "")?;
    tree.set("GITHUB_WORKSPACE", &workspace.to_string_lossy());
    tree.set("GITHUB_STEP_SUMMARY", &summary.to_string_lossy());
    tree.set("RUNNER_TEMP", &temporary.path().to_string_lossy());

    let workflow = job(name)?;
    for (variable, _) in environment(&workflow) {
        let setting = settings.iter().find(|(known, _)| *known == variable);
        tree.set(variable, setting.map_or("", |(_, value)| *value));
    }
    let (_, step) = workflow.split_once(" run: ").ok_or("a shell step")?;
    let step = step.lines().next().ok_or("a command")?;
    assert!(!step.contains("${{"), "an expression becomes code: {step}");
    let log = tree.shell(if name.ends_with("/etcd") { "etcd" } else { "plain" }, step)?;

    assert!(!log.text.contains("line of the key"), "{log}");
    assert_eq!(files(temporary.path())?, Vec::<String>::new());
    Ok((log, fs::read_to_string(summary)?))
}

#[test]
fn the_etcd_jobs_get_no_other_secret() -> Outcome {
    let of_state = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
    for (name, others) in [("plan/etcd", &[][..]), ("drift/etcd", &["READ_ONLY_SSH_KEY"])] {
        let text = job(name)?;
        let secrets: Vec<_> =
            text.split(' ').filter_map(|word| word.strip_prefix("secrets.")).collect();
        assert_eq!(secrets, [&of_state, others].concat());
    }
    assert!(job("plan/talos")?.contains("if: ${{ vars.PLAN_TALOS == 'true' && "));
    assert_eq!(environment(&job("plan/talos")?), environment(&job("drift/talos")?));
    Ok(())
}

#[test]
fn nothing_is_planned_without_remote_state() -> Outcome {
    let mut tree = Tree::new()?;
    add_unit(&tree, "text")?;
    let (log, _) = run(&mut tree, "plan/talos", &[("VARIABLES", "{}")])?;
    assert_eq!(log.code, 1, "{log}");
    log.expect_output("or the variable TG_STATE_BUCKET");
    Ok(())
}

#[test]
fn a_change_is_shown_as_text_and_fails_the_drift_job_until_it_is_applied() -> Outcome {
    let bucket = Bucket::start()?;
    let variables = json!({
        "TG_STATE_BUCKET": bucket.name(),
        "TG_STATE_ENDPOINT": bucket.endpoint(),
        // Only settings of the units are exported.
        "PATH": "/nowhere",
    })
    .to_string();
    let settings = [
        ("VARIABLES", variables.as_str()),
        ("AWS_ACCESS_KEY_ID", bucket::KEY),
        ("AWS_SECRET_ACCESS_KEY", bucket::SECRET),
        ("SSH_PRIVATE_KEY", KEY),
    ];
    let mut tree = Tree::new()?;
    add_unit(&tree, MARKUP)?;
    // These jobs leave out the etcd units. This one cannot be planned.
    fs::create_dir_all(tree.live("plain/etcd/k8s"))?;
    fs::write(tree.live("plain/etcd/k8s/terragrunt.hcl"), "terraform { source = \"./absent\" }")?;
    // Records the key that units receive.
    tree.edit(
        &format!("{UNIT}/terragrunt.hcl"),
        "include ",
        r#"terraform {
             before_hook "key" {
               commands = ["plan"]
               execute  = ["sh", "-c", "cp -p \"$TG_SSH_PRIVATE_KEY_FILE\" \"$HOME/key\" && test -z \"$SSH_PRIVATE_KEY\""]
             }
           }
           include "#,
    )?;

    let (log, summary) = run(&mut tree, "plan/talos", &settings)?;
    log.expect_ok();
    let (first, rest) = log.text.split_once('\n').ok_or("a log")?;
    let token = first.strip_prefix("::stop-commands::").ok_or(first)?;
    let (inert, _) = rest.split_once(&format!("\n::{token}::\n")).ok_or(rest)?;
    assert!(inert.contains("::error::forged"), "{log}");
    let (_, block) = summary.split_once("\n\n").ok_or("a summary")?;
    assert!(block.starts_with("    unit:\n      create terraform_data.text\n"), "{summary}");
    assert!(block.contains("<img src=x>"), "{summary}");
    assert!(block.lines().all(|line| line.starts_with("    ")), "{summary}");
    assert_eq!(fs::read_to_string(tree.live("../key"))?, format!("{KEY}\n"));
    assert_eq!(tree.shell("..", "stat -c %a key")?.text, "600\n");

    let (log, summary) = run(&mut tree, "drift/talos", &settings)?;
    assert_eq!(log.code, 2, "{log}");
    assert!(summary.contains("(cd unit && terragrunt apply)"), "{summary}");

    tree.keep_state_in(&bucket);
    tree.terragrunt(UNIT, &["apply", "-auto-approve"])?.expect_ok();
    tree.unset("TG_STATE_BUCKET");
    run(&mut tree, "drift/talos", &settings)?.0.expect_ok();
    Ok(())
}

mod soak {
    use lab::{Family, HostSpec, Release};
    use tests::{Site, read_only::create_user};

    use super::*;
    use crate::etcd::RECIPIENT;

    #[test]
    fn the_etcd_jobs_find_changes_and_drift_without_root_or_a_backup_secret() -> Outcome {
        let site =
            Site::new("workflows", vec![HostSpec::new(Release::Bookworm); 3])?.with_helper()?;
        let bucket = Bucket::start_at(site.lab.network().ok_or("a network")?.gateway(Family::V4))?;
        let (key, mut tree) = (fs::read_to_string(create_user(&site)?)?, Tree::new()?);
        let hosts: Vec<_> = site.hosts().iter().map(|host| host.address().to_string()).collect();
        let archives = site.archives().display().to_string();
        for (name, value) in [
            ("ETCD_DOWNLOAD_MIRROR", &archives),
            ("ETCD_DOWNLOAD_SHA256SUMS", &format!("{archives}/SHA256SUMS")),
        ] {
            tree.set(name, value);
        }
        tree.set_hosts(&hosts.join(","))?;
        let (name, endpoint) = (bucket.name(), bucket.endpoint());
        let s3 = json!({"bucket": name, "endpoint": endpoint, "access_key_id": bucket::KEY});
        tree.share("backup", json!({"recipients": [RECIPIENT], "s3": s3}))?;
        tree.keep_state_in(&bucket);
        tree.log_in(&site.hosts()[0]);
        tree.edit("common/etcd.hcl", "# read_only_user", "read_only_user")?;
        let secrets =
            format!("backup_secrets = {}", json!({ "s3.secret_access_key": bucket::SECRET }));
        let script = format!(
            "rm -r config; mv events ~; umask 077; mkdir -p ~/.config/etcd-secrets; echo \
             '{secrets}' > ~/.config/etcd-secrets/k8s.tfvars"
        );
        tree.shell("etcd", &script)?.expect_ok();
        tree.all("etcd", &["apply"])?.expect_ok();
        tree.shell("etcd", "rm -r ~/.config/etcd-secrets")?.expect_ok();
        tree.unset("TG_SSH_PRIVATE_KEY_FILE");

        let settings = [
            ("VARIABLES", r#"{"TG_SSH_USER": "drift"}"#),
            ("AWS_ACCESS_KEY_ID", bucket::KEY),
            ("AWS_SECRET_ACCESS_KEY", bucket::SECRET),
            ("SSH_PRIVATE_KEY", &key),
        ];
        run(&mut tree, "drift/etcd", &settings)?.0.expect_ok();
        site.hosts()[1].root_text(&["sed", "-i", "$a# edit", "/etc/etcd/etcd-k8s-2-conf.yaml"])?;
        site.hosts()[2].root_text(&["systemctl", "stop", "etcd-k8s-3"])?;
        let (log, _) = run(&mut tree, "drift/etcd", &settings)?;
        assert_eq!(log.code, 2, "{log}");
        let ends_with_problem = |log: &Run, words: &str| {
            log.text.split_once("\nk8s: ").is_some_and(|(_, problems)| problems.contains(words))
        };
        for words in ["etcd-k8s-2-conf.yaml", "etcd-k8s-3"] {
            assert!(ends_with_problem(&log, words), "{log}");
        }
        site.hosts()[2].root_text(&["rm", "/etc/etcd-node/report-etcd_cluster-k8s.json"])?;
        let (log, _) = run(&mut tree, "drift/etcd", &settings)?;
        assert!(log.code == 2 && ends_with_problem(&log, "- unknown: "), "{log}");

        tree.unset("SSH_PRIVATE_KEY");
        tree.shell("etcd", "mv ~/events .")?.expect_ok();
        tree.edit("etcd/k8s/cluster.hcl", "locals {", "locals {\nsnapshot_count = 20000")?;
        let (log, _) = run(&mut tree, "plan/etcd", &settings)?;
        log.expect_ok();
        log.expect_output("one at a time");
        log.expect_output("will be created");
        site.down()
    }
}
