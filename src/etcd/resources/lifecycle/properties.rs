//! Property tests of the parser of import IDs.

use model::Value;
use property::check_mutations;
use tf_plugin::provider::Import;

use super::{identity::Identity, import::split};

#[test]
fn an_import_id_and_its_identity_name_the_same_resource() {
    check_mutations(1000, &["k8s@10.0.1.10, db2.example,fd00::1"], |id| {
        let Some((name, hosts)) = split(&Import::Id(id.to_owned())) else {
            return false;
        };
        assert!(!name.is_empty() && hosts.iter().all(|host| !host.is_empty()));
        let identity = Value::object([
            (Identity::NAME.as_str(), Value::String(name.clone())),
            (Identity::HOSTS.as_str(), Value::String(hosts.join(","))),
        ]);
        assert_eq!(split(&Import::Identity(identity)), Some((name, hosts)));
        true
    });
}
