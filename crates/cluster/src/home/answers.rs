//! Answers requests without a log entry. Each answer waits for a barrier.

use conclave_meta::Incarnation;
use conclave_muc::{Effect, Origin};
use conclave_xmpp::{Attachment, BareJid, Encoded, Session, Stanza, StanzaError};

use super::barrier::Unlogged;
use super::context::HomeContext;
use super::proposals::too_large;
use crate::delivery::answer::{Answer, HomeReply};
use crate::delivery::frame::Direct;
use crate::delivery::request::Request;

/// A request, and the attachment of its session.
#[derive(Clone, Copy)]
pub(super) struct Asking<'a> {
    pub request: &'a Request,
    pub at: Attachment,
}

impl Asking<'_> {
    /// The answer to the request, and the attachment that it goes to.
    pub fn answer(self, verdict: HomeReply) -> (Answer, Attachment) {
        (Answer { session: self.request.session.id, number: self.request.number, verdict }, self.at)
    }

    /// The output that answers the request as done, still without stanzas.
    fn done(self) -> Unlogged {
        Unlogged {
            answers: vec![self.answer(HomeReply::Done)],
            asker: Some((self.request.session.clone(), self.at)),
            is_signal: self.request.kind.is_signal(),
            ..Unlogged::default()
        }
    }
}

impl HomeContext<'_> {
    /// Answers `request` as done without executing it. Use this when a later request of the same session has made it obsolete.
    pub fn superseded(&mut self, from: Incarnation, request: &Request) {
        if self.serves() {
            self.done(Asking { request, at: from.attachment() });
        }
    }

    pub fn answer_user(&mut self, reply: Option<Encoded>, asking: Asking<'_>) {
        let Asking { request, at } = asking;
        let bytes = |reply: Encoded| reply.for_receiver(request.sender().as_str());
        let direct = reply.map(|reply| (direct(request.session.clone(), at, bytes(reply)), at));
        self.tell_directly(direct.into_iter().collect(), asking);
    }

    pub fn tell_directly(&mut self, direct: Vec<(Direct, Attachment)>, asking: Asking<'_>) {
        self.queue(Unlogged { direct, ..asking.done() });
        self.begin_barrier();
    }

    pub fn refuse_size(&mut self, room: &BareJid, stanza: &Stanza, asking: Asking<'_>) {
        self.shared.refused.size += 1;
        self.refuse(room, stanza, asking, &too_large());
    }

    pub fn refuse(&mut self, room: &BareJid, stanza: &Stanza, asking: Asking<'_>, error: &StanzaError) {
        let request = asking.request;
        let reply = stanza.error_reply(error).map(|reply| Effect::answer(&request.session, reply));
        self.answer(room, reply.into_iter().collect(), asking);
    }

    pub fn answer(&mut self, room: &BareJid, effects: Vec<Effect>, asking: Asking<'_>) {
        self.queue(Unlogged { room: Some((room.clone(), effects)), ..asking.done() });
        self.begin_barrier();
    }

    pub fn done(&mut self, asking: Asking<'_>) {
        self.tell(asking, HomeReply::Done);
    }

    pub fn tell(&mut self, asking: Asking<'_>, verdict: HomeReply) {
        let answer = asking.answer(verdict);
        let unlogged = Unlogged { answers: vec![answer], ..Unlogged::default() };
        self.queue(unlogged);
        self.begin_barrier();
    }
}

pub(super) fn direct(session: Session, at: Attachment, bytes: Vec<u8>) -> Direct {
    Direct::Stanza { session, node: Incarnation::of(at).node, bytes }
}

pub(super) fn origin(Asking { request, at }: Asking<'_>) -> Origin {
    let (iq, presence) = match request.kind.stanza() {
        Some(Stanza::Iq(iq)) => (iq.head.id.clone(), None),
        Some(Stanza::Presence(presence)) => (None, presence.head.id.clone()),
        Some(Stanza::Message(_)) | None => (None, None),
    };
    Origin { session: request.session.clone(), attachment: at, number: request.number, floor: request.floor, iq, presence }
}
