//! Terragrunt's own processor time in `run --all plan`. A stub replaces OpenTofu, so that nothing
//! else counts and no host is needed.

use super::{Error, Figures, Goal, processor::children_seconds};
use crate::{
    command::{self, command},
    home::{self, Home},
    peers::program::Program,
    repository,
};

const BASELINE: &str = "as many plain units, with one include and one dependency";

pub(super) fn measure(home: &Home, figures: &mut Figures) -> Result<(), Error> {
    let terragrunt = Program::newest("terragrunt")?.ensure(home)?.join("terragrunt");
    let seconds = |what, layout: &str, count: usize| {
        let directory = home.path().join("bench-terragrunt");
        home::make_directory(&directory)?;
        let step = |step: &str| {
            let mut script = command(&["bash", "-c", include_str!("tree.sh"), "tree.sh"]);
            script.args([step, layout, &count.to_string()]).current_dir(&directory);
            script.env("EXAMPLES", repository::root().join("terragrunt-examples"));
            command::output(script.env("TERRAGRUNT", &terragrunt))
                .map_err(|source| Error::Measure { what, source })
        };
        step("create")?;
        let before = children_seconds()?;
        step("plan")?;
        let seconds = children_seconds()? - before;
        step("remove")?;
        Ok::<_, Error>(seconds)
    };
    // A Talos cluster has four units.
    for (what, goal, layout, clusters, units) in [
        ("Terragrunt's processor time for 3 etcd clusters", Goal::None, "etcd", 3, 3),
        ("Terragrunt's processor time for 30 etcd clusters", Goal::Ratio(10.0), "etcd", 30, 30),
        ("Terragrunt's processor time for 3 Talos clusters", Goal::None, "talos", 3, 12),
        ("Terragrunt's processor time for 30 Talos clusters", Goal::Ratio(10.0), "talos", 30, 120),
    ] {
        let baseline = (BASELINE, seconds(what, "plain", units)?);
        figures.seconds(what, goal, seconds(what, layout, clusters)?, Some(baseline));
    }
    Ok(())
}
