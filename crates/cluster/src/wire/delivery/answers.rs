//! Encodes and decodes the home's answers to requests, as frames carry them to the edges.

use conclave_xmpp::{BareJid, Encoded, Fragment, FullJid, Nick, StanzaName, Timestamp};

use super::blocking::{decode_addresses, encode_addresses};
use super::{Decoded, accounts, card, letters, listings, message_imports, proto, read_session, session, teams};
use crate::delivery::answer::{Answer, BoundAt, FoundRoom, HomeReply, Replayed, ShardRoomRow};
use crate::gateway::takeover::{RemotePage, RemoteSeat};
use crate::wire::account_steps::fast_tokens;
use crate::wire::journal::{decode_stanza, encode_stanza};
use crate::wire::{events, file_records, trash};

pub(super) fn encode_answer(answer: &Answer) -> proto::Answer {
    use proto::answer::Verdict as To;
    let verdict = match &answer.verdict {
        HomeReply::Done => None,
        HomeReply::Relayed => Some(To::Relayed(proto::Nothing {})),
        HomeReply::TooManySessions => Some(To::TooManySessions(proto::Nothing {})),
        HomeReply::Behind(id) => Some(To::Behind(*id)),
        HomeReply::Replaced => Some(To::Replaced(proto::Nothing {})),
        HomeReply::Unreadable => Some(To::Unreadable(proto::Nothing {})),
        HomeReply::Reply(reply) => Some(To::Reply(reply.rest.clone())),
        HomeReply::AccountReply(reply) => Some(To::AccountReply(reply.rest.clone())),
        HomeReply::Hits(xml) => Some(To::Hits(xml.clone())),
        HomeReply::VCard(vcard) => Some(To::Vcard(card(vcard.as_ref()))),
        HomeReply::AskAccount(account) => Some(To::AskAccount(account.to_string())),
        HomeReply::Letters(all) => Some(To::Letters(proto::Letters { letters: all.iter().map(letters::encode).collect() })),
        HomeReply::FastTokens(slots, clock_ms) => {
            Some(To::FastTokens(proto::FastTokens { slots: Some(fast_tokens::encode(**slots)), clock_ms: *clock_ms }))
        }
        HomeReply::Declined | HomeReply::Busy => Some(To::Declined(proto::Nothing {})),
        HomeReply::CaughtUp { upto, stanzas } => Some(To::CaughtUp(encode_caught_up(*upto, stanzas))),
        HomeReply::Heard(number) => Some(To::Heard(*number)),
        HomeReply::Unconfirmed(last) => Some(To::Unconfirmed(accounts::encode_last(last))),
        HomeReply::TrashedFiles(lines) => Some(To::TrashedFiles(file_records::encode_lines(lines))),
        HomeReply::File(record) => Some(To::File(file_records::encode_answer(record.as_deref()))),
        HomeReply::Exported(page) => Some(To::Exported(accounts::encode_export(page))),
        HomeReply::RemoteSessions(page) => Some(To::RemoteSessions(encode_remote(page))),
        HomeReply::Notified { count, .. } => Some(To::Notified(*count)),
        HomeReply::Events(page) => Some(To::Events(events::encode_page(page).into())),
        HomeReply::BackendSettings(settings) => Some(To::BackendSettings(events::encode_settings(settings).into())),
        HomeReply::Trash(answer) => Some(To::Trash(trash::encode_answer(answer).into())),
        HomeReply::ImportProgress(progress) => Some(To::ImportProgress(message_imports::encode_progress(progress))),
        HomeReply::Teams(progress) => Some(To::Teams(teams::encode_progress(progress))),
        HomeReply::Missed => Some(To::Missed(proto::Nothing {})),
        HomeReply::Moved => Some(To::Moved(proto::Nothing {})),
        HomeReply::RoomPage(page) => Some(To::RoomPage(listings::encode_page(page))),
        HomeReply::Rooms(rooms) => {
            let room = |room: &ShardRoomRow| proto::Room {
                jid: room.jid.clone(),
                occupants: room.occupants,
                detached: room.detached,
                persistent: room.persistent,
                traits: room.traits.clone(),
                title: room.title.clone(),
            };
            Some(To::Rooms(proto::Rooms { rooms: rooms.iter().map(room).collect() }))
        }
        HomeReply::Found(rooms) => {
            let room = |room: &FoundRoom| proto::FoundRoom {
                jid: room.jid.clone(),
                affiliation: room.affiliation.clone(),
                nicks: room.nicks.clone(),
                used_ms: room.used.map(|used| used.0),
            };
            Some(To::Found(proto::FoundRooms { rooms: rooms.iter().map(room).collect() }))
        }
        HomeReply::Sessions(sessions) => {
            Some(To::Sessions(proto::BoundSessions { sessions: sessions.iter().map(encode_bound).collect() }))
        }
    };
    proto::Answer {
        session: answer.session,
        number: answer.number,
        verdict,
        busy: matches!(answer.verdict, HomeReply::Busy),
        notified_all: matches!(answer.verdict, HomeReply::Notified { is_complete: true, .. }),
    }
}

pub(super) fn decode_answer(answer: proto::Answer) -> Answer {
    use proto::answer::Verdict as From;
    let verdict = match answer.verdict {
        None => HomeReply::Done,
        Some(From::Relayed(_)) => HomeReply::Relayed,
        Some(From::TooManySessions(_)) => HomeReply::TooManySessions,
        Some(From::Behind(id)) => HomeReply::Behind(id),
        Some(From::Replaced(_)) => HomeReply::Replaced,
        Some(From::Unreadable(_)) => HomeReply::Unreadable,
        Some(From::Reply(rest)) => HomeReply::Reply(Encoded { name: StanzaName::Iq, rest }),
        Some(From::AccountReply(rest)) => HomeReply::AccountReply(Encoded { name: StanzaName::Iq, rest }),
        Some(From::Hits(xml)) => HomeReply::Hits(xml),
        Some(From::Vcard(card)) => HomeReply::VCard(card.xml.as_deref().map(Fragment::from_stored)),
        Some(From::AskAccount(account)) => HomeReply::AskAccount(BareJid::from_stored(&account)),
        Some(From::Letters(all)) => {
            all.letters.into_iter().map(letters::decode).collect::<Option<_>>().map_or(HomeReply::Unreadable, HomeReply::Letters)
        }
        Some(From::FastTokens(proto::FastTokens { slots, clock_ms })) => fast_tokens::decode(slots.unwrap_or_default())
            .map_or(HomeReply::Unreadable, |slots| HomeReply::FastTokens(Box::new(slots), clock_ms)),
        Some(From::Declined(_)) if answer.busy => HomeReply::Busy,
        Some(From::Declined(_)) => HomeReply::Declined,
        Some(From::CaughtUp(caught_up)) => decode_caught_up(caught_up).unwrap_or(HomeReply::Missed),
        Some(From::Heard(number)) => HomeReply::Heard(number),
        Some(From::Unconfirmed(last)) => accounts::decode_last(last).map_or(HomeReply::Unreadable, HomeReply::Unconfirmed),
        Some(From::TrashedFiles(lines)) => {
            file_records::decode_lines(lines).map_or(HomeReply::Unreadable, HomeReply::TrashedFiles)
        }
        Some(From::File(answer)) => file_records::decode_answer(answer),
        Some(From::Exported(page)) => accounts::decode_export(page).map_or(HomeReply::Unreadable, HomeReply::Exported),
        Some(From::RemoteSessions(page)) => {
            decode_remote(page).map(Box::new).map_or(HomeReply::Unreadable, HomeReply::RemoteSessions)
        }
        Some(From::Notified(count)) => HomeReply::Notified { count, is_complete: answer.notified_all },
        Some(From::Events(page)) => events::decode_page(&page).map(Box::new).map_or(HomeReply::Unreadable, HomeReply::Events),
        Some(From::BackendSettings(settings)) => {
            events::decode_settings(&settings).map(Box::new).map_or(HomeReply::Unreadable, HomeReply::BackendSettings)
        }
        Some(From::Trash(answer)) => trash::decode_answer(&answer).map(Box::new).map_or(HomeReply::Unreadable, HomeReply::Trash),
        Some(From::ImportProgress(progress)) => HomeReply::ImportProgress(message_imports::decode_progress(progress)),
        Some(From::Teams(progress)) => {
            teams::decode_progress(&progress).map(Box::new).map_or(HomeReply::Unreadable, HomeReply::Teams)
        }
        Some(From::Missed(_)) => HomeReply::Missed,
        Some(From::Moved(_)) => HomeReply::Moved,
        Some(From::RoomPage(page)) => HomeReply::RoomPage(listings::decode_page(page)),
        Some(From::Rooms(rooms)) => {
            let room = |room: proto::Room| ShardRoomRow {
                jid: room.jid,
                occupants: room.occupants,
                detached: room.detached,
                persistent: room.persistent,
                traits: room.traits,
                title: room.title,
            };
            HomeReply::Rooms(rooms.rooms.into_iter().map(room).collect())
        }
        Some(From::Found(found)) => {
            let room = |room: proto::FoundRoom| FoundRoom {
                jid: room.jid,
                affiliation: room.affiliation,
                nicks: room.nicks,
                used: room.used_ms.map(Timestamp),
            };
            HomeReply::Found(found.rooms.into_iter().map(room).collect())
        }
        Some(From::Sessions(sessions)) => HomeReply::Sessions(sessions.sessions.into_iter().filter_map(decode_bound).collect()),
    };
    Answer { session: answer.session, number: answer.number, verdict }
}

fn encode_bound(bound: &BoundAt) -> proto::BoundSession {
    proto::BoundSession {
        session: Some(session(&bound.session)),
        node: bound.node,
        moves: bound.moves,
        is_detached: bound.is_detached,
        is_marked: bound.is_marked,
    }
}

fn decode_bound(proto::BoundSession { session, node, moves, is_detached, is_marked }: proto::BoundSession) -> Option<BoundAt> {
    Some(BoundAt { session: read_session(session).ok()?, node, moves, is_detached, is_marked })
}

fn encode_remote(RemotePage { bound, seats, next }: &RemotePage) -> proto::RemotePage {
    let seat = |seat: &RemoteSeat| proto::RemoteSeat {
        session: Some(session(&seat.session)),
        room: seat.room.to_string(),
        nick: seat.nick.to_string(),
    };
    proto::RemotePage {
        bound: bound.iter().map(encode_bound).collect(),
        seats: seats.iter().map(seat).collect(),
        next: next.as_ref().map(ToString::to_string),
    }
}

fn decode_remote(proto::RemotePage { bound, seats, next }: proto::RemotePage) -> Option<RemotePage> {
    let seat = |proto::RemoteSeat { session, room, nick }| {
        Some(RemoteSeat {
            session: read_session(session).ok()?,
            room: BareJid::from_stored(&room),
            nick: Nick::from_stored(&nick),
        })
    };
    Some(RemotePage {
        bound: bound.into_iter().map(decode_bound).collect::<Option<_>>()?,
        seats: seats.into_iter().map(seat).collect::<Option<_>>()?,
        next: next.as_deref().and_then(FullJid::from_stored),
    })
}

fn encode_caught_up(upto: u64, missed: &[Replayed]) -> proto::CaughtUp {
    let stanzas = missed.iter().map(|replayed| encode_stanza(&replayed.stanza)).collect();
    let senders = missed.iter().map(|replayed| encode_addresses(&replayed.sender)).collect();
    proto::CaughtUp { upto, stanzas, senders }
}

fn decode_caught_up(proto::CaughtUp { upto, stanzas, senders }: proto::CaughtUp) -> Decoded<HomeReply> {
    let mut senders = senders.iter().map(decode_addresses);
    let decode = |stanza| Ok(Replayed { stanza: decode_stanza(stanza)?, sender: senders.next().unwrap_or_default() });
    Ok(HomeReply::CaughtUp { upto, stanzas: stanzas.into_iter().map(decode).collect::<Decoded<_>>()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_flag_tells_busy_from_declined() {
        let encoded = encode_answer(&Answer { session: 1, number: 2, verdict: HomeReply::Busy });
        assert_eq!(decode_answer(encoded.clone()).verdict, HomeReply::Busy);
        assert_eq!(decode_answer(proto::Answer { busy: false, ..encoded }).verdict, HomeReply::Declined);
    }
}
