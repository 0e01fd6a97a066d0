//! Posts events to the receiver of the webhooks, and interprets its answers.

use std::time::Duration;

use conclave_daemon::backend::signing::Secrets;
use conclave_logins::{Endpoint, EndpointSettings, LiveFile};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tracing::warn;

use super::forward::ForwardArgs;
use super::page_size::PageSize;

/// How long the receiver may take for a page. The Standard Webhooks specification recommends at least this.
const POST_MAX: Duration = Duration::from_secs(15);

/// Only the head of a response counts. Its body is read up to this size, so that the connection can stay open.
const RESPONSE_BYTES_MAX: usize = 4096;

/// The size limit of each field in a truncated event. Ids, addresses and nicks fit, and the whole event stays far below the 100 kB
/// that Express accepts by default.
const FIELD_BYTES_MAX: usize = 4096;

/// Some servers close the connection on a large request, and their 413 never arrives. After this many such attempts in a row, a
/// single event counts as too large. One or two may be a restart.
const CUT_OFFS_MAX: u32 = 3;

pub(super) struct Receiver {
    pub endpoint: Endpoint,
    pub page_size: PageSize,
    secrets: LiveFile<Secrets>,
    /// How many posts of a single event in a row the receiver has cut off.
    cut_offs: u32,
}

pub(super) enum Delivery {
    Whole,
    Truncated,
}

pub(super) struct Failure {
    pub cause: String,
    pub retry_after: Duration,
    /// Whether a smaller request may follow at once.
    pub is_too_large: bool,
}

impl From<String> for Failure {
    fn from(cause: String) -> Failure {
        Failure { cause, retry_after: Duration::ZERO, is_too_large: false }
    }
}

impl Receiver {
    pub fn new(args: &ForwardArgs) -> Result<Receiver, String> {
        let endpoint = Endpoint::new(&EndpointSettings {
            url_key: "URL",
            url: &args.url,
            ca_key: "--ca-file",
            ca_file: args.ca_file.as_deref(),
            tls_name: None,
            timeout: POST_MAX,
            body_bytes_max: RESPONSE_BYTES_MAX,
        })?;
        let secrets = LiveFile::open("--secret-file", &args.secret_file, Secrets::read)?;
        Ok(Receiver { endpoint, page_size: PageSize::new(), secrets, cut_offs: 0 })
    }

    /// `cursor` is the place before the events.
    pub async fn deliver(&mut self, events: &[Value], cursor: &str) -> Result<Delivery, Failure> {
        match events {
            [] => Ok(Delivery::Whole),
            [event] => self.deliver_one(event, cursor).await.map_err(|failure| Failure {
                cause: format!(
                    "cannot deliver the event {} ({} bytes): {}",
                    id_of(event),
                    event.to_string().len(),
                    failure.cause
                ),
                is_too_large: false,
                ..failure
            }),
            _ => self.post(events).await.map(|()| Delivery::Whole),
        }
    }

    /// Users choose the size of their messages, so the receiver's limit must not stop the events of everybody else.
    async fn deliver_one(&mut self, event: &Value, cursor: &str) -> Result<Delivery, Failure> {
        let smaller = match self.post(std::slice::from_ref(event)).await {
            Ok(()) => return Ok(Delivery::Whole),
            Err(failure) if failure.is_too_large || self.cut_offs >= CUT_OFFS_MAX => truncated(event).ok_or(failure)?,
            Err(failure) => return Err(failure),
        };

        self.post(&[smaller]).await?;
        let bytes = event.to_string().len();
        warn!(name: "event_truncated", id = id_of(event), bytes, after = cursor, "an event was too large; raise the receiver's limit");
        Ok(Delivery::Truncated)
    }

    async fn post(&mut self, events: &[Value]) -> Result<(), Failure> {
        let body = json!({"events": events}).to_string();
        // Only an equal body repeats an id, so a receiver that drops known ids loses no event.
        let headers = self.secrets.read().await?.headers(&Sha256::digest(&body).into(), &body);

        let outcome = self.endpoint.post_json(&headers, &body).await;
        self.page_size.adapt(events.len(), outcome.as_ref().ok().map(|response| response.status));

        let is_cut_off = outcome.as_ref().is_err_and(|failure| failure.is_cut_off);
        self.cut_offs = if is_cut_off && events.len() == 1 { self.cut_offs.saturating_add(1) } else { 0 };

        let is_too_large = is_cut_off && events.len() > 1;
        let response = outcome.map_err(|failure| Failure { is_too_large, ..Failure::from(failure.cause) })?;
        match response.status {
            200..=299 => Ok(()),
            status => Err(Failure {
                cause: format!("{} answers with the status {status}", self.endpoint),
                retry_after: response.retry_after.unwrap_or_default(),
                // RFC 9110 §15.5.14: with `Retry-After`, the limit is temporary.
                is_too_large: status == 413 && response.retry_after.is_none(),
            }),
        }
    }
}

pub(super) fn id_of(event: &Value) -> &str {
    event["id"].as_str().unwrap_or_default()
}

/// The event without the large fields of its data, which `omitted` lists instead. `None` if it has no large field.
fn truncated(event: &Value) -> Option<Value> {
    let mut event = event.clone();
    let data = event.get_mut("data")?.as_object_mut()?;
    let large = data.iter().filter(|(_, field)| field.to_string().len() > FIELD_BYTES_MAX);
    let omitted: Vec<String> = large.map(|(name, _)| name.clone()).collect();
    if omitted.is_empty() {
        return None;
    }

    data.retain(|name, _| !omitted.contains(name));
    event["omitted"] = omitted.into();
    Some(event)
}
