//! Encodes and decodes the requests and stanzas that concern accounts.

use conclave_accounts::AccountIq;
use conclave_accounts::features::export::{ExportCursor, ExportPage};
use conclave_accounts::features::import::ImportRequest;
use conclave_accounts::features::offline::Untaken;
use conclave_accounts::features::pending::Taken;
use conclave_accounts::features::push::{Notify, PhoneRooms, PushRequest, SparedSession};
use conclave_meta::Undecodable;
use conclave_xmpp::urgency::Urgency;
use conclave_xmpp::{BareJid, FullJid, Iq, Jid, Message, Nick, Presence, Stanza};

use super::blocking::{decode_addresses, encode_addresses};
use super::{Decoded, decode_shard, full_jid, proto, read_session, session, stanza};
use crate::delivery::frame::Spliced;
use crate::delivery::request::RequestKind;
use crate::wire::account_steps;

pub(super) fn encode_stanza(account: &BareJid, sender: &FullJid, stanza: &Stanza) -> proto::ToAccount {
    let to = stanza.head().to.as_ref();
    proto::ToAccount {
        account: account.to_string(),
        stanza: stanza.to_text(sender, to.unwrap_or(account)).into(),
        without_to: to.is_none(),
    }
}

pub(super) fn decode_stanza(request: &proto::ToAccount) -> Decoded<Stanza> {
    let mut stanza = stanza(&request.stanza)?;
    let (Stanza::Message(Message { head, .. }) | Stanza::Presence(Presence { head, .. }) | Stanza::Iq(Iq { head, .. })) =
        &mut stanza;
    head.to.take_if(|_| request.without_to);
    Ok(stanza)
}

pub(super) fn encode_iq(AccountIq { account, sender, iq }: &AccountIq) -> proto::ToAccount {
    encode_stanza(account, sender, &Stanza::Iq(iq.clone()))
}

pub(super) fn decode_iq(request: &proto::ToAccount) -> Decoded<AccountIq> {
    let Stanza::Iq(iq) = decode_stanza(request)? else { return Err(Undecodable::lacks("an IQ")) };
    let sender = full_jid(iq.head.from.as_ref().map_or("", Jid::as_str))?;
    Ok(AccountIq { account: BareJid::from_stored(&request.account), sender, iq })
}

pub(super) fn encode_spliced(Spliced { to, delivery, stanza }: &Spliced) -> proto::Spliced {
    let (sessions, nodes) = to.iter().map(|(to, node)| (session(to), *node)).unzip();
    proto::Spliced {
        sessions,
        nodes,
        delivery: account_steps::encode_delivery(delivery),
        stanza: Some(account_steps::encode_stanza(stanza)),
    }
}

pub(super) fn decode_spliced(proto::Spliced { sessions, nodes, delivery, stanza }: proto::Spliced) -> Decoded<Spliced> {
    let to = sessions.into_iter().zip(nodes).map(|(to, node)| Ok((read_session(Some(to))?, node))).collect::<Decoded<_>>()?;
    Ok(Spliced {
        to,
        delivery: account_steps::decode_delivery(delivery),
        stanza: account_steps::decode_stanza(stanza.unwrap_or_default())?,
    })
}

pub(super) fn encode_taken(reports: &[Taken]) -> proto::TakenReports {
    let (sessions, indexes) = reports.iter().map(|taken| (session(&taken.session), taken.upto)).unzip();
    proto::TakenReports { sessions, indexes }
}

pub(super) fn decode_taken(proto::TakenReports { sessions, indexes }: proto::TakenReports) -> Decoded<Vec<Taken>> {
    let report = |(session, upto)| Ok(Taken { session: read_session(Some(session))?, upto });
    sessions.into_iter().zip(indexes).map(report).collect()
}

pub(super) fn encode_untaken(account: &BareJid, Untaken { index, bytes, is_copy }: Untaken) -> proto::Untaken {
    proto::Untaken { account: account.to_string(), index, bytes, is_copy }
}

pub(super) fn decode_untaken(proto::Untaken { account, index, bytes, is_copy }: proto::Untaken) -> RequestKind {
    RequestKind::Untaken(BareJid::from_stored(&account), Untaken { index, bytes, is_copy })
}

pub(super) fn encode_push(request: &PushRequest) -> proto::Push {
    use proto::push::What;
    let of = |what| proto::Push { what: Some(what), ..proto::Push::default() };
    let of_room = |what, members: &[BareJid], speakers: &[Vec<Jid>]| proto::Push {
        members: members.iter().map(BareJid::to_string).collect(),
        speakers: speakers.iter().map(encode_addresses).collect(),
        ..of(what)
    };

    match request {
        PushRequest::Wake(asleep, Urgency::Message) => of(What::Message(session(asleep))),
        PushRequest::Wake(asleep, Urgency::Call) => of(What::Call(session(asleep))),
        PushRequest::Closed(closed) => of(What::Closed(session(closed))),
        PushRequest::Talk(room, members, speakers) => of_room(What::Talk(room.to_string()), members, speakers),
        PushRequest::Activity(room, members, speakers) => of_room(What::Activity(room.to_string()), members, speakers),
        PushRequest::Revoke(account, spared) => proto::Push {
            by: spared.map(|spared| spared.id),
            login_version: spared.map_or(0, |spared| spared.login_version),
            ..of(What::Revoke(account.to_string()))
        },
    }
}

pub(super) fn decode_push(proto::Push { what, members, by, login_version, speakers }: proto::Push) -> Decoded<PushRequest> {
    use proto::push::What;
    let members = members.iter().map(|jid| BareJid::from_stored(jid)).collect();
    let speakers = speakers.iter().map(decode_addresses).collect();

    Ok(match what.ok_or_else(|| Undecodable::lacks("a known request about pushes"))? {
        What::Message(asleep) => PushRequest::Wake(read_session(Some(asleep))?, Urgency::Message),
        What::Call(asleep) => PushRequest::Wake(read_session(Some(asleep))?, Urgency::Call),
        What::Closed(closed) => PushRequest::Closed(read_session(Some(closed))?),
        What::Talk(room) => PushRequest::Talk(BareJid::from_stored(&room), members, speakers),
        What::Activity(room) => PushRequest::Activity(BareJid::from_stored(&room), members, speakers),
        What::Revoke(account) => {
            PushRequest::Revoke(BareJid::from_stored(&account), by.map(|id| SparedSession { id, login_version }))
        }
    })
}

pub(super) fn encode_phone_rooms(PhoneRooms { settings, remote_nicks }: &PhoneRooms) -> proto::PhoneRooms {
    let with =
        |wanted: Notify| settings.iter().filter(|(_, setting)| **setting == wanted).map(|(room, _)| room.to_string()).collect();
    let remote_seats = remote_nicks.iter().map(|(room, nick)| room.with_nick(nick).to_string()).collect();
    proto::PhoneRooms { never: with(Notify::Never), on_mention: with(Notify::OnMention), remote_seats }
}

pub(super) fn decode_phone_rooms(rooms: &proto::PhoneRooms) -> PhoneRooms {
    let never = rooms.never.iter().map(|room| (BareJid::from_stored(room), Notify::Never));
    let on_mention = rooms.on_mention.iter().map(|room| (BareJid::from_stored(room), Notify::OnMention));
    let seats = rooms.remote_seats.iter().filter_map(|seat| seat.split_once('/'));

    PhoneRooms {
        settings: never.chain(on_mention).collect(),
        remote_nicks: seats.map(|(room, nick)| (BareJid::from_stored(room), Nick::from_stored(nick))).collect(),
    }
}

pub(super) fn encode_last(last: &[(u16, u64)]) -> proto::LastEnvelopes {
    let (shards, numbers) = last.iter().map(|(shard, number)| (u32::from(*shard), *number)).unzip();
    proto::LastEnvelopes { shards, numbers }
}

pub(super) fn decode_last(last: proto::LastEnvelopes) -> Decoded<Vec<(u16, u64)>> {
    last.shards.into_iter().zip(last.numbers).map(|(shard, number)| Ok((decode_shard(shard)?, number))).collect()
}

pub(super) fn decode_cursor(text: &str) -> Decoded<ExportCursor> {
    ExportCursor::parse(text).ok_or_else(|| Undecodable::lacks("a known page of an export"))
}

pub(super) fn encode_export(page: &ExportPage) -> proto::ExportPage {
    proto::ExportPage { xml: page.xml.clone(), next: page.next.map(|next| next.to_string()) }
}

pub(super) fn decode_export(page: proto::ExportPage) -> Decoded<ExportPage> {
    Ok(ExportPage { xml: page.xml, next: page.next.as_deref().map(decode_cursor).transpose()? })
}

pub(super) fn encode_import(
    ImportRequest { account, generation, replaces, can_wait, steps }: &ImportRequest,
) -> proto::ImportAccount {
    let steps = steps.as_ref().map(|steps| account_steps::encode(steps).into());
    proto::ImportAccount {
        account: account.to_string(),
        generation: *generation,
        replaces: *replaces,
        can_wait: *can_wait,
        steps,
    }
}

pub(super) fn decode_import(
    proto::ImportAccount { account, generation, replaces, can_wait, steps }: proto::ImportAccount,
) -> Decoded<RequestKind> {
    let steps = steps.as_deref().map(account_steps::decode).transpose()?;
    let account = BareJid::from_stored(&account);
    Ok(RequestKind::Import(Box::new(ImportRequest { account, generation, replaces, can_wait, steps })))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_import_tells_the_home_whether_it_can_wait() {
        for can_wait in [false, true] {
            let account = BareJid::from_stored("ann@h");
            let probe = ImportRequest { account, generation: 0, replaces: false, can_wait, steps: None };
            assert!(matches!(decode_import(encode_import(&probe)), Ok(RequestKind::Import(decoded)) if *decoded == probe));
        }
    }
}
