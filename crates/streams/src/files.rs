//! Uploads and downloads below `/files/` on the `websocket` listener (XEP-0363). A connection has one request.

mod request;
mod response;
#[cfg(test)]
mod tests;

use std::io;
use std::time::Duration;

use bytes::{BufMut, Bytes, BytesMut};
use conclave_accounts::files::SLOT_MS;
use conclave_node::sessions::transfers::{PIECE_BYTES, Transfers};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, copy, sink};
use tokio::time::timeout;

use crate::connection::{Io, Terms};
pub(crate) use request::FileRequest;
use request::Wanted;
pub(crate) use response::Failure;

/// A transfer ends if no byte moves for this long.
const STALL_MAX: Duration = Duration::from_secs(60);

/// No slot lasts longer. A trickle could otherwise reserve disk space for ever.
const UPLOAD_MAX: Duration = Duration::from_millis(SLOT_MS);

/// How long the node discards input after its response. Many clients read a refusal only when they have sent their whole body.
const LINGER_MAX: Duration = Duration::from_secs(10);

/// A connection whose request is for a file.
pub(crate) struct FileCall {
    pub io: Io,
    pub request: FileRequest,
}

impl FileCall {
    pub async fn serve(mut self, terms: &Terms) -> io::Result<()> {
        let served = async {
            let outcome = match self.request.method.as_str() {
                "GET" | "HEAD" => self.download(&terms.transfers).await,
                "PUT" => timeout(UPLOAD_MAX, self.upload(&terms.transfers)).await.unwrap_or_else(|_| Err(Failure::too_slow())),
                "OPTIONS" => send(&mut self.io, response::preflight().as_bytes()).await.map_err(Failure::from),
                _ => Err(Failure::wrong_method()),
            };
            self.close(outcome).await
        };
        terms.shutdown.run_until_cancelled(served).await.ok_or(io::ErrorKind::ConnectionAborted)?
    }

    /// Sends the refusal, if there is one, and closes the connection.
    pub async fn close(mut self, outcome: Result<(), Failure>) -> io::Result<()> {
        if let Err(failure) = outcome {
            send(&mut self.io, failure.into_response(self.request.method != "HEAD")?.as_bytes()).await?;
        }
        timeout(STALL_MAX, self.io.shutdown()).await??;
        timeout(LINGER_MAX, copy(&mut self.io, &mut sink())).await?.map(drop)
    }

    async fn upload(&mut self, transfers: &Transfers) -> Result<(), Failure> {
        let FileCall { io, request } = self;
        let authorization = request.field("Authorization").unwrap_or_default();
        let mut upload = transfers.upload(&request.path, authorization, request.length()?).await?;
        if request.field("Expect").is_some_and(|expected| expected.eq_ignore_ascii_case("100-continue")) {
            send(io, b"HTTP/1.1 100 Continue\r\n\r\n").await?;
        }
        let mut body = request.body_start.as_slice().chain(&mut *io);
        while upload.missing() > 0 {
            upload.write(receive(&mut body, upload.missing()).await?).await?;
        }
        upload.finish().await?;
        Ok(send(io, response::created().as_bytes()).await?)
    }

    async fn download(&mut self, transfers: &Transfers) -> Result<(), Failure> {
        let file = transfers.find(&self.request.path).await?;
        let (size, tag) = (file.record.size, format!("\"{}\"", file.blob.hex_hash()));
        let part = match self.request.wanted(size, &tag) {
            Wanted::Whole => None,
            Wanted::Part(range) => Some(range),
            Wanted::Beyond => return Err(Failure::beyond(size)),
            Wanted::Nothing => return Ok(send(&mut self.io, response::not_modified(&tag).as_bytes()).await?),
        };
        let is_head = self.request.method == "HEAD";
        let (first, mut rest) = transfers.download(&file, if is_head { 0..1 } else { part.clone().unwrap_or(0..size) }).await?;
        send(&mut self.io, response::file(&file.record, &tag, part).as_bytes()).await?;
        let mut next = (!is_head).then_some(first);
        while let Some(piece) = next {
            send(&mut self.io, &piece).await?;
            drop(piece);
            next = rest.next().await?;
        }
        Ok(())
    }
}

/// Reads the next piece of a body that has `missing` more bytes.
async fn receive(body: &mut (impl AsyncRead + Unpin), missing: u64) -> Result<Bytes, Failure> {
    let length = missing.min(PIECE_BYTES as u64) as usize;
    let mut piece = BytesMut::with_capacity(length).limit(length);
    while piece.has_remaining_mut() {
        if timeout(STALL_MAX, body.read_buf(&mut piece)).await.map_err(|_| Failure::too_slow())?? == 0 {
            return Err(Failure::bad_request("the body is shorter than its Content-Length; nothing was stored"));
        }
    }
    Ok(piece.into_inner().freeze())
}

async fn send(io: &mut (impl AsyncWrite + Unpin), mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        if timeout(STALL_MAX, io.write_buf(&mut bytes)).await?? == 0 {
            return Err(io::ErrorKind::WriteZero.into());
        }
    }
    timeout(STALL_MAX, io.flush()).await?
}
