//! The node's end of the administration socket.

use std::convert::Infallible;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use conclave_meta::Actor;
use conclave_node::Node;
use conclave_node::tasks;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{UnixListener, UnixSocket, UnixStream};
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::backup::Uploads;
use super::operations::audit::Introduce;
use super::operations::certificate;
use super::{
    Accepted, AdminContext, AdminError, AdminRequest, IMPORT_BYTES_MAX, LINE_BYTES_MAX, Line, Operation, Reason, Refusal,
    SHEET_BYTES_MAX, SocketRequest, Target, backup, changes,
};
use crate::terminal;

/// How many admin connections are served at once; others wait. This bounds CPU use, because a request with a password spends
/// milliseconds on key derivation.
const CONNECTIONS_MAX: usize = 8;

/// The timeout for an admin client that neither sends nor reads.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(10);

/// The most characters of a command's login user, as in `useradd`. The rest of a row belongs to its sentence.
const USER_CHARS_MAX: usize = 32;

/// Creates the socket, which only this user can open. A stale socket is replaced: the caller has made sure that no other node
/// is listening.
pub fn bind(path: &Path) -> io::Result<(UnixListener, SocketFile)> {
    match std::fs::remove_file(path) {
        Err(cause) if cause.kind() != io::ErrorKind::NotFound => return Err(cause),
        _ => {}
    }
    let socket = UnixSocket::new_stream()?;
    socket.bind(path)?;
    // No program can connect before `listen`, so the file's initial permissions are harmless.
    std::fs::set_permissions(path, Permissions::from_mode(0o600))?;
    let file = SocketFile { path: path.to_owned(), inode: std::fs::metadata(path)?.ino() };
    Ok((socket.listen(CONNECTIONS_MAX as u32)?, file))
}

/// The admin socket's file. Dropping this value removes the file.
pub struct SocketFile {
    path: PathBuf,
    inode: u64,
}

impl SocketFile {
    /// Whether the file at `path` is still this process's socket. Another process on the same directory may have replaced it.
    pub fn is_in_place(&self) -> bool {
        std::fs::metadata(&self.path).is_ok_and(|file| file.ino() == self.inode)
    }
}

impl Drop for SocketFile {
    fn drop(&mut self) {
        if self.is_in_place() {
            // Ignore a failure to remove the socket file: the node replaces a stale one at its next start.
            let _ = std::fs::remove_file(&self.path);
        }
    }
}

/// Serves admin requests until the node shuts down.
pub async fn serve(listener: UnixListener, node: Arc<Node>) {
    let serving = accept(&listener, |stream| {
        let node = node.clone();
        async move { converse(stream, &node).await }
    });
    node.ended.run_until_cancelled(serving).await;
}

/// Spawns a task for each connection.
pub(super) async fn accept<F>(listener: &UnixListener, converse: impl Fn(UnixStream) -> F) -> Infallible
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    loop {
        let slot = slots.clone().acquire_owned().await;
        match listener.accept().await {
            Ok((stream, _)) => {
                let conversation = converse(stream);
                tasks::spawn(async move {
                    if let Err(cause) = conversation.await {
                        debug!("admin connection failed: {cause}");
                    }
                    drop(slot);
                });
            }
            Err(cause) => {
                warn!("cannot accept an admin connection: {cause}; retrying");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// The node, and what the command on one connection has said of itself.
struct Caller<'a> {
    node: &'a Node,
    login_user: Option<String>,
    hang_up: CancellationToken,
}

impl Target for Caller<'_> {
    fn node(&self) -> &Node {
        self.node
    }

    fn login_user(&self) -> Option<&str> {
        self.login_user.as_deref()
    }

    fn hang_up(&self) -> CancellationToken {
        self.hang_up.clone()
    }
}

async fn converse(stream: UnixStream, node: &Node) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut caller = Caller { node, login_user: None, hang_up: CancellationToken::new() };
    loop {
        let asked = match timeout(SILENCE_MAX, read_line(&mut stream)).await? {
            Ok(Some(asked)) => asked,
            Ok(None) => return Ok(()),
            Err(cause) if cause.kind() == io::ErrorKind::InvalidData => {
                // Close the connection, or the rest of the overlong line would be read as further requests.
                return say(&mut stream, malformed(&cause)).await;
            }
            Err(cause) => return Err(cause),
        };
        let answer = match serde_json::from_slice(&asked) {
            Ok(AdminRequest::Backup(_)) => return backup::send(stream, node, Uploads::Never).await,
            Ok(AdminRequest::BackupWithFiles(_)) => return backup::send(stream, node, Uploads::Always).await,
            Ok(AdminRequest::BackupSpace(space)) => return backup::send(stream, node, Uploads::Within(space)).await,
            Ok(AdminRequest::Introduce(Introduce { user })) => {
                caller.login_user = Some(format!("{user:.USER_CHARS_MAX$}"));
                Introduce::encode_output(Accepted {})
            }
            Ok(ask @ AdminRequest::GetClusterStatus(_)) => match certificate::awaited(node) {
                Some(starting) => Refusal::Starting(Box::new(starting)).encode(),
                None => ask.answer(node).await,
            },
            // The request runs without a timeout, because cancelling it could leave a change half done.
            Ok(ask) => tokio::select! {
                answer = ask.answer(&caller) => answer,
                never = watch_for_hang_up(&mut stream, &caller.hang_up) => match never {},
            },
            Err(cause) => malformed(&cause),
        };
        say(&mut stream, answer).await?;
    }
}

/// Consumes nothing, so a request that follows early stays in the buffer.
async fn watch_for_hang_up(stream: &mut BufReader<UnixStream>, hang_up: &CancellationToken) -> Infallible {
    let is_open = stream.fill_buf().await.is_ok_and(|bytes| !bytes.is_empty());
    if !is_open {
        hang_up.cancel();
    }
    std::future::pending().await
}

pub(super) async fn answer<O: Operation + SocketRequest>(operation: O, target: &dyn Target) -> Line {
    let change = operation.audit().for_actor(&Actor::Socket);
    let result = changes::run(operation, &AdminContext::of_socket(target)).await;

    if let Some(change) = change.filter(|_| !result.as_ref().is_ok_and(|output| O::effect(output).unchanged)) {
        let outcome = result.as_ref().err().map_or("done", |error| &error.text);
        info!("admin request: {}: {}", terminal::escaped(&change), terminal::escaped(outcome));
    }
    result.map_or_else(AdminError::encode, O::encode_output)
}

/// Reads the next line, without its line feed. `None`: the peer has closed the connection.
pub(super) async fn read_line(from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    from.take(LINE_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line).await?;
    let larger = [(r#"{"ask":"import_"#, IMPORT_BYTES_MAX), (r#"{"ask":"preview_invitations""#, SHEET_BYTES_MAX)];
    let bytes_max =
        larger.into_iter().find(|(start, _)| line.starts_with(start.as_bytes())).map_or(LINE_BYTES_MAX, |(_, max)| max);
    if !line.ends_with(b"\n") {
        from.take((bytes_max + 1 - line.len()) as u64).read_until(b'\n', &mut line).await?;
    }
    match line.pop() {
        None => Ok(None),
        Some(b'\n') => Ok(Some(line)),
        Some(_) if line.len() >= bytes_max => {
            Err(io::Error::new(io::ErrorKind::InvalidData, format!("a line is longer than {bytes_max} bytes")))
        }
        Some(_) => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

pub(super) async fn say(stream: &mut BufReader<UnixStream>, answer: Line) -> io::Result<()> {
    let line = answer? + "\n";
    timeout(SILENCE_MAX, stream.write_all(line.as_bytes())).await?
}

pub(super) fn malformed(cause: &dyn std::fmt::Display) -> Line {
    Refusal::Refused { reason: Reason::Malformed, text: format!("invalid request: {cause}") }.encode()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the watcher reports a hang-up once it has seen what `peer` has done.
    async fn is_hang_up(peer: impl AsyncFnOnce(UnixStream) -> Option<UnixStream>) -> bool {
        let (ours, theirs) = UnixStream::pair().unwrap();
        let _kept = peer(theirs).await;
        ours.readable().await.unwrap();

        let hang_up = CancellationToken::new();
        let mut stream = BufReader::new(ours);
        tokio::select! {
            biased;
            never = watch_for_hang_up(&mut stream, &hang_up) => match never {},
            () = std::future::ready(()) => hang_up.is_cancelled(),
        }
    }

    #[tokio::test]
    async fn a_closed_connection_is_a_hang_up_but_an_early_request_is_not() {
        assert!(is_hang_up(async |_| None).await);

        let asks_early = async |mut peer: UnixStream| {
            peer.write_all(b"{}").await.unwrap();
            Some(peer)
        };
        assert!(!is_hang_up(asks_early).await);
    }
}
