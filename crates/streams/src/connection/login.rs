//! Supplies what the stream machine needs for a login: the account's credentials, and the login delay's verdict.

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
        // `block_in_place`, because checking a PLAIN password derives keys, which takes milliseconds.
        self.answer(|stream, out| block_in_place(|| stream.credentials(found.as_ref().map(|found| &*found.credentials), out)));
    }

    /// Applies the login delay to an attempt. Nothing is read during the delay, so a password guesser that hangs up still
    /// occupies its connection slot.
    pub(super) async fn admit(&mut self, attempt: Attempt) -> Result<(), StreamError> {
        let (began, admitted) = (Instant::now(), self.terms.logins.admit(self.client, &attempt));
        let is_admitted = self.terms.shutdown.run_until_cancelled(admitted).await.ok_or_else(shutting_down)?;
        // The delay does not count towards the login timeout, or it could lock out the account's owner.
        self.deadline += began.elapsed();
        self.answer(|stream, out| stream.admitted(is_admitted, out));
        Ok(())
    }
}
