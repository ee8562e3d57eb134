//! An HTTP CONNECT proxy that leads a member from the previous addresses of its peers to their new
//! ones (ADR 34).
//!
//! TLS is end to end. It connects to nothing but its routes.

use std::{collections::BTreeMap, io, sync::Arc, time::Duration};

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::{TcpListener, TcpStream},
    time::timeout,
};

const MAX_REQUEST_BYTES: usize = 4096;
/// For the request and the connection to the peer.
const TIMEOUT: Duration = Duration::from_secs(10);

type Routes = BTreeMap<String, String>;

/// Serves on `address` until it is stopped. Each route is `FROM=TO`, both as `host:port`.
///
/// # Errors
/// A route is malformed, or the address cannot be served.
pub(crate) async fn run(address: &str, routes: &[String]) -> Result<String, String> {
    let routes = routes.iter().map(|route| match route.split_once('=') {
        Some((from, to)) => Ok((from.to_owned(), to.to_owned())),
        None => Err(format!("the route {route:?} is not FROM=TO")),
    });
    let routes = routes.collect::<Result<_, _>>()?;
    let error = match TcpListener::bind(address).await {
        Ok(listener) => serve(listener, Arc::new(routes)).await,
        Err(error) => error,
    };
    Err(format!("listening on {address} failed: {error}"))
}

async fn serve(listener: TcpListener, routes: Arc<Routes>) -> io::Error {
    loop {
        match listener.accept().await {
            // The member logs a failed connection, and retries it.
            Ok((member, _)) => drop(tokio::spawn(tunnel(member, Arc::clone(&routes)))),
            Err(error) => return error,
        }
    }
}

async fn tunnel(mut member: TcpStream, routes: Arc<Routes>) -> io::Result<()> {
    let Ok(mut peer) = timeout(TIMEOUT, connect(&mut member, &routes)).await? else {
        return member.write_all(b"HTTP/1.1 502 Bad Gateway\r\n\r\n").await;
    };
    member.set_nodelay(true)?;
    peer.set_nodelay(true)?;
    member.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    copy_bidirectional(&mut member, &mut peer).await.map(drop)
}

/// Reads the request, and no byte after it.
async fn connect(member: &mut TcpStream, routes: &Routes) -> io::Result<TcpStream> {
    let mut request = Vec::new();
    while !request.ends_with(b"\r\n\r\n") && request.len() < MAX_REQUEST_BYTES {
        request.push(member.read_u8().await?);
    }
    let route =
        routes.iter().find(|(from, _)| request.starts_with(format!("CONNECT {from} ").as_bytes()));
    TcpStream::connect(route.ok_or(io::ErrorKind::NotFound)?.1).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn connects_only_along_its_routes() -> io::Result<()> {
        let (proxy, peer) =
            (TcpListener::bind("127.0.0.1:0").await?, TcpListener::bind("127.0.0.1:0").await?);
        let (address, new) = (proxy.local_addr()?, peer.local_addr()?.to_string());
        tokio::spawn(serve(proxy, Arc::new([("old.test:2380".to_owned(), new.clone())].into())));
        tokio::spawn(async move { peer.accept().await?.0.write_all(b"hello").await });
        for (target, expected) in
            [(new.as_str(), "502 Bad Gateway\r\n\r\n"), ("old.test:2380", "200 OK\r\n\r\nhello")]
        {
            let (mut member, mut response) = (TcpStream::connect(address).await?, String::new());
            member.write_all(format!("CONNECT {target} HTTP/1.1\r\n\r\n").as_bytes()).await?;
            member.read_to_string(&mut response).await?;
            assert_eq!(response, format!("HTTP/1.1 {expected}"));
        }
        Ok(())
    }
}
