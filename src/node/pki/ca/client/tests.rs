use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use property::assert_error;
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::{ServerConfig, ServerConnection, Stream};

use super::*;
use crate::{proto::EtcdQuery, test_host::TestHost};

/// Creates a root, and starts a server with a certificate for `names` under it.
fn serve(names: &[&str]) -> (String, SocketAddr) {
    let key = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let root_key = key();
    let root = params.self_signed(&root_key).expect("a root").pem();
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let leaf_key = key();
    let leaf = CertificateParams::new(names).expect("names");
    let leaf = leaf.signed_by(&leaf_key, &Issuer::new(params, root_key));
    let config = ServerConfig::builder_with_provider(Arc::new(
        rustls::crypto::aws_lc_rs::default_provider(),
    ))
    .with_safe_default_protocol_versions()
    .expect("versions")
    .with_no_client_auth()
    .with_single_cert(
        vec![leaf.expect("a certificate").der().clone()],
        PrivateKeyDer::try_from(leaf_key.serialize_der()).expect("a key"),
    );
    let config = Arc::new(config.expect("a pair"));
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let address = listener.local_addr().expect("an address");
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.expect("a client");
            let mut connection = ServerConnection::new(Arc::clone(&config)).expect("a connection");
            let mut tls = Stream::new(&mut connection, &mut stream);
            let _ = std::io::Read::read(&mut tls, &mut [0; 4096]);
            let _ = std::io::Write::write_all(
                &mut tls,
                b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
            );
        }
    });
    (root, address)
}

#[tokio::test]
async fn a_member_on_the_ca_host_cannot_impersonate_the_ca() {
    const NAME: &str = "main.ca.etcd.internal";
    let (root, member) = serve(&["localhost", "127.0.0.1", "main.server.etcd.internal"]);
    let (own_root, ca) = serve(&[NAME]);
    let request = async |root: &str, address: SocketAddr, name| {
        let client = client(root, None, name).expect("a client");
        let answer = client.get(format!("https://{address}/")).send().await;
        answer.map(|_| ()).map_err(|error| chain(&error))
    };
    assert_eq!(request(&root, member, None).await, Ok(()), "the dialed address matches");
    let refused = request(&root, member, Some(NAME)).await.expect_err("a member");
    assert!(refused.contains("not valid for name"), "{refused}");
    assert_eq!(request(&own_root, ca, Some(NAME)).await, Ok(()));
    assert_error(request(&own_root, ca, None).await, "not valid for name");
    assert_error(request(&root, ca, Some(NAME)).await, "BadSignature");
}

#[tokio::test]
async fn a_member_of_another_cluster_is_rejected() {
    let (root, neighbour) = serve(&["127.0.0.1", "neighbour.server.etcd.internal"]);
    let host = TestHost::new();
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a key");
    let own = CertificateParams::default().self_signed(&key);
    host.write("/ca.crt", &root);
    host.write("/own.crt", &own.expect("a certificate").pem());
    host.write("/own.key", &key.serialize_pem());
    let request = async |name: &str| {
        let query = EtcdQuery {
            endpoint: format!("https://{neighbour}"),
            ca_path: "/ca.crt".to_owned(),
            certificate_path: "/own.crt".to_owned(),
            key_path: "/own.key".to_owned(),
            server_name: name.to_owned(),
            ..EtcdQuery::default()
        };
        match crate::client::connect(host.root(), &query).await {
            Ok(mut client) => format!("{:?}", client.status().await),
            Err(failed) => failed.to_string(),
        }
    };
    let refused = request("demo.server.etcd.internal").await;
    assert!(refused.contains("not valid for name"), "{refused}");
    // The server does not speak gRPC, but the TLS handshake succeeds.
    let accepted = request("neighbour.server.etcd.internal").await;
    assert!(accepted.contains("cannot be parsed"), "{accepted}");
}

#[tokio::test]
async fn an_endless_response_is_truncated() {
    let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port");
    let address = listener.local_addr().expect("an address");
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("a client");
        let _ = std::io::Read::read(&mut stream, &mut [0; 4096]);
        let mut chunk = b"HTTP/1.1 500 Internal Server Error\r\n\r\n".to_vec();
        while std::io::Write::write_all(&mut stream, &chunk).is_ok() {
            chunk = vec![b'x'; 4096];
        }
    });
    let client = client("", None, None).expect("a client");
    let answer = client.get(format!("http://{address}/")).send().await;
    let text = text(answer.expect("an answer")).await.expect("a text");
    assert_eq!(text.len(), MAX_RESPONSE_BYTES);
}
