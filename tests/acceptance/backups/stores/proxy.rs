//! Hosts and the controller reach a store only through an HTTP proxy.

use std::{
    fs,
    io::{self, BufRead, BufReader, Write},
    net::{IpAddr, Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::mpsc,
    thread,
};

use lab::bucket::{Bucket, Client};
use tests::Outcome;

use super::Scene;

/// Starts a proxy that leads every tunnel to `store`. Returns its address and the heads of its
/// requests.
fn start(ip: IpAddr, store: String) -> io::Result<(SocketAddr, mpsc::Receiver<String>)> {
    let (listener, (sender, heads)) = (TcpListener::bind((ip, 0))?, mpsc::channel());
    let address = listener.local_addr()?;
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let (store, sender) = (store.clone(), sender.clone());
            thread::spawn(move || tunnel(&client, &store, &sender));
        }
    });
    Ok((address, heads))
}

fn tunnel(mut client: &TcpStream, store: &str, heads: &mpsc::Sender<String>) -> io::Result<()> {
    let (mut reader, mut head) = (BufReader::new(client), String::new());
    while reader.read_line(&mut head)? > 2 {}
    heads.send(head).map_err(io::Error::other)?;
    let store = TcpStream::connect(store)?;
    client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    thread::scope(|scope| {
        // Each direction is closed after a failed copy too, so that the other one ends.
        scope.spawn(|| {
            let sent = io::copy(&mut reader, &mut &store);
            store.shutdown(Shutdown::Write).and(sent)
        });
        let received = io::copy(&mut &store, &mut client);
        client.shutdown(Shutdown::Both).and(received).map(drop)
    })
}

#[test]
fn backs_up_through_a_proxy_and_restores_through_the_controller() -> Outcome {
    let mut scene = Scene::new("proxy", &[])?;
    let tls = rcgen::generate_simple_self_signed([scene.gateway.to_string()])?;
    let [certificate, key] = ["ca.pem", "key.pem"].map(|name| scene.site.directory().join(name));
    fs::write(&certificate, tls.cert.pem())?;
    fs::write(&key, tls.signing_key.serialize_pem())?;
    let bucket = Bucket::absent_with_tls(scene.gateway, [&certificate, &key])?;
    let trust = ["--cacert", &certificate.to_string_lossy()];
    bucket.client().request("PUT", "", &trust)?;
    let (proxy, heads) = start(scene.gateway, bucket.endpoint().replace("https://", ""))?;
    // A port of this test that closes every connection.
    let closing = TcpListener::bind((scene.gateway, 0))?;
    let store =
        Client { endpoint: format!("https://{}", closing.local_addr()?), ..bucket.client() };
    thread::spawn(move || closing.incoming().for_each(drop));

    let schedule = |url: &str| {
        let proxy = format!("proxy {{\n url = \"{url}\"\n }}");
        scene.schedule(&store, "ca_certificate = file(\"ca.pem\")", &proxy)
    };
    schedule(&proxy.to_string())?;
    scene.site.plan()?.expect_output("Invalid proxy URL");
    schedule(&format!("http://ops:hunter2@{proxy}"))?;
    scene.site.apply()?.expect_ok();
    // The user and the password, in base64.
    assert!(heads.try_recv()?.contains("Basic b3BzOmh1bnRlcjI="));
    let state = fs::read_to_string(scene.site.directory().join("terraform.tfstate"))?;
    assert!(!state.contains("hunter2"));

    scene.site.environment.extend([
        ("HTTPS_PROXY", format!("http://{proxy}").into()),
        ("NO_PROXY", "".into()),
        // A controller without root certificates of its own.
        ("SSL_CERT_FILE", "/dev/null".into()),
        ("SSL_CERT_DIR", "/nonexistent".into()),
        ("AWS_CA_BUNDLE", certificate.clone()),
    ]);
    scene.restore(&store, "identity = file(\"identity.txt\")")?;
    assert_eq!(scene.transfers()?, ["StageSnapshot"]);
    scene.site.down()
}
