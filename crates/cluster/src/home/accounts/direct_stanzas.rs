//! Stanzas that come straight to the shard of their receiver, without passing an outbox.

use conclave_accounts::BoundSession;
use conclave_accounts::sessions::{BoundSessions, relayed};
use conclave_xmpp::{Condition, Jid, Stanza, StanzaError, Timestamp};

use super::Accounts;
use crate::home::ENTRY_BYTES_MAX;
use crate::home::ahead::RequestId;
use crate::home::answers::{Asking, direct, origin};
use crate::home::context::HomeContext;
use crate::shard::entry::ShardChange;

impl Accounts {
    /// Decides a message that has not passed the outbox: one from a room, an announcement, a bounce, or one from a session
    /// without the account features.
    fn receive_message(&mut self, home: &mut HomeContext, to: &Jid, stanza: &Stanza, asking: Asking<'_>) {
        let sender = &asking.request.session.jid;
        let is_user = sender.domain() == to.domain() && sender.local().is_some();
        let from: Jid = if is_user { sender.clone().into() } else { sender.to_bare().into() };
        let mut decision = self.decision(home, false);
        let decided = decision.inbound(&from, to, stanza, &relayed(sender, stanza));
        self.conclude(home, decided.map(|()| decision), stanza, asking);
    }

    /// Sends a stanza to the currently bound sessions of `to`. The stanza goes through the log, so it arrives exactly once even
    /// if connections break. A bare chat state (such as "typing") is relayed without the log.
    pub fn ask_user(&mut self, home: &mut HomeContext, to: &Jid, stanza: &Stanza, asking: Asking<'_>, now: Timestamp) {
        let request = asking.request;
        home.advance_time(now);

        let is_chat_state = matches!(stanza, Stanza::Message(message) if message.is_only_chat_state());
        if !is_chat_state && matches!(stanza, Stanza::Message(_)) {
            return self.receive_message(home, to, stanza, asking);
        }

        let mut receivers = home.speculative_accounts().receivers(&request.session, to, stanza);
        receivers.retain(|receiver| !receiver.is_orphaned());
        if receivers.is_empty() {
            let error = BoundSessions::unreachable(stanza).filter(|_| !is_chat_state);
            return home.answer_user(error, asking);
        }

        let bytes = relayed(&request.session.jid, stanza).for_receiver(to.as_str());
        if is_chat_state {
            let typing =
                |receiver: BoundSession| (direct(receiver.session, receiver.attachment, bytes.clone()), receiver.attachment);
            return home.tell_directly(receivers.into_iter().map(typing).collect(), asking);
        }
        if home.is_overtaken(request) {
            let error = StanzaError::wait("the stanza was not delivered, and the original error was lost; send it again");
            return home.answer_user(stanza.error_reply(&error), asking);
        }

        let to = receivers.into_iter().map(|receiver| receiver.session).collect();
        let change = ShardChange::User { origin: origin(asking), to, stanza: bytes };
        if !home.propose(change, Some(RequestId { session: request.session.id, number: request.number })) {
            home.shared.refused.size += 1;
            let error = StanzaError::new(Condition::PolicyViolation)
                .text(format!("the stanza exceeds the maximum of {ENTRY_BYTES_MAX} bytes"));
            home.answer_user(stanza.error_reply(&error), asking);
        }
    }
}
