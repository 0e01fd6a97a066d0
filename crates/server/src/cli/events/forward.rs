//! `conclave events forward`: posts each page of the feed, and saves its cursor once the receiver has accepted it.
//!
//! A retry reads the page again, so that it posts no text that was erased in the meantime.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use conclave_daemon::admin::operations::feed::FeedPage;
use conclave_daemon::terminal;
use serde_json::Value;
use tracing::info;

use super::backoff::Backoff;
use super::cursor_file::CursorFile;
use super::metrics::ForwarderMetrics;
use super::receiver::{Delivery, Failure, Receiver, id_of};
use super::set_aside;
use super::source::{ReadError, Source};

#[derive(Args, Debug)]
pub(super) struct ForwardArgs {
    /// The receiver. It must use https, unless it is on loopback
    pub url: String,
    /// The file with the secrets that sign each request, one `whsec_` secret in each line. It is read again for each request
    #[arg(long, value_name = "FILE")]
    pub secret_file: PathBuf,
    /// The file that keeps the cursor across restarts; created if it is missing
    #[arg(long, value_name = "FILE")]
    cursor_file: PathBuf,
    /// The CA certificates to trust for the receiver, or its own certificate [default: the system's]
    #[arg(long, value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Serve `/metrics` at this address, such as 127.0.0.1:9230, without authentication. The forwarder's alerts need it
    #[arg(long, value_name = "ADDRESS")]
    http: Option<SocketAddr>,
    /// Do not post the event with this id, and record that in the log and beside the cursor file. Repeat it for other events
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = set_aside::parse_id)]
    set_aside: Vec<String>,
}

struct Forwarder<'a> {
    args: &'a ForwardArgs,
    receiver: Receiver,
    file: CursorFile,
    cursor: String,
    backoff: Backoff,
    metrics: ForwarderMetrics,
}

/// Returns only with an error that no retry can mend.
pub(super) async fn run(args: &ForwardArgs, mut source: Source, start: &str) -> Result<(), String> {
    let mut forwarder = Forwarder::new(args, start)?;
    if let Some(address) = args.http {
        forwarder.metrics.serve(address).await?;
    }
    info!("forwarding events to {}", forwarder.receiver.endpoint);

    loop {
        let outcome = match source.read(&forwarder.cursor, forwarder.receiver.page_size.limit, true).await {
            Ok(page) => forwarder.forward(page).await,
            Err(ReadError::Failed(cause) | ReadError::Unavailable(cause)) => Err(cause.into()),
            Err(ReadError::Cursor(cause)) => {
                let path = args.cursor_file.display();
                return Err(terminal::escaped(&format!(
                    "{cause}. It comes from {path}, or from --after if that file is missing"
                )));
            }
        };

        match outcome {
            Ok(()) => forwarder.backoff.succeeded(),
            Err(failure) if failure.is_too_large => {}
            Err(failure) => forwarder.backoff.pause_at_least(failure.retry_after, &failure.cause).await,
        }
    }
}

impl<'a> Forwarder<'a> {
    fn new(args: &'a ForwardArgs, start: &str) -> Result<Forwarder<'a>, String> {
        let receiver = Receiver::new(args)?;
        let file = CursorFile::lock(&args.cursor_file)?;
        let cursor = file.read()?.unwrap_or_else(|| start.to_owned());
        let metrics = ForwarderMetrics::new(&args.cursor_file);
        Ok(Forwarder { args, receiver, file, cursor, backoff: Backoff::default(), metrics })
    }

    async fn forward(&mut self, page: FeedPage) -> Result<(), Failure> {
        let is_aside = |event: &Value| self.args.set_aside.iter().any(|id| id == id_of(event));
        let (aside, events): (Vec<Value>, Vec<Value>) = page.events.into_iter().partition(is_aside);

        if let Delivery::Truncated = self.receiver.deliver(&events, &self.cursor).await? {
            self.metrics.truncated.inc();
        }
        self.metrics.delivered.inc_by(events.len() as u64);

        if page.next != self.cursor {
            self.advance(page.next, &aside).await;
        } else if page.unavailable.is_empty() {
            self.file.touch(&self.cursor)?;
        } else {
            // Events may wait in the unavailable shards, so this is no progress.
            return Ok(());
        }

        self.metrics.note_progress(&events);
        Ok(())
    }

    /// The record comes first, so that the cursor passes no event in silence. Each write is retried without a new post.
    async fn advance(&mut self, next: String, aside: &[Value]) {
        for event in aside {
            while let Err(cause) = set_aside::record(&self.args.cursor_file, event, &self.cursor) {
                self.backoff.pause(&cause).await;
            }
            self.metrics.set_aside.inc();
        }

        self.cursor = next;
        while let Err(cause) = self.file.save(&self.cursor) {
            self.backoff.pause(&cause).await;
        }
    }
}
