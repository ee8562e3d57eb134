//! The tests with a configuration file run the real `ssh -G`, which opens no connection.

use super::*;

fn node(host: &str) -> NodeConfig {
    NodeConfig { host: host.to_owned(), ..NodeConfig::default() }
}

fn read(block: &Connection) -> (Settings, Vec<String>) {
    let mut diagnostics = Diagnostics::new();
    let settings = Settings::read(block, &SshConfig::SSH.into(), &mut diagnostics);
    (settings, diagnostics.iter().map(|found| found.summary.clone()).collect())
}

fn target(config: &[u8], block: &Connection, node: &NodeConfig) -> Result<SshTarget, Diagnostic> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), config).expect("a writable file");
    let block =
        Connection { config_file: file.path().display().to_string().into(), ..block.clone() };
    read(&block).0.target(node)
}

fn chain(target: &SshTarget) -> Vec<String> {
    let hops = std::iter::successors(target.profile.bastion.as_ref(), |hop| hop.bastion.as_deref());
    let mut hops: Vec<_> =
        hops.map(|hop| format!("{}@{}:{}", hop.user, hop.host, hop.port)).collect();
    hops.reverse();
    hops
}

fn first_key(target: &SshTarget) -> String {
    match target.profile.identities.first() {
        Some(Identity::KeyFile { path, .. }) => path.display().to_string(),
        other => format!("{other:?}"),
    }
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn node_overrides_block_and_block_overrides_openssh_config() {
    let config =
        b"Host db\n HostName %h.example\n User ops\n Port 2200\n IdentityFile /keys/%r@%h\n \
                   UserKnownHostsFile \"/my hosts\" Cargo.toml / /dev/null\n \
                   GlobalKnownHostsFile none\n \
                   HostKeyAlias shop\n";
    let found = target(config, &Connection::default(), &node("db")).expect("a target");
    assert_eq!((&*found.host, found.user(), found.port), ("db.example", "ops", 2200));
    assert_eq!(first_key(&found), "/keys/ops@db.example");
    let files = ["/my hosts", "Cargo.toml", "/dev/null"].map(|file| KnownHosts::File(file.into()));
    assert_eq!(found.profile.known_hosts, files);
    assert_eq!(found.profile.host_key_alias.as_deref(), Some("shop"));

    let mut block = Connection::default();
    block.login.user = "block".into();
    block.login.private_key_file = "/keys/block".into();
    let found = target(config, &block, &node("db")).expect("a target");
    assert_eq!((found.user(), &*first_key(&found)), ("block", "/keys/block"));

    let own = NodeConfig { user: Some("node".to_owned()), port: Some(22), ..node("db") };
    let found = target(config, &block, &own).expect("a target");
    assert_eq!((found.user(), found.port), ("node", 22));

    let found = target(config, &Connection::default(), &node("other")).expect("a target");
    assert_eq!((found.user(), found.port), ("root", 22));
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn defaults_hide_nothing_that_the_file_selects() {
    let options = "IdentityFile /keys/%r\n UserKnownHostsFile /hosts\n";
    for (selection, user) in [
        ("Match final host db\n User ops", "ops"),
        (
            "CanonicalizeHostname yes\nHost db\n HostName 192.0.2.1\nHost 192.0.2.1\n User ops",
            "ops",
        ),
        ("Match user root", "root"),
        // Without a second pass, the last block does not match.
        ("Host 192.0.2.1\n User ops\nHost db\n HostName 192.0.2.1", "root"),
    ] {
        let config = format!("{selection}\n {options}");
        let found =
            target(config.as_bytes(), &Connection::default(), &node("db")).expect("a target");
        assert_eq!((found.user(), first_key(&found)), (user, format!("/keys/{user}")), "{config}");
        assert_eq!(found.profile.known_hosts[0], KnownHosts::File("/hosts".into()), "{config}");
    }
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn a_path_that_cannot_be_expanded_does_not_fail_the_others() {
    let config =
        b"HostKeyAlias shop\nIdentityFile /keys/%k\nIdentityFile /${NOT_SET_IN_TESTS}/id\n\
                   CertificateFile /%Z\n";
    let found = target(config, &Connection::default(), &node("db")).expect("a target");
    assert_eq!(first_key(&found), "/keys/shop");
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn revocations_apply_beside_the_known_hosts_of_the_block() {
    let config =
        b"UserKnownHostsFile /hosts\nGlobalKnownHostsFile /dev/null\nRevokedHostKeys /lost\n";
    let mut block = Connection::default();
    block.login.known_hosts_file = "/own".into();
    let found = target(config, &block, &node("db")).expect("a target");
    let expected = [
        KnownHosts::File("/own".into()),
        KnownHosts::RevocationsIn("/hosts".into()),
        KnownHosts::RevocationsIn("/dev/null".into()),
        KnownHosts::RevokedKeys("/lost".into()),
    ];
    assert_eq!(found.profile.known_hosts, expected);
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn follows_proxy_jump_chains_to_the_proxy_command_of_the_first_hop() {
    let config =
        b"Host db\n ProxyJump middle,b@[fd00::1]:2222\nHost middle\n User m\n ProxyJump outer\n\
                   Host outer\n User o\n HostName 192.0.2.1\n ProxyCommand tunnel %n %h %p 1%%\n";
    let found = target(config, &Connection::default(), &node("db")).expect("a target");
    assert_eq!(chain(&found), ["o@192.0.2.1:22", "m@middle:22", "b@fd00::1:2222"]);
    assert_eq!(found.profile.proxy_command.as_deref(), Some("tunnel outer %h %p 1%%"));

    let block = Connection { proxy_command: "own %h".into(), ..Connection::default() };
    let found = target(config, &block, &node("db")).expect("a target");
    assert_eq!(chain(&found), [""; 0]);
    assert_eq!(found.profile.proxy_command.as_deref(), Some("own %h"));
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn reports_a_bad_openssh_config() {
    let error = |config: &[u8], host| {
        target(config, &Connection::default(), &node(host)).expect_err("an error").cause
    };
    let unknown = error(b"Host db\n Prot 22\n", "db");
    assert!(unknown.contains("line 2") && unknown.contains("prot"), "{unknown}");
    assert!(error(b"Host a\n ProxyJump b\nHost b\n ProxyJump a\n", "a").contains("loop"));
    assert!(error(b"", "a;b").contains("not a host name"));
    assert!(error(b"", "-v").contains("not a host name"));
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn reads_an_openssh_config_as_editors_save_it() {
    let text = "\u{feff}Host web\r\n User www\r\nHost db\r\n User ops\r\n";
    for bytes in [
        text.as_bytes().to_vec(),
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        b"# M\xfcller\nMatch host db # production\n User ops".to_vec(),
    ] {
        let found = target(&bytes, &Connection::default(), &node("db")).expect("a target");
        assert_eq!(found.user(), "ops");
    }
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn identities_only_restricts_the_agent_to_selected_keys() {
    let config =
        b"IdentityFile /keys/shop.pub\nIdentityAgent /agent\nHost db\n IdentitiesOnly yes\n";
    let agent = |host| {
        let found = target(config, &Connection::default(), &node(host)).expect("a target");
        found.profile.identities.last().cloned()
    };
    let socket = PathBuf::from("/agent");
    assert_eq!(agent("db"), Some(Identity::AgentSelection { socket: socket.clone() }));
    assert_eq!(agent("web"), Some(Identity::Agent { socket }));
}

#[test]
fn jump_host_blocks_form_a_chain_and_conflict_with_bastion() {
    let hop = |host: &str| JumpHostConfig { host: host.into(), ..JumpHostConfig::default() };
    let mut block = Connection {
        jump_host: ["a", "b"].into_iter().map(hop).collect(),
        ..Connection::default()
    };
    let found = read(&block).0.target(&node("db")).expect("a target");
    assert_eq!(chain(&found), ["root@a:22", "root@b:22"]);
    block.bastion = hop("c").into();
    block.proxy_command = "tunnel %x".into();
    assert_eq!(read(&block).1, ["Invalid proxy command", "Conflicting jump hosts"]);
}

#[test]
fn environment_fills_only_what_the_block_omits() {
    let mut block = Connection::default();
    block.login.private_key_file = "/keys/block".into();
    let filled = block.with_environment(|name| match name {
        "ETCD_SSH_CONFIG_FILE" => Some(String::new()),
        name => Some(name.to_owned()),
    });
    assert_eq!(filled.login.user.as_deref(), Some("ETCD_SSH_USER"));
    assert_eq!(filled.login.known_hosts.as_deref(), Some("ETCD_SSH_KNOWN_HOSTS"));
    assert_eq!(filled.login.private_key_file.as_deref(), Some("/keys/block"));
    assert!(filled.login.private_key.is_null() && filled.config_file.is_null());
}

#[test]
#[ignore = "needs ssh; runs in `cargo lab test`"]
fn exported_settings_reach_the_address_as_the_alias_was_reached() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let path = Attr::Known(file.path().display().to_string());
    let options = " Port 2202\n ProxyJump o@outer,i@inner:2222\nHost *\n IdentityFile /keys/shop\n";
    for (patterns, config_file) in [("shop 192.0.2.1", &path), ("shop", &Attr::Null)] {
        let text = format!("Host {patterns}\n HostName 192.0.2.1\n{options}");
        std::fs::write(file.path(), text).expect("a writable file");
        let (settings, _) =
            read(&Connection { config_file: path.clone(), ..Connection::default() });
        let block = settings.export(&node("shop")).expect("a block");
        assert_eq!(&block.config_file, config_file);
        let found = read(&block).0.target(&node("192.0.2.1")).expect("a target");
        assert_eq!((found.port, &*first_key(&found)), (2202, "/keys/shop"));
        assert_eq!(chain(&found), ["o@outer:22", "i@inner:2222"]);
    }
}
