//! The answers that the stream machine needs for a login.

use conclave_xmpp::BareJid;
use conclave_xmpp::sasl::Attempt;
use conclave_xmpp::stream_error::StreamError;
use tokio::task::block_in_place;
use tokio::time::Instant;

use super::Connection;
use super::refusals::shutting_down;

impl Connection {
    pub(super) fn look_up(&mut self, account: &BareJid) {
        let found = (self.terms.look_up)(account);
        self.generation = found.as_ref().map_or(0, |found| found.generation);
        // Checking a PLAIN password derives keys, which takes milliseconds.
        self.answer(|stream, out| block_in_place(|| stream.credentials(found.as_ref().map(|found| &*found.credentials), out)));
    }

    /// Nothing is read during a delay, so a guesser that hangs up still occupies its place.
    pub(super) async fn admit(&mut self, attempt: Attempt) -> Result<(), StreamError> {
        let (began, admitted) = (Instant::now(), self.terms.logins.admit(self.client, &attempt));
        let is_admitted = self.terms.shutdown.run_until_cancelled(admitted).await.ok_or_else(shutting_down)?;
        // Otherwise the delay could lock an owner out by the login timeout.
        self.deadline += began.elapsed();
        self.answer(|stream, out| stream.admitted(is_admitted, out));
        Ok(())
    }
}
