//! One file to several storages.

use std::assert_matches;

use proxmox::{
    ContentKind, Distribution, ErrorKind, NodeStorage, Outcome as Placing, Transfer, distribute,
};
use proxmox_server::{Effect, Fault, Files};

use crate::support::{
    Outcome, client, describe, later, noise, read, server, settings, sha256, source,
};

fn distribution(targets: &[(&str, &str)], transfer: Transfer) -> Distribution {
    Distribution {
        targets: targets
            .iter()
            .map(|&(node, storage)| NodeStorage {
                node: node.to_owned(),
                storage: storage.to_owned(),
            })
            .collect(),
        content: ContentKind::Iso,
        file_name: "x.iso".to_owned(),
        transfer,
        is_replacing: false,
        restarts: 0,
        deadline: later(),
    }
}

const LOCAL: [(&str, &str); 3] = [("pve01", "local"), ("pve02", "local"), ("pve03", "local")];
const SHARED: [(&str, &str); 3] =
    [("pve01", "resources"), ("pve02", "resources"), ("pve03", "resources")];

fn through(outcomes: &[Placing]) -> Vec<&str> {
    outcomes
        .iter()
        .map(|outcome| match &outcome.result {
            Ok(placed) => placed.through.as_str(),
            Err(error) => panic!("{}", describe(error)),
        })
        .collect()
}

#[tokio::test]
async fn each_local_storage_gets_a_transfer() {
    let server = server();
    let bytes = noise(1 << 20);
    let request = distribution(&LOCAL, Transfer::Upload(source(&bytes)));
    let outcomes = distribute(&client(&server), &request, None).await;
    assert_eq!(through(&outcomes), ["pve01", "pve02", "pve03"]);
    assert_eq!(server.count("POST", "/upload"), 3);
    for (node, storage) in LOCAL {
        assert!(read(&server.path(node, storage, "iso", "x.iso")) == bytes);
    }
}

#[tokio::test]
async fn transfers_run_concurrently() {
    let server = server();
    // No transfer can finish before all have started.
    server.hold_tasks();
    let client = client(&server);
    let request = distribution(&LOCAL, Transfer::Upload(source(b"content")));
    let work = distribute(&client, &request, None);
    let watch = async {
        crate::support::until("all three are sent", || server.count("POST", "/upload") == 3).await;
        server.release_tasks();
    };
    let (outcomes, ()) = tokio::join!(work, watch);
    assert_eq!(through(&outcomes).len(), 3);
}

#[tokio::test]
async fn one_transfer_serves_all_nodes_of_a_shared_storage() {
    let server = server();
    server.lag_listings(2);
    let targets: Vec<_> = SHARED.into_iter().chain(LOCAL).collect();
    let request = distribution(&targets, Transfer::Upload(source(b"content")));
    let outcomes = distribute(&client(&server), &request, None).await;
    assert_eq!(through(&outcomes), ["pve01", "pve01", "pve01", "pve01", "pve02", "pve03"]);
    let order: Vec<_> = outcomes.iter().map(|outcome| &outcome.target).collect();
    assert_eq!(order, request.targets.iter().collect::<Vec<_>>());
    assert_eq!(server.count("POST", "/resources/upload"), 1);
    assert_eq!(server.count("POST", "/local/upload"), 3);
}

#[tokio::test]
async fn prefers_a_direct_node_for_a_shared_storage() -> Outcome {
    let server = server();
    let mut settings = settings(&server);
    settings.node_endpoints.retain(|node, _| node == "pve03");
    let client = proxmox::Client::new(settings)?;
    let request = distribution(&SHARED, Transfer::Upload(source(b"content")));
    let outcomes = distribute(&client, &request, None).await;
    assert_eq!(through(&outcomes), ["pve03", "pve03", "pve03"]);
    Ok(())
}

#[tokio::test]
async fn falls_back_to_another_node() {
    let server = server();
    let missing = Effect::Answer(500, "storage 'resources' is not online".to_owned());
    server.fault(Fault::once("/upload", missing).node("pve01"));
    let request = distribution(&SHARED, Transfer::Upload(source(b"content")));
    let outcomes = distribute(&client(&server), &request, None).await;
    let results: Vec<_> = outcomes
        .iter()
        .map(|outcome| outcome.result.as_ref().map(|placed| placed.through.as_str()).ok())
        .collect();
    assert_eq!(results, [None, Some("pve02"), Some("pve02")]);
}

#[tokio::test]
async fn a_node_that_is_down_does_not_stop_the_others() {
    let server = server();
    server.stop_node("pve02");
    let request = distribution(&LOCAL, Transfer::Upload(source(b"content")));
    let outcomes = distribute(&client(&server), &request, None).await;
    let results: Vec<_> = outcomes.iter().map(|outcome| outcome.result.is_ok()).collect();
    assert_eq!(results, [true, false, true]);
    // After the node recovers, only its own transfer remains.
    server.start_node("pve02");
    server.forget_calls();
    let rest = distribution(&LOCAL[1..2], request.transfer.clone());
    let outcomes = distribute(&client(&server), &rest, None).await;
    assert_eq!(through(&outcomes), ["pve02"]);
}

#[tokio::test]
async fn does_not_retry_a_source_error_on_other_nodes() {
    let server = server();
    let short = proxmox::Source::new(9, sha256(b"content"), || async {
        Ok(std::io::Cursor::new(b"content"))
    });
    let request = distribution(&SHARED, Transfer::Upload(short));
    let outcomes = distribute(&client(&server), &request, None).await;
    assert_eq!(outcomes.len(), 3);
    for outcome in &outcomes {
        let error = outcome.result.as_ref().expect_err("it ends early");
        assert_matches!(error.kind(), ErrorKind::Source { .. }, "{}", describe(error));
    }
    assert!(server.count("POST", "/upload") <= 1);
}

#[tokio::test]
async fn downloads_overwrite_files_if_allowed() -> Outcome {
    let server = server();
    let files = Files::new(b"content").await?;
    server.put("pve02", "local", "iso", "x.iso", b"content")?;
    server.put("pve03", "local", "iso", "x.iso", b"another")?;
    let transfer = Transfer::Download {
        url: files.url("x.iso"),
        sha256: Some(sha256(b"content")),
        size_bytes: Some(7),
    };
    let mut request = distribution(&LOCAL, transfer);
    request.is_replacing = true;
    let outcomes = distribute(&client(&server), &request, None).await;
    assert_eq!(through(&outcomes), ["pve01", "pve02", "pve03"]);
    assert_eq!(server.count("DELETE", ""), 1);
    for (node, storage) in LOCAL {
        assert_eq!(read(&server.path(node, storage, "iso", "x.iso")), b"content");
    }
    Ok(())
}
