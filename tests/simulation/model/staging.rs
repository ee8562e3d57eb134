//! The data that a restore builds beside a member's own (`src/node/etcd/restore`).

use formats::name::NodeKey;
use node::proto::{BuildDataRequest, PrepareDatabaseResponse, StageHeader, failure::Kind};
use planner::host::rendered_file::sha256;

use super::{
    backup::snapshot::{Delta, Snapshot},
    copies::Damage,
    world::{CallResult, Host, World, failed, quorum, violation},
};

/// The content of a staging directory.
#[derive(Clone, Debug)]
pub(crate) struct Staged {
    content: Snapshot,
    is_from_member: bool,
    is_prepared: bool,
    build: Option<BuildDataRequest>,
}

/// A member's data that is ready to be installed.
pub(crate) struct Built {
    pub(crate) content: Snapshot,
    pub(crate) is_from_member: bool,
    pub(crate) request: BuildDataRequest,
}

impl Staged {
    fn new(content: Snapshot, is_from_member: bool) -> Self {
        Self { content, is_from_member, is_prepared: false, build: None }
    }

    pub(crate) fn is_built(&self) -> bool {
        self.build.is_some()
    }

    pub(crate) fn built(self, token: &str) -> Option<Built> {
        let request = self.build.filter(|request| request.token == token)?;
        Some(Built { content: self.content, is_from_member: self.is_from_member, request })
    }
}

impl Built {
    /// The revision at the log index 0.
    pub(crate) fn first_revision(&self) -> i64 {
        self.content.point.revision + self.request.revision_bump - self.content.index.cast_signed()
    }
}

impl Host {
    /// Verifies a snapshot, and keeps it in place of whatever was staged.
    pub(crate) fn stage(&mut self, header: &StageHeader, bytes: &[u8]) -> CallResult {
        self.staged = None;
        let is_expected = |found: &Snapshot| {
            header.sha256.is_empty() || header.sha256 == sha256(found.to_text().as_bytes())
        };
        let Some(snapshot) = Snapshot::parse(bytes).filter(is_expected) else {
            return failed(Kind::ChecksumMismatch, "the snapshot is corrupt");
        };
        self.staged = Some(Staged::new(snapshot, false));
        Ok(())
    }

    fn staged(&mut self) -> CallResult<&mut Staged> {
        self.staged.as_mut().map_or_else(|| failed(Kind::NotFound, "nothing is staged"), Ok)
    }

    /// Applies deltas to the staged database, up to `revision`.
    pub(crate) fn replay(&mut self, deltas: &[u8], revision: i64) -> CallResult {
        let point = &mut self.staged()?.content.point;
        for delta in
            serde_json::Deserializer::from_slice(deltas).into_iter::<Delta>().map_while(Result::ok)
        {
            if !delta.continues(*point) {
                return violation(format!("{delta:?} is replayed on {point:?}"));
            }
            point.revision = point.revision.max(delta.to.min(revision));
        }
        if point.revision != revision {
            self.staged = None;
            return failed(Kind::ChecksumMismatch, "the deltas do not lead to the revision");
        }
        Ok(())
    }

    /// The model has no leases.
    pub(crate) fn prepare(&mut self, rules: &str) -> CallResult<PrepareDatabaseResponse> {
        let staged = self.staged()?;
        if !std::mem::replace(&mut staged.is_prepared, true) {
            staged.content.rules.carry_over(rules);
        }
        let text = staged.content.to_text();
        Ok(PrepareDatabaseResponse {
            revision: staged.content.point.revision,
            size_bytes: text.len() as u64,
            checksum: u64::from_str_radix(&sha256(text.as_bytes())[..16], 16).expect("hex"),
            has_authentication: staged.content.rules.is_enabled,
            ..PrepareDatabaseResponse::default()
        })
    }

    /// Returns whether the data had to be built.
    pub(crate) fn build(&mut self, request: BuildDataRequest) -> CallResult<bool> {
        if !self.users.contains(&request.user) {
            return failed(Kind::NotFound, format!("there is no user {}", request.user));
        }
        if !self.files.contains_key(&request.binary) {
            return failed(Kind::CommandFailed, format!("starting {} failed", request.binary));
        }
        let staged = self.staged()?;
        match &staged.build {
            Some(build) if build.token == request.token => Ok(false),
            None if staged.is_prepared => Ok(staged.build.replace(request).is_none()),
            _ => failed(Kind::NotFound, "no database is prepared"),
        }
    }
}

impl World {
    pub(crate) fn require_stopped(&mut self, key: &NodeKey) -> CallResult {
        if self.unit(key).is_up || self.now_ms < self.unit(key).stops_at_ms {
            return failed(Kind::InvalidRequest, "the unit is not stopped");
        }
        Ok(())
    }

    /// Whether the only member is recovered from its own data again, which loses nothing. That
    /// happens after a kill between its start and the record of it.
    pub(crate) fn repeats_recovery(&self, key: &NodeKey) -> bool {
        let has_all_writes =
            |staged: &Staged| staged.is_from_member && staged.content.point == self.point();
        self.member_list.len() == 1 && self.hosts[key].staged.as_ref().is_some_and(has_all_writes)
    }

    /// Stages all that the stopped member of a host has in its log.
    pub(crate) fn stage_member(&mut self, key: &NodeKey, only_checks: bool) -> CallResult {
        let Some(own) = self.directory_of(key) else {
            return failed(Kind::NotFound, "there is no data");
        };
        self.host(key).staged = None;
        if only_checks {
            return Ok(());
        }
        self.require_stopped(key)?;
        if own.damage != Damage::None {
            self.host(key).damage = Damage::Recorded;
            return failed(Kind::ChecksumMismatch, "the database is corrupt");
        }
        let voters_with_data = self.voters_with_data();
        if self.is_recovering() && voters_with_data > 1 && voters_with_data >= quorum(self.voters())
        {
            return violation(format!(
                "{key} forces a new cluster, although a quorum has its data"
            ));
        }
        self.host(key).staged = Some(Staged::new(own.content, true));
        Ok(())
    }
}
