//! Private messages that were sent to several sessions of one nick. A session that ends bounces its unread messages, without
//! knowing whether the other sessions read them. The home forwards a bounce to the sender only once all those sessions have
//! bounced the message.
//!
//! This state is not logged, so after a failover the next home forwards every bounce of an earlier message. The text of a bounce
//! says that the outcome is unknown.

use std::collections::VecDeque;

use conclave_muc::Room;
use conclave_muc::change::Private;
use conclave_xmpp::{BareJid, Condition, Message, MessageKind, Nick, Stanza, StanzaError, ns};

use crate::delivery::request::Request;

/// The maximum number of private messages whose bounces are tracked (about a megabyte). A bounce can come five minutes late, when
/// a parked session expires, so the limit suffices for ten messages a second. Above that rate, a sender may get an error for a
/// message that another session did read.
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
    /// If this session has bounced the private message: the sequence number of the request that carried the bounce.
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

    /// If `stanza` bounces a private message, records the bounce. Returns true if the home should drop the error, because another
    /// receiving session has not bounced that message.
    pub fn bounces_in_vain(&mut self, room: &BareJid, stanza: &Stanza, request: &Request) -> bool {
        let Some((sender, id)) = bounced(stanza) else { return false };
        // Several messages may match, because clients may omit or reuse ids. A session's unread messages are its newest, so take
        // the newest match that it has not bounced yet. A retry of a bounce has the same request number, and matches the same
        // message again.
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

/// If `stanza` is the bounce of a private message, returns that message's sender and id. Only `service-unavailable` counts as a
/// bounce; any other error comes from a client that did receive the message.
fn bounced(stanza: &Stanza) -> Option<(Nick, Option<&str>)> {
    let Stanza::Message(Message { kind: MessageKind::Error, head, payloads }) = stanza else { return None };
    let error = payloads.iter().find(|payload| payload.is("error", ns::CLIENT))?;
    let sender = Nick::of(head.to.as_ref()?)?.ok()?;
    (StanzaError::condition_of(error) == Condition::ServiceUnavailable).then_some((sender, head.id.as_deref()))
}
