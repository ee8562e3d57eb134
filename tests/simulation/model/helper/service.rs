//! Routes each call of `node.proto`.

use node::proto::{self as wire, node_server::Node};
use tonic::{Request, Status, Streaming};

use super::{Answer, Helper, access, backups, ca, certificates, data, host, members, restore};

#[tonic::async_trait]
impl Node for Helper {
    async fn observe(
        &self,
        request: Request<wire::ObserveRequest>,
    ) -> Answer<wire::ObserveResponse> {
        host::observe(self, request.into_inner()).await
    }

    async fn lock(&self, request: Request<wire::LockRequest>) -> Answer<wire::LockResponse> {
        host::lock(self, request.into_inner()).await
    }

    async fn unlock(&self, request: Request<wire::UnlockRequest>) -> Answer<wire::UnlockResponse> {
        host::unlock(self, request.into_inner()).await
    }

    async fn ensure(&self, request: Request<wire::EnsureRequest>) -> Answer<wire::EnsureResponse> {
        host::ensure(self, request.into_inner()).await
    }

    async fn install(
        &self,
        request: Request<Streaming<wire::InstallRequest>>,
    ) -> Answer<wire::InstallResponse> {
        host::install(self, request.into_inner()).await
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
        host::control_unit(self, request.into_inner()).await
    }

    async fn remove(&self, request: Request<wire::RemoveRequest>) -> Answer<wire::RemoveResponse> {
        host::remove(self, request.into_inner()).await
    }

    async fn create_certificate_request(
        &self,
        request: Request<wire::CreateCertificateRequestRequest>,
    ) -> Answer<wire::CreateCertificateRequestResponse> {
        certificates::create_certificate_request(self, request.into_inner()).await
    }

    async fn install_certificate(
        &self,
        request: Request<wire::InstallCertificateRequest>,
    ) -> Answer<wire::InstallCertificateResponse> {
        certificates::install_certificate(self, request.into_inner()).await
    }

    async fn sign(&self, request: Request<wire::SignRequest>) -> Answer<wire::SignResponse> {
        certificates::sign(self, request.into_inner()).await
    }

    async fn offer_key(
        &self,
        request: Request<wire::OfferKeyRequest>,
    ) -> Answer<wire::OfferKeyResponse> {
        ca::offer_key(self, request.into_inner()).await
    }

    async fn seal_ca(&self, request: Request<wire::SealCaRequest>) -> Answer<wire::SealCaResponse> {
        ca::seal_ca(self, request.into_inner()).await
    }

    async fn retire_ca(
        &self,
        request: Request<wire::RetireCaRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        ca::retire_ca(self, request.into_inner()).await
    }

    async fn seal_token_key(
        &self,
        request: Request<wire::SealTokenKeyRequest>,
    ) -> Answer<wire::SealTokenKeyResponse> {
        access::seal_token_key(self, request.into_inner()).await
    }

    async fn place_ca(
        &self,
        request: Request<wire::PlaceCaRequest>,
    ) -> Answer<wire::PlaceCaResponse> {
        ca::place_ca(self, request.into_inner()).await
    }

    async fn enter_consumer(
        &self,
        request: Request<wire::EnterConsumerRequest>,
    ) -> Answer<wire::EnterConsumerResponse> {
        certificates::enter_consumer(self, request.into_inner()).await
    }

    async fn forget_consumer(
        &self,
        request: Request<wire::ForgetConsumerRequest>,
    ) -> Answer<wire::ForgetConsumerResponse> {
        certificates::forget_consumer(self, request.into_inner()).await
    }

    async fn write_journal(
        &self,
        request: Request<wire::WriteJournalRequest>,
    ) -> Answer<wire::WriteJournalResponse> {
        host::write_journal(self, request.into_inner()).await
    }

    async fn clear_journal(
        &self,
        request: Request<wire::ClearJournalRequest>,
    ) -> Answer<wire::ClearJournalResponse> {
        host::clear_journal(self, request.into_inner()).await
    }

    async fn add_learner(
        &self,
        request: Request<wire::AddLearnerRequest>,
    ) -> Answer<wire::AddLearnerResponse> {
        members::add_learner(self, request.into_inner()).await
    }

    async fn promote_learner(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        members::promote_learner(self, request.into_inner()).await
    }

    async fn remove_member(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        members::remove_member(self, request.into_inner()).await
    }

    async fn move_leader(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        members::move_leader(self, request.into_inner()).await
    }

    async fn update_member(
        &self,
        request: Request<wire::MemberRequest>,
    ) -> Answer<wire::MemberResponse> {
        members::update_member(self, request.into_inner()).await
    }

    async fn maintain(
        &self,
        request: Request<wire::MaintainRequest>,
    ) -> Answer<wire::MemberResponse> {
        members::maintain(self, request.into_inner()).await
    }

    async fn compact(
        &self,
        request: Request<wire::CompactRequest>,
    ) -> Answer<wire::CompactResponse> {
        members::compact(self, request.into_inner()).await
    }

    async fn read_rbac(
        &self,
        request: Request<wire::ReadRbacRequest>,
    ) -> Answer<wire::ReadRbacResponse> {
        access::read_rbac(self, request.into_inner()).await
    }

    async fn change_rbac(
        &self,
        request: Request<wire::ChangeRbacRequest>,
    ) -> Answer<wire::MemberResponse> {
        access::change_rbac(self, request.into_inner()).await
    }

    async fn read_keys(&self, _: Request<wire::KeysRequest>) -> Answer<wire::ReadKeysResponse> {
        self.unexpected("ReadKeys")
    }

    async fn put_keys(&self, _: Request<wire::KeysRequest>) -> Answer<wire::PutKeysResponse> {
        self.unexpected("PutKeys")
    }

    type ReadHistoryStream = tokio_stream::Empty<Result<wire::ReadHistoryResponse, Status>>;

    async fn read_history(
        &self,
        _: Request<wire::ReadHistoryRequest>,
    ) -> Answer<Self::ReadHistoryStream> {
        self.unexpected("ReadHistory")
    }

    async fn read_usage(
        &self,
        _: Request<wire::ReadUsageRequest>,
    ) -> Answer<wire::ReadUsageResponse> {
        self.unexpected("ReadUsage")
    }

    type RunEtcdctlStream = tokio_stream::Empty<Result<wire::RunEtcdctlResponse, Status>>;

    async fn run_etcdctl(
        &self,
        _: Request<Streaming<wire::RunEtcdctlRequest>>,
    ) -> Answer<Self::RunEtcdctlStream> {
        self.unexpected("RunEtcdctl")
    }

    async fn read_logs(&self, _: Request<wire::ReadLogsRequest>) -> Answer<wire::ReadLogsResponse> {
        self.unexpected("ReadLogs")
    }

    async fn find_v2_content(
        &self,
        request: Request<wire::FindV2ContentRequest>,
    ) -> Answer<wire::FindV2ContentResponse> {
        data::find_v2_content(self, request.into_inner()).await
    }

    async fn set_data_aside(
        &self,
        request: Request<wire::SetDataAsideRequest>,
    ) -> Answer<wire::SetDataAsideResponse> {
        data::set_data_aside(self, request.into_inner()).await
    }

    async fn read_copies(
        &self,
        request: Request<wire::ReadCopiesRequest>,
    ) -> Answer<wire::ReadCopiesResponse> {
        data::read_copies(self, request.into_inner()).await
    }

    async fn take_over(
        &self,
        request: Request<wire::TakeOverRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        data::take_over(self, request.into_inner()).await
    }

    async fn retire_job(
        &self,
        request: Request<wire::RetireJobRequest>,
    ) -> Answer<wire::TakeOverResponse> {
        data::retire_job(self, request.into_inner()).await
    }

    async fn initialise_ca(
        &self,
        request: Request<wire::InitialiseCaRequest>,
    ) -> Answer<wire::InitialiseCaResponse> {
        ca::initialise_ca(self, request.into_inner()).await
    }

    type ReadSnapshotStream = backups::SnapshotStream;

    async fn read_snapshot(
        &self,
        request: Request<wire::ReadSnapshotRequest>,
    ) -> Answer<Self::ReadSnapshotStream> {
        backups::read_snapshot(self, request.into_inner()).await
    }

    async fn back_up(&self, request: Request<wire::BackUpRequest>) -> Answer<wire::BackUpResponse> {
        backups::back_up(self, request.into_inner()).await
    }

    async fn run_backup_schedule(
        &self,
        request: Request<wire::RunBackupScheduleRequest>,
    ) -> Answer<wire::RunBackupScheduleResponse> {
        backups::run_backup_schedule(self, request.into_inner()).await
    }

    async fn compare_secrets(
        &self,
        request: Request<wire::CompareSecretsRequest>,
    ) -> Answer<wire::CompareSecretsResponse> {
        backups::compare_secrets(self, request.into_inner()).await
    }

    async fn read_rules(
        &self,
        request: Request<wire::ReadRulesRequest>,
    ) -> Answer<wire::ReadRulesResponse> {
        access::read_rules(self, request.into_inner()).await
    }

    async fn save_access(
        &self,
        request: Request<wire::SaveAccessRequest>,
    ) -> Answer<wire::SaveAccessResponse> {
        access::save_access(self, request.into_inner()).await
    }

    async fn list_backups(
        &self,
        request: Request<wire::ListBackupsRequest>,
    ) -> Answer<wire::ListBackupsResponse> {
        backups::list_backups(self, request.into_inner()).await
    }

    async fn keep_snapshot(
        &self,
        request: Request<wire::KeepSnapshotRequest>,
    ) -> Answer<wire::KeepSnapshotResponse> {
        data::keep_snapshot(self, request.into_inner()).await
    }

    async fn back_up_cluster(
        &self,
        request: Request<wire::BackUpClusterRequest>,
    ) -> Answer<wire::BackUpClusterResponse> {
        backups::back_up_cluster(self, request.into_inner()).await
    }

    async fn stage_snapshot(
        &self,
        request: Request<Streaming<wire::StageSnapshotRequest>>,
    ) -> Answer<wire::RestoreResponse> {
        restore::stage_snapshot(self, request.into_inner()).await
    }

    async fn download_snapshot(
        &self,
        request: Request<wire::DownloadSnapshotRequest>,
    ) -> Answer<wire::RestoreResponse> {
        restore::download_snapshot(self, request.into_inner()).await
    }

    async fn stage_member(
        &self,
        request: Request<wire::StageMemberRequest>,
    ) -> Answer<wire::RestoreResponse> {
        restore::stage_member(self, request.into_inner()).await
    }

    type ReplayDeltasStream = restore::ReplayStream;

    async fn replay_deltas(
        &self,
        request: Request<Streaming<wire::ReplayDeltasRequest>>,
    ) -> Answer<Self::ReplayDeltasStream> {
        restore::replay_deltas(self, request.into_inner()).await
    }

    async fn prepare_database(
        &self,
        request: Request<wire::PrepareDatabaseRequest>,
    ) -> Answer<wire::PrepareDatabaseResponse> {
        restore::prepare_database(self, request.into_inner()).await
    }

    async fn build_data(
        &self,
        request: Request<wire::BuildDataRequest>,
    ) -> Answer<wire::RestoreResponse> {
        restore::build_data(self, request.into_inner()).await
    }

    async fn install_data(
        &self,
        request: Request<wire::InstallDataRequest>,
    ) -> Answer<wire::InstallDataResponse> {
        restore::install_data(self, request.into_inner()).await
    }

    async fn discard_staged(&self, _: Request<wire::Staging>) -> Answer<wire::RestoreResponse> {
        restore::discard_staged(self).await
    }

    async fn probe_engine(
        &self,
        _: Request<wire::ProbeEngineRequest>,
    ) -> Answer<wire::ProbeEngineResponse> {
        self.unexpected("ProbeEngine")
    }

    async fn stage_layouts(
        &self,
        _: Request<Streaming<wire::StageLayoutsRequest>>,
    ) -> Answer<wire::StageLayoutsResponse> {
        self.unexpected("StageLayouts")
    }

    type BuildImageStream = tokio_stream::Empty<Result<wire::BuildImageEvent, Status>>;

    async fn build_image(
        &self,
        _: Request<wire::BuildImageRequest>,
    ) -> Answer<Self::BuildImageStream> {
        self.unexpected("BuildImage")
    }
}
