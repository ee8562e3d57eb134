//! The helper on a host, as node.proto has it: each call does to the model what the real one does to a host.

use std::time::Duration;

use formats::name::NodeKey;
use node::proto::{
    self as wire, Outcome, control_unit_request::Verb, failure::Kind, maintain_request::Work,
    node_server::Node,
};
use planner::rendered::sha256;
use prost::Message;
use tokio::time::{Instant, sleep};
use tonic::{Code, Request, Response, Status, Streaming};

use super::{
    effects::{ensure_item, leading, outcome, owner},
    names,
    pki::{Authority, Ca, Certificate},
    world::{self, Done, File, Lock, Shared, Stop, World, broken, failed, held},
};

type Answer<T> = Result<Response<T>, Status>;

/// Whose host it is.
#[derive(Clone, Debug)]
pub(crate) enum Place {
    Member(NodeKey),
    Ca(Authority),
}

/// One connection's view of a host.
pub(crate) struct Helper {
    pub(crate) world: Shared,
    pub(crate) place: Place,
    pub(crate) connection: u64,
}

impl Drop for Helper {
    /// Locks end with their holder.
    fn drop(&mut self) {
        let Place::Member(key) = &self.place else {
            return;
        };
        let mut world = held(&self.world);
        world.ended.insert(self.connection);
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
    /// How long the next call to a host takes: no chance of the world's, so that hosts that are called side by side
    /// do the same in every run.
    fn latency(&mut self, place: &Place) -> Duration {
        let seed = self.scenario.setup.latency_seed;
        let (calls, name) = match place {
            Place::Member(key) => (&mut self.host(key).calls, key.to_string()),
            Place::Ca(authority) => (&mut self.ca(*authority).calls, "ca".to_owned()),
        };
        *calls += 1;
        let drawn = sha256(format!("{seed} {name} {calls}").as_bytes());
        let drawn = u64::from_str_radix(&drawn[..4], 16).unwrap_or_default();
        Duration::from_millis(30 + drawn % 700)
    }

    fn answers(&self, place: &Place) -> Done {
        let answers = match place {
            Place::Member(key) => self.hosts[key].answers(),
            Place::Ca(authority) => self.cas[authority].is_reachable,
        };
        if answers { Ok(()) } else { Err(Stop::Gone) }
    }
}

fn status(world: &Shared, stop: Stop) -> Status {
    let (kind, message) = match stop {
        // As a stream that breaks reads.
        Stop::Gone => return Status::unknown("h2 protocol error: the host is gone"),
        Stop::Broken(why) => {
            held(world).accuse(why.clone());
            (Kind::Internal, why)
        }
        Stop::Failed(kind, why) => (kind, why),
    };
    let failure = wire::Failure {
        kind: kind.into(),
        message: message.clone(),
        ..wire::Failure::default()
    };
    Status::with_details(Code::Aborted, message, failure.encode_to_vec().into())
}

impl Helper {
    /// Does something on the host after the time that it takes. What was begun is finished whoever has gone.
    async fn perform<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut World) -> Done<T> + Send + 'static,
    ) -> Answer<T> {
        let (world, place) = (self.world.clone(), self.place.clone());
        let task = tokio::spawn(async move {
            let latency = held(&world).latency(&place);
            sleep(latency).await;
            let result = {
                let mut world = held(&world);
                let passed = world.pass();
                passed
                    .and_then(|()| world.answers(&place))
                    .and_then(|()| work(&mut world))
            };
            result.map_err(|stop| status(&world, stop))
        });
        task.await.expect("no call panics").map(Response::new)
    }

    /// The same on the host of a member.
    async fn on_member<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut World, &NodeKey) -> Done<T> + Send + 'static,
    ) -> Answer<T> {
        let Place::Member(key) = self.place.clone() else {
            return self.unexpected("a member's call on the host of a CA");
        };
        self.perform(move |world| work(world, &key)).await
    }

    /// The same on the host of a CA.
    async fn on_ca<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Ca, Authority) -> Done<T> + Send + 'static,
    ) -> Answer<T> {
        let Place::Ca(authority) = self.place else {
            return self.unexpected("a CA's call on the host of a member");
        };
        self.perform(move |world| work(world.ca(authority), authority))
            .await
    }

    /// Fails the run: creating or updating a cluster has no reason to make this call.
    fn unexpected<T>(&self, call: &str) -> Answer<T> {
        Err(status(
            &self.world,
            Stop::Broken(format!("unexpected call: {call}")),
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
        let place = self.place.clone();
        self.perform(move |world| {
            Ok(match place {
                Place::Member(key) => {
                    let answer = world.observe(&key, &request);
                    world.with_own_clock(&key, answer)
                }
                Place::Ca(authority) => world.observe_ca(authority, &request),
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
                let has_ended = world.ended.contains(&connection);
                let lock = &mut world.host(key).lock;
                let is_free = lock.as_ref().is_none_or(|lock| lock.token == token);
                if is_free && !has_ended {
                    *lock = Some(Lock { token, connection });
                }
                Ok(is_free)
            });
            if answer.await?.into_inner() {
                return Ok(Response::new(wire::LockResponse {}));
            }
            if Instant::now() >= until {
                let stop = Stop::Failed(Kind::Locked, "the lock is held".to_owned());
                return Err(status(&self.world, stop));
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
        // The machine may stop between any two.
        let mut outcomes = Vec::new();
        for item in items.into_iter().filter_map(|item| item.item) {
            let done = self.on_member(move |world, key| {
                let is_changed = ensure_item(world, key, item)?;
                world.must_be_whole()?;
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
            let program = |kind, content: &str| File {
                kind,
                content: content.to_owned(),
                mode: 0o755,
                user: "root".to_owned(),
                group: "root".to_owned(),
                ..File::default()
            };
            let mut is_changed = false;
            for directory in ["/opt", "/opt/bin", &header.directory] {
                is_changed |= host.write(directory, program(world::Kind::Directory, ""));
            }
            host.recorded
                .insert(header.directory.clone(), header.archive_sha256.clone());
            for wanted in &header.programs {
                let path = format!("{}/{}", header.directory, wanted.name);
                is_changed |= host.write(&path, program(world::Kind::File, &path));
                for link in &wanted.links {
                    is_changed |= host.write(&link.path, leading(link.target.clone()));
                }
            }
            Ok(wire::InstallResponse {
                outcome: outcome(is_changed),
                ..wire::InstallResponse::default()
            })
        })
        .await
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
        // A member is up when it serves.
        loop {
            let started = self
                .on_member(move |world, key| Ok(!waits || !is_member || world.has_started(key)?));
            if started.await?.into_inner() {
                break;
            }
            if Instant::now() >= until {
                let stop = Stop::Failed(Kind::Deadline, "the job is not done yet".to_owned());
                return Err(status(&self.world, stop));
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
            let life_s: i64 = lines[3][0].parse().expect("a lifetime");
            let fact = wire::CertificateFact {
                path: request.path.clone(),
                present: true,
                common_name: lines[0][0].clone(),
                dns_names: names(1),
                ip_addresses: names(2),
                not_before_ms: now_ms,
                not_after_ms: now_ms + life_s * 1000,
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
            world.must_connect(via, etcd.as_ref())?;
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
            world.must_connect(via, etcd.as_ref())?;
            let joining = world.keys().into_iter().find(|key| {
                let data = world.hosts[key].data;
                data.is_some_and(|data| data.member_id == id)
                    && world.hosts[key].files.contains_key(&names::joining(key))
            });
            if let Some(key) = joining {
                return broken(format!("{key} votes, and could start without its data"));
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
            world.must_connect(via, etcd.as_ref())?;
            let kept = world.quorum_of_keepers();
            let is_changed = world.remove_member(via, id)?;
            if kept && !world.quorum_of_keepers() && !world.is_excused() {
                return broken("a quorum with data vanished");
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
            world.must_connect(from, etcd.as_ref())?;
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
            world.must_connect(via, request.etcd.as_ref())?;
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
                outcome: outcome(world.change_format(via, minor)?),
            })
        })
        .await
    }

    async fn compact(&self, _: Request<wire::CompactRequest>) -> Answer<wire::CompactResponse> {
        self.unexpected("Compact")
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

    async fn keep_snapshot(
        &self,
        request: Request<wire::KeepSnapshotRequest>,
    ) -> Answer<wire::StageSnapshotResponse> {
        let request = request.into_inner();
        let path = request.header.unwrap_or_default().path;
        self.on_member(move |world, key| {
            world.must_serve(key)?;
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
                outcome: outcome(world.stage(key, &path, &snapshot)),
            })
        })
        .await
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
