//! Reads the bodies of HTTP API requests.

use std::time::Duration;

use axum::body::Body;
use bytes::{Buf, Bytes};
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::Body as _;
use hyper::header::CONTENT_TYPE;
use hyper::{HeaderMap, StatusCode};
use serde_json::Value;
use tokio::time::timeout;

use super::calls::Call;
use super::problem::Problem;
use crate::admin::{LINE_BYTES_MAX, SHEET_BYTES_MAX};

/// How long a client may take to send its body.
const BODY_MAX: Duration = Duration::from_secs(10);

/// How much of a rejected body is read and discarded. Some clients read the response only after sending the whole body.
const UNREAD_BYTES_MAX: usize = 1024 * 1024;

/// Reads a request's body and parses it as JSON. Its size limit is that of the same request on the admin socket.
pub async fn read(call: &Call, headers: &HeaderMap, body: &mut Body) -> Result<Value, Problem> {
    if body.size_hint().exact() == Some(0) && !call.needs_body() {
        return Ok(Value::Object(Default::default()));
    }

    let kind = headers.get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    if !kind.split(';').next().unwrap_or_default().trim().eq_ignore_ascii_case("application/json") {
        let text = "the body must be JSON, with the header Content-Type: application/json";
        return Err(Problem::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, text));
    }

    let bytes_max = if call.id == "preview_invitations" { SHEET_BYTES_MAX } else { LINE_BYTES_MAX };
    let too_long = || Problem::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the body exceeds the limit of {bytes_max} bytes"));
    if body.size_hint().lower() > bytes_max as u64 {
        return Err(too_long());
    }
    match timeout(BODY_MAX, Limited::new(body, bytes_max).collect()).await {
        Ok(Ok(collected)) => parse(&collected.to_bytes()),
        Ok(Err(cause)) if cause.is::<LengthLimitError>() => Err(too_long()),
        Ok(Err(cause)) => Err(Problem::new(StatusCode::BAD_REQUEST, format!("cannot read the body: {cause}"))),
        Err(_) => {
            let text = format!("timed out after {} s waiting for the body", BODY_MAX.as_secs());
            Err(Problem::new(StatusCode::REQUEST_TIMEOUT, text).with("connection", "close".to_owned()))
        }
    }
}

/// Parses a JSON body. Skips a leading byte order mark, which editors on Windows add (RFC 8259 §8.1 allows that).
fn parse(bytes: &Bytes) -> Result<Value, Problem> {
    let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
    let problem = |text: String| Problem::new(StatusCode::BAD_REQUEST, text);
    if text.starts_with(b"\xff\xfe") || text.starts_with(b"\xfe\xff") {
        return Err(problem("the body is UTF-16; JSON must be UTF-8".to_owned()));
    }
    serde_json::from_slice(text).map_err(|cause| problem(format!("the body is not valid JSON: {cause}")))
}

/// Reads and discards the rest of a body, up to a size limit and a timeout.
pub async fn pass_over(body: &mut Body) {
    let rest = async {
        let mut bytes = 0;
        while let Some(Ok(frame)) = body.frame().await {
            bytes += frame.data_ref().map_or(0, Buf::remaining);
            if bytes > UNREAD_BYTES_MAX {
                return;
            }
        }
    };
    let _ = timeout(BODY_MAX, rest).await;
}
