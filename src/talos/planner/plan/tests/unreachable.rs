//! Unreachable services, missing storages and nodes, and missing privileges.

use expect_test::expect;
use model::List;
use planning::fact::Fact;

use super::{applied, check};
use crate::{
    Absent, ObservedStorage, Step,
    fixture::{World, changed, config, imager_config, proxmox, read},
    forget_unreachable, plan, status,
};

#[test]
fn an_outage_is_not_drift() {
    let down = |world: &mut World| {
        world.down.insert("pve02".to_owned());
    };
    check(
        &config(),
        &[],
        down,
        &expect![[r#"
            unreachable: storage resources on pve02 is unreachable: connection refused
            status: storage resources on pve02 is unreachable: connection refused"#]],
    );
    // The other nodes see the same files.
    check(&config(), &["resources"], down, &expect!["status: ready"]);
    check(
        &config(),
        &[],
        |world| world.factory_is_down = true,
        &expect![[r#"
            unreachable: the Image Factory https://factory.talos.dev is unreachable: connection refused
            status: ready"#]],
    );
    let registry = |world: &mut World| world.registry_is_down = true;
    check(
        &imager_config(),
        &[],
        registry,
        &expect![[r#"
            unreachable: the registry of registry.example.org/infra/talos-images:v1.11.5-nocloud-amd64-iso-7648bc06f4f2ca2fbc56fa48e6392cba is unreachable: connection refused
            unreachable: the registry of registry.example.org/infra/talos-frr-installer:v1.11.5-7648bc06 is unreachable: connection refused
            status: ready"#]],
    );
}

#[test]
fn waits_for_an_unreachable_service_that_is_needed() {
    let desired = read(&config());
    let mut world = World::new(&[]);
    world.down.insert("pve02".to_owned());
    world.run(&desired);
    expect![[r#"
        waits: storage resources on pve02 is unreachable: connection refused
        status: storage resources on pve02 is unreachable: connection refused"#]]
    .assert_eq(&world.describe(&desired));
    world.down.clear();
    expect![[r#"
        fetch the image from https://factory.talos.dev/image/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515/v1.11.5/nocloud-amd64.iso
        upload resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve02"#]].assert_eq(&world.run(&desired));
    let mut offline = World::new(&[]);
    offline.factory_is_down = true;
    expect![[r#"
        waits: the Image Factory https://factory.talos.dev is unreachable: connection refused
        status: the Image Factory https://factory.talos.dev is unreachable: connection refused"#]]
    .assert_eq(&offline.describe(&desired));
}

#[test]
fn forgets_files_on_a_lost_node_that_is_no_longer_configured() {
    let (_, mut world) = applied(&config(), &[]);
    world.down.insert("pve03".to_owned());
    let fewer = read(&changed(config(), |config| {
        config.common.proxmox = List::from_iter([proxmox("resources", &["pve01", "pve02"])]);
    }));
    let mut observed = world.observe(&fewer);
    assert_eq!(status(&fewer, &observed), "ready");
    assert_eq!(
        forget_unreachable(&read(&config()), &mut observed),
        [] as [&str; 0],
        "the node is still configured"
    );
    assert_eq!(
        forget_unreachable(&fewer, &mut observed),
        ["resources:iso/talos-v1.11.5-nocloud-amd64-ce4c9805.iso on pve03"]
    );
    assert_eq!(observed.recorded.files.len(), 2);
}

#[test]
fn rejects_a_missing_storage_or_node() {
    let desired = read(&config());
    let mut world = World::new(&["resources"]);
    world.absent.insert("resources".to_owned());
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5
        refused at proxmox.0.storage: Storage not found
        status: The Proxmox cluster has no storage resources. Run pvesm status to list its storages. If the same apply creates the storage, reference its name from that resource to defer this check until apply."#]].assert_eq(&world.describe(&desired));
    world.absent = ["pve03".to_owned()].into();
    expect![[r#"
        register schematic ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515 with https://factory.talos.dev
        resolve the digest of installer factory.talos.dev/nocloud-installer/ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515:v1.11.5
        refused at proxmox.0.nodes: Node not found
        status: The Proxmox cluster has no node pve03. Run pvecm nodes to list its nodes."#]].assert_eq(&world.describe(&desired));
}

#[test]
fn rejects_a_write_without_the_privilege() {
    let desired = read(&config());
    let mut world = World::new(&["resources"]);
    let missing_privileges = |world: &World| {
        let mut observed = world.observe(&desired);
        let nodes = desired.targets[0].nodes.iter();
        let missing_privileges = "Datastore.AllocateTemplate on /storage/resources".to_owned();
        let nodes = nodes.map(|node| (node.clone(), missing_privileges.clone()));
        observed.missing_privileges = [("resources".to_owned(), nodes.collect())].into();
        observed
    };
    let found = plan(&desired, &missing_privileges(&world));
    assert_eq!(found.refusals.len(), 1, "once for all nodes: {found:?}");
    assert_eq!(found.refusals[0].path.dotted(), "proxmox.0.storage");
    assert!(found.refusals[0].detail().contains("Datastore.AllocateTemplate on"));
    assert_eq!(found.blocked_at(), Some(&found.refusals[0].path));
    // The image is neither fetched nor uploaded.
    let transfers = |step: &Step| matches!(step, Step::FetchImage { .. } | Step::Upload { .. });
    assert!(!found.steps.iter().any(transfers), "{:?}", found.steps);
    // A login without read access is an error, not an outage.
    let mut hidden = missing_privileges(&world);
    for fact in hidden.storages.values_mut().flat_map(|nodes| nodes.values_mut()) {
        *fact = Fact::Unknown("403".to_owned());
    }
    let found = plan(&desired, &hidden);
    assert_eq!((found.refusals.len(), found.waits.len()), (1, 0), "{found:?}");
    // An existing file needs no write privilege, and stays recorded if read access is revoked.
    world.run(&desired);
    assert_eq!(status(&desired, &missing_privileges(&world)), "ready");
    let mut hidden = missing_privileges(&world);
    for fact in hidden.storages.values_mut().flat_map(|nodes| nodes.values_mut()) {
        *fact = Fact::Unknown("403".to_owned());
    }
    assert_eq!(plan(&desired, &hidden).refusals, []);
}

#[test]
fn a_wait_points_to_its_attribute() {
    let desired = read(&config());
    let mut world = World::new(&[]);
    world.factory_is_down = true;
    let at = |world: &World| {
        let found = plan(&desired, &world.observe(&desired));
        found.blocked_at().map(model::Path::dotted)
    };
    assert_eq!(at(&world).as_deref(), Some("factory_url"));
    world.factory_is_down = false;
    world.run(&desired);
    assert_eq!(at(&world), None);
    world.files.clear();
    world.recorded.files.clear();
    world.down.insert("pve02".to_owned());
    assert_eq!(at(&world).as_deref(), Some("proxmox.0.storage"));
}

#[test]
fn rejects_a_node_without_the_shared_storage() {
    let desired = read(&config());
    let mut world = World::new(&["resources"]);
    world.run(&desired);
    let mut observed = world.observe(&desired);
    let nodes = observed.storages.get_mut("resources").expect("observed");
    let actual =
        ObservedStorage { absent: Some(Absent::StorageOnNode), ..ObservedStorage::default() };
    nodes.insert("pve03".to_owned(), Fact::Known(actual));
    let refusals = plan(&desired, &observed).refusals;
    assert_eq!(refusals.len(), 1);
    assert_eq!(refusals[0].path.dotted(), "proxmox.0.nodes");
    assert!(refusals[0].detail().contains("pve03"), "{refusals:?}");
}

#[test]
fn is_not_ready_until_every_node_has_seen_the_shared_file() {
    let desired = read(&config());
    let mut world = World::new(&["resources"]);
    world.down.insert("pve03".to_owned());
    world.run(&desired);
    let description = world.describe(&desired);
    let unreachable = "status: storage resources on pve03 is unreachable: connection refused";
    assert!(description.contains(unreachable), "{description}");
    // Once the node has seen the file, its outage does not affect the status.
    world.down.clear();
    world.run(&desired);
    world.down.insert("pve03".to_owned());
    assert_eq!(world.describe(&desired), "status: ready");
}
