//! The faults of the random scenario, and the operator's manual remedies.

use std::{error::Error, fs, path::PathBuf};

use lab::{Host, bucket::Bucket};
use tests::{Outcome, cluster::Member};

use crate::{
    pki::renewal::{EXPIRED, sign_again},
    soak::changes::Fault as Outage,
};

/// Hosts share the kernel's clock, so skew is simulated: this is what a CA signs if its clock is a
/// day ahead.
const NOT_YET_VALID: &str = "--not-before=24h --not-after=17544h";

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fault {
    Off,
    Frozen,
    CutOff,
    FullDisk,
    /// The bucket disappears, and returns with its objects.
    MissingBucket,
    /// The bucket disappears, and returns empty.
    LostBucket,
    Wiped,
    Expired,
    ClockAhead,
    /// The host that signs is off, and comes back without the CA's keys.
    LostCa,
}

/// What a fault can damage besides its host.
pub(super) struct Targets<'a> {
    pub(super) bucket: Option<&'a Bucket>,
    /// The host that signs.
    pub(super) ca: &'a Host,
    /// The members of each cluster, and their `data_dir`.
    pub(super) clusters: Vec<(Vec<Member<'a>>, &'a str)>,
    /// The unit of a member that another tool runs on each host.
    pub(super) unmanaged_unit: Option<&'a str>,
}

impl Fault {
    pub(super) const ALL: [Self; 10] = [
        Self::Off,
        Self::Frozen,
        Self::CutOff,
        Self::FullDisk,
        Self::MissingBucket,
        Self::LostBucket,
        Self::Wiped,
        Self::Expired,
        Self::ClockAhead,
        Self::LostCa,
    ];

    /// These need to know where members and keys are, so they come before an apply and not during
    /// one.
    pub(super) fn comes_first(self) -> bool {
        matches!(self, Self::Wiped | Self::Expired | Self::ClockAhead | Self::LostCa)
    }

    pub(super) fn strike(self, targets: &Targets<'_>, host: &Host) -> Outcome {
        match self {
            Self::Off | Self::LostCa => Outage::Off.set(host, true),
            Self::Frozen => targets.freeze(host, true),
            Self::CutOff => Outage::CutOff.set(host, true),
            // The members may write between the measuring and the filling.
            Self::FullDisk => Ok(host.fill_disk(64 << 10).or_else(|_| host.fill_disk(1 << 20))?),
            Self::MissingBucket | Self::LostBucket => {
                let (bucket, aside) = targets.bucket_paths()?;
                Ok(fs::rename(bucket, aside)?)
            }
            Self::Wiped | Self::Expired | Self::ClockAhead => self.damage_members(targets, host),
        }
    }

    fn damage_members(self, targets: &Targets<'_>, host: &Host) -> Outcome {
        for (members, data_dir) in &targets.clusters {
            let is_here = |member: &&Member<'_>| member.host.address() == host.address();
            let Some(member) = members.iter().find(is_here) else {
                continue;
            };
            let unit = format!("etcd-{}-{}", member.cluster, member.key);
            match self {
                Self::Expired => sign_again(member, targets.ca, EXPIRED)?,
                Self::ClockAhead => sign_again(member, targets.ca, NOT_YET_VALID)?,
                // The writes of a single member would be unrecoverable.
                _ if members.len() == 1 => continue,
                _ => {
                    host.root_text(&["systemctl", "stop", &unit])?;
                    host.root_text(&["rm", "-r", &format!("{data_dir}/{unit}/member")])?;
                }
            }
            host.root_text(&["systemctl", "restart", "--no-block", &unit])?;
        }
        Ok(())
    }

    pub(super) fn heal(self, targets: &Targets<'_>, host: &Host) -> Outcome {
        match self {
            Self::Off => Outage::Off.set(host, false),
            Self::Frozen => targets.freeze(host, false),
            Self::CutOff => Outage::CutOff.set(host, false),
            Self::FullDisk => Ok(host.free_disk()?),
            Self::MissingBucket => {
                let (bucket, aside) = targets.bucket_paths()?;
                // An upload that was in progress may have recreated the directory.
                if bucket.exists() {
                    fs::remove_dir_all(&bucket)?;
                }
                Ok(fs::rename(aside, bucket)?)
            }
            Self::LostBucket => {
                let (bucket, aside) = targets.bucket_paths()?;
                fs::remove_dir_all(aside)?;
                Ok(fs::create_dir_all(bucket)?)
            }
            Self::LostCa => {
                fs::remove_dir_all(host.root_directory().join("etc/step-ca"))?;
                Outage::Off.set(host, false)
            }
            // The provider must repair these.
            Self::Wiped | Self::Expired | Self::ClockAhead => Ok(()),
        }
    }
}

impl Targets<'_> {
    /// The bucket's directory, and a place for it that the server does not serve.
    fn bucket_paths(&self) -> Result<(PathBuf, PathBuf), Box<dyn Error>> {
        let bucket = self.bucket.ok_or("this lab has no bucket")?.path("");
        let served = bucket.parent().ok_or("the bucket has no parent")?;
        let aside = served.with_file_name("missing");
        Ok((bucket, aside))
    }

    fn freeze(&self, host: &Host, is_frozen: bool) -> Outcome {
        if let Some(unit) = self.unmanaged_unit {
            let signal = if is_frozen { "SIGSTOP" } else { "SIGCONT" };
            // This fails if the member has exited after its removal.
            host.root(&["systemctl", "kill", "--signal", signal, unit])?;
        }
        Outage::Frozen.set(host, is_frozen)
    }
}
