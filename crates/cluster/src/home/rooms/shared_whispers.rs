//! Tracks the bounces of private messages that went to several sessions of one nick.
//!
//! When a session ends, it bounces its unread messages. Another session of the nick may have read them, though. So the home
//! forwards a bounce to the sender only after every receiving session has bounced the message.
//!
//! This state is not logged, so after a failover the next home forwards every bounce of an earlier message. The text of a bounce
//! says that the outcome is unknown.

use std::collections::VecDeque;

use conclave_muc::Room;
use conclave_muc::change::Private;
use conclave_xmpp::{BareJid, Condition, Message, MessageKind, Nick, Stanza, StanzaError, ns};

use crate::delivery::request::Request;

/// How many private messages the home tracks for bounces; they take about a megabyte. A parked session may bounce a message five
/// minutes later, when it expires. So this limit covers about ten messages a second. At higher rates, a sender may get an error
/// although another session read the message.
const REMEMBERED_MAX: usize = 4096;

/// The shard's most recent private messages to nicks that several sessions share, oldest first.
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
    /// The number of the request by which this session bounced the private message; `None` if it has not bounced the message.
    bounced_by: Option<u64>,
}

impl SharedWhispers {
    /// Remembers a committed private message if it went to several sessions.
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

    /// Records `stanza` if it is the bounce of a private message. Returns true if another session also received that message and
    /// has not bounced it. The home then drops the bounce.
    pub fn bounces_in_vain(&mut self, room: &BareJid, stanza: &Stanza, request: &Request) -> bool {
        let Some((sender, id)) = bounced(stanza) else { return false };
        // Several messages may match, because clients may omit or reuse ids. A session bounces only unread messages, which are
        // its newest. So take the newest match that the session has not bounced yet. A retried bounce has the same request
        // number, and matches the same message again.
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

/// If `stanza` is the bounce of a private message, returns the sender and id of the original message. Only `service-unavailable`
/// counts as a bounce. Any other error means that a client did receive the message.
fn bounced(stanza: &Stanza) -> Option<(Nick, Option<&str>)> {
    let Stanza::Message(Message { kind: MessageKind::Error, head, payloads }) = stanza else { return None };
    let error = payloads.iter().find(|payload| payload.is("error", ns::CLIENT))?;
    let sender = Nick::of(head.to.as_ref()?)?.ok()?;
    (StanzaError::condition_of(error) == Condition::ServiceUnavailable).then_some((sender, head.id.as_deref()))
}
