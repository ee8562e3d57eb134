//! The helper's gRPC service (`node.proto`). Each call changes the model as the real helper changes a host.

use std::time::Duration;

use formats::name::NodeKey;
use node::proto::{
    self as wire, Outcome, control_unit_request::Verb, failure::Kind, maintain_request::Work,
    node_server::Node,
};
use planner::host::rendered_file::sha256;
use prost::Message;
use tokio::time::{Instant, sleep};
use tonic::{Code, Request, Response, Status, Streaming};

use super::{
    effects::{ensure_item, link_to, outcome, owner},
    names,
    pki::{Authority, Ca, Certificate},
    world::{self, CallError, CallResult, File, Lock, Shared, World, failed, locked, violation},
};

type Answer<T> = Result<Response<T>, Status>;

/// The host that a helper runs on.
#[derive(Clone, Debug)]
pub(crate) enum Location {
    Member(NodeKey),
    Ca(Authority),
}

/// The helper of one connection.
pub(crate) struct Helper {
    pub(crate) world: Shared,
    pub(crate) location: Location,
    pub(crate) connection: u64,
}

impl Drop for Helper {
    /// A lock is released when its holder exits.
    fn drop(&mut self) {
        let Location::Member(key) = &self.location else {
            return;
        };
        let mut world = locked(&self.world);
        world.closed_connections.insert(self.connection);
        let lock = &mut world.host(key).lock;
        if lock
            .as_ref()
            .is_some_and(|lock| lock.connection == self.connection)
        {
            *lock = None;
        }
    }
}

impl World {
    /// The latency of the next call to a host. It does not use the random source, so the order of parallel calls cannot change
    /// the outcome of a run.
    fn latency(&mut self, location: &Location) -> Duration {
        let seed = self.scenario.setup.latency_seed;
        let (calls, name) = match location {
            Location::Member(key) => (&mut self.host(key).calls, key.to_string()),
            Location::Ca(authority) => (&mut self.ca(*authority).calls, "ca".to_owned()),
        };
        *calls += 1;
        let drawn = sha256(format!("{seed} {name} {calls}").as_bytes());
        let drawn = u64::from_str_radix(&drawn[..4], 16).unwrap_or_default();
        Duration::from_millis(30 + drawn % 700)
    }

    fn answers(&self, location: &Location) -> CallResult {
        let answers = match location {
            Location::Member(key) => self.hosts[key].answers(),
            Location::Ca(authority) => self.cas[authority].is_reachable,
        };
        if answers {
            Ok(())
        } else {
            Err(CallError::Unreachable)
        }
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
    let failure = wire::Failure {
        kind: kind.into(),
        message: message.clone(),
        ..wire::Failure::default()
    };
    Status::with_details(Code::Aborted, message, failure.encode_to_vec().into())
}

impl Helper {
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
                passed
                    .and_then(|()| world.answers(&location))
                    .and_then(|()| work(&mut world))
            };
            result.map_err(|error| status(&world, error))
        });
        task.await.expect("no call panics").map(Response::new)
    }

    /// Runs `work` on the host of a member.
    async fn on_member<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut World, &NodeKey) -> CallResult<T> + Send + 'static,
    ) -> Answer<T> {
        let Location::Member(key) = self.location.clone() else {
            return self.unexpected("a member's call on the host of a CA");
        };
        self.perform(move |world| work(world, &key)).await
    }

    /// Runs `work` on the host of a CA.
    async fn on_ca<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Ca, Authority) -> CallResult<T> + Send + 'static,
    ) -> Answer<T> {
        let Location::Ca(authority) = self.location else {
            return self.unexpected("a CA's call on the host of a member");
        };
        self.perform(move |world| work(world.ca(authority), authority))
            .await
    }

    /// Fails the run: creating or updating a cluster has no reason to make this call.
    fn unexpected<T>(&self, call: &str) -> Answer<T> {
        Err(status(
            &self.world,
            CallError::Violation(format!("unexpected call: {call}")),
        ))
    }
}

#[tonic::async_trait]
impl Node for Helper {
    async fn observe(
        &self,
        request: Request<wire::ObserveRequest>,
    ) -> Answer<wire::ObserveResponse> {
        let request = request.into_inner();
        let location = self.location.clone();
        self.perform(move |world| {
            Ok(match location {
                Location::Member(key) => {
                    let answer = world.observe(&key, &request);
                    world.with_clock_skew(&key, answer)
                }
                Location::Ca(authority) => world.observe_ca(authority, &request),
            })
        })
        .await
    }

    async fn lock(&self, request: Request<wire::LockRequest>) -> Answer<wire::LockResponse> {
        let request = request.into_inner();
        let until = Instant::now() + Duration::from_millis(request.wait_ms.into());
        let connection = self.connection;
        loop {
            let token = request.token.clone();
            let answer = self.on_member(move |world, key| {
                let is_closed = world.closed_connections.contains(&connection);
                let lock = &mut world.host(key).lock;
                let is_free = lock.as_ref().is_none_or(|lock| lock.token == token);
                if is_free && !is_closed {
                    *lock = Some(Lock { token, connection });
                }
                Ok(is_free)
            });
            if answer.await?.into_inner() {
                return Ok(Response::new(wire::LockResponse {}));
            }
            if Instant::now() >= until {
                let error = CallError::Failed(Kind::Locked, "the lock is held".to_owned());
                return Err(status(&self.world, error));
            }
            sleep(Duration::from_secs(1)).await;
        }
    }

    async fn unlock(&self, request: Request<wire::UnlockRequest>) -> Answer<wire::UnlockResponse> {
        let token = request.into_inner().token;
        self.on_member(move |world, key| {
            let lock = &mut world.host(key).lock;
            if lock.as_ref().is_some_and(|lock| lock.token == token) {
                *lock = None;
            }
            Ok(wire::UnlockResponse {})
        })
        .await
    }

    async fn ensure(&self, request: Request<wire::EnsureRequest>) -> Answer<wire::EnsureResponse> {
        let request = request.into_inner();
        let items = request.items;
        let (id, manifest, ports) = (request.id, request.manifest, request.ports);
        self.on_member(move |world, key| {
            let host = world.host(key);
            let known = owner(host, &id)?;
            if let Some(manifest) = manifest {
                *known = manifest;
            }
            if request.claims_ports {
                host.ports = ports;
            }
            Ok(())
        })
        .await?;
        // The host may fail between any two items.
        let mut outcomes = Vec::new();
        for item in items.into_iter().filter_map(|item| item.item) {
            let done = self.on_member(move |world, key| {
                let is_changed = ensure_item(world, key, item)?;
                world.check_ownership()?;
                Ok(is_changed)
            });
            outcomes.push(outcome(done.await?.into_inner()));
        }
        Ok(Response::new(wire::EnsureResponse { outcomes }))
    }

    async fn install(
        &self,
        request: Request<Streaming<wire::InstallRequest>>,
    ) -> Answer<wire::InstallResponse> {
        let mut parts = request.into_inner();
        let mut header = None;
        while let Some(part) = parts.message().await? {
            if let Some(wire::install_request::Part::Header(found)) = part.part {
                header = Some(found);
            }
        }
        let header = header.ok_or_else(|| Status::invalid_argument("no header"))?;
        if header.only_if_present {
            return self
                .on_member(|_, _| Ok(wire::InstallResponse::default()))
                .await;
        }
        self.on_member(move |world, key| {
            let host = world.host(key);
            owner(host, &header.id)?;
            let file = |kind, content: &str| File {
                kind,
                content: content.to_owned(),
                mode: 0o755,
                user: "root".to_owned(),
                group: "root".to_owned(),
                ..File::default()
            };
            let mut is_changed = false;
            for directory in ["/opt", "/opt/bin", &header.directory] {
                is_changed |= host.write(directory, file(world::Kind::Directory, ""));
            }
            host.recorded
                .insert(header.directory.clone(), header.archive_sha256.clone());
            for binary in &header.binaries {
                let path = format!("{}/{}", header.directory, binary.name);
                is_changed |= host.write(&path, file(world::Kind::File, &path));
                for link in &binary.links {
                    is_changed |= host.write(&link.path, link_to(link.target.clone()));
                }
            }
            Ok(wire::InstallResponse {
                outcome: outcome(is_changed),
                ..wire::InstallResponse::default()
            })
        })
        .await
    }

    async fn share_helper(
        &self,
        _: Request<wire::ShareHelperRequest>,
    ) -> Answer<wire::ShareHelperResponse> {
        self.unexpected("ShareHelper")
    }

    async fn control_unit(
        &self,
        request: Request<wire::ControlUnitRequest>,
    ) -> Answer<wire::ControlUnitResponse> {
        let request = request.into_inner();
        let until = Instant::now() + Duration::from_millis(request.timeout_ms.into());
        let waits = !request.no_block && matches!(request.verb(), Verb::Start | Verb::Restart);
        let changed = self.on_member(move |world, key| {
            let is_member = request.unit == world.unit_name(key);
            world.control(key, &request).map(|done| (done, is_member))
        });
        let (is_changed, is_member) = changed.await?.into_inner();
        // The start job is done when the member serves.
        loop {
            let started = self
                .on_member(move |world, key| Ok(!waits || !is_member || world.has_started(key)?));
            if started.await?.into_inner() {
                break;
            }
            if Instant::now() >= until {
                let error = CallError::Failed(Kind::Deadline, "the job is not done yet".to_owned());
                return Err(status(&self.world, error));
            }
        }
        Ok(Response::new(wire::ControlUnitResponse {
            outcome: outcome(is_changed),
        }))
    }

    async fn remove(&self, request: Request<wire::RemoveRequest>) -> Answer<wire::RemoveResponse> {
        let id = request.into_inner().id;
        self.on_member(move |world, key| {
            Ok(wire::RemoveResponse {
                outcome: outcome(world.remove(key, &id)?),
                ..wire::RemoveResponse::default()
            })
        })
        .await
    }

    async fn create_certificate_request(
        &self,
        request: Request<wire::CreateCertificateRequestRequest>,
    ) -> Answer<wire::CreateCertificateRequestResponse> {
        let request = request.into_inner();
        self.on_member(move |world, key| {
            let host = world.host(key);
            owner(host, &request.id)?;
            if !host.users.contains(&request.user) {
                return failed(Kind::NotFound, format!("there is no user {}", request.user));
            }
            let names = [
                vec![request.common_name],
                request.dns_names,
                request.ip_addresses,
            ];
            Ok(wire::CreateCertificateRequestResponse {
                csr_pem: names.map(|names| names.join(",")).join("\n"),
                key: Outcome::Added.into(),
            })
        })
        .await
    }

    async fn install_certificate(
        &self,
        request: Request<wire::InstallCertificateRequest>,
    ) -> Answer<wire::InstallCertificateResponse> {
        let request = request.into_inner();
        self.on_member(move |world, key| {
            let now_ms = world.now_ms;
            owner(world.host(key), &request.id)?;
            let lines: Vec<Vec<String>> = request
                .chain_pem
                .lines()
                .map(|line| line.split(',').map(str::to_owned).collect())
                .collect();
            let names = |line: usize| {
                let names = lines[line].iter().filter(|name| !name.is_empty());
                names.cloned().collect::<Vec<_>>()
            };
            let lifetime_s: i64 = lines[3][0].parse().expect("a lifetime");
            let fact = wire::CertificateFact {
                path: request.path.clone(),
                present: true,
                common_name: lines[0][0].clone(),
                dns_names: names(1),
                ip_addresses: names(2),
                not_before_ms: now_ms,
                not_after_ms: now_ms + lifetime_s * 1000,
                fingerprint: world.next_fingerprint(),
                key_present: true,
                key_matches: true,
                key_mode: 0o400,
                key_user: request.user.clone(),
                mode: request.mode,
                user: request.user,
                ..wire::CertificateFact::default()
            };
            let issuer = Authority::named(&lines[4][0]).expect("the name of a CA");
            world.install_certificate(key, Certificate { issuer, fact })?;
            Ok(wire::InstallCertificateResponse {
                outcome: Outcome::Updated.into(),
                certificate: None,
            })
        })
        .await
    }

    async fn sign(&self, request: Request<wire::SignRequest>) -> Answer<wire::SignResponse> {
        let request = request.into_inner();
        self.on_ca(move |ca, authority| {
            ca.register(request.consumer.unwrap_or_default())?;
            Ok(wire::SignResponse {
                chain_pem: format!(
                    "{}\n{}\n{}",
                    request.csr_pem,
                    request.lifetime_seconds,
                    authority.name()
                ),
                root_pem: authority.root_pem(),
            })
        })
        .await
    }

    async fn offer_key(&self, _: Request<wire::OfferKeyRequest>) -> Answer<wire::OfferKeyResponse> {
        self.unexpected("OfferKey")
    }

    async fn seal_ca(&self, _: Request<wire::SealCaRequest>) -> Answer<wire::SealCaResponse> {
        self.unexpected("SealCa")
    }

    async fn retire_ca(&self, _: Request<wire::RetireCaRequest>) -> Answer<wire::TakeOverResponse> {
        self.unexpected("RetireCa")
    }

    async fn seal_token_key(
        &self,
        _: Request<wire::SealTokenKeyRequest>,
    ) -> Answer<wire::SealTokenKeyResponse> {
        self.unexpected("SealTokenKey")
    }

    async fn place_ca(&self, _: Request<wire::PlaceCaRequest>) -> Answer<wire::PlaceCaResponse> {
        self.unexpected("PlaceCa")
    }

    async fn enter_consumer(
        &self,
        request: Request<wire::EnterConsumerRequest>,
    ) -> Answer<wire::EnterConsumerResponse> {
        let consumer = request.into_inner().consumer.unwrap_or_default();
        self.on_ca(move |ca, _| {
            Ok(wire::EnterConsumerResponse {
                outcome: outcome(ca.register(consumer)?),
            })
        })
        .await
    }

    async fn forget_consumer(
        &self,
        request: Request<wire::ForgetConsumerRequest>,
    ) -> Answer<wire::ForgetConsumerResponse> {
        let consumer = request.into_inner().consumer.unwrap_or_default();
        self.on_ca(move |ca, _| {
            let consumers = &mut ca.consumers;
            let is_it = consumers.get(&consumer.name) == Some(&consumer.id);
            if is_it {
                consumers.remove(&consumer.name);
            }
            Ok(wire::ForgetConsumerResponse {
                outcome: outcome(is_it),
            })
        })
        .await
    }

    async fn write_journal(
        &self,
        request: Request<wire::WriteJournalRequest>,
    ) -> Answer<wire::WriteJournalResponse> {
        let entry = request.into_inner().entry.unwrap_or_default();
        self.on_member(move |world, key| {
            let started_ms = world.now_ms;
            world.host(key).journal = Some(wire::JournalEntry {
                started_ms,
                ..entry
            });
            Ok(wire::WriteJournalResponse {})
        })
        .await
    }

    async fn clear_journal(
        &self,
        request: Request<wire::ClearJournalRequest>,
    ) -> Answer<wire::ClearJournalResponse> {
        let id = request.into_inner().id;
        self.on_member(move |world, key| {
            let journal = &mut world.host(key).journal;
            let is_it = journal.as_ref().is_some_and(|entry| entry.id == id);
            if is_it {
                *journal = None;
            }
            Ok(wire::ClearJournalResponse {
                outcome: outcome(is_it),
            })
        })
        .await
    }

    async fn add_learner(
        &self,
        request: Request<wire::AddLearnerRequest>,
    ) -> Answer<wire::AddLearnerResponse> {
        let wire::AddLearnerRequest {
            peer_urls: urls,
            etcd,
        } = request.into_inner();
        self.on_member(move |world, via| {
            let via = &world.receiver(via, etcd.as_ref())?;
            Ok(wire::AddLearnerResponse {
                member_id: world.add_learner(via, &urls[0])?,
                members: Vec::new(),
            })
        })
        .await
    }

    async fn promote_learner(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        let wire::MemberRequest {
            member_id: id,
            etcd,
            ..
        } = request.into_inner();
        self.on_member(move |world, via| {
            let via = &world.receiver(via, etcd.as_ref())?;
            let joining = world.keys().into_iter().find(|key| {
                let data = world.hosts[key].data;
                data.is_some_and(|data| data.member_id == id)
                    && world.hosts[key].files.contains_key(&names::joining(key))
            });
            if let Some(key) = joining {
                return violation(format!(
                    "{key} is promoted while it can still start without data"
                ));
            }
            Ok(wire::MemberResponse {
                outcome: outcome(world.promote(via, id)?),
            })
        })
        .await
    }

    async fn remove_member(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        let wire::MemberRequest {
            member_id: id,
            etcd,
            ..
        } = request.into_inner();
        self.on_member(move |world, via| {
            let via = &world.receiver(via, etcd.as_ref())?;
            let kept = world.has_quorum_of_data();
            let is_changed = world.remove_member(via, id)?;
            if kept && !world.has_quorum_of_data() && !world.is_excused() {
                return violation("the voters with data are no longer a quorum");
            }
            Ok(wire::MemberResponse {
                outcome: outcome(is_changed),
            })
        })
        .await
    }

    async fn move_leader(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        let wire::MemberRequest {
            member_id: id,
            etcd,
            ..
        } = request.into_inner();
        self.on_member(move |world, from| {
            let from = &world.receiver(from, etcd.as_ref())?;
            Ok(wire::MemberResponse {
                outcome: outcome(world.move_leader(from, id)?),
            })
        })
        .await
    }

    async fn update_member(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        let request = request.into_inner();
        self.on_member(move |world, via| {
            world.require_connection(via, request.etcd.as_ref())?;
            let is_changed = world.update_member(via, request.member_id, &request.peer_urls[0])?;
            Ok(wire::MemberResponse {
                outcome: outcome(is_changed),
            })
        })
        .await
    }

    async fn maintain(
        &self,
        request: Request<wire::MaintainRequest>,
    ) -> Answer<wire::MemberResponse> {
        let request = request.into_inner();
        self.on_member(move |world, via| {
            let minor = match request.work() {
                Work::Downgrade => request.version.split('.').nth(1),
                Work::CancelDowngrade => None,
                Work::Defragment | Work::Disarm | Work::DisarmCorrupt => {
                    return failed(Kind::Etcd, "no database is full");
                }
            };
            let minor = minor.and_then(|minor| minor.parse().ok());
            Ok(wire::MemberResponse {
                outcome: outcome(world.set_downgrade(via, minor)?),
            })
        })
        .await
    }

    async fn compact(&self, _: Request<wire::CompactRequest>) -> Answer<wire::CompactResponse> {
        self.unexpected("Compact")
    }

    async fn read_rbac(&self, _: Request<wire::ReadRbacRequest>) -> Answer<wire::ReadRbacResponse> {
        self.unexpected("ReadRbac")
    }

    async fn change_rbac(
        &self,
        _: Request<wire::ChangeRbacRequest>,
    ) -> Answer<wire::MemberResponse> {
        self.unexpected("ChangeRbac")
    }

    async fn find_v2_content(
        &self,
        _: Request<wire::FindV2ContentRequest>,
    ) -> Answer<wire::FindV2ContentResponse> {
        self.on_member(|_, _| Ok(wire::FindV2ContentResponse::default()))
            .await
    }

    async fn set_data_aside(
        &self,
        request: Request<wire::SetDataAsideRequest>,
    ) -> Answer<wire::SetDataAsideResponse> {
        self.on_member(move |world, key| {
            world.set_aside(key, &request.into_inner().path)?;
            Ok(wire::SetDataAsideResponse {
                moved_to: "/var/lib/etcd/deleted".to_owned(),
            })
        })
        .await
    }

    async fn take_over(
        &self,
        request: Request<wire::TakeOverRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        let request = request.into_inner();
        let (stops, unit, prepared) = (request.stops, request.unit.clone(), request.clone());
        let is_changed = self
            .on_member(move |world, key| world.prepare_takeover(key, &prepared))
            .await?
            .into_inner();
        if stops {
            // The host may lose power between any two of these.
            let stopped = unit.clone();
            self.on_member(move |world, key| world.stop_unmanaged_unit(key, &stopped))
                .await?;
            self.on_member(move |world, key| {
                world.retire_unmanaged_unit(key, &unit);
                Ok(())
            })
            .await?;
            self.on_member(move |world, key| world.move_unmanaged_data(key, &request))
                .await?;
        }
        Ok(Response::new(wire::TakeOverResponse {
            outcome: outcome(is_changed || stops),
        }))
    }

    async fn retire_job(
        &self,
        request: Request<wire::RetireJobRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        let job = request.into_inner().job;
        self.on_member(move |world, key| {
            Ok(wire::TakeOverResponse {
                outcome: outcome(world.host(key).jobs.remove(&job)),
            })
        })
        .await
    }

    async fn renew_certificate(
        &self,
        _: Request<wire::RenewCertificateRequest>,
    ) -> Answer<wire::RenewCertificateResponse> {
        self.unexpected("RenewCertificate")
    }

    async fn initialise_ca(
        &self,
        _: Request<wire::InitialiseCaRequest>,
    ) -> Answer<wire::InitialiseCaResponse> {
        self.unexpected("InitialiseCa")
    }

    type ReadSnapshotStream = tokio_stream::Empty<Result<wire::ReadSnapshotResponse, Status>>;

    async fn read_snapshot(
        &self,
        _: Request<wire::ReadSnapshotRequest>,
    ) -> Answer<Self::ReadSnapshotStream> {
        self.unexpected("ReadSnapshot")
    }

    async fn back_up(&self, _: Request<wire::BackUpRequest>) -> Answer<wire::BackUpResponse> {
        self.unexpected("BackUp")
    }

    async fn run_backup_schedule(
        &self,
        _: Request<wire::RunBackupScheduleRequest>,
    ) -> Answer<wire::RunBackupScheduleResponse> {
        self.unexpected("RunBackupSchedule")
    }

    async fn list_backups(
        &self,
        _: Request<wire::ListBackupsRequest>,
    ) -> Answer<wire::ListBackupsResponse> {
        self.unexpected("ListBackups")
    }

    async fn keep_snapshot(
        &self,
        request: Request<wire::KeepSnapshotRequest>,
    ) -> Answer<wire::StageSnapshotResponse> {
        let request = request.into_inner();
        let path = request.header.unwrap_or_default().path;
        self.on_member(move |world, key| {
            world.require_quorum(key)?;
            let modified_ms = world.now_ms;
            let host = world.host(key);
            host.files
                .retain(|other, _| !other.starts_with(&request.former));
            let kept = File {
                modified_ms,
                mode: 0o600,
                user: "root".to_owned(),
                group: "root".to_owned(),
                ..File::default()
            };
            Ok(wire::StageSnapshotResponse {
                storage_version: String::new(),
                has_authentication: false,
                outcome: outcome(host.write(&path, kept)),
            })
        })
        .await
    }

    async fn stage_snapshot(
        &self,
        request: Request<Streaming<wire::StageSnapshotRequest>>,
    ) -> Answer<wire::StageSnapshotResponse> {
        use wire::stage_snapshot_request::Part;
        let (mut parts, mut path, mut snapshot) = (request.into_inner(), None, Vec::new());
        while let Some(part) = parts.message().await? {
            match part.part {
                Some(Part::Header(header)) => path = Some(header.path),
                Some(Part::Chunk(chunk)) => snapshot.extend_from_slice(&chunk),
                None => {}
            }
        }
        let path = path.ok_or_else(|| Status::invalid_argument("no header"))?;
        self.on_member(move |world, key| {
            Ok(wire::StageSnapshotResponse {
                storage_version: String::new(),
                has_authentication: false,
                outcome: outcome(world.stage_snapshot(key, &path, &snapshot)),
            })
        })
        .await
    }

    async fn replay_deltas(
        &self,
        _: Request<Streaming<wire::ReplayDeltasRequest>>,
    ) -> Answer<wire::ReplayDeltasResponse> {
        Err(Status::unimplemented(
            "the simulation restores from files, which have no deltas",
        ))
    }

    async fn download_snapshot(
        &self,
        _: Request<wire::DownloadSnapshotRequest>,
    ) -> Answer<wire::StageSnapshotResponse> {
        self.unexpected("DownloadSnapshot")
    }

    async fn restore_data(
        &self,
        request: Request<wire::RestoreDataRequest>,
    ) -> Answer<wire::RestoreDataResponse> {
        let request = request.into_inner();
        self.on_member(move |world, key| {
            Ok(wire::RestoreDataResponse {
                outcome: outcome(world.restore(key, &request)?),
            })
        })
        .await
    }

    async fn probe_engine(
        &self,
        _: Request<wire::ProbeEngineRequest>,
    ) -> Answer<wire::ProbeEngineResponse> {
        self.unexpected("ProbeEngine")
    }

    type BuildImageStream = tokio_stream::Empty<Result<wire::BuildImageEvent, Status>>;

    async fn build_image(
        &self,
        _: Request<wire::BuildImageRequest>,
    ) -> Answer<Self::BuildImageStream> {
        self.unexpected("BuildImage")
    }
}
