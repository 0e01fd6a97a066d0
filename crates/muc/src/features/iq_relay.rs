//! IQs between occupants (§17.4) and the self-ping (XEP-0410). The room relays the IQs without logging them, and answers a
//! self-ping itself.

use conclave_xmpp::{
    BareJid, Condition, Encoded, FullJid, Iq, IqKind, Jid, Nick, Session, Stanza, StanzaError, StanzaName, StanzaWriter,
    keyed_hash, ns,
};

use crate::features::{disco, listed, private_message, remote_replies};
use crate::occupant::{Occupant, Seat};
use crate::refusal::Refusal;
use crate::request::{Context, RoomRequest};
use crate::room::{Outcome, Room, RoomState, addressed_nick, answer};

/// The length of the prefix that the room adds to a relayed IQ's id. The prefix routes the reply back to the requesting session.
const MARK_DIGITS: usize = 16;

pub(crate) fn decide(room: &Room, iq: &Iq, nick: &Nick, request: &RoomRequest, context: &Context) -> Result<Outcome, Refusal> {
    let is_ping = iq.payload().is_some_and(|payload| payload.is("ping", ns::PING));
    if is_ping && room.occupant_of(&request.session).is_none() {
        // XEP-0410 §3.2: answer the self-ping with the error that means "not in the room". From `item-not-found`, the client
        // would conclude that it is in the room under another nick.
        return Err(Refusal::not_an_occupant());
    }
    room.check_visible_to(&request.session, context)?;
    disco::check_occupant(iq, room.occupant_of(&request.session).is_some())?;
    let (existing, sender) = room.must_be_occupant(&request.session)?;
    if !iq.is_request() {
        let payloads =
            iq.payloads.iter().map(|payload| remote_replies::relayed(room, payload, &request.session, context)).collect();
        return Ok(route_reply(room, existing, sender, &Iq { head: iq.head.clone(), kind: iq.kind, payloads }, nick, request));
    }
    if sender.nick == *nick && is_ping {
        return Ok(answer(request, iq.result(None)));
    }
    let target = existing.occupants.get(nick).ok_or_else(|| Refusal::item_not_found("no occupant has that nickname"))?;
    if is_for_account(iq) && !(iq.kind == IqKind::Get && context.service.domains.is_remote(&target.jid)) {
        // The home answers permitted vCard requests to local accounts itself (`Room::account_asked`).
        return Err(Refusal::new(Condition::ServiceUnavailable, "this account does not support the request"));
    }
    // An IQ can carry text, a call or a file.
    if !context.service.direct_messages && !is_for_account(iq) && !private_message::may_send(existing, &sender.jid, sender.role) {
        return Err(Refusal::not_allowed("this room allows you no private messages, and `direct_messages` is off"));
    }
    // Skip detached sessions: they cannot answer until they reconnect, which may never happen.
    let Some(seat) = target.seats.iter().rfind(|seat| seat.detached.is_none()) else {
        return Err(Refusal::new(Condition::RecipientUnavailable, "the recipient is disconnected; try again later"));
    };
    Ok(Outcome::Ask(Box::new(question(room, (existing, sender), iq, &request.session, &seat.session))))
}

/// Whether an IQ to an occupant is meant for the occupant's account, not for its client.
pub fn is_for_account(iq: &Iq) -> bool {
    iq.is_request() && iq.payload().is_some_and(|payload| matches!(payload.namespace(), ns::VCARD | ns::PUBSUB))
}

fn question(room: &Room, (existing, sender): (&RoomState, &Occupant), iq: &Iq, asker: &Session, asked: &Session) -> RelayedIq {
    let id = mark(existing, &asker.jid, &asked.jid) + iq.head.id.as_deref().unwrap_or_default();
    RelayedIq {
        asker: asker.clone(),
        asked: asked.clone(),
        stanza: relayed(room, sender, iq, &id),
        // A blocked IQ gets an error. If the real JID counted at a moderator, that error could tell who the moderator is.
        sender: room.public_addresses(&sender.nick),
        id,
        unanswered: Stanza::Iq(iq.clone()).error_reply(&StanzaError::new(Condition::RecipientUnavailable)),
    }
}

impl Room {
    /// Redirects an IQ from a parked session (XEP-0198) to a connected session with the same nick. Returns `None` to keep the
    /// recipient `chosen.asked`: either it is not parked, or its nick has no connected session.
    ///
    /// The caller supplies `is_parked`, because the room's state does not record parking.
    pub fn redirected(&self, iq: &Iq, chosen: &RelayedIq, is_parked: impl Fn(&Session) -> bool) -> Option<RelayedIq> {
        let (_, target) = self.occupant_of(&chosen.asked).filter(|_| is_parked(&chosen.asked))?;
        let seat = target.seats.iter().rfind(|seat| seat.detached.is_none() && !is_parked(&seat.session))?;
        let (existing, sender) = self.occupant_of(&chosen.asker)?;
        Some(question(self, (existing, sender), iq, &chosen.asker, &seat.session))
    }

    /// Whether `session` shares its nick in the room with another session.
    pub fn shares_nick(&self, session: &Session) -> bool {
        self.occupant_of(session).is_some_and(|(_, occupant)| occupant.seats.len() > 1)
    }

    /// Returns the account of the occupant to whom `iq`, an IQ of type `get`, is addressed. The server answers vCard requests
    /// from that account's data, even while the occupant is disconnected.
    ///
    /// Returns `None` if the request is not allowed, or if the occupant is remote. [`Room::decide`] then handles it.
    pub fn account_asked(&self, iq: &Iq, asker: &Session, context: &Context) -> Option<BareJid> {
        let nick = addressed_nick(iq.head.to.as_ref()).ok()?.filter(|_| iq.kind == IqKind::Get)?;
        self.check_visible_to(asker, context).ok()?;
        listed::check(self, &asker.jid, &context.service).ok()?;
        let (existing, _) = self.must_be_occupant(asker).ok()?;
        Some(existing.occupants.get(&nick)?.seats.first()?.session.jid.to_bare())
            .filter(|account| !context.service.domains.is_remote(account))
    }
}

/// An IQ that the room relays between two sessions. It is not logged. The home makes sure that the sender gets a reply.
#[derive(Clone, PartialEq, Debug)]
pub struct RelayedIq {
    /// The session that sent the IQ.
    pub asker: Session,
    /// The session that receives the IQ.
    pub asked: Session,
    /// The IQ's id as the recipient sees it. The reply carries the same id.
    pub id: String,
    /// The IQ, as the recipient gets it.
    pub stanza: Encoded,
    /// The addresses by which the recipient can block the sender.
    pub sender: Vec<Jid>,
    /// The error for the sender if the recipient leaves before it replies.
    pub unanswered: Option<Encoded>,
}

/// Routes an IQ reply back to the requesting session. A prefix in the reply's id identifies that session, so routing survives a
/// change of nick on either side. A reply without a valid prefix is dropped.
fn route_reply(room: &Room, existing: &RoomState, sender: &Occupant, iq: &Iq, asker: &Nick, request: &RoomRequest) -> Outcome {
    let marked = iq.head.id.as_deref().unwrap_or_default();
    let Some((led_by, id)) = marked.split_at_checked(MARK_DIGITS) else { return Outcome::Nothing };
    let is_meant = |seat: &&Seat| mark(existing, &seat.session.jid, &request.session.jid) == led_by;
    let first = existing.occupants.get(asker).into_iter();
    let seat = first.chain(existing.occupants.values()).flat_map(|occupant| &occupant.seats).find(is_meant);
    match seat {
        Some(seat) => {
            let (asker, answer) = (seat.session.clone(), relayed(room, sender, iq, id));
            Outcome::Answered { asked: request.session.clone(), id: marked.to_owned(), asker, answer }
        }
        None => Outcome::Nothing,
    }
}

/// The prefix for the id of an IQ relayed from `asker` to `asked`. It identifies `asker` without revealing the real JID.
fn mark(existing: &RoomState, asker: &FullJid, asked: &FullJid) -> String {
    let hash = keyed_hash(&existing.occupant_key, &format!("iq {asker} {asked}"));
    hex::encode(&hash[..MARK_DIGITS / 2])
}

fn relayed(room: &Room, sender: &Occupant, iq: &Iq, id: &str) -> Encoded {
    let writer = StanzaWriter::new(StanzaName::Iq)
        .attribute("from", room.jid().with_nick(&sender.nick).as_str())
        .attribute("id", id)
        .attribute("type", iq.kind.as_str())
        .attribute_some("xml:lang", iq.head.lang.as_deref());
    iq.payloads.iter().fold(writer, |writer, payload| writer.element(payload)).finish()
}
