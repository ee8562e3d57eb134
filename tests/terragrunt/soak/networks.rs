//! Networks and firewall, before there is any cluster.

use std::fs;

use proxmox_server::Server;
use serde_json::json;
use tests::{Outcome, page};

use super::clusters;
use crate::tree::Tree;

const SDN: &str = "common/0-sdn-setup";
const APPLY: &[&str] = &["apply", "-auto-approve", "-no-color"];

/// The names of the virtual networks that are in effect.
fn vnets(proxmox: &Server) -> Vec<String> {
    let sdn = proxmox.sdn();
    let vnets = sdn["vnets"].as_object().into_iter().flatten();
    vnets.map(|(name, _)| name.clone()).collect()
}

fn pvesh(proxmox: &Server, method: &str, path: &str, parameters: &[(&str, &str)]) -> Outcome {
    let done = proxmox.pvesh(method, &format!("/cluster/sdn{path}"), parameters);
    Ok(done.map_err(|error| error.to_string())?)
}

#[track_caller]
fn expect_no_change(tree: &Tree) -> Outcome {
    let plan = tree.terragrunt(SDN, &["plan", "-detailed-exitcode", "-no-color"])?;
    assert_eq!(plan.code, 0, "{plan}");
    Ok(())
}

#[test]
fn every_change_of_the_vnets_takes_effect() -> Outcome {
    let mut tree = Tree::new()?;
    let proxmox = tree.start_proxmox()?;
    let all = ["vnet100", "vnet101", "vnet102", "vnet103", "vnet104"];
    tree.terragrunt(SDN, APPLY)?.expect_ok();
    assert_eq!(vnets(&proxmox), all[..4]);
    let sdn = proxmox.sdn();
    assert_eq!(sdn["zones"]["talos"]["mtu"], 8930, "{sdn}");
    assert_eq!(sdn["vnets"]["vnet101"]["tag"], 10101, "{sdn}");
    expect_no_change(&tree)?;

    clusters::copy(&tree)?;
    tree.terragrunt(SDN, APPLY)?.expect_ok();
    assert_eq!(vnets(&proxmox), all);

    pvesh(&proxmox, "DELETE", "/vnets/vnet102", &[])?;
    pvesh(&proxmox, "PUT", "", &[])?;
    tree.terragrunt(SDN, APPLY)?.expect_ok();
    assert_eq!(vnets(&proxmox), all);

    fs::remove_dir_all(tree.live("clusters/cluster-104"))?;
    let refused = tree.terragrunt(SDN, APPLY)?;
    assert_ne!(refused.code, 0, "{refused}");
    refused.expect_output("would delete the VNet of cluster 104");
    tree.set("REMOVED_CLUSTER", "104");
    tree.terragrunt(SDN, APPLY)?.expect_ok();
    assert_eq!(vnets(&proxmox), all[..4]);
    expect_no_change(&tree)?;

    tree.set("TALOS_PROTECTED", "false");
    tree.terragrunt(SDN, &["destroy", "-auto-approve"])?.expect_ok();
    assert_eq!(proxmox.sdn(), json!({"zones": {}, "vnets": {}}));
    Ok(())
}

#[test]
fn networks_that_were_created_manually_are_imported() -> Outcome {
    let mut tree = Tree::new()?;
    let proxmox = tree.start_proxmox()?;
    let zone = [
        ("zone", "talos"),
        ("type", "evpn"),
        ("controller", "evpn"),
        ("vrf-vxlan", "4000"),
        ("mtu", "8930"),
        ("exitnodes", "pve01"),
        ("advertise-subnets", "1"),
    ];
    pvesh(&proxmox, "POST", "/zones", &zone)?;
    for id in 100..104 {
        let (name, tag) = (format!("vnet{id}"), format!("10{id}"));
        let vnet = [("vnet", &*name), ("zone", "talos"), ("tag", &*tag)];
        pvesh(&proxmox, "POST", "/vnets", &vnet)?;
    }
    pvesh(&proxmox, "PUT", "", &[])?;
    let mut before = proxmox.sdn();
    // The provider writes the defaults of flags that are unset.
    for flag in ["disable-arp-nd-suppression", "exitnodes-local-routing"] {
        before["zones"]["talos"][flag] = json!(0);
    }
    let commands = page::code("docs/guides/talos-clusters.md", "### Existing VNets", "shell")?;
    tree.shell("", &commands.concat())?.expect_ok();
    tree.terragrunt(SDN, APPLY)?.expect_ok();
    assert_eq!(proxmox.sdn(), before);
    expect_no_change(&tree)
}

#[test]
fn a_site_without_sdn_gets_only_the_firewall() -> Outcome {
    let mut tree = Tree::new()?;
    let proxmox = tree.start_proxmox()?;
    tree.edit("common/proxmox.hcl", "= \"evpn\"", "= null")?;
    tree.all("common", APPLY)?.expect_ok();
    assert_eq!(proxmox.count("POST", "/sdn"), 0);
    assert!(proxmox.firewall()["groups"]["talos-101"].is_array());
    Ok(())
}

#[test]
fn the_firewall_is_created_and_destroyed_with_each_cluster() -> Outcome {
    let mut tree = Tree::new()?;
    let proxmox = tree.start_proxmox()?;
    for unit in ["common/0-sdn-setup", "common/1-firewall"] {
        tree.terragrunt(unit, &["apply", "-auto-approve", "-no-color"])?.expect_ok();
    }
    let firewall = proxmox.firewall();
    assert_eq!(firewall["options"], json!({}), "it is left as it was");
    assert_eq!(firewall["sets"]["talos-admin"], json!(["10.0.0.0/24", "fd00::/64"]));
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
                json!([rule["action"], rule["type"], rule["enable"], rule["source"], rule["dport"]])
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
    let apply = || tree.terragrunt("common/1-firewall", &["apply", "-auto-approve", "-no-color"]);
    tree.edit("common/proxmox.hcl", off, on)?;
    apply()?.expect_ok();
    let rules = proxmox.firewall()["rules"].to_string();
    assert!(["Ceph", "BGP", "VXLAN"].iter().all(|name| rules.contains(name)), "{rules}");
    let management = &proxmox.firewall()["sets"]["management"];
    assert_eq!(*management, json!(["10.0.0.0/24", "fd00::/64"]));
    assert!(rules.contains("fd00:256::/32"), "{rules}");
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

    tree.set("TALOS_PROTECTED", "false");
    tree.all("common", &["destroy", "-no-color"])?.expect_ok();
    let firewall = proxmox.firewall();
    assert_eq!(firewall["options"], options);
    assert_eq!((&firewall["sets"], &firewall["groups"]), (&json!({}), &json!({})));
    Ok(())
}
