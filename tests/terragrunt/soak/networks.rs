//! Networks and firewall, before there is any cluster.

use proxmox_server::{ROOT_TOKEN, Server, Spec};
use serde_json::json;
use tests::Outcome;

use crate::tree::Tree;

#[test]
fn the_firewall_is_created_and_destroyed_with_each_cluster() -> Outcome {
    let proxmox = Server::start(Spec::default()).map_err(|error| error.to_string())?;
    let mut tree = Tree::new()?;
    for variable in ["PROXMOX_VE_ENDPOINT", "PROXMOX_VE_API_TOKEN"] {
        tree.unset(variable);
    }
    tree.set("PROXMOX_VE_ENDPOINT", &proxmox.endpoint("pve01"));
    tree.set("PROXMOX_VE_API_TOKEN", ROOT_TOKEN);
    // Its provider trusts only the system's roots.
    tree.set("PROXMOX_VE_INSECURE", "true");
    for unit in ["common/0-sdn-setup", "common/1-firewall"] {
        tree.terragrunt(unit, &["apply", "-auto-approve", "-no-color"])?
            .expect_ok();
    }
    let firewall = proxmox.firewall();
    assert_eq!(firewall["options"], json!({}), "it is left as it was");
    assert_eq!(
        firewall["sets"]["talos-admin"],
        json!(["10.0.0.0/24", "fd00::/64"])
    );
    for id in [100, 101, 102, 103] {
        let name = format!("talos-{id}");
        assert_eq!(
            firewall["sets"][&name],
            json!([
                format!("10.0.{id}.0/24"),
                format!("fd00:{id}::/64"),
                format!("fd00:255:{id}::/64"),
            ])
        );
        let rules: Vec<_> = firewall["groups"][&name]
            .as_array()
            .ok_or("rules in their order")?
            .iter()
            .map(|rule| {
                json!([
                    rule["action"],
                    rule["type"],
                    rule["enable"],
                    rule["source"],
                    rule["dport"]
                ])
            })
            .collect();
        assert_eq!(
            rules,
            [
                json!(["ACCEPT", "in", 1, format!("+{name}"), null]),
                json!(["ACCEPT", "in", 1, "+talos-admin", "6443"]),
                json!(["ACCEPT", "in", 1, "+talos-admin", "50000:50001"]),
            ]
        );
    }
    let plan = tree.all("common", &["plan", "-detailed-exitcode", "-no-color"])?;
    assert_eq!(plan.code, 0, "nothing is left to do: {plan}");

    // Once enabled, the firewall stays on, even after a destroy or in a tree that does not request
    // it.
    let (off, on) = ("firewall_enabled = false", "firewall_enabled = true");
    let apply = || {
        tree.terragrunt(
            "common/1-firewall",
            &["apply", "-auto-approve", "-no-color"],
        )
    };
    tree.edit("common/proxmox.hcl", off, on)?;
    apply()?.expect_ok();
    let options = proxmox.firewall()["options"].clone();
    for (option, value) in [
        ("enable", json!(1)),
        ("ebtables", json!(1)),
        ("policy_in", json!("DROP")),
        ("policy_out", json!("ACCEPT")),
    ] {
        assert_eq!(options[option], value, "{option}");
    }
    tree.edit("common/proxmox.hcl", on, off)?;
    apply()?.expect_ok();
    assert_eq!(proxmox.firewall()["options"], options);

    tree.all("common", &["destroy", "-no-color"])?.expect_ok();
    let firewall = proxmox.firewall();
    assert_eq!(firewall["options"], options);
    assert_eq!(
        (&firewall["sets"], &firewall["groups"]),
        (&json!({}), &json!({}))
    );
    Ok(())
}
