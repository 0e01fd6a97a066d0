//! The blocking client of the admin socket.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use conclave_config::Need;

use super::{Line, Refusal, Response, SocketRequest, identity, socket};
use crate::terminal;

/// The timeout for one response. It is long because the node may be busy hashing passwords for several administrators.
const ANSWER_MAX: Duration = Duration::from_secs(30);

/// How long a command waits for the socket of a node that has just been started. It takes milliseconds on an idle machine.
const SOCKET_MAX: Duration = Duration::from_secs(5);

/// How often a command looks for that socket.
const SOCKET_LOOK_AGAIN: Duration = Duration::from_millis(20);

/// A connection to a node's admin socket.
#[derive(Debug)]
pub struct AdminClient {
    stream: BufReader<UnixStream>,
    path: PathBuf,
}

/// Why an admin request got no response. Each error names the admin socket or its directory.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    #[error(
        "no node is running here: nothing is listening on {0}. Start one with `conclave serve`, or pass the data directory of \
         a running node with --dir"
    )]
    NoNode(PathBuf),
    #[error("no node is running here: the node of {0} was removed from its cluster; run this command on another node")]
    Removed(PathBuf),
    #[error("cannot connect to the node at {0}: {why}", why = Need::Visit.explain(.0, .1))]
    Unreachable(PathBuf, io::Error),
    /// The node closed the connection before it responded, or the request timed out.
    #[error("no response from the node at {0} ({1}); the request may have taken effect, so check before you retry")]
    NoAnswer(PathBuf, io::Error),
    #[error("invalid response from the node at {0} ({1}); check that it runs the same version as this command")]
    Invalid(PathBuf, String),
}

impl AdminClient {
    /// Connects to the admin socket of the node whose data directory is `directory`.
    pub fn connect(directory: &Path) -> Result<AdminClient, ClientError> {
        let path = socket(directory);
        let connected = UnixStream::connect(&path).and_then(|stream| {
            stream.set_read_timeout(Some(ANSWER_MAX))?;
            stream.set_write_timeout(Some(ANSWER_MAX))?;
            Ok(BufReader::new(stream))
        });
        match connected {
            Ok(stream) => Ok(AdminClient { stream, path }),
            Err(cause) => Err(match cause.kind() {
                io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => match identity::removed(directory) {
                    Some(_) => ClientError::Removed(directory.to_owned()),
                    None => ClientError::NoNode(path),
                },
                _ => ClientError::Unreachable(path, cause),
            }),
        }
    }

    /// Like [`AdminClient::connect`], but waits for the socket while `is_expected` says that a node's process exists.
    pub fn connect_patiently(directory: &Path, mut is_expected: impl FnMut() -> bool) -> Result<AdminClient, ClientError> {
        let began = Instant::now();
        loop {
            match AdminClient::connect(directory) {
                Err(ClientError::NoNode(_)) if began.elapsed() < SOCKET_MAX && is_expected() => {
                    std::thread::sleep(SOCKET_LOOK_AGAIN)
                }
                connected => return connected,
            }
        }
    }

    /// Sends a request and waits for the response. Escapes the text of a refusal for the terminal, because it may contain user
    /// input.
    pub fn ask<R: SocketRequest>(&mut self, request: &R) -> Result<Response<R>, ClientError> {
        let line = self
            .exchange(request.encode(), R::ANSWER_BYTES_MAX)
            .map_err(|cause| ClientError::NoAnswer(self.path.clone(), cause))?;
        match R::decode_response(&line) {
            Ok(Err(Refusal::Refused { reason, text })) => Ok(Err(Refusal::Refused { reason, text: terminal::escaped(&text) })),
            Ok(answer) => Ok(answer),
            Err(cause) => Err(ClientError::Invalid(self.path.clone(), cause.to_string())),
        }
    }

    /// The raw connection, for a response that is followed by more data.
    pub fn into_stream(self) -> BufReader<UnixStream> {
        self.stream
    }

    fn exchange(&mut self, request: Line, bytes_max: usize) -> io::Result<String> {
        let mut line = request? + "\n";
        self.stream.get_mut().write_all(line.as_bytes())?;
        line.clear();
        self.stream.by_ref().take(bytes_max as u64).read_line(&mut line)?;
        if line.ends_with('\n') { Ok(line) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}
