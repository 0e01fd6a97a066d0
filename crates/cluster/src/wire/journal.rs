//! The journal of a node as bytes (`proto/journal.proto`). The generated types never leave `wire`.

use std::collections::BTreeMap;

use bytes::Bytes;
use conclave_meta::Undecodable;
use conclave_xmpp::backlog::{Excerpt, Outgoing};
use conclave_xmpp::{Encoded, StanzaName, Timestamp};
use prost::Message;

use crate::journal::fetch::Given;
use crate::journal::{Batch, Handled, Journal, SessionSnapshot, SessionUpdate, SnapshotHeader};
use crate::wire::{Decoded, decode_shard, full_jid, sessions};
use v1 as proto;

/// The code generated from `journal.proto`. It must be named `v1`, because the code generated from `delivery.proto` uses that
/// name.
#[allow(missing_docs)]
pub(super) mod v1 {
    include!(concat!(env!("OUT_DIR"), "/conclave.journal.v1.rs"));
}

/// Encodes a batch.
pub fn encode(batch: &Batch) -> Vec<u8> {
    let mut stanzas = Stanzas::default();
    let pages = batch.pages.iter().map(|(session, page)| match page {
        Some(page) => encode_page(*session, page, &mut stanzas),
        None => proto::Page { session: *session, is_over: true, ..proto::Page::default() },
    });
    let (pages, positions) = (pages.collect(), batch.positions.iter().map(|(shard, index)| ((*shard).into(), *index)).collect());
    proto::Batch { number: batch.number, positions, stanzas: stanzas.all, pages }.encode_to_vec()
}

/// Decodes a batch. Each stanza gets its own allocation, so that one old stanza does not keep a whole batch in memory.
pub fn decode(bytes: &[u8]) -> Decoded<Batch> {
    let batch = proto::Batch::decode(bytes).map_err(Undecodable::garbled)?;
    let stanzas = batch.stanzas.into_iter().map(|stanza| {
        let time = Timestamp(stanza.time_ms);
        Ok((decode_stanza(stanza)?, time))
    });
    let stanzas = stanzas.collect::<Decoded<Vec<_>>>()?;
    let pages = batch.pages.into_iter().map(|page| Ok((page.session, decode_page(page, &stanzas)?)));
    Ok(Batch {
        number: batch.number,
        positions: by_shard(batch.positions, |index| index)?,
        pages: pages.collect::<Decoded<_>>()?,
    })
}

/// Encodes a session snapshot as the only page of a batch with this `number`.
pub fn encode_snapshot(session: u64, number: u64, snapshot: SessionSnapshot) -> Vec<u8> {
    encode(&Batch { number, pages: vec![(session, Some(snapshot.into()))], ..Batch::default() })
}

/// Decodes the bytes of [`encode_snapshot`]. They give nothing if they lack the session.
pub fn decode_snapshot(session: u64, bytes: &[u8]) -> Decoded<Given> {
    let mut journal = Journal::default();
    journal.apply(decode(bytes)?);
    Ok(journal.snapshot(session).map_or(Given::Nothing, |snapshot| Given::Snapshot(journal.number(), Box::new(snapshot))))
}

/// The distinct stanzas of a batch. All sessions in a room share one allocation per stanza, so duplicates are found by pointer.
#[derive(Default)]
struct Stanzas {
    all: Vec<proto::Stanza>,
    places: BTreeMap<(*const u8, usize, Timestamp), u32>,
}

impl Stanzas {
    fn place(&mut self, stanza: &Outgoing, time: Timestamp) -> u32 {
        let (Outgoing::Stanza(Encoded { rest: bytes, .. }) | Outgoing::Whole(bytes) | Outgoing::Copy(bytes)) = stanza;
        *self.places.entry((bytes.as_ptr(), bytes.len(), time)).or_insert_with(|| {
            self.all.push(proto::Stanza { time_ms: time.0, ..encode_stanza(stanza) });
            self.all.len() as u32 - 1
        })
    }
}

fn encode_page(
    session: u64,
    SessionUpdate { header, handled, backlog, questions }: &SessionUpdate,
    stanzas: &mut Stanzas,
) -> proto::Page {
    let numbered = backlog.dated().map(|(stanza, time)| stanzas.place(stanza, time)).collect();
    let held = backlog.held.iter().map(|(held, time)| stanzas.place(&Outgoing::Stanza(held.clone()), *time));
    let rest_of = |error: &Option<Encoded>| error.as_ref().map(|error| error.rest.clone()).unwrap_or_default();
    proto::Page {
        session,
        cover: header.as_ref().map(encode_header),
        is_over: false,
        handled: handled.count,
        handled_early: handled.early.clone(),
        before: backlog.before,
        end: backlog.end,
        proven: backlog.proven,
        stanzas: numbered,
        is_held_over: backlog.is_held_over,
        held: held.collect(),
        questions: questions.iter().map(|(number, error)| (*number, rest_of(error))).collect(),
    }
}

fn decode_page(page: proto::Page, stanzas: &[(Outgoing, Timestamp)]) -> Decoded<Option<SessionUpdate>> {
    if page.is_over {
        return Ok(None);
    }
    let at = |place: &u32| stanzas.get(*place as usize).cloned().ok_or_else(|| Undecodable::lacks("a stanza of a page"));
    let held = |place: &u32| match at(place)? {
        (Outgoing::Stanza(presence), time) => Ok((presence, time)),
        (Outgoing::Whole(_) | Outgoing::Copy(_), _) => Err(Undecodable::lacks("a deferred presence")),
    };
    let (numbered, times) = page.stanzas.iter().map(at).collect::<Decoded<_>>()?;
    let backlog = Excerpt {
        before: page.before,
        end: page.end,
        proven: page.proven,
        stanzas: numbered,
        times,
        is_held_over: page.is_held_over,
        held: page.held.iter().map(held).collect::<Decoded<_>>()?,
    };
    let handled = Handled { count: page.handled, early: page.handled_early };
    let error = |rest: Bytes| (!rest.is_empty()).then_some(Encoded { name: StanzaName::Iq, rest });
    let questions = page.questions.into_iter().map(|(number, rest)| (number, error(rest))).collect();
    Ok(Some(SessionUpdate { header: page.cover.map(|header| decode_header(*header)).transpose()?, handled, backlog, questions }))
}

fn encode_header(header: &SnapshotHeader) -> Box<proto::Cover> {
    Box::new(proto::Cover {
        jid: header.jid.to_string(),
        moves: header.moves,
        revocations: header.revocations,
        generation: header.generation,
        resets: header.resets,
        login_version: header.login_version,
        has_account_features: header.has_account_features,
        has_push: header.has_push,
        seconds: header.seconds,
        priority: header.priority.map(i32::from),
        shards: header.shards.iter().map(|(shard, after)| ((*shard).into(), after.unwrap_or(0))).collect(),
        moves_level_ms: header.moves_level.0,
    })
}

fn decode_header(header: proto::Cover) -> Decoded<SnapshotHeader> {
    Ok(SnapshotHeader {
        jid: full_jid(&header.jid)?,
        moves: header.moves,
        revocations: header.revocations,
        generation: header.generation,
        resets: header.resets,
        login_version: header.login_version,
        has_account_features: header.has_account_features,
        has_push: header.has_push,
        seconds: header.seconds,
        priority: sessions::to_priority(header.priority)?,
        shards: by_shard(header.shards, |after| Some(after).filter(|after| *after > 0))?,
        moves_level: Timestamp(header.moves_level_ms),
    })
}

fn by_shard<T>(all: BTreeMap<u32, u64>, read: impl Fn(u64) -> T) -> Decoded<BTreeMap<u16, T>> {
    all.into_iter().map(|(number, index)| Ok((decode_shard(number)?, read(index)))).collect()
}

pub(super) fn encode_stanza(stanza: &Outgoing) -> proto::Stanza {
    use proto::stanza::Xml;
    let xml = match stanza.clone() {
        Outgoing::Stanza(Encoded { name: StanzaName::Message, rest }) => Xml::Message(rest),
        Outgoing::Stanza(Encoded { name: StanzaName::Presence, rest }) => Xml::Presence(rest),
        Outgoing::Stanza(Encoded { name: StanzaName::Iq, rest }) => Xml::Iq(rest),
        Outgoing::Whole(bytes) => Xml::Whole(bytes),
        Outgoing::Copy(bytes) => Xml::Copy(bytes),
    };
    proto::Stanza { xml: Some(xml), time_ms: 0 }
}

pub(super) fn decode_stanza(stanza: proto::Stanza) -> Decoded<Outgoing> {
    use proto::stanza::Xml;
    Ok(match stanza.xml.ok_or_else(|| Undecodable::lacks("the XML of a stanza"))? {
        Xml::Message(rest) => Outgoing::Stanza(Encoded { name: StanzaName::Message, rest }),
        Xml::Presence(rest) => Outgoing::Stanza(Encoded { name: StanzaName::Presence, rest }),
        Xml::Iq(rest) => Outgoing::Stanza(Encoded { name: StanzaName::Iq, rest }),
        Xml::Whole(bytes) => Outgoing::Whole(bytes),
        Xml::Copy(bytes) => Outgoing::Copy(bytes),
    })
}
