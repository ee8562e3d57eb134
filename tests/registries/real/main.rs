//! Tests of the real factory's responses, and of the proxy's stand-ins for builds.

use registries::{Catalog, Factory, Fault};
use registry::{Digest, Keychain, Registries, Settings};
use reqwest::{Client, Response, StatusCode, redirect::Policy};
use serde_json::{Value, json};

/// Id of the schematic without any customization, as Talos' documentation prints it.
const VANILLA: &str = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";

fn client() -> Client {
    Client::builder()
        .no_proxy()
        .redirect(Policy::none())
        .build()
        .expect("the usual settings are right")
}

async fn post(factory: &Factory, text: &str) -> (StatusCode, String) {
    let url = format!("{}/schematics", factory.url());
    let reply = client().post(url).body(text.to_owned()).send().await;
    read(reply.expect("it answers")).await
}

async fn get(factory: &Factory, path: &str) -> (StatusCode, String) {
    read(response(factory, path).await).await
}

async fn response(factory: &Factory, path: &str) -> Response {
    let reply = client().get(format!("{}{path}", factory.url())).send();
    reply.await.expect("it answers")
}

async fn read(reply: Response) -> (StatusCode, String) {
    (reply.status(), reply.text().await.expect("a text"))
}

#[tokio::test]
async fn keeps_schematics_under_known_ids() {
    let factory = Factory::start(&Catalog::default()).await;
    let (status, text) = post(&factory, "customization: {}\n").await;
    assert_eq!(status, StatusCode::CREATED, "{text}: {}", factory.last_output());
    let reply: Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!(reply, json!({"id": VANILLA}));
    let agent =
        "customization: {systemExtensions: {officialExtensions: [siderolabs/qemu-guest-agent]}}";
    let (_, text) = post(&factory, agent).await;
    assert!(text.contains("ce4c980550dd2ab1b17bbf2b08801c7eb59418eafe8f279833297925d67c7515"));
    let (status, text) = get(&factory, &format!("/schematics/{VANILLA}")).await;
    assert_eq!((status, text.as_str()), (StatusCode::OK, "customization: {}\n"));
    let (status, text) = get(&factory, &format!("/schematics/{}", Digest::of(b"").hex())).await;
    assert_eq!(status, StatusCode::NOT_FOUND, "{text}");
    let (status, text) = post(&factory, "customisation: {}\n").await;
    assert_eq!(status, StatusCode::BAD_REQUEST);
    assert!(text.contains("field customisation not found"), "{text}");
}

#[tokio::test]
async fn offers_the_contents_of_the_catalog() {
    let factory = Factory::start(&Catalog::default()).await;
    let (_, text) = get(&factory, "/versions").await;
    let versions: Vec<String> = serde_json::from_str(&text).expect("JSON");
    assert_eq!(versions[0], "v1.10.7");
    assert_eq!(versions.last().map(String::as_str), Some("v1.12.1"));
    for version in ["v1.11.5", "1.11.5"] {
        let path = format!("/version/{version}/extensions/official");
        let (status, text) = get(&factory, &path).await;
        assert_eq!(status, StatusCode::OK, "{text}: {}", factory.last_output());
        let offered: Vec<Value> = serde_json::from_str(&text).expect("JSON");
        let agent = offered
            .iter()
            .find(|offered| offered["name"] == "siderolabs/qemu-guest-agent")
            .expect("the agent is offered");
        assert_eq!(agent["ref"], "ghcr.io/siderolabs/qemu-guest-agent:10.0.2");
        assert_eq!(agent["author"], "Tests");
    }
    let (_, text) = get(&factory, "/version/v1.12.0/overlays/official").await;
    assert!(text.contains("rpi_generic"), "{text}");
    let (status, text) = get(&factory, "/version/v1.9.9/extensions/official").await;
    assert_eq!(status, StatusCode::NOT_FOUND, "{text}");
    let (status, text) = get(&factory, "/version/latest/extensions/official").await;
    assert_eq!(status, StatusCode::INTERNAL_SERVER_ERROR, "{text}");
}

#[tokio::test]
async fn refuses_images_as_the_real_one_does() {
    let factory = Factory::start(&Catalog::default()).await;
    post(&factory, "customization: {}\n").await;
    let status = async |path: String| get(&factory, &format!("/image/{path}")).await;
    let unknown_id = Digest::of(b"").hex();
    let (is, text) = status(format!("{unknown_id}/v1.11.5/nocloud-amd64.iso")).await;
    assert_eq!(
        (is, text.as_str()),
        (StatusCode::NOT_FOUND, format!("schematic ID \"{unknown_id}\" not found\n").as_str())
    );
    let (is, text) = status(format!("{VANILLA}/v1.9.9/nocloud-amd64.iso")).await;
    assert_eq!(is, StatusCode::NOT_FOUND, "{text}");
    let (is, text) = status(format!("{VANILLA}/latest/nocloud-amd64.iso")).await;
    assert_eq!(is, StatusCode::INTERNAL_SERVER_ERROR, "{text}");
    for path in ["nocloud-riscv.iso", "nocloud-amd64.floppy", "nocloud-amd64.iso.sha256"] {
        let (is, text) = status(format!("{VANILLA}/v1.11.5/{path}")).await;
        assert_eq!(is, StatusCode::BAD_REQUEST, "{path}: {text}");
    }
    let unknown = "customization: {systemExtensions: {officialExtensions: [siderolabs/nothing]}}";
    let (_, text) = post(&factory, unknown).await;
    let reply: Value = serde_json::from_str(&text).expect("JSON");
    let id = reply["id"].as_str().expect("an id");
    let (is, text) = status(format!("{id}/v1.11.5/nocloud-amd64.iso")).await;
    assert_eq!(is, StatusCode::BAD_REQUEST, "{text}");
    assert!(text.contains("siderolabs/nothing"), "{text}");
    assert_eq!(factory.front().builds(), [""; 0]);
}

#[tokio::test]
async fn gives_images_built_once() {
    let factory = Factory::start(&Catalog::default()).await;
    post(&factory, "customization: {}\n").await;
    let front = factory.front();
    let path = format!("/image/{VANILLA}/v1.11.5/nocloud-amd64.iso");
    front.hold();
    let mut first = Box::pin(client().head(format!("{}{path}", factory.url())).send());
    tokio::select! {
        _ = &mut first => panic!("the build is held"),
        () = async {
            while front.requests().len() < 2 {
                tokio::task::yield_now().await;
            }
        } => {}
    }
    drop(first);
    assert_eq!(front.builds(), [""; 0]);
    front.release();
    let reply = response(&factory, &format!("{path}?filename=x.iso")).await;
    assert_eq!(reply.status(), StatusCode::OK, "{}", factory.last_output());
    let disposition = reply.headers()["content-disposition"].to_str();
    assert_eq!(disposition.expect("text"), "attachment; filename=\"x.iso\"");
    assert_eq!(reply.content_length(), Some(1024 * 1024));
    let bytes = reply.bytes().await.expect("all of it");
    let image = front.image(VANILLA, "v1.11.5", "nocloud-amd64.iso");
    assert_eq!(Digest::of(&bytes), image.digest());
    assert_eq!(front.builds(), [format!("{VANILLA}/v1.11.5/nocloud-amd64.iso")]);
}

#[tokio::test]
async fn returns_injected_failures() {
    let factory = Factory::start(&Catalog::default()).await;
    post(&factory, "customization: {}\n").await;
    let front = factory.front();
    let path = format!("/image/{VANILLA}/v1.11.5/metal-amd64.iso");
    front.fail([Fault::Status(503), Fault::CutAfter(200_000)]);
    let (status, _) = get(&factory, &path).await;
    assert_eq!(status, StatusCode::SERVICE_UNAVAILABLE);
    let cut = response(&factory, &path).await;
    assert_eq!(cut.status(), StatusCode::OK);
    assert!(cut.bytes().await.is_err(), "it breaks");
    front.set_redirects(true);
    let reply = response(&factory, &path).await;
    assert_eq!(reply.status(), StatusCode::FOUND);
    let place = reply.headers()["location"].to_str().expect("text").to_owned();
    assert!(place.starts_with("http://localhost:"), "{place}");
    let stored = client().get(place).send().await.expect("it answers");
    let bytes = stored.bytes().await.expect("all of it");
    let image = front.image(VANILLA, "v1.11.5", "metal-amd64.iso");
    assert_eq!(Digest::of(&bytes), image.digest());
}

#[tokio::test]
async fn serves_installers_that_its_key_has_signed() {
    let factory = Factory::start(&Catalog::default()).await;
    post(&factory, "customization: {}\n").await;
    let registries =
        Registries::new(Settings { keychain: Keychain::anonymous(), ..Settings::default() })
            .expect("the usual settings are right");
    let at = |image: &str, id: &str, version: &str| {
        let text = format!("{}/{image}/{id}:{version}", factory.host());
        text.parse().expect("a reference")
    };
    let tag = at("nocloud-installer", VANILLA, "v1.11.5");
    let found = registries.find(&tag).await.expect("it answers");
    let found = found.unwrap_or_else(|| panic!("it is there: {}", factory.last_output()));
    let index = registries.read(&tag).await.expect("it answers").expect("it is there");
    assert_eq!(index.digest(), found.digest);
    assert_eq!(factory.front().builds(), [format!("nocloud-installer/{VANILLA}/v1.11.5")]);
    // The real factory, not the proxy, verified the signature and passed the digest to its
    // registry.
    assert!(factory.last_output().contains("proxying manifest/blob"), "{}", factory.last_output());
    let wrong = registries.find(&at("wrong", VANILLA, "v1.11.5")).await;
    assert!(wrong.expect_err("a wrong name").to_string().contains("400"));
    let unknown_id = Digest::of(b"").hex();
    let absent = registries.find(&at("nocloud-installer", &unknown_id, "v1.11.5")).await;
    assert_eq!(absent.expect("it answers"), None);
}

#[tokio::test]
async fn gives_schematics_an_owner_when_login_is_required() {
    let factory = Factory::start(&Catalog::default()).await;
    let login = "Bearer token-of-the-lab";
    factory.front().require_login(login);
    let (status, _) = post(&factory, "customization: {}\n").await;
    assert_eq!(status, StatusCode::UNAUTHORIZED);
    let url = format!("{}/schematics", factory.url());
    let reply = client().post(url).header("authorization", login);
    let reply = reply.body("customization: {}\n").send().await;
    let (_, text) = read(reply.expect("it answers")).await;
    let reply: Value = serde_json::from_str(&text).expect("JSON");
    let id = reply["id"].as_str().expect("an id");
    assert_ne!(id, VANILLA);
    assert_eq!(reply["schematic"], "owner: lab\ncustomization: {}\n");
    let url = format!("{}/image/{id}/v1.11.5/nocloud-amd64.iso", factory.url());
    let reply = client().head(url).header("authorization", login).send();
    assert_eq!(reply.await.expect("it answers").status(), StatusCode::OK);
}
