//! The contract cases on the model. `tests/contract` runs them on real hosts.

use std::sync::Arc;

use host::{Pool, Profile, SshTarget};
use tests::random::Random;

use crate::{
    cases,
    cli::{Cli, State},
    model::{
        self,
        backup::bucket,
        event::Setup,
        fault::Fault,
        world::{Recovery, locked},
    },
    product::blueprint::{key, s3},
};

/// The calls that the model refuses, so that no simulated run can depend on them. Only commands
/// read keys and logs, and they are tested on real hosts. The others involve no state of a cluster.
const EXCLUDED: [&str; 10] = [
    "BuildImage",
    "ProbeEngine",
    "PutKeys",
    "ReadHistory",
    "ReadKeys",
    "ReadLogs",
    "ReadUsage",
    "RunEtcdctl",
    "ShareHelper",
    "StageLayouts",
];

#[test]
fn the_model_matches_the_transcript_of_real_hosts() {
    for version in cases::VERSIONS {
        model::run(Setup::of_three(version, 0), Random::new(0), async |world| {
            locked(&world).has_clients = false;
            locked(&world).assign_new_host(&key("4"));
            let target = |host: &String| SshTarget {
                host: host.clone(),
                port: 22,
                user: None,
                host_key: None,
                profile: Arc::new(Profile::new("root")),
            };
            let hosts: Vec<SshTarget> =
                locked(&world).nodes.values().map(|node| target(&node.host)).collect();
            let configuration = cases::resources(version, &hosts, &s3())
                .map(|(address, body)| (address.to_owned(), body));
            let (cli, mut state) = (Cli::new(&world), State::new());
            let plan = cli.plan(&configuration.into(), &state, &[]).await.expect("a plan");
            assert_eq!(cli.apply(&plan, &mut state, None).await, Ok(()));
            let site = cases::Site {
                pool: Pool::over(cli.network, "the contract suite"),
                hosts,
                version,
                bucket: format!("{}/{}", bucket::ENDPOINT, bucket::NAME),
                fill_database: &|| locked(&world).fill_database(),
                crash: &|numbers| {
                    // The cases restore the remaining member.
                    locked(&world).recovery = Recovery::Requested;
                    for number in numbers {
                        locked(&world).cause(Fault::PowerOff, &key(&number.to_string()));
                    }
                },
            };
            cases::compare(&site.run().await);
        });
    }
}

#[test]
fn every_call_has_a_case_or_is_excluded() {
    let lines = include_str!("../../proto/node.proto").lines();
    let mut calls: Vec<&str> =
        lines.filter_map(|line| line.trim().strip_prefix("rpc ")?.split('(').next()).collect();
    let methods: Vec<String> = cases::EXPECTED
        .lines()
        .filter_map(|line| Some(line.split_once(',')?.0.replace('_', "")))
        .collect();
    calls.retain(|call| !methods.contains(&call.to_lowercase()));
    calls.sort_unstable();
    assert_eq!(calls, EXCLUDED);
}
