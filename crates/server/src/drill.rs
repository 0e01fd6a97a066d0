//! `conclave drill` and `conclave demo`: nodes fail while clients talk, and the clients judge what they have received.

pub mod demo;
pub(crate) mod live;
pub(crate) mod report;
pub(crate) mod scripts;
mod talk;

use std::io;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// SIGINT, SIGQUIT, SIGTERM, and the SIGHUP of a closed terminal. A drill must clean up after each.
pub(crate) struct Interrupts {
    interrupt: Signal,
    quit: Signal,
    terminate: Signal,
    hangup: Signal,
}

impl Interrupts {
    /// From now on, these signals no longer end the process.
    pub fn catch() -> io::Result<Interrupts> {
        Ok(Interrupts {
            interrupt: signal(SignalKind::interrupt())?,
            quit: signal(SignalKind::quit())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: signal(SignalKind::hangup())?,
        })
    }

    /// Runs `work` until a signal comes. The error is a sentence that names the signal.
    async fn unless_interrupted<T>(&mut self, work: impl Future<Output = T>) -> Result<T, String> {
        let name = tokio::select! {
            biased;
            _ = self.interrupt.recv() => "SIGINT",
            _ = self.quit.recv() => "SIGQUIT",
            _ = self.terminate.recv() => "SIGTERM",
            _ = self.hangup.recv() => "SIGHUP",
            done = work => return Ok(done),
        };
        Err(format!("stopped by {name}"))
    }
}
