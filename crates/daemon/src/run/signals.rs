//! Handles shutdown signals and the closing of standard input, and keeps other signals from terminating the process.

use std::future::pending;
use std::io;
use std::os::fd::AsFd;

use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Signals that the node catches, because their default action would terminate it. SIGHUP reloads the certificate. SIGUSR1 and
/// SIGUSR2 are ignored.
const HARMLESS: [fn() -> SignalKind; 3] = [SignalKind::hangup, SignalKind::user_defined1, SignalKind::user_defined2];

/// Installs handlers so that the `HARMLESS` signals do not terminate the process. The listeners can be dropped, because Tokio
/// never uninstalls a handler.
pub(super) fn outlive_harmless() -> io::Result<()> {
    HARMLESS.into_iter().try_for_each(|kind| signal(kind()).map(drop))
}

pub struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    /// Installs handlers for SIGTERM and SIGINT. Afterwards, these signals no longer terminate the process by themselves.
    pub fn new() -> io::Result<Signals> {
        Ok(Signals { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }

    /// Waits for SIGTERM or SIGINT, and returns the name of the signal that arrived.
    pub async fn wait(mut self) -> &'static str {
        tokio::select! {
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.interrupt.recv() => "SIGINT",
        }
    }
}

pub(super) fn stdin_pipe() -> io::Result<pipe::Receiver> {
    pipe::Receiver::from_owned_fd(io::stdin().as_fd().try_clone_to_owned()?)
}

/// Returns when the other end of standard input is closed, which also happens when the parent process is killed.
pub(super) async fn closed(stdin: Option<pipe::Receiver>) {
    let Some(mut stdin) = stdin else { return pending().await };
    let mut ignored = [0; 64];
    while stdin.read(&mut ignored).await.is_ok_and(|bytes| bytes > 0) {}
}
