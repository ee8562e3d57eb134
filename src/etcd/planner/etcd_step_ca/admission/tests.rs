use model::Diagnostic;

use super::*;
use crate::{
    etcd_step_ca::fixture::{bare, config, host, key, lost, observation_of, read},
    observation::facts::{CertificateFact, FileFact, FileKind, HostFacts, PortFact},
};

fn admitted(observed: &Observed, id: Option<&str>) -> Vec<String> {
    let mut diagnostics = Diagnostics::default();
    admit(&read(&config()), observed, id, &mut diagnostics);
    let line = |diagnostic: Diagnostic| {
        let kind = if diagnostic.is_error() { "error" } else { "warning" };
        format!("{kind} {}: {}", diagnostic.path.dotted(), diagnostic.summary)
    };
    diagnostics.0.into_iter().map(line).collect()
}

fn check(change: impl Fn(&mut HostFacts)) -> Vec<String> {
    let mut host = bare();
    change(&mut host);
    admitted(&observation_of(host), None)
}

#[test]
fn admits_a_bare_host_and_warns_of_an_unreachable_one() {
    assert_eq!(check(|_| {}), Vec::<String>::new());
    let unobserved = ["warning nodes.1.host: Host 10.0.1.10 cannot be checked yet"];
    assert_eq!(admitted(&lost(), None), unobserved);
    assert_eq!(admitted(&Observed::default(), None), Vec::<String>::new());
}

#[test]
fn refuses_hosts_that_cannot_run_it() {
    let init = check(|host| host.init = "runit".to_owned());
    assert_eq!(init, ["error nodes.1.host: Host 10.0.1.10 does not run systemd"]);
    let old = check(|host| host.systemd_version = 238);
    assert_eq!(old, ["error nodes.1.host: systemd on 10.0.1.10 is too old"]);
    let machine = check(|host| host.architecture = "riscv64".to_owned());
    assert_eq!(machine, ["error nodes.1.host: Host 10.0.1.10 has an unsupported architecture"]);
}

#[test]
fn rejects_a_directory_or_port_in_use() {
    let filled = check(|host| {
        let directory =
            FileFact { kind: FileKind::Directory, populated: true, ..FileFact::default() };
        host.files.insert("/etc/step-ca".to_owned(), directory);
    });
    assert_eq!(filled, ["error instance: /etc/step-ca on 10.0.1.10 is not empty"]);
    for port in [
        PortFact { listening: true, ..PortFact::default() },
        PortFact { claimed_by: "etcd_cluster/k8s".to_owned(), ..PortFact::default() },
    ] {
        let taken = check(|host| {
            host.ports.insert(9000, port.clone());
        });
        assert_eq!(taken, ["error port: Port 9000 on 10.0.1.10 is in use"]);
    }
}

#[test]
fn refuses_a_name_under_which_others_trust_another_ca() {
    let path = "/etc/etcd/ssl/main-root_ca.crt".to_owned();
    let trusting = |host: &mut HostFacts, fingerprint: &str| {
        let file = FileFact { owner: "etcd_cluster/k8s".to_owned(), ..FileFact::default() };
        host.files.insert(path.clone(), file);
        let root = CertificateFact {
            present: true,
            fingerprint: fingerprint.to_owned(),
            ..CertificateFact::default()
        };
        host.certificates.insert(path.clone(), root);
    };
    let error = ["error name: etcd_cluster/k8s on 10.0.1.10 trusts another CA named main"];
    assert_eq!(check(|host| trusting(host, "f0f0")), error);
    for (pin, is_refused) in [(None, false), (Some("f0f0"), false), (Some("a1a1"), true)] {
        let (restore, pinned_root) = (Some("latest".to_owned()), pin.map(str::to_owned));
        let desired = Desired { restore, pinned_root, root_fingerprint: None, ..read(&config()) };
        let (mut surviving, mut diagnostics) = (bare(), Diagnostics::default());
        trusting(&mut surviving, "f0f0");
        admit(&desired, &observation_of(surviving), None, &mut diagnostics);
        assert_eq!(diagnostics.has_errors(), is_refused, "{pin:?}");
    }
    // A resumed creation already has its root.
    let desired = read(&config());
    let mut host = host(&desired);
    let own = host.ca.as_ref().map(|ca| ca.root_fingerprint.clone());
    trusting(&mut host, &own.expect("a root"));
    assert_eq!(admitted(&observation_of(host), Some(&desired.id)), [""; 0]);
}

#[test]
fn a_finished_ca_must_be_imported_and_an_unfinished_one_resumes() {
    let desired = read(&config());
    let observed = observation_of(host(&desired));
    let exists = ["error name: CA main already exists on 10.0.1.10"];
    assert_eq!(admitted(&observed, None), exists);
    assert_eq!(admitted(&observed, Some("another")), exists);
    assert_eq!(admitted(&observed, Some(&desired.id)), Vec::<String>::new());
    assert!(observed.host(&key()).is_some());
}

#[test]
fn a_restore_without_the_state_explains_how_to_remove_a_former_copy() {
    let former = read(&config());
    let (latest, another) = (Some("latest"), Some("another"));
    for (settings, is_offered) in [
        ([None, None, None], false),
        ([latest, None, None], true),
        ([latest, another, None], false),
        ([latest, None, another], false),
    ] {
        let [restore, root_fingerprint, pinned_root] = settings.map(|text| text.map(str::to_owned));
        let desired =
            Desired { id: String::new(), restore, root_fingerprint, pinned_root, ..former.clone() };
        let mut diagnostics = Diagnostics::default();
        admit(&desired, &observation_of(host(&former)), None, &mut diagnostics);
        let command = format!("leave etcd_step_ca/main {} as-of 0 --forgotten", former.id);
        assert_eq!(diagnostics.0[0].hint.contains(&command), is_offered);
    }
}

#[test]
fn a_copy_whose_root_was_not_read_is_not_offered_for_removal() {
    let former = read(&config());
    let mut host = host(&former);
    host.ca.as_mut().expect("a CA").root_fingerprint.clear();
    let restore = Some("latest".to_owned());
    let desired = Desired { id: String::new(), restore, root_fingerprint: None, ..former };
    let mut diagnostics = Diagnostics::default();
    admit(&desired, &observation_of(host), None, &mut diagnostics);
    assert_eq!(diagnostics.0[0].summary, "CA main already exists on 10.0.1.10");
    assert!(!diagnostics.0[0].hint.contains("--forgotten"));
}
