//! Runs the server until it is stopped, for trying a client manually.
//!
//! `proxmox-server [PORT [DIRECTORY]]` takes the first port (8006) and the storage directory. It
//! prints its address, and for each input line the number of files uploaded so far.

use std::{
    error::Error,
    io::{BufRead as _, Write as _},
    path::PathBuf,
    sync::Arc,
};

use proxmox_server::{ROOT_TOKEN, Server, Spec};
use serde_json::json;

fn main() -> Result<(), Box<dyn Error + Send + Sync>> {
    let mut arguments = std::env::args().skip(1);
    let port = arguments.next().map_or(Ok(8006), |text| text.parse())?;
    let server = Arc::new(Server::start(Spec {
        port,
        directory: arguments.next().map(PathBuf::from),
        ..Spec::default()
    })?);
    let nodes = ["pve01", "pve02", "pve03"].map(|node| {
        json!({
            "node": node,
            "endpoint": server.endpoint(node),
            "fingerprint": server.fingerprint(node),
        })
    });
    let about = json!({ "nodes": nodes, "api_token": ROOT_TOKEN, "ca": server.ca_pem() });
    writeln!(std::io::stdout(), "{about:#}")?;
    let entry_node = Arc::clone(&server);
    std::thread::spawn(move || {
        for _ in std::io::stdin().lock().lines().map_while(Result::ok) {
            let sent =
                entry_node.count("POST", "/upload") + entry_node.count("POST", "/download-url");
            // If the output is closed, no more requests will come either.
            let _ = writeln!(std::io::stdout(), "{}", json!({ "sent": sent }));
        }
    });
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(tokio::signal::ctrl_c())?;
    Ok(())
}
