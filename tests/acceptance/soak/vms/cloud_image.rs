//! The image in `ETCD_LAB_CLOUD_IMAGE`, or a Debian image that the lab builds. cloud-init creates
//! the login, which uses sudo.

use lab::vm::Image;
use tests::Outcome;

use super::{client::Client, scene::Scene};
use crate::pki::renewal::forced;

#[test]
fn a_member_runs_on_a_cloud_image() -> Outcome {
    let mut scene = Scene::new("cloud-image", Image::Cloud, 1)?;
    scene.converge()?;
    let mut client = Client::new(&scene.vm)?;
    client.write()?;
    // cloud-init does not sync the login that it has created.
    let renew = forced("step-renew-demo-server");
    scene.vm.shell(&format!("{renew}; sync"))?;
    scene.vm.boot()?;
    client.expect_no_loss()?;
    scene.site.expect_no_change()?;
    scene.down()
}
