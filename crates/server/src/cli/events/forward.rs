//! `conclave events forward`: posts each page of the feed, and saves its cursor once the receiver has accepted it.
//!
//! A retry reads the page again, so that it posts no text that was erased in the meantime.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use conclave_logins::{Endpoint, EndpointSettings, LiveFile};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tracing::info;

use super::backoff::Backoff;
use super::cursor_file::CursorFile;
use super::source::{ReadError, Source};
use crate::admin::LIST_MAX;
use crate::backend::signing::Secrets;
use crate::terminal;

/// How long the receiver may take for a page. The Standard Webhooks specification recommends at least this.
const POST_MAX: Duration = Duration::from_secs(15);

/// Only the status of a response counts. Its body is read up to this size, so that the connection can stay open.
const RESPONSE_BYTES_MAX: usize = 4096;

#[derive(Args, Debug)]
pub(super) struct ForwardArgs {
    /// The receiver. It must use https, unless it is on loopback
    url: String,
    /// The file with the secrets that sign each request, one `whsec_` secret in each line. It is read again for each request
    #[arg(long, value_name = "FILE")]
    secret_file: PathBuf,
    /// The file that keeps the cursor across restarts; created if it is missing
    #[arg(long, value_name = "FILE")]
    cursor_file: PathBuf,
    /// The CA certificates to trust for the receiver, or its own certificate [default: the system's]
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
}

struct Receiver {
    endpoint: Endpoint,
    secrets: LiveFile<Secrets>,
    /// The number of events to post at once.
    limit: usize,
}

enum Delivery {
    Accepted,
    TooLarge,
}

/// Returns only with an error that no retry can mend.
pub(super) async fn run(args: &ForwardArgs, mut source: Source, start: &str) -> Result<(), String> {
    let mut receiver = Receiver::new(args)?;
    let file = CursorFile::lock(&args.cursor_file)?;
    let mut cursor = file.read()?.unwrap_or_else(|| start.to_owned());
    let mut backoff = Backoff::default();
    info!("forwarding events to {}", receiver.endpoint);

    loop {
        let page = match source.read(&cursor, receiver.limit, true).await {
            Ok(page) => page,
            Err(ReadError::Failed(cause)) => {
                backoff.pause(&cause).await;
                continue;
            }
            Err(ReadError::Cursor(cause)) => {
                let path = args.cursor_file.display();
                return Err(terminal::escaped(&format!(
                    "{cause}. It comes from {path}, or from --after if that file is missing"
                )));
            }
        };

        match receiver.post(&page.events).await {
            Ok(Delivery::Accepted) if page.next == cursor && !page.unavailable.is_empty() => backoff.succeeded(),
            Ok(Delivery::Accepted) if page.next == cursor => match file.touch(&cursor) {
                Ok(()) => backoff.succeeded(),
                Err(cause) => backoff.pause(&cause).await,
            },
            Ok(Delivery::Accepted) => {
                cursor = page.next;
                while let Err(cause) = file.save(&cursor) {
                    backoff.pause(&cause).await;
                }
                backoff.succeeded();
            }
            Ok(Delivery::TooLarge) => {}
            Err(cause) => backoff.pause(&cause).await,
        }
    }
}

impl Receiver {
    fn new(args: &ForwardArgs) -> Result<Receiver, String> {
        let endpoint = Endpoint::new(&EndpointSettings {
            url_key: "URL",
            url: &args.url,
            ca_key: "--ca-file",
            ca_file: args.ca_file.as_deref(),
            tls_name: None,
            timeout: POST_MAX,
            body_bytes_max: RESPONSE_BYTES_MAX,
        })?;
        Ok(Receiver { endpoint, secrets: LiveFile::open("--secret-file", &args.secret_file, Secrets::read)?, limit: LIST_MAX })
    }

    async fn post(&mut self, events: &[Value]) -> Result<Delivery, String> {
        let Some(first) = events.first() else { return Ok(Delivery::Accepted) };
        let body = json!({"events": events}).to_string();
        // Only an equal body repeats an id, so a receiver that drops known ids loses no event.
        let headers = self.secrets.read().await?.headers(&Sha256::digest(&body).into(), &body);

        let half = events.len().div_ceil(2);
        // A receiver may also be too slow for a large page, or close the connection before it has read one.
        let response = self.endpoint.post_json(&headers, &body).await.inspect_err(|_| self.limit = half)?;

        match response.status {
            200..=299 => {
                self.limit = (self.limit + self.limit.div_ceil(8)).min(LIST_MAX);
                Ok(Delivery::Accepted)
            }
            413 if events.len() > 1 => {
                self.limit = half;
                Ok(Delivery::TooLarge)
            }
            413 => {
                Err(format!("{} refuses the event {} for its {} bytes; raise its limit", self.endpoint, first["id"], body.len()))
            }
            status => Err(format!("{} answers with the status {status}", self.endpoint)),
        }
    }
}
