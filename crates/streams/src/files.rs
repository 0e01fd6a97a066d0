//! Uploads and downloads below `/files/` on the `websocket` listener (XEP-0363), and the files of the web chat.

mod assets;
mod body;
mod request;
mod response;
#[cfg(test)]
mod tests;

use std::io;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use conclave_accounts::files::SLOT_MS;
use conclave_node::sessions::transfers::{PIECE_BYTES, StoredFile, Transfers};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, copy, sink};
use tokio::time::timeout;

use crate::connection::Terms;
use crate::web::WebConnection;
use body::Body;
pub(crate) use request::FileRequest;
use request::{Area, Wanted};
pub(crate) use response::Failure;
use response::{Head, Persistence};

/// A transfer ends if no byte moves for this long.
const STALL_MAX: Duration = Duration::from_secs(60);

/// No slot lasts longer. A trickle could otherwise reserve disk space for ever.
const UPLOAD_MAX: Duration = Duration::from_millis(SLOT_MS);

/// How long the node discards input after its response. Many clients read a refusal only when they have sent their whole body.
const LINGER_MAX: Duration = Duration::from_secs(10);

/// How long a connection waits for its next request. Meanwhile it counts towards the limits that the sessions need too.
const IDLE_MAX: Duration = Duration::from_secs(5);

/// The maximum number of requests on a connection. A stranger could otherwise keep it for ever.
const REQUESTS_MAX: usize = 100;

/// How much of a body the node reads from the socket at a time. A TLS record has as much.
const READ_BYTES: usize = 16 * 1024;

/// A connection whose request is for a file.
pub(crate) struct FileCall {
    pub connection: WebConnection,
    pub request: FileRequest,
}

impl FileCall {
    /// Answers the request. Returns the connection if another request has begun on it.
    pub async fn serve(mut self, terms: &Terms) -> io::Result<Option<WebConnection>> {
        let served = async {
            let outcome = match self.request.method.as_str() {
                _ if self.request.area == Area::WebChat => self.send_asset(terms).await,
                "GET" | "HEAD" => self.download(&terms.transfers).await,
                "PUT" => timeout(UPLOAD_MAX, self.upload(&terms.transfers)).await.unwrap_or_else(|_| Err(Failure::too_slow())),
                "OPTIONS" => self.send_head(response::preflight()).await,
                _ => Err(Failure::wrong_method(response::METHODS)),
            };

            let stays_open = outcome.is_ok() && self.persistence() == Persistence::KeepAlive;
            if stays_open && has_next_request(&mut self.connection.io, &mut self.connection.input).await {
                return Ok(Some(self.connection));
            }
            self.close(outcome).await.map(|()| None)
        };
        terms.shutdown.run_until_cancelled(served).await.ok_or(io::ErrorKind::ConnectionAborted)?
    }

    /// Sends the refusal, if there is one, and closes the connection.
    pub async fn close(self, outcome: Result<(), Failure>) -> io::Result<()> {
        let mut io = self.connection.io;
        if let Err(failure) = outcome {
            send(&mut io, failure.into_response(self.request.method != "HEAD")?.as_bytes()).await?;
        }
        timeout(STALL_MAX, io.shutdown()).await??;
        timeout(LINGER_MAX, copy(&mut io, &mut sink())).await?.map(drop)
    }

    async fn upload(&mut self, transfers: &Transfers) -> Result<(), Failure> {
        let FileCall { connection: WebConnection { io, input, .. }, request } = self;
        let authorization = request.field("Authorization").unwrap_or_default();
        let mut body = request.body()?;
        let mut upload = transfers.upload(&request.path, authorization, body.length()).await?;
        if request.field("Expect").is_some_and(|expected| expected.eq_ignore_ascii_case("100-continue")) {
            send(io, b"HTTP/1.1 100 Continue\r\n\r\n").await?;
        }

        while body != Body::ENDED {
            // One more byte shows that the chunks exceed the slot.
            let length = upload.missing().saturating_add(1).min(PIECE_BYTES as u64) as usize;
            upload.write(receive(io, input, &mut body, length).await?).await?;
        }

        upload.finish().await?;
        self.send_head(response::created()).await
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
            Wanted::Nothing => return self.send_head(response::not_modified(&tag)).await,
        };

        let is_head = self.request.method == "HEAD";
        let (first, mut rest) = transfers.download(file, if is_head { 0..1 } else { part.clone().unwrap_or(0..size) }).await?;
        self.send_head(response::file(&file.record, &tag, part)).await?;

        let mut next = (!is_head).then_some(first);
        while let Some(piece) = next {
            send(&mut self.connection.io, &piece).await?;
            drop(piece);
            next = rest.next().await?;
        }
        Ok(())
    }

    async fn send_head(&mut self, head: Head) -> Result<(), Failure> {
        let text = head.text(self.persistence());
        Ok(send(&mut self.connection.io, text.as_bytes()).await?)
    }

    /// What follows a success. A refusal always closes the connection, because a body may be unread.
    fn persistence(&self) -> Persistence {
        // Proxies pool connections for longer than `IDLE_MAX`, so an upload could meet the closing, and get 502.
        let stays_open = self.request.allows_another() && !self.connection.is_of_proxy && self.connection.requests < REQUESTS_MAX;
        if stays_open { Persistence::KeepAlive } else { Persistence::Close }
    }
}

async fn has_next_request(io: &mut (impl AsyncRead + Unpin), input: &mut BytesMut) -> bool {
    !input.is_empty() || matches!(timeout(IDLE_MAX, io.read_buf(input)).await, Ok(Ok(1..)))
}

/// Reads the next `length` bytes of a body, or fewer at its end.
async fn receive(
    io: &mut (impl AsyncRead + Unpin),
    input: &mut BytesMut,
    body: &mut Body,
    length: usize,
) -> Result<Bytes, Failure> {
    let mut piece = BytesMut::with_capacity(length).limit(length);
    loop {
        body.decode(input, &mut piece)?;
        if *body == Body::ENDED || !piece.has_remaining_mut() {
            return Ok(piece.into_inner().freeze());
        }

        input.reserve(READ_BYTES);
        if timeout(STALL_MAX, io.read_buf(input)).await.map_err(|_| Failure::too_slow())?? == 0 {
            let text = "the body is shorter than its Content-Length, or lacks its last chunk; nothing was stored";
            return Err(Failure::bad_request(text));
        }
    }
}

async fn send(io: &mut (impl AsyncWrite + Unpin), mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        if timeout(STALL_MAX, io.write_buf(&mut bytes)).await?? == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
    }
    timeout(STALL_MAX, io.flush()).await?
}
