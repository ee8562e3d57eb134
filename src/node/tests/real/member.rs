//! etcd members on one host, each with its own loopback ports.

use crate::{
    harness::{Harness, until},
    proto::{
        Directory, EtcdFact, EtcdQuery, MemberRequest, ObserveRequest, control_unit_request::Verb,
        item::Item as Desired,
    },
    release::{Archive, install},
};

pub(crate) const OWNER: &str = "etcd_cluster/k8s";
pub(crate) const ID: &str = "1";

#[derive(Clone, Copy, Debug)]
pub(crate) struct Member {
    pub(crate) name: &'static str,
    client_port: u16,
    peer_port: u16,
}

pub(crate) const FIRST: Member = Member { name: "first", client_port: 2379, peer_port: 2380 };
pub(crate) const SECOND: Member = Member { name: "second", client_port: 3379, peer_port: 3380 };

impl Member {
    pub(crate) fn client_url(self) -> String {
        format!("http://127.0.0.1:{}", self.client_port)
    }

    pub(crate) fn peer_url(self) -> String {
        format!("http://127.0.0.1:{}", self.peer_port)
    }

    pub(crate) fn unit(self) -> String {
        format!("etcd-{}.service", self.name)
    }

    pub(crate) fn query(self) -> EtcdQuery {
        EtcdQuery { endpoint: self.client_url(), ..EtcdQuery::default() }
    }

    /// A request that concerns the member `other`, sent to this member.
    pub(crate) fn about(self, other: u64) -> MemberRequest {
        MemberRequest { etcd: Some(self.query()), member_id: other, ..MemberRequest::default() }
    }

    /// Starts the member with `members` as the initial cluster, and a quota of 4 MiB.
    pub(crate) async fn start(self, harness: &mut Harness, members: &[Self], state: &str) {
        let data = format!("/var/lib/etcd/{}", self.name);
        let cluster: Vec<String> =
            members.iter().map(|member| format!("{}={}", member.name, member.peer_url())).collect();
        let (client, peer) = (self.client_url(), self.peer_url());
        let content = format!(
            "[Service]\nType=notify\nExecStart=/opt/bin/etcd --name {name} --data-dir {data} \
             --listen-client-urls {client} --advertise-client-urls {client} --listen-peer-urls \
             {peer} --initial-advertise-peer-urls {peer} --initial-cluster {cluster} \
             --initial-cluster-state {state} --quota-backend-bytes 4194304\n",
            name = self.name,
            cluster = cluster.join(","),
        );
        let directory = Directory {
            path: data.clone(),
            user: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o700,
            shared: false,
            data: true,
        };
        harness.ensure(OWNER, ID, [Desired::Directory(directory)]).await;
        harness.unit(OWNER, ID, &self.unit(), &content).await;
        harness.control(OWNER, &self.unit(), Verb::Start).await;
    }

    /// Observes the member.
    pub(crate) async fn fact(self, harness: &mut Harness) -> EtcdFact {
        self.observe(harness, false).await
    }

    /// Observes the member as a refresh does.
    pub(crate) async fn lazy_fact(self, harness: &mut Harness) -> EtcdFact {
        self.observe(harness, true).await
    }

    async fn observe(self, harness: &mut Harness, lazy_alarms: bool) -> EtcdFact {
        let request = ObserveRequest {
            etcd: vec![EtcdQuery { lazy_alarms, ..self.query() }],
            ..ObserveRequest::default()
        };
        let observed = harness.node.observe(request).await.expect("facts");
        observed.into_inner().etcd.remove(0)
    }

    /// Observes the member until its facts satisfy `is_right`.
    pub(crate) async fn wait_for(
        self,
        harness: &mut Harness,
        what: &str,
        is_right: impl Fn(&EtcdFact) -> bool,
    ) -> EtcdFact {
        until(what, async || {
            let fact = self.fact(harness).await;
            is_right(&fact).then_some(fact)
        })
        .await
    }
}

/// Installs etcd and etcdctl.
pub(crate) async fn install_binaries(harness: &mut Harness, version: &str) {
    let archive = Archive::of("etcd", version);
    let header = archive.header(OWNER, ID, "etcd", &["etcd", "etcdctl"]);
    install(&mut harness.node, header, &archive.content).await.expect("installed");
}
