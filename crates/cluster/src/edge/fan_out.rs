//! Puts the stanzas of a frame into the queues of this node's sessions.

use conclave_accounts::Delivery;
use conclave_muc::{Audience, SeatChange, View};
use conclave_xmpp::backlog::Outgoing;
use conclave_xmpp::{BareJid, Encoded, Session, StanzaName};

use super::replies::Reply;
use super::{Bounce, Edge, EdgeOutput, Sessions, Undelivered, blocking};
use crate::delivery::frame::{Direct, Spliced};
use crate::delivery::{RoomEvent, Views};

impl<H: Clone> Edge<H> {
    pub(super) fn deliver_direct(
        &self,
        all: &[Direct],
        reply: Option<Reply>,
        sessions: &impl Sessions<Handle = H>,
        out: &mut Vec<EdgeOutput>,
    ) {
        for direct in all {
            let of_reply = reply.and_then(|reply| {
                let (asker, bytes) = reply.outside(direct)?;
                Some((asker, Encoded::of_receiver(bytes, asker.jid.as_str())?, reply.is_wanted))
            });
            if let Some((asker, stanza, is_wanted)) = of_reply {
                sessions.find(asker).filter(|_| is_wanted).inspect(|handle| sessions.send(handle, &stanza));
                continue;
            }

            match direct {
                // A domain session carries the replies to all addresses of its domain.
                Direct::Stanza { session, bytes, .. }
                    if session.jid.local().is_none() && reply.is_some_and(|reply| reply.outside(direct).is_some()) =>
                {
                    let handle = sessions.find(session).filter(|_| reply.is_some_and(|reply| reply.is_wanted));
                    handle.inspect(|handle| sessions.queue(handle, Outgoing::Copy(bytes.clone().into())));
                }
                // Skip a stanza for a session on another node. That node's edge gets the same stanza and delivers it.
                Direct::Stanza { node, .. } if *node != self.node && *node != Direct::NO_NODE => {}
                Direct::Stanza { session, node, bytes } => {
                    let send = if Direct::are_copies(all) { Sessions::send_copy } else { Sessions::send_whole };
                    let why = match sessions.find(session) {
                        Some(handle) if send(sessions, &handle, bytes) => continue,
                        Some(_) => Undelivered::Crowded,
                        // `NO_NODE` means that the session is detached, so do not bounce the stanza here. The stanza stays in the
                        // ring, to be delivered on resumption or bounced by the home.
                        None if *node == Direct::NO_NODE => continue,
                        None => Undelivered::Gone,
                    };
                    out.push(EdgeOutput::Bounce(Bounce { session: session.clone(), stanza: bytes.clone(), why }));
                }
                Direct::Spliced(spliced)
                    if spliced.delivery == Delivery::Reply && reply.is_some_and(|reply| !reply.is_wanted) => {}
                Direct::Spliced(spliced) => self.deliver_spliced(spliced, sessions, out),
                Direct::Profile(session, profile) => {
                    sessions.find(session).iter().for_each(|handle| sessions.note_profile(handle, profile))
                }
                Direct::Replaced(session) => sessions.find(session).iter().for_each(|handle| sessions.replaced(handle)),
                Direct::Ended(session) => sessions.find(session).iter().for_each(|handle| sessions.ended(handle)),
                Direct::HoldsPending(_) => {}
                Direct::Moved { session, moves } => {
                    sessions.find(session).iter().for_each(|handle| sessions.moved(handle, *moves))
                }
            }
        }
    }

    fn deliver_spliced(&self, spliced: &Spliced, sessions: &impl Sessions<Handle = H>, out: &mut Vec<EdgeOutput>) {
        for (session, node) in spliced.to.iter().filter(|(_, node)| [self.node, Direct::NO_NODE].contains(node)) {
            match sessions.find(session) {
                Some(handle) => sessions.queue(&handle, spliced.for_session(session)),
                None if *node == Direct::NO_NODE => {}
                None => out.extend(Bounce::of_unread(session, &spliced.for_session(session)).map(EdgeOutput::Bounce)),
            }
        }
    }

    pub(super) fn deliver_room<'a>(
        &mut self,
        room: &BareJid,
        parts: impl Iterator<Item = &'a RoomEvent>,
        logged: bool,
        sessions: &impl Sessions<Handle = H>,
        out: &mut Vec<EdgeOutput>,
    ) {
        let mut seats = self.rooms.remove(room).unwrap_or_default();
        for part in parts {
            match part {
                // The edge is astray, and this session must first learn of its removal from the room. Until then, ignore any new
                // seat for the session.
                RoomEvent::Seat(SeatChange::Taken { session, .. }) if self.is_to_hear(room, session) => {}
                RoomEvent::Seat(change) => {
                    let (former, nick_here) = match change {
                        SeatChange::Left(jid) => (seats.find(jid), None),
                        SeatChange::Taken { session, attachment, nick, .. } => {
                            (seats.get(session), (attachment.node() == self.node).then_some(nick))
                        }
                        SeatChange::Moderator(..) | SeatChange::RealJidsForAll(_) => (None, None),
                    };
                    if nick_here.is_none() && matches!(change, SeatChange::Taken { .. }) {
                        former.inspect(|handle| sessions.seat_moved(handle));
                    }
                    former.into_iter().for_each(|handle| sessions.seated(handle, room, None));
                    let find = |session: &Session| nick_here.and_then(|_| sessions.find(session));
                    seats.apply(change, |session| find(session).inspect(|handle| sessions.seated(handle, room, nick_here)));
                }
                // Skip a stanza for a single session that was on another node when the frame was made.
                RoomEvent::Send { only: Some(node), .. } if *node != self.node => {}
                RoomEvent::Send { to, views: Views::Same(stanza), sender, .. } if !sender.is_empty() => {
                    blocking::relay(stanza, sender, to, &seats, sessions, out);
                }
                RoomEvent::Send { to, shown_nick, views, .. } => {
                    if let Audience::Session(session) = to
                        && seats.get(session).is_none()
                    {
                        // A session without a seat still gets replies and the presence that announces its removal. But while the
                        // edge is astray, the session may not know of its removal yet. Until it does, drop its stanzas from log
                        // entries, except IQs.
                        let found = sessions.find(session).zip(views.single());
                        let lacks = logged && self.is_to_hear(room, session);
                        if let Some((handle, stanza)) = found.filter(|(_, stanza)| !lacks || stanza.name == StanzaName::Iq) {
                            sessions.send(&handle, stanza);
                        }
                        continue;
                    }
                    seats.each(to, shown_nick.as_ref(), |handle, view| send_to(Some(handle), views, view, sessions));
                }
            }
        }

        if !seats.is_empty() {
            self.rooms.insert(room.clone(), seats);
        }
    }

    fn is_to_hear(&self, room: &BareJid, session: &Session) -> bool {
        self.astray.as_ref().is_some_and(|astray| astray.believes(room, session))
    }
}

fn send_to<H: Clone>(handle: Option<&H>, views: &Views, view: View, sessions: &impl Sessions<Handle = H>) {
    if let Some((handle, stanza)) = handle.zip(views.get(view)) {
        sessions.send(handle, stanza);
    }
}
