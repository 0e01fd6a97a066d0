//! Private messages that several sessions of a nick have got. A session that ends bounces the messages that its client has not
//! read, and knows nothing of the others. The home passes the error on only when every session has bounced the message.
//!
//! This is not logged. The next home passes on every such error, whose text says that the outcome is unknown.

use std::collections::VecDeque;

use conclave_muc::Room;
use conclave_muc::change::Private;
use conclave_xmpp::{BareJid, Condition, Message, MessageKind, Nick, Stanza, StanzaError, ns};

use crate::delivery::request::Request;

/// Messages that a home remembers, at most: about a megabyte. That covers ten a second for the five minutes in which a
/// parked session bounces them. If one account sends more, other senders may get needless errors, and lose nothing.
const REMEMBERED_MAX: usize = 4096;

/// The newest of these messages in all rooms of the shard, the oldest first.
#[derive(Debug, Default)]
pub(super) struct SharedWhispers(VecDeque<Whisper>);

#[derive(Debug)]
struct Whisper {
    room: BareJid,
    from: Nick,
    id: Option<String>,
    receivers: Vec<Receiver>,
}

#[derive(Debug)]
struct Receiver {
    session: u64,
    /// The number of the request by which the session has bounced the message.
    bounced_by: Option<u64>,
}

impl SharedWhispers {
    /// Notes a committed private message.
    pub fn note(&mut self, room: &Room, private: &Private) {
        let seats = room.seats_of(&private.to);
        if seats.len() < 2 {
            return;
        }
        if self.0.len() >= REMEMBERED_MAX {
            self.0.pop_front();
        }
        let receivers = seats.iter().map(|seat| Receiver { session: seat.session.id, bounced_by: None }).collect();
        let id = private.id.as_deref().map(str::to_owned);
        self.0.push_back(Whisper { room: room.jid().clone(), from: private.from.clone(), id, receivers });
    }

    /// Notes it if a stanza bounces a private message. Returns whether it does, and another session still has that message.
    pub fn bounces_in_vain(&mut self, room: &BareJid, stanza: &Stanza, request: &Request) -> bool {
        let Some((sender, id)) = bounced(stanza) else { return false };
        // Clients may omit ids, or use one twice. A session bounces its newest messages, each by a request of its own.
        let is_open = |receiver: &Receiver| {
            receiver.session == request.session.id && receiver.bounced_by.is_none_or(|number| number == request.number)
        };
        let is_it = |whisper: &&mut Whisper| whisper.id.as_deref() == id && whisper.from == sender && whisper.room == *room;
        for whisper in self.0.iter_mut().rev().filter(is_it) {
            if let Some(receiver) = whisper.receivers.iter_mut().find(|receiver| is_open(receiver)) {
                receiver.bounced_by = Some(request.number);
                return whisper.receivers.iter().any(|receiver| receiver.bounced_by.is_none());
            }
        }
        false
    }
}

/// The sender and the id of the private message that a session has not taken. Any other error is the answer of a client that
/// has the message.
fn bounced(stanza: &Stanza) -> Option<(Nick, Option<&str>)> {
    let Stanza::Message(Message { kind: MessageKind::Error, head, payloads }) = stanza else { return None };
    let error = payloads.iter().find(|payload| payload.is("error", ns::CLIENT))?;
    let sender = Nick::of(head.to.as_ref()?)?.ok()?;
    (StanzaError::condition_of(error) == Condition::ServiceUnavailable).then_some((sender, head.id.as_deref()))
}
