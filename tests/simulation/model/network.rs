//! Connects the provider to the modelled helpers, with an in-memory stream per connection.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use host::{Dial, Error, HostKey, HostKeyError, SshTarget, Wire};
use node::proto::node_server::NodeServer;
use tonic::transport::Server;

use super::{
    helper::{Helper, Location},
    pki::Authority,
    world::{Shared, locked},
};

const BUFFER_BYTES: usize = 256 << 10;

pub(crate) struct Network {
    pub(crate) world: Shared,
    connections: AtomicU64,
}

impl Network {
    pub(crate) fn new(world: &Shared) -> Arc<Self> {
        Arc::new(Self { world: world.clone(), connections: AtomicU64::new(0) })
    }
}

fn timeout_error(target: &SshTarget) -> Error {
    Error::Timeout {
        host: target.host.clone(),
        port: target.port,
        seconds: 10,
        doing: "connecting",
        banner: String::new(),
    }
}

fn verify_host_key(target: &SshTarget, presented: String) -> Result<(), Arc<HostKeyError>> {
    match &target.host_key {
        Some(HostKey::Fingerprint(pinned)) if *pinned != presented => {
            Err(Arc::new(HostKeyError::NotPinned {
                host: target.host.clone(),
                kind: "ssh-ed25519".to_owned(),
                fingerprint: presented.clone(),
                pinned: pinned.clone(),
                key: presented,
            }))
        }
        _ => Ok(()),
    }
}

impl Dial for Network {
    fn dial(&self, target: &SshTarget) -> Result<Wire, Error> {
        self.dial_in(&self.world, target)
    }
}

impl Network {
    fn dial_in(&self, shared: &Shared, target: &SshTarget) -> Result<Wire, Error> {
        let world = locked(shared);
        let authority =
            Authority::ISSUERS.into_iter().find(|ca| ca.hosts().contains(&target.host.as_str()));
        let (location, answers, is_up) = if let Some(authority) = authority {
            let ca = &world.cas[&authority];
            (Location::Ca(authority), ca.is_reachable, ca.online.subscribe())
        } else {
            let mut nodes = world.nodes.iter();
            let Some((key, node)) = nodes.find(|(_, node)| node.host == target.host) else {
                return match &world.returned_site {
                    Some(site) => self.dial_in(site, target),
                    // The host was destroyed.
                    None => Err(timeout_error(target)),
                };
            };
            let host = &world.hosts[key];
            if host.answers() {
                verify_host_key(target, node.host_key())?;
            }
            (Location::Host(key.clone()), host.answers(), host.online.subscribe())
        };
        if !answers {
            return Err(timeout_error(target));
        }
        drop(world);
        let (ours, theirs) = tokio::io::duplex(BUFFER_BYTES);
        let helper = Helper {
            world: shared.clone(),
            location,
            connection: self.connections.fetch_add(1, Ordering::Relaxed),
        };
        // The server ends with its connection.
        let server = Server::builder().add_service(NodeServer::new(helper));
        tokio::spawn(server.serve_with_incoming(tokio_stream::once(Ok::<_, io::Error>(theirs))));
        Ok(Wire { stream: ours, is_up })
    }
}
