//! The units of the README's recovery drill. `soak::recovery` runs it on hosts.

use serde_json::{Value as Json, json};
use tests::Outcome;

use crate::{
    etcd::{README, with_shared_keys},
    tree::Tree,
    values::inputs,
};

pub(super) const HEADING: &str = "## Run a recovery drill";

/// Follows the first step. `adapt` gets the content of each file.
pub(super) fn add_units(tree: &Tree, adapt: impl Fn(&str) -> String) -> Outcome {
    super::add_units(tree, README, HEADING, adapt)
}

#[test]
fn a_drill_gets_no_key_url_host_or_ca_of_production() -> Outcome {
    let mut tree = with_shared_keys()?;
    tree.share("api_servers", crate::tree::nodes("127.0.0.1"))?;
    tree.share("backup.ping", json!({}))?;
    // It would declare the nodes of the original lost.
    tree.set("ETCD_RESTORE_LOST", "true");
    let production = inputs(&tree, "etcd/k8s")?;
    assert_eq!(production["backup"]["ping"], json!({}), "{production}");

    add_units(&tree, str::to_owned)?;
    tree.pretend("etcd/drill-ca", &json!({"issuer": {"name": "drill-ca"}}))?;
    let (drill, ca) = (inputs(&tree, "etcd/k8s-drill")?, inputs(&tree, "etcd/drill-ca")?);
    let s3 = &production["restore"]["s3"];
    assert_eq!(drill["restore"], json!({"from": "latest", "cluster": "k8s", "s3": s3}));
    assert_eq!(drill["name"], "k8s-drill");
    assert_eq!(drill["issuer"]["name"], "drill-ca");
    assert_eq!(drill["backup"]["s3"]["access_key_id"], "k8s-drill-upload");
    for absent in
        [&drill["backup"]["ping"], &drill["final_snapshot"], &ca["backup"], &ca["restore"]]
    {
        assert_eq!(*absent, Json::Null, "{drill} {ca}");
    }
    let both = format!("{drill} {ca}");
    assert!(
        !both.contains("shared-") && !both.contains("127.0.0.1") && !both.contains("10.0.1."),
        "{both}"
    );
    assert_eq!(inputs(&tree, "etcd/k8s")?, production);
    Ok(())
}
