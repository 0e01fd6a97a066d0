//! The encoding of the room events in a frame.

use bytes::Bytes;
use conclave_meta::Undecodable;
use conclave_muc::{Audience, SeatChange};
use conclave_xmpp::{Attachment, Encoded, Jid, Nick, StanzaName};

use super::blocking::{decode_addresses, encode_addresses};
use super::{Decoded, full_jid, name, proto, read_session, session};
use crate::delivery::{RoomEvent, Views};

pub(super) fn encode_event(part: &RoomEvent) -> proto::Part {
    use proto::part::Part as To;
    let part = match part {
        RoomEvent::Seat(SeatChange::Taken { session: taken, attachment, nick, moderator, versioned }) => {
            To::Taken(proto::Taken {
                session: Some(session(taken)),
                attachment: attachment.0,
                nick: nick.to_string(),
                moderator: *moderator,
                versioned: *versioned,
            })
        }
        RoomEvent::Seat(SeatChange::Left(jid)) => To::Left(jid.to_string()),
        RoomEvent::Seat(SeatChange::Moderator(nick, moderator)) => {
            To::Moderator(proto::Moderator { nick: nick.to_string(), moderator: *moderator })
        }
        RoomEvent::Seat(SeatChange::RealJidsForAll(shown)) => To::RealJidsForAll(*shown),
        RoomEvent::Send { to, shown_nick, views, sender, only: _ } => {
            To::Send(encode_send(to, shown_nick.as_ref(), views, sender))
        }
    };
    proto::Part { part: Some(part) }
}

pub(super) fn decode_event(part: proto::Part) -> Decoded<RoomEvent> {
    use proto::part::Part as From;
    Ok(match part.part.ok_or_else(|| Undecodable::lacks("a part"))? {
        From::Taken(taken) => RoomEvent::Seat(SeatChange::Taken {
            session: read_session(taken.session)?,
            attachment: Attachment(taken.attachment),
            nick: Nick::from_stored(&taken.nick),
            moderator: taken.moderator,
            versioned: taken.versioned,
        }),
        From::Left(jid) => RoomEvent::Seat(SeatChange::Left(full_jid(&jid)?)),
        From::Moderator(change) => RoomEvent::Seat(SeatChange::Moderator(Nick::from_stored(&change.nick), change.moderator)),
        From::RealJidsForAll(shown) => RoomEvent::Seat(SeatChange::RealJidsForAll(shown)),
        From::Send(send) => decode_send(send)?,
    })
}

/// Encodes an audience, and returns it with a filter on presence versioning (XEP-0436). `Some(true)` selects the sessions that
/// use versioning, `Some(false)` the other sessions, and `None` all sessions.
fn encode_audience(to: &Audience) -> (proto::send::To, Option<bool>) {
    use proto::send::To;
    let to = match to {
        Audience::Everyone => To::Everyone(proto::Nothing {}),
        Audience::Others(nick) => To::Others(nick.to_string()),
        Audience::RealJidViewers => To::RealJidViewers(proto::Nothing {}),
        Audience::Occupant(nick) => To::Occupant(nick.to_string()),
        Audience::Session(to) => To::Session(session(to)),
        Audience::Sessions(to) => To::Sessions(proto::Receivers { sessions: to.iter().map(session).collect() }),
        Audience::Part { of, versioned } => return (encode_audience(of).0, Some(*versioned)),
    };
    (to, None)
}

fn encode_send(to: &Audience, shown_nick: Option<&Nick>, views: &Views, sender: &[Jid]) -> proto::Send {
    let (to, versioned) = encode_audience(to);
    let (same, [plain, real_jids, own]) = match views {
        Views::Same(encoded) => (Some(encoded), [None; 3]),
        Views::Each(views) => (None, [views[0].as_ref(), views[1].as_ref(), views[2].as_ref()]),
    };
    let name =
        [same, plain, real_jids, own].into_iter().flatten().next().map_or(proto::StanzaName::Unspecified, |any| name(any.name));
    let rest = |encoded: Option<&Encoded>| encoded.map(|encoded| encoded.rest.clone());
    proto::Send {
        to: Some(to),
        versioned,
        shown_nick: shown_nick.map(ToString::to_string),
        name: name.into(),
        same: rest(same),
        plain: rest(plain),
        real_jids: rest(real_jids),
        own: rest(own),
        sender: (!sender.is_empty()).then(|| encode_addresses(sender)),
    }
}

fn decode_send(send: proto::Send) -> Decoded<RoomEvent> {
    use proto::send::To;
    let to = match send.to.ok_or_else(|| Undecodable::lacks("receivers"))? {
        To::Everyone(_) => Audience::Everyone,
        To::Others(nick) => Audience::Others(Nick::from_stored(&nick)),
        To::RealJidViewers(_) => Audience::RealJidViewers,
        To::Occupant(nick) => Audience::Occupant(Nick::from_stored(&nick)),
        To::Session(to) => Audience::Session(read_session(Some(to))?),
        To::Sessions(to) => Audience::Sessions(to.sessions.into_iter().map(Some).map(read_session).collect::<Decoded<_>>()?),
    };
    let to = match send.versioned {
        Some(versioned) => Audience::Part { of: Box::new(to), versioned },
        None => to,
    };
    let name = match proto::StanzaName::try_from(send.name) {
        Ok(proto::StanzaName::Message) => Some(StanzaName::Message),
        Ok(proto::StanzaName::Presence) => Some(StanzaName::Presence),
        Ok(proto::StanzaName::Iq) => Some(StanzaName::Iq),
        Ok(proto::StanzaName::Unspecified) | Err(_) => None,
    };
    let encoded = |rest: Option<Bytes>| {
        rest.map(|rest| Ok(Encoded { name: name.ok_or_else(|| Undecodable::lacks("the name of a stanza"))?, rest })).transpose()
    };
    let views = match encoded(send.same)? {
        Some(same) => Views::Same(same),
        None => Views::Each([encoded(send.plain)?, encoded(send.real_jids)?, encoded(send.own)?]),
    };
    let sender = send.sender.as_ref().map(decode_addresses).unwrap_or_default();
    Ok(RoomEvent::Send { to, shown_nick: send.shown_nick.as_deref().map(Nick::from_stored), views, only: None, sender })
}
