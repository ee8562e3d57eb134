use super::*;

fn shown(process: &Process) -> String {
    let options = read_options(process).map(|options| {
        let lines = options.iter().map(|(name, value)| format!("{name}={value}"));
        lines.collect::<Vec<_>>().join(" ")
    });
    options.unwrap_or_else(|error| error)
}

fn command(arguments: &[&str]) -> Process {
    let arguments = ["etcd"].iter().chain(arguments);
    Process { arguments: arguments.map(|word| (*word).to_owned()).collect(), ..Process::default() }
}

fn file(text: &str) -> String {
    shown(&Process {
        configuration: text.to_owned(),
        ..command(&["--config-file", "/a.yaml", "--data-dir=/ignored"])
    })
}

/// etcd 3.5.37 logs this quota for each spelling.
#[test]
fn reads_a_number_in_every_spelling_of_etcd() {
    for text in [
        "quota-backend-bytes: 8000000000   # eight GB\n",
        "quota-backend-bytes:\t8e9\t# a tab\r\n",
        "\u{feff}---\nQuota-Backend-Bytes: 8_000_000_000\n---\nname: ignored\n",
        "quota-backend-bytes: 0x1DCD65000",
        "quota-backend-bytes: 073465450000",
        "quota-backend-bytes: 1\nquota-backend-bytes:\n  8000000000\nname: ~\nwal-dir:\n",
        "quota-backend-bytes: 1\n<<: {quota-backend-bytes: 8000000000}",
        r#"{"quota-backend-bytes": 8000000000}"#,
    ] {
        assert_eq!(file(text), "quota-backend-bytes=8000000000", "{text}");
    }
}

#[test]
fn tls_blocks_become_flags() {
    let text = "key-file: /ignored\nclient-transport-security: &tls # for clients\n  cert-file:  \
                \"/a #1.crt\"\n  client-cert-auth: yes\npeer-transport-security:\n  <<: *tls\n  \
                allowed-cn: [a, 'b']\n";
    assert_eq!(
        file(text),
        "cert-file=/a #1.crt client-cert-auth=true peer-cert-allowed-cn=a,b peer-cert-file=/a \
         #1.crt peer-client-cert-auth=true"
    );
}

#[test]
fn lists_folded_strings_and_durations_have_the_form_of_flags() {
    let text = "log-outputs:\n- stderr\n- stdout\nadvertise-client-urls: >-\n  https://a:1,\n  \
                https://b:1\ngrpc-keepalive-timeout: 20000000000\nname: 'on'\n";
    assert_eq!(
        file(text),
        "advertise-client-urls=https://a:1, https://b:1 grpc-keepalive-timeout=20s \
         log-outputs=stderr,stdout name=on"
    );
}

#[test]
fn an_unreadable_file_is_an_error_and_flags_do_not_replace_it() {
    assert!(
        file("name: a\n  b: c\n")
            .starts_with("its configuration /a.yaml cannot be parsed: line 2: ")
    );
    assert!(file("ETCD_NAME=a").ends_with("it is not a YAML mapping"));
    assert_eq!(file(""), "its configuration /a.yaml is missing, empty or a symbolic link");
    let levels = (1..40).map(|level| format!("a{level}: &a{level} [*a{0}, *a{0}]", level - 1));
    let bomb = format!("a0: &a0 x\n{}", levels.collect::<Vec<_>>().join("\n"));
    assert!(file(&bomb).ends_with("nodes, but the limit is 20000"));
    let wide = format!("a: &a {}\nb: [{}]", "x".repeat(10_000), "*a, ".repeat(500));
    assert!(file(&wide).ends_with("bytes after alias expansion, but the limit is 4194304"));
}

#[test]
fn reads_flags_as_go_does() {
    let process = command(&[
        "--wal-dir",
        "",
        "--enable-pprof",
        "-name",
        "a",
        "--name=b",
        "--quota-backend-bytes",
        "-1",
        "--client-cert-auth",
    ]);
    assert_eq!(
        shown(&process),
        "client-cert-auth=true enable-pprof=true name=b quota-backend-bytes=-1"
    );
}

#[test]
fn an_empty_variable_is_not_set() {
    let variables = [
        ("ETCD_ENABLE_V2", ""),
        ("ETCD_CONFIG_FILE", ""),
        ("ETCD_ENABLE_PPROF", "True"),
        ("ETCD_CLIENT_CERT_AUTH", "1"),
    ];
    let process = Process {
        environment: variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
        ..command(&[])
    };
    assert_eq!(shown(&process), "client-cert-auth=1 enable-pprof=true");
    let options = options_of(&process);
    assert!(is_enabled(&options, "client-cert-auth") && !is_enabled(&options, "enable-v2"));
}
