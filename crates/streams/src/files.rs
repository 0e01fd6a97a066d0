//! Uploads and downloads below `/files/` on the `websocket` listener (XEP-0363), and the files of the web chat.

mod assets;
mod request;
mod response;
#[cfg(test)]
mod tests;

use std::io;
use std::time::Duration;

use conclave_accounts::files::SLOT_MS;
use conclave_node::sessions::transfers::{PIECE_BYTES, StoredFile, Transfers};
use hyper::http::request::Parts;
use hyper::{Method, header};
use tokio::time::timeout;

use crate::connection::ListenerSettings;
use crate::http::{HEAD_BYTES_MAX, HttpConnection, Reply, Transport};
use crate::web::WebConnection;
pub(crate) use request::FileRequest;
use request::{Area, Wanted};
pub(crate) use response::Failure;

/// No slot lasts longer. A trickle could otherwise reserve disk space for ever.
const UPLOAD_MAX: Duration = Duration::from_millis(SLOT_MS);

/// How long a connection waits for its next request. Meanwhile it counts towards the limits that the sessions need too.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// The maximum number of requests on a connection. A stranger could otherwise keep it for ever.
const REQUESTS_MAX: usize = 100;

/// How much of an upload goes to the disk at a time. With hyper's read buffer, it takes the memory of a download's piece.
const WRITE_BYTES: usize = PIECE_BYTES - HEAD_BYTES_MAX;

/// A connection whose request is for a file.
pub(crate) struct FileCall {
    connection: WebConnection,
    request: FileRequest,
    /// Whether another request may follow a success. A refusal always closes the connection, because a body may be unread.
    stays_open: bool,
}

impl FileCall {
    pub fn new(connection: WebConnection, request: FileRequest) -> FileCall {
        // Proxies pool connections for longer than `IDLE_MAX`, so an upload could meet the closing, and get 502.
        let stays_open = request.allows_another() && !connection.is_of_proxy && connection.requests < REQUESTS_MAX;
        FileCall { connection, request, stays_open }
    }

    /// Answers the request. Returns the connection and its next request, if one follows.
    pub async fn serve(mut self, terms: &ListenerSettings) -> io::Result<Option<(WebConnection, Parts)>> {
        let outcome = match self.request.method {
            _ if self.request.area == Area::WebChat => self.send_asset(terms).await,
            Method::GET | Method::HEAD => self.download(&terms.transfers).await,
            Method::PUT => timeout(UPLOAD_MAX, self.upload(&terms.transfers)).await.unwrap_or_else(|_| Err(Failure::too_slow())),
            Method::OPTIONS => self.respond(response::preflight()).await,
            _ => Err(Failure::wrong_method(response::METHODS)),
        };

        let stays_open = outcome.is_ok() && self.stays_open;
        if stays_open && let Some(next) = next_request(&mut self.connection.http).await {
            return Ok(Some((self.connection, next)));
        }
        self.close(outcome).await.map(|()| None)
    }

    /// Sends the refusal, if there is one, and closes the connection.
    pub async fn close(self, outcome: Result<(), Failure>) -> io::Result<()> {
        let mut http = self.connection.http;
        if let Err(failure) = outcome {
            http.respond(failure.into_reply()?).await?;
        }
        http.close().await
    }

    async fn upload(&mut self, transfers: &Transfers) -> Result<(), Failure> {
        let authorization = self.request.field(header::AUTHORIZATION).unwrap_or_default();
        let length = self.request.body_length()?;
        let mut upload = transfers.upload(&self.request.path, authorization, length).await?;
        self.request.drop_fields();

        loop {
            // One more byte shows that the chunks exceed the slot.
            let length = upload.missing().saturating_add(1).min(WRITE_BYTES as u64) as usize;
            let piece = self.connection.http.receive(length).await.map_err(Failure::of_body)?;
            if piece.is_empty() {
                break;
            }
            upload.write(piece).await?;
        }

        upload.finish().await?;
        self.respond(response::created()).await
    }

    async fn download(&mut self, transfers: &Transfers) -> Result<(), Failure> {
        let file = transfers.find(&self.request.path).await?;
        let sent = file.evicted().run_until_cancelled(self.send_file(&file, transfers)).await;
        sent.ok_or_else(|| io::Error::other("the download gave way to the transfer of another file"))?
    }

    async fn send_file(&mut self, file: &StoredFile, transfers: &Transfers) -> Result<(), Failure> {
        let (size, tag) = (file.record.size, format!("\"{}\"", file.blob.hex_hash()));
        let part = match self.request.wanted(size, &tag) {
            Wanted::Whole => None,
            Wanted::Part(range) => Some(range),
            Wanted::Beyond => return Err(Failure::beyond(size)),
            Wanted::Nothing => return self.respond(response::not_modified(&tag)).await,
        };

        let is_head = self.request.method == Method::HEAD;
        let (first, mut rest) = transfers.download(file, if is_head { 0..1 } else { part.clone().unwrap_or(0..size) }).await?;
        self.respond(response::file(&file.record, &tag, part, first)).await?;

        // After the head, a failure can only break the connection.
        while !is_head && let Some(piece) = rest.next().await? {
            self.connection.http.send(piece).await?;
        }
        Ok(())
    }

    async fn respond(&mut self, reply: Reply) -> Result<(), Failure> {
        let reply = if self.stays_open { response::keeping_alive(reply) } else { reply.with(header::CONNECTION, "close") };
        Ok(self.connection.http.respond(reply).await?)
    }
}

async fn next_request(http: &mut HttpConnection<impl Transport>) -> Option<Parts> {
    timeout(IDLE_MAX, http.next_request()).await.ok()?.ok()
}
