//! Invariant I24: a request gets exactly one reply, and gets all of it. One frame carries both the reply and the answer that
//! completes the request. So the edge accepts or rejects the whole reply before it sends any stanza of the frame.

use conclave_muc::Audience;
use conclave_xmpp::backlog::Amount;
use conclave_xmpp::{Encoded, Session, Stanza, StanzaError, StanzaName};

use super::{Edge, Sessions, Waiting};
use crate::delivery::answer::Verdict;
use crate::delivery::frame::Direct;
use crate::delivery::request::{Request, RequestKind};
use crate::delivery::{EncodedFrame, RoomEvent};
use crate::planted::{self, Bug};

/// The error sent in place of a reply that does not fit into the session's queue.
pub fn crowded() -> StanzaError {
    StanzaError::wait("too many stanzas are queued for you; read them, then try again")
}

/// The reply in a frame.
#[derive(Clone, Copy)]
pub(super) struct Reply {
    /// The id of the session that asked.
    asker: u64,
    is_logged: bool,
    /// Whether the session gets the reply. If not, it has got an error instead.
    pub is_wanted: bool,
}

impl Reply {
    /// The stanza of a room event, if it is an IQ result or error for the requester.
    pub fn in_room<'a>(&self, part: &'a RoomEvent) -> Option<&'a Encoded> {
        let RoomEvent::Send { to: Audience::Session(session), views, .. } = part else { return None };
        views.single().filter(|stanza| session.id == self.asker && stanza.name == StanzaName::Iq)
    }

    /// The requester and the stanza, if `direct` belongs to the reply: as part of an archive page, or as an error. In a logged
    /// frame it never does, because there it is a stanza from a user.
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
    /// Decides whether the requester gets the reply in a frame. If an error replaces the reply, sends the error.
    pub(super) fn judge_reply(&self, frame: &EncodedFrame, sessions: &impl Sessions<Handle = H>) -> Option<Reply> {
        let answer = frame.answers.first().filter(|answer| answer.verdict == Verdict::Done)?;
        let reply = Reply { asker: answer.session, is_logged: frame.index.is_some(), is_wanted: true };
        let waiting = self.places.get(&(answer.session, answer.number)).and_then(|place| self.waiting.get(place));
        // The edge has told the session that the outcome is unknown, and RFC 6120 §8.2.3 allows no second reply.
        let Some(Waiting { request, has_missed_frames, .. }) = waiting else { return Some(Reply { is_wanted: false, ..reply }) };
        // Only replies to queries are replaced. The result of a change is short, and an error would falsely report a failure.
        let is_query = !reply.is_logged && matches!(&request.ask, RequestKind::Room(_, Stanza::Iq(iq)) if iq.is_request());
        let Some(handle) = is_query.then(|| sessions.find(&request.session)).flatten() else { return Some(reply) };
        let error = match reply.amount(frame) {
            // The request was a retry that the home found in its log, and the original result was in a lost frame.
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

/// Sends the reply of another occupant, or an error if the queue has no room for it.
pub(super) fn relay<S: Sessions>(request: &Request, reply: &Encoded, sessions: &S) {
    let Some(handle) = sessions.find(&request.session) else { return };
    match sessions.takes_reply(&handle, Amount { stanzas: 1, bytes: reply.rest.len() }) {
        true => sessions.send(&handle, reply),
        false => refuse(request, &crowded(), &handle, sessions),
    }
}

fn refuse<S: Sessions>(request: &Request, error: &StanzaError, handle: &S::Handle, sessions: &S) {
    if let Some(reply) = request.ask.stanza().and_then(|stanza| stanza.error_reply(error)) {
        sessions.send(handle, &reply);
    }
}
