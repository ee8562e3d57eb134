//! A host on which fapolicyd denies untrusted binaries. It needs its own kernel: in a container,
//! its fanotify marks could reach the machine's file systems.

use lab::vm::Image;
use tests::Outcome;

use super::scene::Scene;

/// Upstream's default policy. Debian's build cannot trust files by package, so one rule trusts
/// `/usr` instead. One file is trusted by hash, because fapolicyd 1.1.7 denies nothing while its
/// trust database is empty.
const ENFORCE: &str = "
cd /usr/share/fapolicyd/sample-rules
cp 10-* 20-* 21-* 30-* 40-* 41-* 42-* 70-* 72-* 90-* 95-* /etc/fapolicyd/rules.d/
echo 'allow perm=any all : dir=/usr/' >/etc/fapolicyd/rules.d/15-packages.rules
sed -i 's/^trust = .*/trust = file/' /etc/fapolicyd/fapolicyd.conf
fapolicyd-cli --file add /usr/bin/env
cp /usr/bin/true /srv/untrusted
systemctl unmask fapolicyd
systemctl start fapolicyd
";

/// The service counts as started before it enforces anything.
const UNTIL_ENFORCED: &str = "timeout 300 sh -c 'while /srv/untrusted; do sleep 1; done'";

const RULE: &str = "allow perm=any all : dir=/opt/etcd-node/,/opt/etcd/,/opt/step/,/opt/step-ca/";
const RULE_FILE: &str = "/etc/fapolicyd/rules.d/35-etcd.rules";

#[test]
fn a_denial_by_fapolicyd_says_what_to_allow() -> Outcome {
    let scene = Scene::new("fapolicyd", Image::Fapolicyd, 1)?.with_ca_on_vm()?;
    let enforce = |script: &str| {
        let enforced = scene.vm.shell(&format!("{script}\n{UNTIL_ENFORCED}"));
        assert!(enforced.is_ok(), "{enforced:?}\n{}", scene.journal());
    };
    let allow = |rule: &str| {
        enforce(&format!("echo '{rule}' >{RULE_FILE}; systemctl restart fapolicyd"));
    };
    enforce(ENFORCE);
    let apply = scene.site.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output(&format!("put \"{RULE}\" into {RULE_FILE}"));

    allow(&RULE.replace("/opt/step/,", ""));
    let apply = scene.site.apply()?;
    assert_eq!(apply.code, 1, "{apply}");
    apply.expect_output("fapolicyd is active, and must allow");

    allow(RULE);
    scene.converge()?;
    scene.down()
}
