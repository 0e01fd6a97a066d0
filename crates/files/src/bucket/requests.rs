//! Sends a request to the S3 server, and retries it after a transient failure. All our requests are idempotent.

use std::error::Error;
use std::hash::{BuildHasher, RandomState};
use std::io::{self, ErrorKind};
use std::time::Duration;

use bytes::Bytes;
use reqwest::{RequestBuilder, Response};
use rusty_s3::Credentials;
use tokio::time::{sleep, timeout};

use super::answers::error_code;
use super::keys::Keys;
use super::{ANSWER_MAX, Bucket};

/// How often a request is repeated. Amazon's own clients make three attempts too.
pub(super) const RETRIES_MAX: u32 = 2;

/// The shortest pause before the first retry. It doubles with each further one.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// How much of a listing or an error is read. A file has one object, and few more after failed uploads.
const TEXT_BYTES_MAX: usize = 1024 * 1024;

struct Failure {
    error: io::Error,
    is_transient: bool,
}

impl Bucket {
    /// Returns the head of a success. `limit` is the timeout for all attempts together.
    pub(super) async fn send(&self, limit: Duration, request: impl Fn(&Credentials) -> RequestBuilder) -> io::Result<Response> {
        let attempts = async {
            let mut retries = 0;
            loop {
                let keys = self.keys.current().await;
                match attempt(request(&keys.credentials), &keys).await {
                    Err(failure) if failure.is_transient && retries < RETRIES_MAX => pause(retries).await,
                    outcome => return outcome.map_err(|failure| failure.error),
                }
                retries += 1;
            }
        };
        timeout(limit, attempts).await.map_err(|_| too_late(limit))?
    }
}

async fn attempt(request: RequestBuilder, keys: &Keys) -> Result<Response, Failure> {
    let response = request.send().await.map_err(|cause| Failure { error: broken(cause), is_transient: true })?;
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }

    let code = error_code(&read_text(response).await.unwrap_or_default());
    let kind = if code == "NoSuchKey" { ErrorKind::NotFound } else { ErrorKind::Other };
    let flaw = keys.flaw.as_ref().map(|flaw| format!("; the node uses its earlier keys, because {flaw}")).unwrap_or_default();
    Err(Failure {
        error: io::Error::new(kind, format!("the S3 server answered {status} {code}{flaw}")),
        is_transient: matches!(status.as_u16(), 408 | 429 | 500 | 502..=504) || code == "RequestTimeout",
    })
}

/// The jitter keeps requests that have failed together from returning together.
pub(super) async fn pause(retries: u32) {
    let percent = 100 + RandomState::new().hash_one(retries) % 100;
    sleep(PAUSE_MIN * (1 << retries) * percent as u32 / 100).await;
}

/// The next bytes of a body; `None` at its end.
pub(super) async fn read_piece(response: &mut Response) -> io::Result<Option<Bytes>> {
    timeout(ANSWER_MAX, response.chunk()).await.map_err(|_| too_late(ANSWER_MAX))?.map_err(broken)
}

pub(super) async fn read_text(mut response: Response) -> io::Result<String> {
    let mut text = Vec::new();
    while text.len() < TEXT_BYTES_MAX
        && let Some(piece) = read_piece(&mut response).await?
    {
        text.extend_from_slice(&piece);
    }
    Ok(String::from_utf8_lossy(&text).into_owned())
}

fn too_late(limit: Duration) -> io::Error {
    io::Error::new(ErrorKind::TimedOut, format!("the S3 server did not answer within {} s", limit.as_secs()))
}

fn broken(error: reqwest::Error) -> io::Error {
    let error = error.without_url();
    let cause = std::iter::successors(error.source(), |cause| (*cause).source()).last().unwrap_or(&error);
    io::Error::other(format!("the connection to the S3 server failed: {cause}"))
}
