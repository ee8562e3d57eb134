//! The faults of the random scenario, and the operator's manual remedies.

use std::fs;

use lab::Host;
use tests::{Outcome, cluster::Member};

use super::Scenario;
use crate::{
    renewal::{EXPIRED, sign_again},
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
    LostBucket,
    Wiped,
    Expired,
    ClockAhead,
    /// The host that signs is off, and comes back without the CA's keys.
    LostCa,
}

impl Fault {
    pub(super) const ALL: [Self; 9] = [
        Self::Off,
        Self::Frozen,
        Self::CutOff,
        Self::FullDisk,
        Self::LostBucket,
        Self::Wiped,
        Self::Expired,
        Self::ClockAhead,
        Self::LostCa,
    ];

    /// These need to know where members and keys are, so they come before an apply and not during one.
    pub(super) fn comes_first(self) -> bool {
        matches!(
            self,
            Self::Wiped | Self::Expired | Self::ClockAhead | Self::LostCa
        )
    }

    pub(super) fn strike(self, scenario: &Scenario<'_>, host: &Host) -> Outcome {
        match self {
            Self::Off | Self::LostCa => Outage::Off.set(host, true),
            Self::Frozen => Outage::Frozen.set(host, true),
            Self::CutOff => Outage::CutOff.set(host, true),
            // The members may write between the measuring and the filling.
            Self::FullDisk => Ok(host
                .fill_disk(64 << 10)
                .or_else(|_| host.fill_disk(1 << 20))?),
            Self::LostBucket => {
                let aside = scenario
                    .bucket
                    .path(&format!("../../lost-{}", scenario.faults));
                Ok(fs::rename(scenario.bucket.path(""), aside)?)
            }
            Self::Wiped | Self::Expired | Self::ClockAhead => self.damage_members(scenario, host),
        }
    }

    fn damage_members(self, scenario: &Scenario<'_>, host: &Host) -> Outcome {
        let ca = &scenario.site.hosts()[scenario.config.active_ca];
        for cluster in &scenario.config.clusters {
            let members = cluster.members(scenario.site);
            let is_here = |member: &&Member<'_>| member.host.address() == host.address();
            let Some(member) = members.iter().find(is_here) else {
                continue;
            };
            let unit = format!("etcd-{}-{}", cluster.name, member.key);
            match self {
                Self::Expired => sign_again(member, ca, EXPIRED)?,
                Self::ClockAhead => sign_again(member, ca, NOT_YET_VALID)?,
                // The writes of a single member would be unrecoverable.
                _ if members.len() == 1 => continue,
                _ => {
                    host.root_text(&["systemctl", "stop", &unit])?;
                    host.root_text(&["rm", "-r", &format!("{}/{unit}/member", cluster.data_dir)])?;
                }
            }
            host.root_text(&["systemctl", "restart", "--no-block", &unit])?;
        }
        Ok(())
    }

    pub(super) fn heal(self, scenario: &Scenario<'_>, host: &Host) -> Outcome {
        match self {
            Self::Off => Outage::Off.set(host, false),
            Self::Frozen => Outage::Frozen.set(host, false),
            Self::CutOff => Outage::CutOff.set(host, false),
            Self::FullDisk => Ok(host.free_disk()?),
            Self::LostBucket => Ok(fs::create_dir_all(scenario.bucket.path(""))?),
            Self::LostCa => {
                fs::remove_dir_all(host.root_directory().join("etc/step-ca"))?;
                Outage::Off.set(host, false)
            }
            // The provider must repair these.
            Self::Wiped | Self::Expired | Self::ClockAhead => Ok(()),
        }
    }
}
