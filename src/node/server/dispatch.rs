//! Routes each call of `node.proto` to the module that implements it.

use tonic::{Request, Response, Streaming};

use super::{
    call::{Call, panicked},
    commands, image, locks, member, restore,
    service::{Answer, Service},
    upload,
};
use crate::{
    backup, ensure,
    etcd::{copies, database, etcdctl, keep_snapshot, keys, membership, rbac, v2_store},
    failure::Failed,
    imager, install, logs, observe,
    pki::{ca, certificate},
    proto::{self as wire, node_server::Node},
    remove,
    state::journal,
    system::unit,
    takeover, transit,
};

#[tonic::async_trait]
impl Node for Service {
    type BuildImageStream = imager::Stream;

    async fn observe(
        &self,
        request: Request<wire::ObserveRequest>,
    ) -> Answer<wire::ObserveResponse> {
        let root = self.root.clone();
        let request = request.into_inner();
        let task = tokio::spawn(async move { observe::observe(&root, request).await });
        Ok(Response::new(task.await.map_err(|error| panicked("Observe", error))??))
    }

    async fn lock(&self, request: Request<wire::LockRequest>) -> Answer<wire::LockResponse> {
        let was_held = locks::lock(self, request.into_inner()).await?;
        Ok(Response::new(wire::LockResponse { was_held }))
    }

    async fn unlock(&self, request: Request<wire::UnlockRequest>) -> Answer<wire::UnlockResponse> {
        locks::unlock(self, request.into_inner()).await?;
        Ok(Response::new(wire::UnlockResponse {}))
    }

    async fn ensure(&self, request: Request<wire::EnsureRequest>) -> Answer<wire::EnsureResponse> {
        let call = Call::new("Ensure", &request);
        let request = request.into_inner();
        let labels: Vec<&str> = request.items.iter().map(ensure::label).collect();
        let call = call.of(&request.owner, &labels.join(" "));
        self.change_files(call, move |root, operator| ensure::ensure(root, &request, operator))
            .await
    }

    async fn install(
        &self,
        request: Request<Streaming<wire::InstallRequest>>,
    ) -> Answer<wire::InstallResponse> {
        upload::install(self, request).await
    }

    async fn share_helper(
        &self,
        request: Request<wire::ShareHelperRequest>,
    ) -> Answer<wire::ShareHelperResponse> {
        let shared = install::transfer::share_helper(&request.into_inner().address).await?;
        Ok(Response::new(wire::ShareHelperResponse { shared: Some(shared) }))
    }

    async fn control_unit(
        &self,
        request: Request<wire::ControlUnitRequest>,
    ) -> Answer<wire::ControlUnitResponse> {
        let call = Call::new("ControlUnit", &request);
        let request = request.into_inner();
        let subject = format!("{} {}", request.verb().as_str_name().to_lowercase(), request.unit);
        let call = call.of(&request.owner, &subject);
        self.change(call, move |root, _| unit::control(root, &request)).await
    }

    async fn remove(&self, request: Request<wire::RemoveRequest>) -> Answer<wire::RemoveResponse> {
        let call = Call::new("Remove", &request);
        let request = request.into_inner();
        let subject = if request.delete_data { "deleting its data" } else { "keeping its data" };
        let call = call.of(&request.owner, subject);
        self.change(call, move |root, operator| remove::remove(root, &request, operator)).await
    }

    async fn create_certificate_request(
        &self,
        request: Request<wire::CreateCertificateRequestRequest>,
    ) -> Answer<wire::CreateCertificateRequestResponse> {
        let call = Call::new("CreateCertificateRequest", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.key_path);
        self.change(call, move |root, operator| certificate::request(root, &request, operator))
            .await
    }

    async fn install_certificate(
        &self,
        request: Request<wire::InstallCertificateRequest>,
    ) -> Answer<wire::InstallCertificateResponse> {
        let call = Call::new("InstallCertificate", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.path);
        self.change_files(call, move |root, operator| {
            certificate::install(root, &request, operator)
        })
        .await
    }

    async fn initialise_ca(
        &self,
        request: Request<wire::InitialiseCaRequest>,
    ) -> Answer<wire::InitialiseCaResponse> {
        let call = Call::new("InitialiseCa", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.directory);
        self.change_files(call, move |root, operator| ca::initialise(root, &request, operator))
            .await
    }

    async fn sign(&self, request: Request<wire::SignRequest>) -> Answer<wire::SignResponse> {
        let call = Call::new("Sign", &request);
        let request = request.into_inner();
        let call = call.of(&request.ca_directory, &request.common_name);
        self.change_async(call, |root, _| async move { ca::sign(&root, request).await }).await
    }

    async fn offer_key(&self, _: Request<wire::OfferKeyRequest>) -> Answer<wire::OfferKeyResponse> {
        let recipient = transit::offer();
        Ok(Response::new(wire::OfferKeyResponse { recipient }))
    }

    async fn seal_ca(&self, request: Request<wire::SealCaRequest>) -> Answer<wire::SealCaResponse> {
        let call = Call::new("SealCa", &request);
        let request = request.into_inner();
        let call = call.of(&request.ca_directory, &request.recipient);
        self.change(call, move |root, _| ca::seal(root, &request)).await
    }

    async fn seal_token_key(
        &self,
        request: Request<wire::SealTokenKeyRequest>,
    ) -> Answer<wire::SealTokenKeyResponse> {
        let call = Call::new("SealTokenKey", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.recipient);
        self.change(call, move |root, _| ensure::seal_token_key(root, &request)).await
    }

    async fn place_ca(
        &self,
        request: Request<wire::PlaceCaRequest>,
    ) -> Answer<wire::PlaceCaResponse> {
        let call = Call::new("PlaceCa", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.ca_directory);
        self.change(call, move |root, operator| ca::place(root, &request, operator)).await
    }

    async fn enter_consumer(
        &self,
        request: Request<wire::EnterConsumerRequest>,
    ) -> Answer<wire::EnterConsumerResponse> {
        let call = Call::new("EnterConsumer", &request);
        let request = request.into_inner();
        let name = request.consumer.clone().unwrap_or_default().name;
        let call = call.of(&request.ca_directory, &name);
        self.change(call, move |root, _| {
            let outcome = ca::reregister(root, &request)?.into();
            Ok(wire::EnterConsumerResponse { outcome })
        })
        .await
    }

    async fn forget_consumer(
        &self,
        request: Request<wire::ForgetConsumerRequest>,
    ) -> Answer<wire::ForgetConsumerResponse> {
        let call = Call::new("ForgetConsumer", &request);
        let request = request.into_inner();
        let name = request.consumer.clone().unwrap_or_default().name;
        let call = call.of(&request.ca_directory, &name);
        self.change(call, move |root, _| {
            let outcome = ca::forget(root, &request)?.into();
            Ok(wire::ForgetConsumerResponse { outcome })
        })
        .await
    }

    async fn write_journal(
        &self,
        request: Request<wire::WriteJournalRequest>,
    ) -> Answer<wire::WriteJournalResponse> {
        let call = Call::new("WriteJournal", &request);
        let entry = request.into_inner().entry.unwrap_or_default();
        let call = call.of(&entry.owner, &entry.phase);
        self.change(call, move |root, _| {
            journal::write(root, entry)?;
            Ok(wire::WriteJournalResponse {})
        })
        .await
    }

    async fn clear_journal(
        &self,
        request: Request<wire::ClearJournalRequest>,
    ) -> Answer<wire::ClearJournalResponse> {
        let call = Call::new("ClearJournal", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, "");
        self.change(call, move |root, _| {
            let outcome = journal::clear(root, &request.owner, &request.id)?.into();
            Ok(wire::ClearJournalResponse { outcome })
        })
        .await
    }

    async fn add_learner(
        &self,
        request: Request<wire::AddLearnerRequest>,
    ) -> Answer<wire::AddLearnerResponse> {
        member::add_learner(self, request).await
    }

    async fn promote_learner(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        member::promote_learner(self, request).await
    }

    async fn remove_member(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        member::remove_member(self, request).await
    }

    async fn move_leader(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        member::move_leader(self, request).await
    }

    async fn update_member(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        member::update_member(self, request).await
    }

    async fn maintain(
        &self,
        request: Request<wire::MaintainRequest>,
    ) -> Answer<wire::MemberResponse> {
        member::maintain(self, request).await
    }

    async fn compact(
        &self,
        request: Request<wire::CompactRequest>,
    ) -> Answer<wire::CompactResponse> {
        member::compact(self, request).await
    }

    async fn read_rbac(
        &self,
        request: Request<wire::ReadRbacRequest>,
    ) -> Answer<wire::ReadRbacResponse> {
        Ok(Response::new(rbac::read(&self.root, &request.into_inner()).await?))
    }

    async fn change_rbac(
        &self,
        request: Request<wire::ChangeRbacRequest>,
    ) -> Answer<wire::MemberResponse> {
        member::change_rbac(self, request).await
    }

    async fn read_keys(
        &self,
        request: Request<wire::KeysRequest>,
    ) -> Answer<wire::ReadKeysResponse> {
        Ok(Response::new(Box::pin(keys::read(&self.root, request.get_ref())).await?))
    }

    async fn put_keys(&self, request: Request<wire::KeysRequest>) -> Answer<wire::PutKeysResponse> {
        commands::put_keys(self, request).await
    }

    type ReadHistoryStream = database::HistoryStream;

    async fn read_history(
        &self,
        request: Request<wire::ReadHistoryRequest>,
    ) -> Answer<Self::ReadHistoryStream> {
        commands::read_history(self, request).await
    }

    async fn read_usage(
        &self,
        request: Request<wire::ReadUsageRequest>,
    ) -> Answer<wire::ReadUsageResponse> {
        Ok(Response::new(database::usage(&self.root, request.into_inner()).await?))
    }

    type RunEtcdctlStream = etcdctl::OutputStream;

    async fn run_etcdctl(
        &self,
        request: Request<Streaming<wire::RunEtcdctlRequest>>,
    ) -> Answer<Self::RunEtcdctlStream> {
        commands::run_etcdctl(self, request).await
    }

    async fn read_logs(
        &self,
        request: Request<wire::ReadLogsRequest>,
    ) -> Answer<wire::ReadLogsResponse> {
        Ok(Response::new(logs::read(&self.root, request.get_ref()).await?))
    }

    async fn find_v2_content(
        &self,
        request: Request<wire::FindV2ContentRequest>,
    ) -> Answer<wire::FindV2ContentResponse> {
        let root = self.root.clone();
        let request = request.into_inner();
        let found = tokio::task::spawn_blocking(move || v2_store::find(&root, &request)).await;
        Ok(Response::new(found.map_err(|error| Failed::internal("FindV2Content", error))??))
    }

    async fn set_data_aside(
        &self,
        request: Request<wire::SetDataAsideRequest>,
    ) -> Answer<wire::SetDataAsideResponse> {
        let call = Call::new("SetDataAside", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.path);
        self.change(call, move |root, operator| {
            let moved_to = membership::set_data_aside(root, &request, operator)?;
            Ok(wire::SetDataAsideResponse { moved_to })
        })
        .await
    }

    async fn read_copies(
        &self,
        request: Request<wire::ReadCopiesRequest>,
    ) -> Answer<wire::ReadCopiesResponse> {
        let request = request.get_ref();
        let has_built_data = crate::etcd::restore::has_built_data(&self.root, &request.data_path);
        Ok(Response::new(Box::pin(copies::read(&self.root, request, has_built_data)).await?))
    }

    async fn take_over(
        &self,
        request: Request<wire::TakeOverRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        let call = Call::new("TakeOver", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.unit);
        self.change_files(call, move |root, operator| takeover::take_over(root, &request, operator))
            .await
    }

    async fn retire_ca(
        &self,
        request: Request<wire::RetireCaRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        let call = Call::new("RetireCa", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.unit);
        self.change(call, move |root, _| {
            let outcome = ca::retire_previous(root, &request)?.into();
            Ok(wire::TakeOverResponse { outcome })
        })
        .await
    }

    async fn retire_job(
        &self,
        request: Request<wire::RetireJobRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        let call = Call::new("RetireJob", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.job);
        self.change(call, move |root, operator| takeover::retire_job(root, &request.job, operator))
            .await
    }

    type ReadSnapshotStream = backup::Stream;

    async fn read_snapshot(
        &self,
        request: Request<wire::ReadSnapshotRequest>,
    ) -> Answer<Self::ReadSnapshotStream> {
        let call = Call::new("ReadSnapshot", &request);
        let request = request.into_inner();
        let call = call.of("", &request.cluster);
        let result = match request.data_path.as_str() {
            "" => backup::send(self.root.clone(), &request).await,
            data_path => tokio::task::block_in_place(|| copies::send(&self.root, data_path)),
        };
        // A snapshot contains all of the cluster's data, so log who read it.
        call.log(&self.root, &result);
        Ok(Response::new(result?))
    }

    async fn back_up(&self, request: Request<wire::BackUpRequest>) -> Answer<wire::BackUpResponse> {
        let call = Call::new("BackUp", &request);
        let request = request.into_inner();
        self.change_async(
            call,
            |root, _| async move { Box::pin(backup::once(&root, &request)).await },
        )
        .await
    }

    async fn run_backup_schedule(
        &self,
        request: Request<wire::RunBackupScheduleRequest>,
    ) -> Answer<wire::RunBackupScheduleResponse> {
        let call = Call::new("RunBackupSchedule", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.schedule);
        self.change(call, move |root, _| backup::run_now(root, &request.schedule)).await
    }

    async fn compare_secrets(
        &self,
        request: Request<wire::CompareSecretsRequest>,
    ) -> Answer<wire::CompareSecretsResponse> {
        Ok(Response::new(backup::compare_secrets(&self.root, request.into_inner())?))
    }

    async fn read_rules(
        &self,
        request: Request<wire::ReadRulesRequest>,
    ) -> Answer<wire::ReadRulesResponse> {
        Ok(Response::new(backup::read_rules(&self.root, request.get_ref())?))
    }

    async fn save_access(
        &self,
        request: Request<wire::SaveAccessRequest>,
    ) -> Answer<wire::SaveAccessResponse> {
        Ok(Response::new(
            Box::pin(backup::save_access(&self.root, &request.get_ref().cluster_id)).await?,
        ))
    }

    async fn list_backups(
        &self,
        request: Request<wire::ListBackupsRequest>,
    ) -> Answer<wire::ListBackupsResponse> {
        let request = request.into_inner();
        let listed = Box::pin(backup::list(&self.root, &request)).await?;
        Ok(Response::new(listed))
    }

    async fn keep_snapshot(
        &self,
        request: Request<wire::KeepSnapshotRequest>,
    ) -> Answer<wire::KeepSnapshotResponse> {
        let call = Call::new("KeepSnapshot", &request);
        let request = request.into_inner();
        let call = call.of(&request.owner, &request.path);
        self.change_async(call, |root, operator| async move {
            keep_snapshot::keep(&root, request, operator).await
        })
        .await
    }

    async fn back_up_cluster(
        &self,
        request: Request<wire::BackUpClusterRequest>,
    ) -> Answer<wire::BackUpClusterResponse> {
        let call = Call::new("BackUpCluster", &request);
        let request = request.into_inner();
        self.change(call, move |root, _| backup::run_all(root, &request)).await
    }

    async fn stage_snapshot(
        &self,
        request: Request<Streaming<wire::StageSnapshotRequest>>,
    ) -> Answer<wire::RestoreResponse> {
        restore::stage_snapshot(self, request).await
    }

    async fn download_snapshot(
        &self,
        request: Request<wire::DownloadSnapshotRequest>,
    ) -> Answer<wire::RestoreResponse> {
        restore::download_snapshot(self, request).await
    }

    async fn stage_member(
        &self,
        request: Request<wire::StageMemberRequest>,
    ) -> Answer<wire::RestoreResponse> {
        restore::stage_member(self, request).await
    }

    type ReplayDeltasStream = restore::Replies;

    async fn replay_deltas(
        &self,
        request: Request<Streaming<wire::ReplayDeltasRequest>>,
    ) -> Answer<Self::ReplayDeltasStream> {
        restore::replay_deltas(self, request).await
    }

    async fn prepare_database(
        &self,
        request: Request<wire::PrepareDatabaseRequest>,
    ) -> Answer<wire::PrepareDatabaseResponse> {
        restore::prepare_database(self, request).await
    }

    async fn build_data(
        &self,
        request: Request<wire::BuildDataRequest>,
    ) -> Answer<wire::RestoreResponse> {
        restore::build_data(self, request).await
    }

    async fn install_data(
        &self,
        request: Request<wire::InstallDataRequest>,
    ) -> Answer<wire::InstallDataResponse> {
        restore::install_data(self, request).await
    }

    async fn discard_staged(
        &self,
        request: Request<wire::Staging>,
    ) -> Answer<wire::RestoreResponse> {
        restore::discard_staged(self, request).await
    }

    async fn probe_engine(
        &self,
        request: Request<wire::ProbeEngineRequest>,
    ) -> Answer<wire::ProbeEngineResponse> {
        let root = self.root.clone();
        let request = request.into_inner();
        let task = tokio::task::spawn_blocking(move || imager::probe(&root, &request.engine));
        Ok(Response::new(task.await.map_err(|error| panicked("ProbeEngine", error))??))
    }

    async fn stage_layouts(
        &self,
        request: Request<Streaming<wire::StageLayoutsRequest>>,
    ) -> Answer<wire::StageLayoutsResponse> {
        image::stage_layouts(self, request).await
    }

    async fn build_image(
        &self,
        request: Request<wire::BuildImageRequest>,
    ) -> Answer<Self::BuildImageStream> {
        Ok(Response::new(image::build(self, request)))
    }
}
