//! The HTTP client for everything other than AWS, with its trust store and timeouts.

use std::time::Duration;

use formats::backup::Proxy;
use reqwest::redirect;

use crate::proxy;

/// Why the client could not be created.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The CA file contains no certificate.
    #[error(transparent)]
    NoCertificate(#[from] trust::InvalidRoots),
    /// reqwest rejected the settings.
    #[error("cannot create the HTTP client")]
    Build(#[source] reqwest::Error),
}

/// A client that trusts `ca` (PEM) and the system's roots, or Mozilla's roots on a system without
/// any, such as a minimal container image. `read_timeout` limits inactivity, not the duration of a
/// transfer.
pub fn client(read_timeout: Duration, ca: Option<&str>) -> Result<reqwest::Client, Error> {
    client_through(None, read_timeout, ca)
}

/// Like [`client`], with a proxy in place of that of the environment.
pub fn client_through(
    proxy: Option<&Proxy>,
    read_timeout: Duration,
    ca: Option<&str>,
) -> Result<reqwest::Client, Error> {
    let mut client = dns::client_builder();
    if let Some(proxy) = proxy {
        client = client.proxy(proxy::for_reqwest(proxy).map_err(Error::Build)?);
    }
    client
        .connect_timeout(Duration::from_secs(10))
        .read_timeout(read_timeout)
        .user_agent(concat!("terraform-provider-etcd/", env!("CARGO_PKG_VERSION")))
        .redirect(redirect::Policy::custom(follow))
        .tls_backend_preconfigured(trust::public_client(ca.map(trust::bundle).transpose()?))
        .build()
        .map_err(Error::Build)
}

/// The maximum number of redirects.
const MAX_REDIRECTS: usize = 10;

/// Refuses a redirect from HTTPS to HTTP, because the first image that is downloaded is the one
/// that every destination gets.
fn follow(attempt: redirect::Attempt<'_>) -> redirect::Action {
    let before = attempt.previous().last();
    if before.is_some_and(|url| url.scheme() == "https") && attempt.url().scheme() != "https" {
        attempt.error("the redirect leaves HTTPS")
    } else if attempt.previous().len() > MAX_REDIRECTS {
        attempt.error("too many redirects")
    } else {
        attempt.follow()
    }
}

/// How reading a response body ended.
#[derive(Debug)]
pub enum End {
    /// The whole body was read.
    Whole,
    /// The body is longer than the limit.
    Cut,
    /// The connection failed.
    Broken(reqwest::Error),
}

/// Reads at most `max_bytes` of a response, because a wrong URL may return a whole disk image.
pub async fn beginning(mut response: reqwest::Response, max_bytes: usize) -> (Vec<u8>, End) {
    let mut read = Vec::new();
    loop {
        match response.chunk().await {
            Ok(Some(chunk)) if read.len() + chunk.len() > max_bytes => {
                read.extend_from_slice(&chunk[..max_bytes - read.len()]);
                return (read, End::Cut);
            }
            Ok(Some(chunk)) => read.extend_from_slice(&chunk),
            Ok(None) => return (read, End::Whole),
            Err(error) => return (read, End::Broken(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    use super::*;

    #[tokio::test]
    async fn stops_reading_an_endless_response() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("it is bound");
        let server = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            // A short request arrives in one read.
            let mut request = [0; 4096];
            let length = stream.read(&mut request).await.expect("a request");
            assert!(length > 0);
            let head = b"HTTP/1.1 500 Internal Server Error\r\n\r\n";
            stream.write_all(head).await.expect("a head");
            // Write until the client disconnects.
            while stream.write_all(&[b'x'; 4096]).await.is_ok() {}
        });
        let client = client(Duration::from_mins(1), None).expect("a client");
        let request = client.get(format!("http://{address}/"));
        let response = request.send().await.expect("a response");
        let (read, end) = beginning(response, 10_000).await;
        assert_eq!(read.len(), 10_000);
        assert_matches!(end, End::Cut);
        drop(client);
        server.await.expect("the server has ended");
    }
}
