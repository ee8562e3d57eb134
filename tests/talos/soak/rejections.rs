//! Requests that Proxmox rejects are reported at plan time where possible, and never leave a
//! partial file.

use proxmox_server::{Account, ROOT_TOKEN, Spec};
use tests::Outcome;

use crate::scene::{LOCAL, SHARED, Scene, on_local, on_shared};

/// A token with only the privileges that each test grants.
const TOKEN: &str = "ci@pve!images=6f0e3f42-0d7d-4d6b-9a59-0c4a9b9f2d11";

/// A cluster with a login that has these privileges on all storages.
fn cluster(privileges: &[&str]) -> Spec {
    let (_, secret) = TOKEN.split_once('=').unwrap_or_default();
    let mut spec = Spec::default();
    spec.accounts
        .push(Account::new("ci@pve").grant("/storage", privileges).token("images", secret));
    spec
}

/// The provider settings of the default scene.
fn as_root() -> String {
    format!("    api_token = \"{ROOT_TOKEN}\"\n    ca_file = \"ca.pem\"\n")
}

fn as_ci(scene: &mut Scene) {
    scene.lines.proxmox = format!("    api_token = \"{TOKEN}\"\n    ca_file = \"ca.pem\"\n");
}

#[test]
fn a_file_that_may_not_be_deleted_stays_with_a_warning() -> Outcome {
    let mut scene = Scene::with(cluster(&["Datastore.Audit", "Datastore.AllocateTemplate"]))?;
    as_ci(&mut scene);
    scene.artifact(&on_local())?;
    scene.workdir.init()?;
    scene.workdir.apply()?.expect_ok();
    let name = scene.state("talos_image_file_name")?;
    let name = name.as_str().unwrap_or_default();
    let destroy = scene.workdir.destroy()?;
    destroy.expect_ok();
    for node in ["pve01", "pve02", "pve03"] {
        destroy.expect_output(&format!("local:iso/{name} was not removed from {node}"));
    }
    destroy.expect_output("Datastore.Allocate on /storage/local");
    assert_eq!(scene.proxmox.files().len(), 3);
    // The resource has left the state, so there is nothing to destroy.
    scene.workdir.destroy()?.expect_ok();
    Ok(())
}

#[test]
fn names_the_missing_upload_privilege() -> Outcome {
    let mut scene = Scene::with(cluster(&["Datastore.Audit"]))?;
    as_ci(&mut scene);
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    let lacks = "lacks Datastore.AllocateTemplate on /storage/resources";
    for run in [scene.workdir.plan()?, scene.workdir.apply()?] {
        assert_eq!(run.code, 1, "{run}");
        run.expect_output_at(lacks, "storage = \"resources\"");
    }
    let download = on_shared().replace("  }\n", "    transfer = \"download\"\n  }\n");
    scene.artifact(&download)?;
    scene
        .workdir
        .plan()?
        .expect_output_at("Sys.AccessNetwork on /nodes/pve01", "storage = \"resources\"");
    assert!(scene.proxmox.files().is_empty());
    assert_eq!(scene.proxmox.count("POST", "/"), 0, "nothing was tried");
    assert_eq!(scene.factory.front().builds(), Vec::<String>::new());
    // With the privilege, the apply succeeds.
    let may_not = std::mem::replace(&mut scene.lines.proxmox, as_root());
    scene.artifact(&on_shared())?;
    scene.workdir.apply()?.expect_ok();
    scene.proxmox.forget_calls();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.count("GET", "/access/permissions"), 0);
    // An existing file needs no write privilege, but restoring a missing one does.
    scene.lines.proxmox = may_not;
    scene.artifact(&on_shared())?;
    scene.workdir.expect_no_change()?;
    let name = scene.state("talos_image_file_name")?;
    let name = name.as_str().unwrap_or_default();
    std::fs::remove_file(scene.proxmox.path("pve01", SHARED, "iso", name))?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output_at(lacks, "storage = \"resources\"");
    scene.lines.proxmox = as_root();
    scene.artifact(&on_shared())?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    Ok(())
}

#[test]
fn an_expired_token_stops_an_apply_before_anything_is_sent() -> Outcome {
    let mut scene = Scene::with(cluster(&["Datastore.Audit", "Datastore.AllocateTemplate"]))?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    scene.proxmox.expire_token("root@pam!lab");
    for run in [scene.workdir.plan()?, scene.workdir.apply()?] {
        assert_eq!(run.code, 1, "{run}");
        run.expect_output_at("the credentials have expired", "storage = \"resources\"");
    }
    assert_eq!(scene.proxmox.count("POST", "/upload"), 0);
    assert_eq!(scene.factory.front().builds(), Vec::<String>::new());
    // With a valid token, the apply succeeds.
    as_ci(&mut scene);
    scene.artifact(&on_shared())?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 1);
    Ok(())
}

#[test]
fn sends_nothing_to_a_server_with_the_wrong_fingerprint() -> Outcome {
    let mut scene = Scene::new()?;
    let right = scene.proxmox.fingerprint("pve01").to_owned();
    let other = scene.proxmox.fingerprint("pve02").to_owned();
    let pin = |fingerprint: &str| {
        format!("    api_token = \"{ROOT_TOKEN}\"\n    fingerprint = \"{fingerprint}\"\n")
    };
    scene.lines.proxmox = pin(&other);
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    let expected = format!("has the fingerprint {right}");
    plan.expect_output_at(&expected, "storage = \"resources\"");
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at(&expected, "storage = \"resources\"");
    apply.expect_output("which does not match the configured fingerprint");
    apply.expect_output("in the provider's proxmox block");
    assert!(scene.proxmox.calls().is_empty(), "no token was sent");
    scene.lines.proxmox = pin(&right);
    scene.artifact(&on_shared())?;
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    Ok(())
}

#[test]
fn reports_a_full_storage_and_leaves_no_partial_file() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact(&on_shared())?;
    scene.workdir.init()?;
    // Less than the image's size, which is unknown until it is fetched.
    scene.proxmox.set_available(SHARED, 1000);
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at("1000 bytes free", "storage = \"resources\"");
    assert!(scene.proxmox.files().is_empty());
    // The storage has enough space, but the node's upload directory does not.
    scene.proxmox.set_available(SHARED, 1 << 30);
    for node in ["pve01", "pve02", "pve03"] {
        scene.proxmox.set_upload_space(node, 1000);
    }
    let apply = scene.workdir.apply()?;
    assert_ne!(apply.code, 0, "{apply}");
    apply.expect_output_at("No space left on device", "storage = \"resources\"");
    apply.expect_output("/var/tmp");
    assert!(scene.proxmox.files().is_empty());
    for node in ["pve01", "pve02", "pve03"] {
        scene.proxmox.set_upload_space(node, 1 << 30);
    }
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    let builds = scene.factory.front().builds();
    let images = builds.iter().filter(|build| build.contains("nocloud-amd64"));
    assert_eq!(images.count(), 1, "{builds:?}");
    Ok(())
}

#[test]
fn an_identical_file_is_adopted_and_stays() -> Outcome {
    let scene = Scene::new()?;
    let front = scene.factory.front();
    let id = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";
    let image = front.image(id, "v1.11.5", "nocloud-amd64.iso");
    let name = "uploaded-by-hand.iso";
    for node in ["pve01", "pve02", "pve03"] {
        scene.proxmox.put(node, LOCAL, "iso", name, &image.bytes())?;
    }
    scene.artifact(&format!("  file_name = \"{name}\"\n{}", on_local()))?;
    scene.workdir.init()?;
    scene.changes()?.expect_output("was not written by this resource");
    scene.workdir.apply()?.expect_ok();
    scene.workdir.expect_no_change()?;
    assert_eq!(scene.proxmox.count("POST", "/upload"), 0);
    assert_eq!(scene.state("sha256")?, image.digest().hex());
    scene.workdir.destroy()?.expect_ok();
    assert_eq!(scene.proxmox.files().len(), 3, "an adopted file is not removed");
    Ok(())
}

#[test]
fn rejects_missing_storages_and_nodes_at_plan() -> Outcome {
    let scene = Scene::new()?;
    scene.artifact("")?;
    scene.workdir.init()?;
    let on = |storage: &str, node: &str| {
        format!(
            "  proxmox {{\n    storage = \"{storage}\"\n    nodes = [\"pve01\", \"{node}\"]\n  }}\n"
        )
    };
    for (lines, message, at) in [
        (on("absent", "pve02"), "no storage absent", "storage = \"absent\""),
        (on(SHARED, "pve09"), "no node pve09", "nodes"),
        (on(LOCAL, "pve09"), "no node pve09", "nodes"),
        (on("", "pve02"), "is not a valid storage ID", "storage ="),
        (on("a..b", "pve02"), "is not a valid storage ID", "storage = \"a..b\""),
        (on("../x", "pve02"), "is not a valid storage ID", "storage = \"../x\""),
        (on(LOCAL, ""), "is not a valid node name", "nodes"),
        (on(LOCAL, ".."), "is not a valid node name", "nodes"),
        (on(LOCAL, "a/b"), "is not a valid node name", "nodes"),
        ("  file_name = \"\"\n".to_owned(), "1 to 255", "file_name"),
        ("  file_name = \"../x.iso\"\n".to_owned(), "without a directory", "file_name"),
        (
            "  file_name = \"x..iso\"\n".to_owned(),
            "must not start with a dot or contain",
            "file_name",
        ),
    ] {
        scene.artifact(&lines)?;
        let plan = scene.workdir.plan()?;
        assert_eq!(plan.code, 1, "{lines}: {plan}");
        plan.expect_output_at(message, at);
    }
    assert!(scene.proxmox.files().is_empty());
    // Without read access, the error names the privilege and does not claim that the storage is
    // missing.
    let mut scene = Scene::with(cluster(&[]))?;
    as_ci(&mut scene);
    scene.artifact(&on("absent", "pve02"))?;
    scene.workdir.init()?;
    let plan = scene.workdir.plan()?;
    assert_eq!(plan.code, 1, "{plan}");
    plan.expect_output_at(
        "lacks Datastore.Audit or Datastore.AllocateSpace on /storage/absent",
        "storage = \"absent\"",
    );
    assert!(!plan.text.contains("no storage absent"), "{plan}");
    Ok(())
}
