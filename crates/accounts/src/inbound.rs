//! The home of the receiver's account decides everything that arrives: existence first, then blocking, then the rules of the
//! stanza's kind.

use conclave_xmpp::{Encoded, Jid, Message, MessageKind, PresenceKind, Stanza, StanzaError};

use crate::features::{blocking, last_activity, messages, pep, presence, push, subscription, unavailable, wipes};
use crate::planted::{self, Bug};
use crate::{AccountStep, Content, Decision, Delivery, Envelope, remote};

impl Decision {
    /// Decides an envelope. The errors for its sender go into the outbox.
    pub fn open(&mut self, envelope: &Envelope) {
        let Envelope { from, content, .. } = envelope;
        if let Content::Stanza(encoded) = content {
            return envelope.to.iter().for_each(|to| self.open_stanza(envelope, to, encoded));
        }
        if let Content::FileLink(link) = content {
            return self.follow_link(from, link);
        }
        if self.is_from_deleted(envelope) && !matches!(content, Content::Unavailable(_)) {
            return;
        }
        // A withdrawal matters only while the block lasts.
        let is_about_block = matches!(content, Content::Withdrawn);
        // A blocked sender gets no answer to a probe, because `unsubscribed` would change its roster.
        let to: Vec<&Jid> = envelope.to.iter().filter(|to| self.state.blocks(&to.to_bare(), from) == is_about_block).collect();
        let first = self.steps.len();
        match content {
            Content::Presence(stanza) => presence::deliver(self, &to, Some(&from.to_bare()), stanza),
            Content::Unavailable(stanza) => presence::deliver(self, &to, None, stanza),
            Content::Probe => to.iter().for_each(|to| presence::answer_probe(self, &to.to_bare(), from)),
            Content::TeamProbe => to.iter().for_each(|to| presence::answer_team_probe(self, &to.to_bare(), from)),
            Content::Blocked => to.iter().for_each(|to| blocking::withdraw_presences(self, &to.to_bare(), &from.to_bare())),
            Content::Withdrawn => presence::deliver(self, &to, None, &presence::plain(from, PresenceKind::Unavailable)),
            Content::ItemProbe(nodes) => {
                to.iter().for_each(|to| pep::events::send_last_items(self, &to.to_bare(), from, Some(nodes)))
            }
            Content::Event { node, is_explicit, stanza } => {
                pep::events::deliver(self, (&from.to_bare(), node), &to, *is_explicit, stanza)
            }
            Content::Stanza(_) | Content::FileLink(_) => {}
        }
        for step in &mut self.steps[first..] {
            if let AccountStep::Send(sessions, ..) = step {
                sessions.retain(|session| !envelope.except.contains(&session.jid));
            }
        }
    }

    /// Answers the stanza in an envelope with an error.
    pub fn refuse(&mut self, envelope: &Envelope, error: &StanzaError) {
        let Content::Stanza(encoded) = &envelope.content else { return };
        for to in &envelope.to {
            let reply = Stanza::from_text(&encoded.for_receiver(to.as_str())).ok().and_then(|stanza| stanza.error_reply(error));
            if let Some(reply) = reply.filter(|_| !self.is_from_deleted(envelope)) {
                self.post(&to.to_bare(), [envelope.from.clone()], &Content::Stanza(reply));
            }
        }
    }

    fn is_from_deleted(&self, envelope: &Envelope) -> bool {
        self.state.has_ended(&envelope.from.to_bare(), envelope.generation)
    }

    fn open_stanza(&mut self, envelope: &Envelope, to: &Jid, encoded: &Encoded) {
        // A home wrote the stanza from parsed elements, so it is well-formed.
        let Ok(stanza) = Stanza::from_text(&encoded.for_receiver(to.as_str())) else { return };
        // The messages and errors of a deleted account still arrive. A subscription would pass to the next account of that name.
        let may_subscribe = match &stanza {
            Stanza::Message(_) => false,
            Stanza::Iq(iq) => iq.is_request(),
            Stanza::Presence(sent) => matches!(sent.kind, PresenceKind::Subscribe | PresenceKind::Subscribed),
        };
        if may_subscribe && self.is_from_deleted(envelope) {
            return;
        }
        if let Err(error) = self.attempt(|decision| decision.inbound(&envelope.from, to, &stanza, encoded)) {
            self.refuse(envelope, &error);
        }
    }

    /// Decides a stanza to an account of this shard. `encoded` is the stanza as the receiver gets it. After an error, the caller
    /// must drop the decision, and send the error to `from`.
    pub fn inbound(&mut self, from: &Jid, to: &Jid, stanza: &Stanza, encoded: &Encoded) -> Result<(), StanzaError> {
        let account = to.to_bare();
        let exists = self.state.exists(&account, &*self.at.directory);
        let is_in_trash = self.at.directory.is_in_trash(&account);
        let is_blocked = self.state.blocks_stanza(&account, from, stanza)
            && !is_servers_reply(from, to, stanza)
            && !planted::is(Bug::BlocklistIgnored);
        let is_from_own_room = from.domain() != to.domain() && !self.at.directory.is_remote(from);
        match stanza {
            Stanza::Presence(request) if request.kind == PresenceKind::Subscribe && !exists => {
                subscription::refuse(self, &account, &from.to_bare(), &unavailable());
            }
            // An undo must not bring back a subscription that the contact has ended meanwhile.
            Stanza::Presence(sent) if (exists || is_in_trash) && subscription::is_one(sent) => {
                subscription::inbound(self, &account, &from.to_bare(), sent.kind, (!is_blocked).then_some(encoded));
            }
            // Nor must it bring back a message that was retracted meanwhile.
            Stanza::Message(message) if is_in_trash && !is_blocked && wipes::is_retraction(&account, from, to, message) => {
                self.note_retraction(&account, from, to, message)?;
            }
            // Anybody can name an author, so an error would tell whom the account blocks.
            Stanza::Message(_) if is_blocked && !is_from_own_room && !self.state.blocks(&account, from) => {}
            _ if !exists || is_blocked => return undeliverable(stanza),
            Stanza::Message(message) => {
                let first = self.steps.len();
                messages::file_received(self, from, to, message, encoded)?;
                push::note_message(self, &account, from, stanza, first);
            }
            Stanza::Iq(iq) if to.resource().is_none() => {
                let request = remote::account_iq(from, to, iq).ok_or_else(unavailable)?;
                let result = iq.result(self.set(&request)?.as_ref());
                self.post(to, [from.clone()], &Content::Stanza(result));
                pep::subscribers::welcome(self, &request);
            }
            Stanza::Iq(_) | Stanza::Presence(_) => {
                if let Stanza::Iq(iq) = stanza {
                    last_activity::check_idle_query(self, from, to, iq)?;
                }
                let receivers = self.state.receivers_of(from, to, stanza).into_iter().filter(|bound| !bound.is_orphaned());
                let receivers: Vec<_> = receivers.map(|bound| bound.session).collect();
                if receivers.is_empty() {
                    return undeliverable(stanza);
                }
                self.send(&receivers, Delivery::Refusable(to.clone()), encoded);
            }
        }
        Ok(())
    }
}

/// Whether a home answers a message or an IQ in the name of an account. A user's own come from a full JID. The answer passes a
/// blocklist, because the sender must learn that its stanza was refused.
fn is_servers_reply(from: &Jid, to: &Jid, stanza: &Stanza) -> bool {
    from.resource().is_none() && from.domain() == to.domain() && !matches!(stanza, Stanza::Presence(_))
}

/// RFC 6121 §8.5: presences are dropped in silence.
pub(crate) fn undeliverable(stanza: &Stanza) -> Result<(), StanzaError> {
    match stanza {
        Stanza::Presence(_) => Ok(()),
        Stanza::Message(message) => undeliverable_message(message),
        Stanza::Iq(_) => Err(unavailable()),
    }
}

/// Headlines are dropped in silence (RFC 6121 §8.5.2.2.1). So are chat states, because clients would show an error for each.
pub(crate) fn undeliverable_message(message: &Message) -> Result<(), StanzaError> {
    if message.kind == MessageKind::Headline || messages::is_transient(message) { Ok(()) } else { Err(unavailable()) }
}
