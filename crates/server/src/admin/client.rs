//! The blocking client of the admin socket.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::operations::accounts::UserExport;
use super::{ANSWER_BYTES_MAX, AdminRequest, AdminResponse, identity, socket};
use crate::cli::terminal;

/// The timeout for one response. It is long because the node may be busy hashing passwords for several administrators.
const ANSWER_MAX: Duration = Duration::from_secs(30);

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
    #[error("permission denied on {0}; run this command as the user that the node runs as")]
    Forbidden(PathBuf),
    #[error("cannot connect to the node at {0}: {1}")]
    Unreachable(PathBuf, io::Error),
    /// The node closed the connection before it responded, or the request timed out.
    #[error("no response from the node at {0} ({1}); the request may have taken effect, so check before you retry")]
    NoAnswer(PathBuf, io::Error),
    #[error("invalid response from the node at {0} ({1}); check that it runs the same version as this command")]
    Strange(PathBuf, String),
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
                io::ErrorKind::PermissionDenied => ClientError::Forbidden(path),
                _ => ClientError::Unreachable(path, cause),
            }),
        }
    }

    /// Sends a request and waits for the response. Escapes the text of a refusal for the terminal, because it may contain user
    /// input.
    pub fn ask(&mut self, ask: &AdminRequest) -> Result<AdminResponse, ClientError> {
        let line = self.exchange(ask).map_err(|cause| ClientError::NoAnswer(self.path.clone(), cause))?;
        match serde_json::from_str(&line) {
            Ok(AdminResponse::Refused { reason, text }) => Ok(AdminResponse::Refused { reason, text: terminal::escaped(&text) }),
            Ok(answer) => Ok(answer),
            Err(cause) => Err(ClientError::Strange(self.path.clone(), cause.to_string())),
        }
    }

    /// The raw connection, for a response that is followed by more data.
    pub(crate) fn into_stream(self) -> BufReader<UnixStream> {
        self.stream
    }

    fn exchange(&mut self, ask: &AdminRequest) -> io::Result<String> {
        let mut line = serde_json::to_string(ask)?;
        line.push('\n');
        self.stream.get_mut().write_all(line.as_bytes())?;
        line.clear();
        let bytes_max = if let AdminRequest::UserExport(_) | AdminRequest::ExportAccount(_) | AdminRequest::ExportRoom(_) = ask {
            UserExport::ANSWER_BYTES_MAX
        } else {
            ANSWER_BYTES_MAX
        };
        self.stream.by_ref().take(bytes_max as u64).read_line(&mut line)?;
        if line.ends_with('\n') { Ok(line) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}
