//! One arm64 member beside two amd64 members.

use lab::{Home, platform::Architecture, vm::Image};
use tests::Outcome;

use super::{client::Client, scene::Scene};
use crate::pki::renewal::forced;

#[test]
fn a_cluster_mixes_arm64_and_amd64_members() -> Outcome {
    lab::peers::archive::ensure_for_members(&Home::open()?, Architecture::Arm64)?;
    let scene = Scene::new("arm64", Image::Plain(Architecture::Arm64), 2)?;
    let scene = scene.with_container_members()?;
    assert_eq!(scene.vm.shell("uname -m")?, "aarch64");
    scene.converge()?;
    scene.vm.shell(&forced("step-renew-demo-server"))?;

    let mut client = Client::new(&scene.vm)?;
    let key = client.write()?;
    let amd64 = tests::cluster::Member { key: "2", ..scene.site.member(1) };
    assert_eq!(amd64.etcdctl(&["get", "--print-value-only", &key])?, "x");
    amd64.etcdctl(&["put", "key/amd64", "x"])?;
    assert!(client.keys()?.contains("key/amd64"));
    scene.down()
}
