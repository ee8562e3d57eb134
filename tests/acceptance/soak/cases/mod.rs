//! Incidents reported by users of other tools, replayed against this provider. `docs/real-cases.md`
//! has the reports and the results.
//!
//! The cases of a scenario share one lab, and each leaves its cluster ready. `CASES=word,word` runs
//! only those with one of these words in their names.

/// Cases with their names.
macro_rules! cases {
    ($($case:ident),* $(,)?) => { &[$((stringify!($case), $case)),*] };
}

mod backups;
mod certificates;
mod hosts;
mod members;
mod options;
mod restores;
mod scene;

use std::{
    env,
    panic::{AssertUnwindSafe, catch_unwind},
};

use scene::Scene;
use tests::Outcome;

type Case = (&'static str, fn(&Scene) -> Outcome);

/// Runs every case. After a failure the next case gets a new lab, to keep results independent.
#[expect(clippy::print_stdout, reason = "each case has a verdict")]
fn run(scenario: &str, hosts: usize, members: usize, cases: &[Case]) -> Outcome {
    let words = env::var("CASES").unwrap_or_default();
    let is_chosen = |(name, _): &&Case| words.split(',').any(|word| name.contains(word));
    let (mut kept, mut failed) = (None, Vec::new());
    for (name, case) in cases.iter().filter(is_chosen) {
        let scene = kept.take().map_or_else(|| Scene::new(scenario, hosts, members), Ok)?;
        let result = catch_unwind(AssertUnwindSafe(|| case(&scene)));
        if let Err(error) = result.unwrap_or_else(|_| Err("see above".into())) {
            println!("case {name}: FAILED: {error}");
            failed.push(name);
            scene.site.down()?;
        } else {
            println!("case {name}: ok");
            kept = Some(scene);
        }
    }
    kept.map_or(Ok(()), |scene| scene.site.down())?;
    assert!(failed.is_empty(), "{failed:#?}");
    Ok(())
}
