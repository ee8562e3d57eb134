//! The tests with a configuration file run the real `ssh -G`, which opens no connection.

use super::*;

fn node(host: &str) -> NodeConfig {
    NodeConfig {
        host: host.to_owned(),
        ..NodeConfig::default()
    }
}

fn read(block: &Value) -> (Settings, Vec<String>) {
    let mut diagnostics = Problems::new();
    let settings = Settings::read(block, &Path::attribute("ssh"), &mut diagnostics);
    (
        settings,
        diagnostics
            .iter()
            .map(|found| found.summary.clone())
            .collect(),
    )
}

fn target(config: &[u8], block: &[(&str, &str)], node: &NodeConfig) -> Result<Target, Problem> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    std::fs::write(file.path(), config).expect("a writable file");
    let mut block = Value::object(
        block
            .iter()
            .map(|(name, text)| (*name, Value::string(*text))),
    );
    block.set(
        "config_file",
        Value::string(file.path().display().to_string()),
    );
    read(&block).0.target(node)
}

fn chain(target: &Target) -> Vec<String> {
    let hops = std::iter::successors(target.profile.bastion.as_ref(), |hop| {
        hop.bastion.as_deref()
    });
    let mut hops: Vec<_> = hops
        .map(|hop| format!("{}@{}:{}", hop.user, hop.host, hop.port))
        .collect();
    hops.reverse();
    hops
}

fn first_key(target: &Target) -> String {
    match target.profile.identities.first() {
        Some(Identity::KeyFile { path, .. }) => path.display().to_string(),
        other => format!("{other:?}"),
    }
}

#[test]
fn node_overrides_block_and_block_overrides_openssh_config() {
    let config =
        b"Host db\n HostName %h.example\n User ops\n Port 2200\n IdentityFile /keys/%r@%h\n \
                   UserKnownHostsFile \"/my hosts\" /more\n HostKeyAlias shop\n";
    let found = target(config, &[], &node("db")).expect("a target");
    assert_eq!(
        (&*found.host, found.user(), found.port),
        ("db.example", "ops", 2200)
    );
    assert_eq!(first_key(&found), "/keys/ops@db.example");
    let files = ["/my hosts", "/more"].map(|file| KnownHosts::File(file.into()));
    assert_eq!(found.profile.known_hosts, files);
    assert_eq!(found.profile.host_key_alias.as_deref(), Some("shop"));

    let block = [("user", "block"), ("private_key_file", "/keys/block")];
    let found = target(config, &block, &node("db")).expect("a target");
    assert_eq!(
        (found.user(), &*first_key(&found)),
        ("block", "/keys/block")
    );

    let own = NodeConfig {
        user: Some("node".to_owned()),
        port: Some(22),
        ..node("db")
    };
    let found = target(config, &block, &own).expect("a target");
    assert_eq!((found.user(), found.port), ("node", 22));

    let found = target(config, &[], &node("other")).expect("a target");
    assert_eq!((found.user(), found.port), ("root", 22));
}

#[test]
fn follows_proxy_jump_chains_to_the_proxy_command_of_the_first_hop() {
    let config =
        b"Host db\n ProxyJump middle,b@[fd00::1]:2222\nHost middle\n User m\n ProxyJump outer\n\
                   Host outer\n User o\n HostName 192.0.2.1\n ProxyCommand tunnel %n %h %p 1%%\n";
    let found = target(config, &[], &node("db")).expect("a target");
    assert_eq!(
        chain(&found),
        ["o@192.0.2.1:22", "m@middle:22", "b@fd00::1:2222"]
    );
    assert_eq!(
        found.profile.proxy_command.as_deref(),
        Some("tunnel outer %h %p 1%%")
    );

    let found = target(config, &[("proxy_command", "own %h")], &node("db")).expect("a target");
    assert!(chain(&found).is_empty());
    assert_eq!(found.profile.proxy_command.as_deref(), Some("own %h"));
}

#[test]
fn reports_a_bad_openssh_config() {
    let error = |config: &[u8], host| {
        target(config, &[], &node(host))
            .expect_err("an error")
            .cause
    };
    let unknown = error(b"Host db\n Prot 22\n", "db");
    assert!(
        unknown.contains("line 2") && unknown.contains("prot"),
        "{unknown}"
    );
    assert!(error(b"Host a\n ProxyJump b\nHost b\n ProxyJump a\n", "a").contains("loop"));
    assert!(error(b"", "a;b").contains("not a host name"));
    assert!(error(b"", "-v").contains("not a host name"));
}

#[test]
fn reads_an_openssh_config_as_editors_save_it() {
    let text = "\u{feff}Host web\r\n User www\r\nHost db\r\n User ops\r\n";
    for bytes in [
        text.as_bytes().to_vec(),
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        b"# M\xfcller\nMatch host db # production\n User ops".to_vec(),
    ] {
        let found = target(&bytes, &[], &node("db")).expect("a target");
        assert_eq!(found.user(), "ops");
    }
}

#[test]
fn identities_only_restricts_the_agent_to_selected_keys() {
    let config =
        b"IdentityFile /keys/shop.pub\nIdentityAgent /agent\nHost db\n IdentitiesOnly yes\n";
    let agent = |host| {
        let found = target(config, &[], &node(host)).expect("a target");
        found.profile.identities.last().cloned()
    };
    let socket = PathBuf::from("/agent");
    assert_eq!(
        agent("db"),
        Some(Identity::AgentSelection {
            socket: socket.clone()
        })
    );
    assert_eq!(agent("web"), Some(Identity::Agent { socket }));
}

#[test]
fn jump_host_blocks_form_a_chain_and_conflict_with_bastion() {
    let hop = |host| Value::object([("host", Value::string(host))]);
    let mut block = Value::object([("jump_host", Value::List(vec![hop("a"), hop("b")]))]);
    let found = read(&block).0.target(&node("db")).expect("a target");
    assert_eq!(chain(&found), ["root@a:22", "root@b:22"]);
    block.set("bastion", hop("c"));
    block.set("proxy_command", Value::string("tunnel %x"));
    assert_eq!(
        read(&block).1,
        ["Invalid proxy command", "Conflicting jump hosts"]
    );
}

#[test]
fn environment_fills_only_what_the_block_omits() {
    let block = Value::object([("private_key_file", Value::string("/keys/block"))]);
    let filled = with_environment(&block, |name| match name {
        "ETCD_SSH_CONFIG_FILE" => Some(String::new()),
        name => Some(name.to_owned()),
    });
    assert_eq!(filled.get("user").as_str(), Some("ETCD_SSH_USER"));
    assert_eq!(
        filled.get("known_hosts").as_str(),
        Some("ETCD_SSH_KNOWN_HOSTS")
    );
    assert_eq!(filled.get("private_key_file").as_str(), Some("/keys/block"));
    assert!(filled.get("private_key").is_null() && filled.get("config_file").is_null());
}

#[test]
fn exported_settings_reach_the_address_as_the_alias_was_reached() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let path = Value::string(file.path().display().to_string());
    let options = " Port 2202\n ProxyJump o@outer,i@inner:2222\nHost *\n IdentityFile /keys/shop\n";
    for (patterns, config_file) in [("shop 192.0.2.1", &path), ("shop", &Value::Null)] {
        let text = format!("Host {patterns}\n HostName 192.0.2.1\n{options}");
        std::fs::write(file.path(), text).expect("a writable file");
        let (settings, _) = read(&Value::object([("config_file", path.clone())]));
        let block = settings.export(&node("shop")).expect("a block");
        assert_eq!(block.get("config_file"), config_file);
        let found = read(&block).0.target(&node("192.0.2.1")).expect("a target");
        assert_eq!((found.port, &*first_key(&found)), (2202, "/keys/shop"));
        assert_eq!(chain(&found), ["o@outer:22", "i@inner:2222"]);
    }
}
