//! Stanzas between local accounts and the addresses of other servers or components.

use std::slice::from_ref;

use conclave_xmpp::{BareJid, Encoded, Iq, Jid, Message, MessageKind, Presence, PresenceKind, Session, Stanza, StanzaError, ns};

use crate::features::remote_rooms::whispers;
use crate::features::{pep, presence, push, remote_rooms, spellings, subscription};
use crate::inbound::undeliverable;
use crate::outbound::{check_size, substitute_if_long};
use crate::sessions::relayed_abroad;
use crate::{AccountIq, Content, Decision, Delivery, Envelope};

/// The outbox uses this number in place of a shard for all remote addresses, so their envelopes delay no others. The gateway's
/// shard adds it to the number of the sending shard.
pub const LANE: u16 = 1 << 15;

/// A stanza whose sender or receiver is remote. The rules judge it by `from`, never by the session that carries it.
#[derive(Clone, PartialEq, Debug)]
pub struct RemoteStanza {
    /// The sender, whom the gateway or a node has verified.
    pub from: Jid,
    /// The receiver.
    pub to: Jid,
    /// The stanza, with both addresses in its head.
    pub stanza: Stanza,
}

impl RemoteStanza {
    /// Sets the addresses of `stanza`.
    pub fn new(from: Jid, to: Jid, mut stanza: Stanza) -> RemoteStanza {
        let (Stanza::Message(Message { head, .. }) | Stanza::Presence(Presence { head, .. }) | Stanza::Iq(Iq { head, .. })) =
            &mut stanza;
        (head.from, head.to) = (Some(from.clone()), Some(to.clone()));
        RemoteStanza { from, to, stanza }
    }

    /// `None` if `stanza` lacks an address.
    pub fn of(stanza: Stanza) -> Option<RemoteStanza> {
        Some(RemoteStanza { from: stanza.head().from.clone()?, to: stanza.head().to.clone()?, stanza })
    }

    /// Parses a stanza that a node has written.
    pub fn from_text(text: &[u8]) -> Option<RemoteStanza> {
        RemoteStanza::of(Stanza::from_text(text).ok()?)
    }

    /// The request, if this is an IQ that the server answers for an account.
    pub fn account_iq(&self) -> Option<AccountIq> {
        if let Stanza::Iq(iq) = &self.stanza { account_iq(&self.from, &self.to, iq) } else { None }
    }
}

/// Servers and rooms ask from bare JIDs. They get a made-up resource, to which the rules give no rights.
pub(crate) fn account_iq(from: &Jid, to: &Jid, iq: &Iq) -> Option<AccountIq> {
    AccountIq::of(&from.to_full().or_else(|| from.to_bare().with_resource(to.domain()).ok())?, iq)
}

/// Whether the sender gets an error if the stanza is not delivered. A client waits for the answer to a join or a subscription
/// request, but not to its other presences.
pub fn can_bounce(stanza: &Stanza) -> bool {
    match stanza {
        Stanza::Presence(presence) if presence.kind == PresenceKind::Available => {
            presence.payloads.iter().any(|payload| payload.is("x", ns::MUC))
        }
        Stanza::Presence(presence) => presence.kind == PresenceKind::Subscribe,
        Stanza::Message(message) => !matches!(message.kind, MessageKind::Headline | MessageKind::Error),
        Stanza::Iq(iq) => iq.is_request(),
    }
}

/// Whether a room sends this to an absent member. Nobody waits for its error.
pub fn is_offline_copy(stanza: &Stanza) -> bool {
    let Stanza::Message(message) = stanza else { return false };
    let is_to_account = message.head.to.as_ref().is_some_and(|to| to.resource().is_none() && to.local().is_some());
    message.kind == MessageKind::Groupchat && is_to_account && message.has_offline_copy_id()
}

/// Whether the server of an absent member answers such a copy. Prosody does so even when it pushes.
pub fn answers_offline_copy(RemoteStanza { from, stanza, .. }: &RemoteStanza) -> bool {
    let Stanza::Message(message) = stanza else { return false };
    message.kind == MessageKind::Error && from.resource().is_none() && message.has_offline_copy_id()
}

/// Whether a message belongs to the session's stay in a room. Other devices and the account's archive do not get it.
pub fn is_of_room(message: &Message) -> bool {
    let of_room = message.payloads.iter().find(|payload| payload.is("x", ns::MUC_USER));
    is_history(message) || of_room.is_some_and(|x| x.child("invite", ns::MUC_USER).or(x.child("decline", ns::MUC_USER)).is_none())
}

/// Like [`is_of_room`], for a received message. A room's notice to the bare JID, such as status 101, is a direct message.
pub fn is_for_occupant(message: &Message) -> bool {
    let is_to_session = message.head.to.as_ref().is_some_and(|to| to.resource().is_some());
    is_of_room(message) && (is_to_session || is_history(message))
}

/// Whether a message is one of a series in which a client would not notice a gap.
fn is_history(message: &Message) -> bool {
    message.kind == MessageKind::Groupchat
        || message.payloads.iter().any(|payload| payload.namespace().starts_with("urn:xmpp:mam:"))
}

/// Whether a room's stanza has this status code (XEP-0045 §15.6).
pub fn has_status(stanza: &Stanza, code: &str) -> bool {
    let mut statuses = stanza.payloads().iter().filter(|payload| payload.is("x", ns::MUC_USER)).flat_map(|x| x.children());
    statuses.any(|status| status.attribute("code") == Some(code))
}

/// Replaces the seat `old` by the one that the presence names. A room can change a nick unasked, and must not become a stranger.
fn follow_nick(seats: &mut Vec<Jid>, old: &Jid, presence: &Stanza) {
    let Some(place) = seats.iter().position(|seat| seat.is_same(old)) else { return };
    seats.remove(place);

    let room = old.to_bare();
    if !seats.iter().any(|seat| seat.to_bare().is_same(&room)) {
        let nick = presence.payloads().iter().find_map(|x| x.child("item", ns::MUC_USER)?.attribute("nick"));
        let new = nick.and_then(|nick| Jid::parse_lenient(&format!("{room}/{nick}")).ok());
        let bytes: usize = seats.iter().chain(&new).map(|seat| seat.as_str().len()).sum();
        let fits = presence::DIRECTED_REMOTE.check_len(bytes).is_ok();
        seats.push(new.filter(|_| fits).unwrap_or_else(|| old.clone()));
    }
}

impl Decision {
    /// Decides a stanza from a remote address to an account of this shard, or a letter or bounce to a remote address. After an
    /// error, the caller must drop the decision.
    pub fn remote(&mut self, remote: &RemoteStanza) -> Result<(), StanzaError> {
        let RemoteStanza { from, to, stanza } = remote;
        if let Some(marked) = whispers::marked(self, to, from, stanza) {
            return self.remote(&RemoteStanza::new(from.clone(), to.clone(), marked));
        }

        let (account, encoded) = (to.to_bare(), relayed_abroad(from, stanza, &*self.at.directory));
        if let Some(substitute) = substitute_if_long(stanza, &encoded) {
            return self.remote(&RemoteStanza::new(from.clone(), to.clone(), substitute));
        }
        check_size(&encoded)?;
        if self.at.directory.is_remote(to) {
            if is_offline_copy(stanza) { self.check_spare_outbox(to) } else { self.check_outbox(to) }?;
            self.post(from, [to.clone()], &Content::Stanza(encoded));
            return Ok(());
        }

        spellings::follow_sender(self, &account, from, stanza);
        if !remote_rooms::note_received(self, from, to, stanza) {
            return Ok(());
        }

        match stanza {
            Stanza::Presence(sent) if sent.kind == PresenceKind::Probe => {
                if !self.state.blocks(&account, from) && self.check_outbox(from).is_ok() {
                    presence::answer_probe(self, &account, from);
                    // A probe stands for a login (XEP-0163 §4.3.4). We do not ask which nodes the client wants.
                    if self.data(&account).subscription(&from.to_bare()).from {
                        pep::events::send_due_items(self, &account, from_ref(from), |_, when| when == pep::LastItem::OnPresence);
                    }
                }
                Ok(())
            }
            Stanza::Presence(sent) if subscription::is_one(sent) => {
                if sent.kind == PresenceKind::Subscribe {
                    self.check_outbox(from)?;
                }
                self.inbound(from, &account, stanza, &subscription::encoded(&from.to_bare(), sent))
            }
            Stanza::Presence(_) if to.resource().is_some() => self.deliver_to_session(from, to, stanza, &encoded),
            Stanza::Message(message) if is_for_occupant(message) => self.deliver_of_room(remote, message, &encoded),
            _ => self.inbound(from, to, stanza, &encoded),
        }
    }

    /// A room that no session has joined is a stranger. Its answer must not depend on whether the resource is bound.
    fn deliver_of_room(&mut self, remote: &RemoteStanza, message: &Message, encoded: &Encoded) -> Result<(), StanzaError> {
        let RemoteStanza { from, to, stanza } = remote;
        if to.resource().is_none() && message.kind == MessageKind::Groupchat {
            return self.take_room_copy(remote);
        }
        if to.resource().is_none() || !can_bounce(stanza) || !self.is_stranger(&to.to_bare(), from) {
            return self.deliver_to_session(from, to, stanza, encoded);
        }

        match message.kind {
            // The error makes the room remove an occupant that is gone.
            MessageKind::Groupchat => undeliverable(stanza),
            // A session can query an archive without joining. If it is gone, the archive still has the results.
            _ if is_history(message) => self.deliver_to_session(from, to, stanza, encoded).or(Ok(())),
            // A private message is for an occupant too.
            _ if from.resource().is_some() => undeliverable(stanza),
            _ => self.inbound(from, to, stanza, encoded),
        }
    }

    /// A room's line to the bare JID bounces (RFC 6121 §8.5.2.1.1), whether it wakes a phone or not.
    fn take_room_copy(&mut self, RemoteStanza { from, to, stanza }: &RemoteStanza) -> Result<(), StanzaError> {
        let Err(error) = undeliverable(stanza) else { return Ok(()) };

        let steps_before = self.steps.len();
        push::note_room_copy(self, &to.to_bare(), from, stanza);
        if self.steps.len() == steps_before {
            return Err(error);
        }

        // The caller would drop the pushes with an error.
        if let Some(bounce) = stanza.error_reply(&error).filter(|_| self.check_outbox(from).is_ok()) {
            self.post(to, [from.clone()], &Content::Stanza(bounce));
        }
        Ok(())
    }

    /// A session gets all that a room sends, or ends. That holds only if it has joined the room: a stranger could otherwise end
    /// the session by flooding it.
    pub(crate) fn deliver_to_session(
        &mut self,
        from: &Jid,
        to: &Jid,
        stanza: &Stanza,
        encoded: &Encoded,
    ) -> Result<(), StanzaError> {
        let Some(bound) = to.to_full().and_then(|to| self.state.holder(&to)).cloned() else { return undeliverable(stanza) };
        let is_seat = |seat: &Jid| remote_rooms::is_occupant_of(seat, from);
        let has_joined = bound.is(|state| state.directed.iter().any(is_seat));
        if self.state.blocks(&to.to_bare(), from) {
            // An error would make the room remove the user, who blocks only one occupant.
            return if has_joined { Ok(()) } else { undeliverable(stanza) };
        }
        if self.state.blocks_stanza(&to.to_bare(), from, stanza) {
            return Ok(());
        }
        // The session has changed its nick (XEP-0045 §7.6).
        if matches!(stanza, Stanza::Presence(_)) && has_status(stanza, "303") && has_status(stanza, "110") {
            self.change_session(&bound.session, |state| follow_nick(&mut state.directed, from, stanza));
        }
        let is_private = matches!(stanza, Stanza::Message(message) if !is_history(message));
        let delivery = if has_joined && !is_private { Delivery::Session } else { Delivery::Refusable(to.clone()) };
        self.send(&[bound.session], delivery, encoded);
        Ok(())
    }

    /// Passes an envelope for remote addresses to the gateway's session, as one stanza for each address.
    pub fn pass_to_gateway(&mut self, envelope: &Envelope, gateway: &Session) {
        let stanza = match &envelope.content {
            Content::Stanza(stanza)
            | Content::Presence(stanza)
            | Content::Unavailable(stanza)
            | Content::Event { stanza, .. } => stanza.clone(),
            Content::Probe => presence::plain(&envelope.from.to_bare(), PresenceKind::Probe),
            // The other server asks the client for its caps, and sends the items by itself.
            Content::ItemProbe(_) => return,
            // XMPP has no stanza for these.
            Content::TeamProbe | Content::Blocked | Content::Withdrawn | Content::FileLink(_) => return,
        };
        envelope.to.iter().for_each(|to| self.send(from_ref(gateway), Delivery::Refusable(to.clone()), &stanza));
    }

    /// Cancels the subscriptions between a deleted account and its remote contacts. The next account of that name would otherwise
    /// get their presence.
    pub fn cancel_remote_subscriptions(&mut self, account: &BareJid) {
        let data = self.data(account);
        let contacts = || data.contacts.entries().iter().map(|(jid, contact)| (jid, contact.subscription));
        let followed = contacts().filter(|(_, now)| now.to || now.is_asked).map(|(jid, _)| jid);
        let followers = contacts().filter(|(_, now)| now.from).map(|(jid, _)| jid);
        let followers = followers.chain(data.requests.entries().iter().map(|(jid, _)| jid));
        for (kind, mut to) in
            [(PresenceKind::Unsubscribe, Vec::from_iter(followed)), (PresenceKind::Unsubscribed, followers.collect())]
        {
            to.retain(|jid| self.at.directory.is_remote(jid));
            self.post(account, to.into_iter().map(|jid| Jid::clone(jid)), &Content::Stanza(presence::plain(account, kind)));
        }
    }
}
