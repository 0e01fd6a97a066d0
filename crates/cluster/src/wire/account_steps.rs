//! The steps of decisions about accounts as bytes (`proto/account_steps.proto`). The generated types never leave `wire`.

pub(super) mod fast_tokens;
pub(super) mod imports;
mod pending;
mod records;
pub(crate) mod roster;
mod seats;
mod views;
pub(super) mod wipes;

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_accounts::features::messages::FiledMessage;
use conclave_accounts::{AccountStep, Content, Delivery, Envelope, SessionState};
use conclave_meta::Undecodable;
use conclave_xmpp::{BareJid, Encoded, Fragment, FullJid, Jid, Session, StanzaName, Timestamp};
use prost::Message;

use crate::wire::{Decoded, decode_shard, file_records, sessions};
use proto::Nothing;
pub(crate) use records::identity;
use records::{decode_record, decode_serial, encode_record, encode_serial};
use v1 as proto;

/// It must be named `v1`, because the code generated from the files that import `account_steps.proto` uses that name.
#[allow(missing_docs)]
pub(super) mod v1 {
    include!(concat!(env!("OUT_DIR"), "/conclave.account_steps.v1.rs"));
}

/// The distinct stanzas of some steps. Steps that send the same stanza share its allocation.
#[derive(Default)]
struct Stanzas {
    all: Vec<proto::Stanza>,
    positions: BTreeMap<*const u8, u32>,
}

impl Stanzas {
    fn position(&mut self, stanza: &Encoded) -> u32 {
        *self.positions.entry(stanza.rest.as_ptr()).or_insert_with(|| {
            self.all.push(encode_stanza(stanza));
            self.all.len() as u32 - 1
        })
    }
}

pub(crate) fn encode(steps: &[AccountStep]) -> Vec<u8> {
    let mut stanzas = Stanzas::default();
    let steps = steps.iter().map(|step| encode_step(step, &mut stanzas)).collect();
    proto::Steps { stanzas: stanzas.all, steps }.encode_to_vec()
}

pub(crate) fn decode(bytes: &[u8]) -> Decoded<Vec<AccountStep>> {
    let proto::Steps { stanzas, steps } = Message::decode(bytes).map_err(Undecodable::garbled)?;
    let stanzas = stanzas.into_iter().map(decode_stanza).collect::<Decoded<Vec<_>>>()?;
    steps.into_iter().map(|step| decode_step(step, &stanzas)).collect()
}

fn encode_step(step: &AccountStep, stanzas: &mut Stanzas) -> proto::Step {
    use proto::step::Step as To;
    let with = |shard: &u16, step| proto::Step { account: String::new(), shard: (*shard).into(), step: Some(step) };
    let plain = |step| with(&0, step);
    let of = |account: &BareJid, step| proto::Step { account: account.to_string(), ..plain(step) };
    match step {
        AccountStep::Session(change) => plain(To::Session(sessions::encode_change(change).into())),
        AccountStep::State(session, priority, state) => {
            let (session, priority) = (Some(encode_session(session)), priority.map(i32::from));
            plain(To::State(proto::NewState { session, priority, state: Some(encode_state(state)) }))
        }
        AccountStep::Seat(session, change) => {
            let change = Some(seats::encode_change(change));
            plain(To::Seat(proto::SeatChange { session: Some(encode_session(session)), change }))
        }
        AccountStep::Data(account, change) => of(account, To::Data(encode_record(change))),
        AccountStep::Value(serial, xml) => {
            plain(To::Value(proto::Value { serial: encode_serial(*serial), xml: xml.as_str().to_owned() }))
        }
        AccountStep::Trim(account, node, kept) => of(account, To::Trim(proto::Trim { node: node.to_string(), kept: *kept })),
        AccountStep::Sync(account) => of(account, To::Sync(Nothing {})),
        AccountStep::Erase(account) => of(account, To::Erase(Nothing {})),
        AccountStep::File(id, record) => plain(To::File(file_records::encode_change(id, record.as_ref()))),
        AccountStep::Send(to, delivery, stanza) => {
            let to = to.iter().map(encode_session).collect();
            plain(To::Send(proto::Send { to, delivery: encode_delivery(delivery), stanza: stanzas.position(stanza) }))
        }
        AccountStep::Message(filed) => {
            let FiledMessage { account, from, to, stanza, salt, waits, receivers, carbons, tracking } = &**filed;
            let tracking = tracking.as_ref().map(pending::encode_tracking);
            let [receivers, carbons] = [receivers, carbons].map(|all| all.iter().map(encode_session).collect());
            let (from, to, stanza) = (from.to_string(), to.to_string(), stanzas.position(stanza));
            of(account, To::Message(proto::Filed { from, to, stanza, salt: *salt, waits: *waits, receivers, carbons, tracking }))
        }
        AccountStep::Import(account, imported) => of(account, To::Import(imports::encode_imported(imported))),
        AccountStep::Wipe(tombstone) => of(&tombstone.account, To::Wipe(wipes::encode_tombstone(tombstone))),
        AccountStep::Pending(account, change) => of(account, To::Pending(pending::encode_change(change))),
        AccountStep::Post(shard, envelope) => with(shard, To::Post(encode_envelope(envelope, stanzas))),
        AccountStep::Heard(shard, number) => with(shard, To::Heard(*number)),
        AccountStep::Delivered(shard, number) => with(shard, To::Delivered(*number)),
    }
}

fn decode_step(step: proto::Step, stanzas: &[Encoded]) -> Decoded<AccountStep> {
    use proto::step::Step as From;
    let (account, shard) = (|| BareJid::from_stored(&step.account), decode_shard(step.shard)?);
    let all = |sessions: Vec<proto::Session>| sessions.into_iter().map(decode_session).collect::<Decoded<_>>();
    Ok(match step.step.ok_or_else(|| Undecodable::lacks("a known step"))? {
        From::Session(change) => AccountStep::Session(sessions::decode_change(&change)?),
        From::State(proto::NewState { session, priority, state }) => AccountStep::State(
            decode_session(session.unwrap_or_default())?,
            sessions::to_priority(priority)?,
            decode_state(state.unwrap_or_default()),
        ),
        From::Seat(proto::SeatChange { session, change }) => {
            AccountStep::Seat(decode_session(session.unwrap_or_default())?, Box::new(seats::decode_change(change)?))
        }
        From::Data(record) => AccountStep::Data(account(), decode_record(record)?),
        From::Value(value) => AccountStep::Value(decode_serial(value.serial)?, Fragment::from_stored(&value.xml)),
        From::Trim(trim) => AccountStep::Trim(account(), trim.node.into(), trim.kept),
        From::Sync(_) => AccountStep::Sync(account()),
        From::Erase(_) => AccountStep::Erase(account()),
        From::File(change) => file_records::decode_change(change)?,
        From::Send(send) => AccountStep::Send(all(send.to)?, decode_delivery(send.delivery), at(stanzas, send.stanza)?),
        From::Message(proto::Filed { from, to, stanza, salt, waits, receivers, carbons, tracking }) => {
            let tracking = tracking.map(pending::decode_tracking).transpose()?;
            let (account, from, to) = (account(), Jid::from_stored(&from), Jid::from_stored(&to));
            let (stanza, receivers, carbons) = (at(stanzas, stanza)?, all(receivers)?, all(carbons)?);
            AccountStep::Message(Box::new(FiledMessage { account, from, to, stanza, salt, waits, receivers, carbons, tracking }))
        }
        From::Import(moved) => AccountStep::Import(account(), Box::new(imports::decode_imported(moved))),
        From::Wipe(tombstone) => AccountStep::Wipe(Box::new(wipes::decode_tombstone(account(), tombstone)?)),
        From::Pending(change) => AccountStep::Pending(account(), pending::decode_change(change)?),
        From::Post(envelope) => AccountStep::Post(shard, decode_envelope(envelope, stanzas)?),
        From::Heard(number) => AccountStep::Heard(shard, number),
        From::Delivered(number) => AccountStep::Delivered(shard, number),
    })
}

fn at(stanzas: &[Encoded], position: u32) -> Decoded<Encoded> {
    stanzas.get(position as usize).cloned().ok_or_else(|| Undecodable::lacks("the stanza of a step"))
}

pub(super) fn encode_envelopes(from: u16, envelopes: &[Envelope]) -> proto::Batch {
    let mut stanzas = Stanzas::default();
    let envelopes = envelopes.iter().map(|envelope| encode_envelope(envelope, &mut stanzas)).collect();
    proto::Batch { from: from.into(), stanzas: stanzas.all, envelopes }
}

pub(super) fn decode_envelopes(batch: proto::Batch) -> Decoded<Vec<Envelope>> {
    let stanzas = batch.stanzas.into_iter().map(decode_stanza).collect::<Decoded<Vec<_>>>()?;
    batch.envelopes.into_iter().map(|envelope| decode_envelope(envelope, &stanzas)).collect()
}

fn encode_envelope(envelope: &Envelope, stanzas: &mut Stanzas) -> proto::Envelope {
    use proto::envelope::Content as To;
    let content = Some(match &envelope.content {
        Content::Stanza(stanza) => To::Stanza(stanzas.position(stanza)),
        Content::Presence(stanza) => To::Presence(stanzas.position(stanza)),
        Content::Unavailable(stanza) => To::Unavailable(stanzas.position(stanza)),
        Content::FileLink(link) => To::FileLink(file_records::encode_link(link)),
        Content::Probe => To::Probe(Nothing {}),
        Content::TeamProbe => To::TeamProbe(Nothing {}),
        Content::Blocked => To::Blocked(Nothing {}),
        Content::Withdrawn => To::Withdrawn(Nothing {}),
        Content::ItemProbe(nodes) => To::ItemProbe(nodes.to_string()),
        Content::Event { node, is_explicit, stanza } => {
            To::Event(proto::Event { node: node.to_string(), is_explicit: *is_explicit, stanza: stanzas.position(stanza) })
        }
    });
    let Envelope { number, time, generation, .. } = *envelope;
    let (to, except) = (texts(&envelope.to), texts(&envelope.except));
    proto::Envelope { number, time_ms: time.0, from: envelope.from.to_string(), generation, to, except, content }
}

fn decode_envelope(envelope: proto::Envelope, stanzas: &[Encoded]) -> Decoded<Envelope> {
    use proto::envelope::Content as From;
    let proto::Envelope { number, time_ms, from, generation, to, except, content } = envelope;
    let (to, except) = (jids(&to), jids(&except));
    let content = match content.ok_or_else(|| Undecodable::lacks("the content of an envelope"))? {
        From::Stanza(stanza) => Content::Stanza(at(stanzas, stanza)?),
        From::Presence(stanza) => Content::Presence(at(stanzas, stanza)?),
        From::Unavailable(stanza) => Content::Unavailable(at(stanzas, stanza)?),
        From::FileLink(link) => Content::FileLink(file_records::decode_link(&link)?),
        From::Probe(_) => Content::Probe,
        From::TeamProbe(_) => Content::TeamProbe,
        From::Blocked(_) => Content::Blocked,
        From::Withdrawn(_) => Content::Withdrawn,
        From::ItemProbe(nodes) => Content::ItemProbe(nodes.into()),
        From::Event(proto::Event { node, is_explicit, stanza }) => {
            Content::Event { node: node.into(), is_explicit, stanza: at(stanzas, stanza)? }
        }
    };
    Ok(Envelope { number, time: Timestamp(time_ms), from: Jid::from_stored(&from), generation, to, except, content })
}

pub(super) fn encode_state(state: &SessionState) -> proto::State {
    proto::State {
        presence: state.presence.as_ref().map(|(stanza, _)| stanza.rest.clone()),
        presence_ms: state.presence.as_ref().map_or(0, |(_, time)| time.0),
        directed: texts(&state.directed),
        seats: state.seats.iter().map(seats::encode).collect(),
        held_lines: state.held_lines.iter().map(seats::encode_line).collect(),
        views: state.views.iter().map(views::encode).collect(),
        caps: state.caps.to_string(),
        wanted: state.wanted.to_string(),
        has_carbons: state.has_carbons,
        has_roster: state.has_roster,
        has_blocklist: state.has_blocklist,
        is_fetching: state.is_fetching,
        is_orphaned: state.is_orphaned,
    }
}

pub(super) fn decode_state(state: proto::State) -> Arc<SessionState> {
    Arc::new(SessionState {
        presence: state.presence.map(|rest| (Encoded { name: StanzaName::Presence, rest }, Timestamp(state.presence_ms))),
        directed: jids(&state.directed),
        seats: state.seats.into_iter().map(seats::decode).collect(),
        held_lines: state.held_lines.into_iter().map(seats::decode_line).collect(),
        views: state.views.into_iter().map(views::decode).collect(),
        caps: state.caps.into(),
        wanted: state.wanted.into(),
        has_carbons: state.has_carbons,
        has_roster: state.has_roster,
        has_blocklist: state.has_blocklist,
        is_fetching: state.is_fetching,
        is_orphaned: state.is_orphaned,
    })
}

pub(super) fn encode_delivery(delivery: &Delivery) -> Option<proto::Delivery> {
    use proto::delivery::Delivery as To;
    let delivery = match delivery {
        Delivery::Session => return None,
        Delivery::Account => To::Account(Nothing {}),
        Delivery::Reply => To::Reply(Nothing {}),
        Delivery::Archived { to, is_copy: false } => To::Archived(to.to_string()),
        Delivery::Archived { to, is_copy: true } => To::ArchivedCopy(to.to_string()),
        Delivery::Refusable(to) => To::Refusable(to.to_string()),
    };
    Some(proto::Delivery { delivery: Some(delivery) })
}

pub(super) fn decode_delivery(delivery: Option<proto::Delivery>) -> Delivery {
    use proto::delivery::Delivery as From;
    match delivery.and_then(|delivery| delivery.delivery) {
        None => Delivery::Session,
        Some(From::Account(_)) => Delivery::Account,
        Some(From::Reply(_)) => Delivery::Reply,
        Some(From::Archived(to)) => Delivery::Archived { to: Jid::from_stored(&to), is_copy: false },
        Some(From::ArchivedCopy(to)) => Delivery::Archived { to: Jid::from_stored(&to), is_copy: true },
        Some(From::Refusable(to)) => Delivery::Refusable(Jid::from_stored(&to)),
    }
}

pub(super) fn encode_stanza(stanza: &Encoded) -> proto::Stanza {
    use proto::stanza::Xml;
    let xml = match stanza.name {
        StanzaName::Message => Xml::Message,
        StanzaName::Presence => Xml::Presence,
        StanzaName::Iq => Xml::Iq,
    };
    proto::Stanza { xml: Some(xml(stanza.rest.clone())) }
}

pub(super) fn decode_stanza(stanza: proto::Stanza) -> Decoded<Encoded> {
    use proto::stanza::Xml;
    Ok(match stanza.xml.ok_or_else(|| Undecodable::lacks("the XML of a stanza"))? {
        Xml::Message(rest) => Encoded { name: StanzaName::Message, rest },
        Xml::Presence(rest) => Encoded { name: StanzaName::Presence, rest },
        Xml::Iq(rest) => Encoded { name: StanzaName::Iq, rest },
    })
}

fn encode_session(session: &Session) -> proto::Session {
    proto::Session { jid: session.jid.to_string(), id: session.id }
}

fn decode_session(session: proto::Session) -> Decoded<Session> {
    let jid = FullJid::from_stored(&session.jid).ok_or_else(|| Undecodable::lacks("the full JID of a session"))?;
    Ok(Session { jid, id: session.id })
}

fn texts(all: &[impl ToString]) -> Vec<String> {
    all.iter().map(ToString::to_string).collect()
}

fn jids(all: &[String]) -> Vec<Jid> {
    all.iter().map(|jid| Jid::from_stored(jid)).collect()
}
