//! A compromised etcd user swaps the files that it owns while root works on them.

use std::error::Error;

use lab::{Host, HostSpec, Release};
use property::assert_error;
use serde_json::json;
use tests::{Outcome, Site};

const DATA: &str = "/var/lib/etcd-members/etcd-demo-1";

/// Another user's files, and files of the same names in the member's data directory. Root owns the
/// latter, as after a restore, so an apply must chown each one, which leaves time for every swap.
///
/// Leftovers of an earlier swap are removed first, because either name may be the symlink.
const BAIT: &str = "
rm -rf $1/member/bait $1/member/link $1/member/aside
mkdir -p /srv/theirs $1/member/bait
for place in /srv/theirs $1/member/bait; do (cd $place && seq -f file-%g 3000 | xargs touch); done
chown -R nobody /srv/theirs
chown --reference=$1 $1/member/bait
ln -sfn /srv/theirs $1/member/link
";

/// Swaps the names of a directory and a symlink to another user's files, until stopped.
const EXCHANGE: &str = r#"
chdir "$ARGV[0]/member" or die;
while (1) {
  rename "bait", "aside"; rename "link", "bait";
  rename "bait", "link"; rename "aside", "bait";
}
"#;

/// Directories as other tools leave them for an existing etcd user.
const FORMER: &str = "
groupadd --system etcd
useradd --system --gid etcd --home-dir /var/lib/etcd-members --no-create-home former
mkdir -p /opt/bin /opt/etcd /opt/step /opt/step-ca /etc/etcd/ssl /var/lib/etcd-members
chown -R former:etcd /opt/bin /opt/etcd /opt/step /opt/step-ca /etc/etcd /var/lib/etcd-members
chmod 0750 /opt && chgrp etcd /opt
";

/// More nested directories than a process can hold open.
const DEEP: &str = r#"
cd /var/lib/etcd-members/etcd-demo-1/member
perl -e 'for (1..3000) { mkdir "deeper" and chdir "deeper" or die }'
"#;

/// A compromised member on a host.
struct Attacker<'a> {
    host: &'a Host,
    user: String,
}

impl<'a> Attacker<'a> {
    fn on(host: &'a Host) -> Result<Self, Box<dyn Error>> {
        let user = host.root_text(&["stat", "--format=%U", DATA])?;
        assert_ne!(user, "root");
        Ok(Self { host, user })
    }

    /// Runs a script with only the member's privileges.
    fn does(&self, script: &str) -> Result<String, Box<dyn Error>> {
        let argv = ["runuser", "-u", &self.user, "--", "sh", "-ec", script];
        Ok(self.host.root_text(&argv)?)
    }

    /// Creates the bait, and keeps swapping it with a symlink while `work` runs.
    fn exchanges(&self, work: impl FnOnce() -> Outcome) -> Outcome {
        self.host.root_text(&["sh", "-ec", BAIT, "sh", DATA])?;
        let uid = format!("--uid={}", self.user);
        let start = ["systemd-run", "--unit=exchange", &uid, "perl", "-e"];
        self.host.root_text(&[&start[..], &[EXCHANGE, DATA]].concat())?;
        work()?;
        self.host.root_text(&["systemctl", "stop", "exchange"])?;
        Ok(())
    }
}

/// Fails the test if another user's file changed owner or was deleted.
fn expect_theirs(host: &Host) -> Outcome {
    let taken = "find /srv/theirs ! -user nobody | head -n 3";
    assert_eq!(host.root_text(&["sh", "-ec", taken])?, "");
    let count = host.root_text(&["sh", "-ec", "ls /srv/theirs | wc -l"])?;
    assert_eq!(count, "3000");
    let scheduled = "find /etc/cron.daily -newer /srv/theirs -o ! -user root | head -n 3";
    assert_eq!(host.root_text(&["sh", "-ec", scheduled])?, "");
    Ok(())
}

mod soak {
    use super::*;

    #[test]
    fn the_service_user_cannot_redirect_root_to_other_users_files() -> Outcome {
        let site = Site::prepared("break-in", vec![HostSpec::new(Release::Bookworm)])?;
        let mut variables = site.quickstart();
        variables["delete_data"] = json!(false);
        site.set(&variables)?;
        let host = &site.hosts()[0];
        host.root_text(&["sh", "-ec", FORMER])?;
        site.apply()?.expect_ok();
        // Write access to any of these would allow replacing other users' binaries, keys and data.
        let theirs =
            "find /opt /etc/etcd /var/lib/etcd-members -type d ( -user former -o -perm /022 )";
        let theirs: Vec<&str> = theirs.split(' ').collect();
        assert_eq!(host.root_text(&theirs)?, "");
        site.expect_no_change()?;
        host.root_text(&["chown", "former", "/opt/bin"])?;
        site.plan()?
            .expect_output("/opt/bin has mode 0755 and owner former:etcd: users other than root");
        site.apply()?.expect_ok();
        assert_eq!(host.root_text(&theirs)?, "");
        let attacker = Attacker::on(host)?;

        // The next cluster's user may reuse the UID, so no process of this user may remain.
        for unit in ["etcd-demo-1", "step-ca"] {
            let shown = host.root_text(&["systemctl", "show", "-P", "RestrictSUIDSGID", unit])?;
            assert_eq!(shown, "yes", "{unit}");
        }

        // The member cannot plant files for root next to its data directory.
        for script in [
            "ln -s /etc/cron.daily /var/lib/etcd-members/deleted",
            "ln -s /etc /var/lib/etcd-members/etcd-next-1",
            "mv /var/lib/etcd-members/etcd-demo-1 /var/lib/etcd-members/etcd-next-1",
            "touch /etc/etcd/ssl/x",
        ] {
            assert_error(attacker.does(script), "Permission denied");
        }

        // The attacker can make this apply fail, but the next one succeeds.
        attacker.exchanges(|| {
            site.apply()?;
            Ok(())
        })?;
        expect_theirs(host)?;
        site.apply()?.expect_ok();
        site.expect_no_change()?;

        // Older builds let the member own the parent directory. Its leftovers are rejected and
        // reported.
        host.root_text(&["chown", &attacker.user, "/var/lib/etcd-members"])?;
        attacker.does("ln -s /etc/cron.daily /var/lib/etcd-members/deleted")?;
        let refused = site.destroy()?;
        assert_eq!(refused.code, 1, "{refused}");
        refused.expect_output("/var/lib/etcd-members/deleted");
        expect_theirs(host)?;
        host.root_text(&["rm", "/var/lib/etcd-members/deleted"])?;
        attacker.does(DEEP)?;

        attacker.exchanges(|| {
            site.destroy()?;
            Ok(())
        })?;
        expect_theirs(host)?;
        site.destroy()?.expect_ok();
        expect_theirs(host)?;
        host.root_text(&["rm", "-r", "/var/lib/etcd-members/deleted"])?;
        site.down()
    }
}
