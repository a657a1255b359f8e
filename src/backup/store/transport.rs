//! The HTTP client for a bucket. Unlike that of the library, it limits the time without progress,
//! because no limit on a whole request suits links of every speed. All passing trouble becomes an
//! [`HttpError`].

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http::StatusCode;
use http_body_util::{BodyExt as _, StreamBody};
use jiff::fmt::friendly::SpanParser;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey as Key, ClientOptions};
use reqwest::{Body, Certificate, Client, ClientBuilder, NoProxy, Proxy};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// An upload makes progress with each piece of this length.
const PIECE_LEN: usize = 16 << 10;

type Cause = Box<dyn std::error::Error + Send + Sync>;

/// The library would read any document as a list without objects, such as the default page of a proxy.
#[derive(Debug, thiserror::Error)]
#[error("the response is no list of a bucket, so the endpoint is probably not an S3 service")]
pub struct NoList;

#[derive(Debug)]
pub struct Transport {
    /// These are trusted beside the authorities of the system.
    pub authorities: Vec<Certificate>,
}

impl HttpConnector for Transport {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let failed = |source| object_store::Error::Generic {
            store: "S3",
            source,
        };
        self.service(options).map(HttpClient::new).map_err(failed)
    }
}

impl Transport {
    fn service(&self, options: &ClientOptions) -> Result<Watched, Cause> {
        let mut own = self.authorities.clone();
        if let Some(pem) = options.get_config_value(&Key::ProxyCaCertificate) {
            own.push(Certificate::from_pem(pem.as_bytes())?);
        }
        let client = match builder(options)?.tls_certs_merge(own.clone()).build() {
            Ok(client) if !is_on(options, Key::NoSystemCertificates) => client,
            // A system may have no authorities. Only the requests that need one fail then.
            _ => builder(options)?.tls_certs_only(own).build()?,
        };
        let stall_max = time(options, Key::Timeout)?;
        Ok(Watched { client, stall_max })
    }
}

fn builder(options: &ClientOptions) -> Result<ClientBuilder, Cause> {
    let builder = Client::builder()
        .user_agent(concat!("quorate/", env!("CARGO_PKG_VERSION")))
        .http1_only()
        .https_only(!is_on(options, Key::AllowHttp))
        .danger_accept_invalid_certs(is_on(options, Key::AllowInvalidCertificates))
        .connect_timeout(time(options, Key::ConnectTimeout)?);
    let Some(proxy) = options.get_config_value(&Key::ProxyUrl) else {
        return Ok(builder);
    };
    let direct = options.get_config_value(&Key::ProxyExcludes);
    let direct = direct.as_deref().and_then(NoProxy::from_string);
    Ok(builder.proxy(Proxy::all(proxy)?.no_proxy(direct)))
}

/// Returns whether the library reads the value of a variable as true.
pub fn is_true(value: &str) -> bool {
    ["1", "true", "on", "yes", "y"].contains(&value.to_ascii_lowercase().as_str())
}

fn is_on(options: &ClientOptions, key: Key) -> bool {
    options
        .get_config_value(&key)
        .is_some_and(|value| is_true(&value))
}

fn time(options: &ClientOptions, key: Key) -> Result<Duration, String> {
    SpanParser::new()
        .parse_unsigned_duration(options.get_config_value(&key).unwrap_or_default())
        .map_err(|why| format!("AWS_{}: {why}", key.as_ref().to_ascii_uppercase()))
}

#[derive(Debug)]
struct Watched {
    client: Client,
    /// Maximum time in which a request sends and receives nothing.
    stall_max: Duration,
}

#[async_trait::async_trait]
impl HttpService for Watched {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let ((head, body), sent) = (request.into_parts(), Arc::new(Notify::new()));
        let mut parameters = head.uri.query().unwrap_or_default().split('&');
        let asks_for_list = parameters.any(|parameter| parameter.starts_with("list-type="));
        let body = match body.as_bytes() {
            // Such a body is no object, and has no header with its length yet.
            Some(bytes) => bytes.clone().into(),
            None => in_pieces(body.collect().await?.to_bytes(), sent.clone()),
        };
        let request = http::Request::from_parts(head, body).try_into();
        let mut responding = pin!(self.client.execute(request.map_err(broken)?));
        let response = loop {
            tokio::select! {
                biased;
                response = &mut responding => break response.map_err(broken)?,
                () = sent.notified() => {}
                () = sleep(self.stall_max) => return Err(stalled(self.stall_max)),
            }
        };
        let (head, body) = http::Response::<Body>::from(response).into_parts();
        let body = without_stalls(body, self.stall_max);
        if head.status.is_success() && !asks_for_list {
            return Ok(HttpResponse::from_parts(head, body));
        }
        let body = body.bytes().await?;
        let text = String::from_utf8_lossy(&body);
        if head.status.is_success() && !text.contains("ListBucketResult") {
            return Err(HttpError::new(HttpErrorKind::Decode, NoList));
        }
        if is_passing(head.status, &text) {
            let why = format!("{}: {text}", head.status);
            return Err(HttpError::new_boxed(HttpErrorKind::Request, why.into()));
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

fn is_passing(status: StatusCode, body: &str) -> bool {
    match status {
        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => true,
        // S3 reports an upload that has stalled in this way.
        StatusCode::BAD_REQUEST => body.contains("<Code>RequestTimeout</Code>"),
        StatusCode::NOT_IMPLEMENTED | StatusCode::INSUFFICIENT_STORAGE => false,
        _ => status.is_server_error(),
    }
}

/// The library repeats a request with this kind of error, which is safe for all requests of backups.
fn broken(error: reqwest::Error) -> HttpError {
    HttpError::new(HttpErrorKind::Request, error.without_url())
}

fn stalled(limit: Duration) -> HttpError {
    HttpError::new_boxed(
        HttpErrorKind::Timeout,
        format!("no progress for {limit:?}").into(),
    )
}

/// Returns a body that notifies `sent` whenever the connection takes a piece of it.
fn in_pieces(mut rest: Bytes, sent: Arc<Notify>) -> Body {
    Body::wrap_stream(stream::iter(std::iter::from_fn(move || {
        sent.notify_one();
        let piece = rest.split_to(PIECE_LEN.min(rest.len()));
        (!piece.is_empty()).then_some(Ok::<_, Infallible>(piece))
    })))
}

fn without_stalls(body: Body, limit: Duration) -> HttpResponseBody {
    let frames = stream::try_unfold(body, move |mut body| async move {
        let frame = timeout(limit, body.frame())
            .await
            .map_err(|_| stalled(limit))?;
        Ok(frame
            .transpose()
            .map_err(broken)?
            .map(|frame| (frame, body)))
    });
    HttpResponseBody::new(StreamBody::new(frames))
}
