//! The systemd unit of step-ca.

use super::{desired::Desired, names};
use crate::host::{loaded::with_recorder, rendered_file::RenderedFile};

/// Binding a lower port requires a capability.
const FIRST_UNPRIVILEGED_PORT: u16 = 1024;

/// The unit with the default link. Its path is the same on every host.
pub fn file(desired: &Desired) -> RenderedFile {
    starting(desired, names::LINK)
}

/// The unit that starts `link`. step-ca runs as a dedicated user that can read the signing keys and
/// write nothing. It may open only IP sockets, because over D-Bus it could ask systemd to act
/// outside the sandbox. systemd 239 supports all of these options.
pub fn starting(desired: &Desired, link: &str) -> RenderedFile {
    let instance = desired.instance.as_ref();
    let directory = names::directory(instance);
    let capabilities = if desired.port < FIRST_UNPRIVILEGED_PORT {
        "AmbientCapabilities=CAP_NET_BIND_SERVICE\nCapabilityBoundingSet=CAP_NET_BIND_SERVICE"
    } else {
        "CapabilityBoundingSet="
    };
    let content = format!(
        "# Written by terraform-provider-etcd.\n[Unit]\nDescription=step-ca {name}\n\
         Documentation=https://smallstep.com/docs/step-ca\n\
         After=network-online.target time-sync.target nss-user-lookup.target\n\
         Wants=network-online.target\nAssertPathExists={directory}/config/ca.json\n\n[Service]\n\
         Type=simple\nUser={user}\nExecStart={link} --password-file \
         {directory}/secrets/intermediate_password {directory}/config/ca.json\n\
         ExecReload=/bin/kill -HUP $MAINPID\nEnvironment=STEPPATH={directory}\nRestart=always\n\
         RestartSec=2s\nNoNewPrivileges=yes\nRestrictSUIDSGID=yes\nProtectSystem=strict\n\
         ProtectHome=yes\nPrivateTmp=yes\nPrivateDevices=yes\nProtectKernelTunables=yes\n\
         ProtectKernelModules=yes\nProtectControlGroups=yes\n\
         RestrictAddressFamilies=AF_INET AF_INET6\nRestrictNamespaces=yes\nRestrictRealtime=yes\n\
         LockPersonality=yes\nMemoryDenyWriteExecute=yes\nSystemCallArchitectures=native\n\
         SystemCallFilter=@system-service\nSystemCallErrorNumber=EPERM\n{capabilities}\n\n\
         [Install]\nWantedBy=multi-user.target\n",
        name = desired.name,
        user = names::user(&directory),
    );
    RenderedFile::unit(&names::unit(instance), with_recorder(&content))
}

#[cfg(test)]
mod tests {
    use expect_test::expect_file;

    use super::*;
    use crate::etcd_step_ca::{
        Config,
        fixture::{config, read},
    };

    #[test]
    fn renders_the_unit() {
        let file = file(&read(&config()));
        assert_eq!(file.path, "/etc/systemd/system/step-ca.service");
        expect_file!["golden/step-ca.service"].assert_eq(&file.content);
    }

    #[test]
    fn a_second_ca_has_its_own_directory_and_unit() {
        let second = Config { instance: "b".into(), ..config() };
        let file = file(&read(&second));
        assert_eq!(file.path, "/etc/systemd/system/step-ca-b.service");
        assert!(!file.content.contains("/etc/step-ca/"), "{}", file.content);
        assert!(file.content.contains("\nUser=step-ca-b\n"));
    }

    #[test]
    fn only_a_low_port_needs_a_capability() {
        let low = Config { port: 443.into(), ..config() };
        let may_bind =
            |config: &Config| file(&read(config)).content.contains("CAP_NET_BIND_SERVICE");
        assert!(may_bind(&low) && !may_bind(&config()));
    }
}
