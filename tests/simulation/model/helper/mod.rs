//! The helper's gRPC service (`node.proto`). Each call changes the model as the real helper changes
//! a host.

mod access;
mod backups;
mod ca;
mod certificates;
mod data;
mod host;
mod members;
mod restore;
mod service;

use std::time::Duration;

use formats::name::NodeKey;
use node::proto::{self as wire, failure::Kind};
use prost::Message;
use tokio::time::sleep;
use tonic::{Code, Response, Status};

use super::{
    ca::CaCopy,
    pki::Authority,
    world::{CallError, CallResult, Shared, World, failed, locked},
};

type Answer<T> = Result<Response<T>, Status>;

/// The host that a helper runs on.
#[derive(Clone, Debug)]
pub(crate) enum Location {
    Host(NodeKey),
    /// A CA that the configuration does not manage.
    Ca(Authority),
}

/// The helper of one connection.
pub(crate) struct Helper {
    pub(crate) world: Shared,
    pub(crate) location: Location,
    pub(crate) connection: u64,
}

/// A call, which can outlive its connection.
struct Call {
    world: Shared,
    location: Location,
}

impl Drop for Helper {
    /// A lock is released when its holder exits.
    fn drop(&mut self) {
        let Location::Host(key) = &self.location else {
            return;
        };
        let mut world = locked(&self.world);
        world.closed_connections.insert(self.connection);
        if let Some(host) = world.hosts.get_mut(key) {
            host.locks.retain(|_, lock| lock.connection != self.connection);
        }
    }
}

impl World {
    /// The latency of the next call to a host.
    fn latency(&mut self, location: &Location) -> Duration {
        let seed = self.scenario.setup.latency_seed;
        match location {
            Location::Host(key) => self.host(key).latency.next(seed, key.as_str()),
            Location::Ca(authority) => self.ca(*authority).latency.next(seed, "ca"),
        }
    }

    /// Fails if the response to this call is lost.
    fn count_call(&mut self) -> CallResult {
        let is_due = self.calls_until_kill == Some(0);
        self.calls_until_kill = self.calls_until_kill.and_then(|count| count.checked_sub(1));
        if is_due && self.only_disconnects {
            return Err(CallError::Unreachable);
        }
        if is_due {
            self.kill.notify_waiters();
        }
        Ok(())
    }

    fn ca_at(&mut self, location: &Location) -> CallResult<&mut CaCopy> {
        match location {
            Location::Ca(authority) => Ok(&mut self.ca(*authority).copy),
            Location::Host(key) => self
                .host(key)
                .ca
                .as_mut()
                .map_or_else(|| failed(Kind::CaUnavailable, "this host has no CA"), Ok),
        }
    }

    fn answers(&self, location: &Location) -> CallResult {
        let answers = match location {
            Location::Host(key) => self.hosts[key].answers(),
            Location::Ca(authority) => self.cas[authority].is_reachable,
        };
        if answers { Ok(()) } else { Err(CallError::Unreachable) }
    }
}

fn status(world: &Shared, error: CallError) -> Status {
    let (kind, message) = match error {
        // This is how a broken stream is reported.
        CallError::Unreachable => return Status::unknown("h2 protocol error: the host is gone"),
        CallError::Violation(reason) => {
            locked(world).report_violation(reason.clone());
            (Kind::Internal, reason)
        }
        CallError::Failed(kind, reason) => (kind, reason),
    };
    let failure =
        wire::Failure { kind: kind.into(), message: message.clone(), ..wire::Failure::default() };
    Status::with_details(Code::Aborted, message, failure.encode_to_vec().into())
}

impl Call {
    /// Runs `work` after the call's latency. It runs even if the caller is killed meanwhile.
    async fn perform<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut World) -> CallResult<T> + Send + 'static,
    ) -> Answer<T> {
        let (world, location) = (self.world.clone(), self.location.clone());
        let task = tokio::spawn(async move {
            let latency = locked(&world).latency(&location);
            sleep(latency).await;
            let result = {
                let mut world = locked(&world);
                let passed = world.advance();
                passed.and_then(|()| world.answers(&location)).and_then(|()| work(&mut world))
            };
            result.map_err(|error| status(&world, error))
        });
        task.await.expect("no call panics").map(Response::new)
    }

    /// Runs `work` on a host that the configuration manages.
    async fn on_host<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut World, &NodeKey) -> CallResult<T> + Send + 'static,
    ) -> Answer<T> {
        let Location::Host(key) = self.location.clone() else {
            return self.unexpected("a change on the host of an unmanaged CA");
        };
        self.perform(move |world| {
            let result = work(world, &key);
            world.count_call().and(result)
        })
        .await
    }

    fn unexpected<T>(&self, call: &str) -> Answer<T> {
        Err(status(&self.world, CallError::Violation(format!("unexpected call: {call}"))))
    }
}

impl Helper {
    fn call(&self) -> Call {
        Call { world: self.world.clone(), location: self.location.clone() }
    }

    async fn perform<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut World) -> CallResult<T> + Send + 'static,
    ) -> Answer<T> {
        self.call().perform(work).await
    }

    async fn on_host<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut World, &NodeKey) -> CallResult<T> + Send + 'static,
    ) -> Answer<T> {
        self.call().on_host(work).await
    }

    /// Runs `work` on the host's copy of a CA.
    async fn on_ca<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut CaCopy) -> CallResult<T> + Send + 'static,
    ) -> Answer<T> {
        let location = self.location.clone();
        self.perform(move |world| work(world.ca_at(&location)?)).await
    }

    /// Fails the run: no resource has a reason to make this call.
    fn unexpected<T>(&self, call: &str) -> Answer<T> {
        self.call().unexpected(call)
    }
}
