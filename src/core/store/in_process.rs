//! Replaces the network with a function, for the simulation. Its clock jumps to the next timer, so
//! a request over a socket would always time out.

use std::{cell::RefCell, fmt, sync::Arc};

use aws_sdk_s3::primitives::SdkBody;
use aws_smithy_runtime_api::client::{
    http::{
        HttpConnector, HttpConnectorFuture, SharedHttpClient, SharedHttpConnector, http_client_fn,
    },
    orchestrator::{HttpRequest, HttpResponse},
};

/// A request of an AWS client.
#[allow(missing_docs, reason = "the parts of an HTTP message")]
pub struct Request<'a> {
    pub method: &'a str,
    pub uri: &'a str,
    pub headers: Vec<(&'a str, &'a str)>,
    pub body: &'a [u8],
}

/// The response to a [`Request`].
#[allow(missing_docs, reason = "the parts of an HTTP message")]
pub struct Response {
    pub status: u16,
    pub headers: Vec<(&'static str, String)>,
    pub body: Vec<u8>,
}

#[derive(Clone)]
struct Server(Arc<dyn Fn(Request<'_>) -> Response + Send + Sync>);

thread_local! {
    static SERVER: RefCell<Option<Server>> = const { RefCell::new(None) };
}

/// Passes the requests of all clients that this thread creates from now on to `server`.
pub fn serve(server: impl Fn(Request<'_>) -> Response + Send + Sync + 'static) {
    SERVER.set(Some(Server(Arc::new(server))));
}

/// A client of this thread's server, if it has one.
pub(crate) fn client() -> Option<SharedHttpClient> {
    let server = SERVER.with_borrow(Clone::clone)?;
    Some(http_client_fn(move |_, _| SharedHttpConnector::new(server.clone())))
}

impl fmt::Debug for Server {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Server")
    }
}

impl HttpConnector for Server {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let Response { status, mut headers, body } = self.0(Request {
            method: request.method(),
            uri: request.uri(),
            headers: request.headers().iter().collect(),
            body: request.body().bytes().expect("this crate streams no request body"),
        });
        headers.push(("content-length", body.len().to_string()));
        let mut response =
            HttpResponse::new(status.try_into().expect("an HTTP status"), SdkBody::from(body));
        for (name, value) in headers {
            response.headers_mut().insert(name, value);
        }
        HttpConnectorFuture::ready(Ok(response))
    }
}
