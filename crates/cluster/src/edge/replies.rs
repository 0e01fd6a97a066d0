//! Invariant I24: a request gets exactly one complete reply. A single frame carries all stanzas of the reply, and the `Answer`
//! that ends the request. So the edge can accept or reject the whole reply before it sends any stanza of the frame.

use conclave_muc::Audience;
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::{Encoded, Session, Stanza, StanzaError, StanzaName};

use super::{Edge, Sessions, Waiting};
use crate::delivery::answer::HomeReply;
use crate::delivery::frame::Direct;
use crate::delivery::request::{Request, RequestKind};
use crate::delivery::{EncodedFrame, RoomEvent};
use crate::planted::{self, Bug};

/// The error sent in place of a reply that does not fit into the session's queue.
pub fn crowded() -> StanzaError {
    StanzaError::wait("too many stanzas are queued for you (`outbound_queue_*_max`); read them, then try again")
}

/// Describes the reply to one session's request: which stanzas of a frame belong to it, and whether to deliver them.
#[derive(Clone, Copy)]
pub(super) struct Reply {
    /// The id of the session that made the request.
    asker: u64,
    is_logged: bool,
    /// Whether to deliver the reply. It is `false` if the session has already been sent an error instead.
    pub is_wanted: bool,
}

impl Reply {
    /// Returns the stanza in `part` if it is an IQ result or error for the session that made the request.
    pub fn in_room<'a>(&self, part: &'a RoomEvent) -> Option<&'a Encoded> {
        let RoomEvent::Send { to: Audience::Session(session), views, .. } = part else { return None };
        views.single().filter(|stanza| session.id == self.asker && stanza.name == StanzaName::Iq)
    }

    /// If `direct` is part of this reply, returns its receiver and its stanza. Examples are archive results and errors.
    ///
    /// In the frame of a log entry, direct stanzas come from users, so they are never part of a reply.
    pub fn outside<'a>(&self, direct: &'a Direct) -> Option<(&'a Session, &'a [u8])> {
        let Direct::Stanza { session, bytes, .. } = direct else { return None };
        let is_torn = planted::is(Bug::PageTorn) && StanzaName::of(bytes) == Some(StanzaName::Message);
        (session.id == self.asker && !self.is_logged && !is_torn).then_some((session, bytes))
    }

    fn amount(&self, frame: &EncodedFrame) -> Amount {
        let parts = frame.sections.iter().flat_map(|(_, parts)| parts);
        let in_rooms = parts.filter_map(|part| self.in_room(part)).map(|stanza| stanza.rest.len());
        let outside = frame.direct.iter().filter_map(|direct| self.outside(direct)).map(|(_, bytes)| bytes.len());
        in_rooms.chain(outside).fold(Amount::default(), |sum, bytes| sum.plus(Amount { stanzas: 1, bytes }))
    }
}

impl<H: Clone> Edge<H> {
    /// Decides whether to deliver the reply in `frame` to the requesting session. May send that session an error instead.
    pub(super) fn judge_reply(&self, frame: &EncodedFrame, sessions: &impl Sessions<Handle = H>) -> Option<Reply> {
        let answer = frame.answers.first().filter(|answer| answer.verdict == HomeReply::Done)?;
        let reply = Reply { asker: answer.session, is_logged: frame.index.is_some(), is_wanted: true };
        let waiting = self.places.get(&(answer.session, answer.number)).and_then(|place| self.waiting.get(place));

        // If the request is no longer pending, it has timed out, and the session already has an error. Drop this reply, because
        // RFC 6120 §8.2.3 allows only one.
        let Some(Waiting { request, has_missed_frames, .. }) = waiting else { return Some(Reply { is_wanted: false, ..reply }) };

        // Only the reply to a read-only query may be replaced with an error. A logged change has succeeded, so an error would be
        // false. The reply to a change is short, and is always delivered.
        let is_query = !reply.is_logged
            && !matches!(request.kind, RequestKind::DirectStanza(..))
            && matches!(request.kind.stanza(), Some(Stanza::Iq(iq)) if iq.is_request());
        let Some(handle) = is_query.then(|| sessions.find(&request.session)).flatten() else { return Some(reply) };

        let error = match reply.amount(frame) {
            // The edge missed the frame with the reply, and retried the request. The home recognised the duplicate, and so sent
            // no stanzas.
            Amount { stanzas: 0, .. } if *has_missed_frames => {
                StanzaError::wait("the response was lost; it is not known whether the request was carried out")
            }
            amount if !sessions.takes_reply(&handle, amount) => crowded(),
            _ => return Some(reply),
        };

        refuse(request, &error, &handle, sessions);
        Some(Reply { is_wanted: false, ..reply })
    }
}

/// Sends the requester another occupant's reply to its IQ. Sends an error instead if the reply does not fit into the queue.
pub(super) fn relay<S: Sessions>(request: &Request, reply: &Encoded, sessions: &S) {
    let Some(handle) = sessions.find(&request.session) else { return };
    match sessions.takes_reply(&handle, Amount { stanzas: 1, bytes: reply.rest.len() }) {
        true => sessions.send(&handle, reply),
        false => refuse(request, &crowded(), &handle, sessions),
    }
}

pub(super) fn refuse<S: Sessions>(request: &Request, error: &StanzaError, handle: &S::Handle, sessions: &S) {
    if let Some(reply) = request.kind.stanza().and_then(|stanza| stanza.error_reply(error)) {
        match &request.kind {
            RequestKind::Remote(remote) => {
                sessions.queue(handle, Outgoing::Copy(reply.for_receiver(remote.from.as_str()).into()))
            }
            _ => sessions.send(handle, &reply),
        }
    }
}
