//! The real Image Factory, offline. It reads its catalog from a local registry and stores
//! schematics there.

use std::{ffi::OsStr, fs, net::TcpListener};

use registry::{Keychain, Registries, Settings};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    catalog::Catalog,
    cosign::Key,
    front::{Front, INSTALLERS},
    http,
    process::{PATIENCE, Process},
    registry_server::{Options, RegistryServer},
};

/// Attempts to find a port that stays free until the factory binds it.
const TRIES: usize = 10;

/// A running Image Factory, with its registry and the proxy in front of it.
#[derive(Debug)]
pub struct Factory {
    registry: RegistryServer,
    front: Front,
    process: Process,
    /// Keeps the port when the factory is replaced.
    listener: TcpListener,
    _directory: TempDir,
}

impl Factory {
    /// Starts a factory that offers `catalog`, and waits until it responds.
    pub async fn start(catalog: &Catalog) -> Self {
        let listener = http::listener().await;
        let listener = listener.into_std().expect("it is a listener");
        Self::start_at(listener, catalog).await
    }

    /// Replaces the factory at the same address with one that offers `catalog` and knows no
    /// schematic.
    pub async fn restart_with(&mut self, catalog: &Catalog) {
        self.front.close();
        self.process.kill().await;
        let listener = self.listener.try_clone().expect("it is a listener");
        *self = Self::start_at(listener, catalog).await;
    }

    async fn start_at(kept: TcpListener, catalog: &Catalog) -> Self {
        let registry = RegistryServer::start(Options::default()).await;
        catalog.publish(registry.host()).await;
        let directory = tempfile::tempdir().expect("a directory");
        let key = Key::new();
        let key_path = directory.path().join("key.pem");
        fs::write(&key_path, key.pem()).expect("a file can be written");
        let url = format!("http://{}", kept.local_addr().expect("it is bound"));
        let repository = |name: &str| {
            json!({
                "registry": registry.host(), "namespace": "factory", "repository": name,
                "insecure": true,
            })
        };
        let mut configuration = json!({
            "http": {"externalURL": url},
            "metrics": {"addr": ""},
            "cache": {"oci": repository("cache"), "signingKeyPath": key_path},
            "containerSignature": {"disabled": true},
            "artifacts": {
                "core": {"registry": registry.host(), "insecure": true},
                "schematic": repository("schematics"),
                "installer": {"internal": repository(INSTALLERS)},
            },
        });
        let client = client();
        for _ in 0..TRIES {
            // The factory does not report its port, so one is assigned.
            let address = http::listener().await.local_addr().expect("it is bound");
            configuration["http"]["httpListenAddr"] = address.to_string().into();
            let path = directory.path().join("config.json");
            fs::write(&path, configuration.to_string()).expect("a file can be written");
            let arguments = [OsStr::new("--config"), path.as_os_str()];
            // Its download cache, and the place where it would search for credentials.
            let environment =
                [("TMPDIR", directory.path().as_os_str()), ("HOME", directory.path().as_os_str())];
            let mut process = Process::start("image-factory", &arguments, &environment);
            let real = format!("http://{address}");
            if answers(&client, &real, &mut process).await {
                let registries = Registries::new(Settings {
                    keychain: Keychain::anonymous(),
                    ..Settings::default()
                });
                let registries = registries.expect("the usual settings are right");
                let host = registry.host().to_owned();
                let listener = kept.try_clone().expect("it is a listener");
                let listener =
                    tokio::net::TcpListener::from_std(listener).expect("within a runtime");
                let front = Front::start(listener, client, real, host, registries, key);
                return Self { registry, front, process, listener: kept, _directory: directory };
            }
        }
        panic!("the image factory did not start");
    }

    /// Its address, without a slash at the end.
    pub fn url(&self) -> String {
        self.front.url()
    }

    /// Its host and port, as in installer references.
    pub fn host(&self) -> String {
        self.front.host()
    }

    /// The proxy in front of it, which records builds and injects faults.
    pub fn front(&self) -> &Front {
        &self.front
    }

    /// Its registry.
    pub fn registry(&self) -> &RegistryServer {
        &self.registry
    }

    /// The end of its output.
    pub fn last_output(&self) -> String {
        self.process.last_output()
    }

    /// Stops the real factory, after which the proxy returns 502.
    pub async fn stop(&mut self) {
        self.process.kill().await;
    }
}

fn client() -> reqwest::Client {
    reqwest::Client::builder()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none())
        .build()
        .expect("the usual settings are right")
}

/// Waits until the factory responds. Returns false if it exited because its port was taken.
async fn answers(client: &reqwest::Client, real: &str, process: &mut Process) -> bool {
    let end = tokio::time::Instant::now() + PATIENCE;
    let mut polls = tokio::time::interval(std::time::Duration::from_millis(20));
    loop {
        polls.tick().await;
        let answer = client.get(format!("{real}/healthz")).send().await;
        // Another process may have taken the port.
        if process.has_ended() {
            return false;
        }
        if answer.is_ok_and(|answer| answer.status().is_success()) {
            return true;
        }
        assert!(
            tokio::time::Instant::now() < end,
            "the image factory does not answer; it said {}",
            process.last_output()
        );
    }
}
