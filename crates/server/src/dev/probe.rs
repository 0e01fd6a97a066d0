//! Async requests to a node's admin socket. Unlike blocking requests they can be cancelled, so a hung node blocks no thread.

use std::io;
use std::path::Path;

use conclave_daemon::admin::operations::rooms::RoomShow;
use conclave_daemon::admin::operations::upkeep::{GetStatus, SetLogLevel};
use conclave_daemon::admin::{NodeStatus, Response, SocketRequest, socket};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;

/// The process id and addresses of the node that uses this directory.
pub(super) async fn status(dir: &Path) -> io::Result<NodeStatus> {
    ask(dir, &GetStatus {}).await?.map_err(|_| io::ErrorKind::InvalidData.into())
}

/// The node number of a room's home, or `None` if the home does not respond. Takes several seconds while the room has no home.
pub(super) async fn home(dir: &Path, room: &str) -> Option<usize> {
    match ask(dir, &RoomShow { room: room.to_owned() }).await {
        Ok(Ok(shown)) if shown.home_answered => shown.home?.try_into().ok(),
        _ => None,
    }
}

/// Changes the log filter of a node until it restarts.
pub(super) async fn set_log(dir: &Path, filter: &str) -> io::Result<()> {
    ask(dir, &SetLogLevel { level: filter.to_owned(), seconds: None }).await.map(drop)
}

pub(super) async fn ask<R: SocketRequest>(dir: &Path, ask: &R) -> io::Result<Response<R>> {
    let mut stream = UnixStream::connect(socket(dir)).await?;
    stream.write_all((ask.encode()? + "\n").as_bytes()).await?;
    let mut line = String::new();
    BufReader::new(stream.take(R::ANSWER_BYTES_MAX as u64)).read_line(&mut line).await?;
    Ok(R::decode_response(&line)?)
}
