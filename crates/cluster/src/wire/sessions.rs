//! Bound sessions and their changes as bytes (`proto/sessions.proto`). The generated types never leave this file.

use conclave_accounts::{BoundSession, Replaced, Resumption, SessionChange};
use conclave_meta::Undecodable;
use conclave_xmpp::{Attachment, BareJid, Fragment, Session};
use prost::Message;

use crate::wire::{Decoded, account_steps, full_jid};

#[allow(missing_docs)]
mod proto {
    include!(concat!(env!("OUT_DIR"), "/conclave.sessions.v1.rs"));
}

pub fn encode_change(change: &SessionChange) -> Vec<u8> {
    use proto::change::Change as To;
    let change = match change {
        SessionChange::Bound { session, attachment, priority, replaces } => To::Bound(proto::Bound {
            session: Some(from_session(session)),
            attachment: attachment.0,
            priority: priority.map(i32::from),
            replaces: replaces.as_ref().map(|replaced| proto::Holder {
                session: Some(from_session(&replaced.session)),
                attachment: replaced.attachment.0,
            }),
        }),
        SessionChange::Unbound { session } => To::Unbound(from_session(session)),
        SessionChange::Priority { session, priority } => {
            To::Priority(proto::Priority { session: Some(from_session(session)), priority: priority.map(i32::from) })
        }
        SessionChange::Ended { attachment } => To::Ended(attachment.0),
        SessionChange::Moved { session, attachment } => {
            To::Moved(proto::Moved { session: Some(from_session(session)), attachment: attachment.0 })
        }
        SessionChange::Deleted { account, generation } => {
            To::Deleted(proto::Generation { account: account.to_string(), number: *generation })
        }
        SessionChange::VCard(account, vcard) => To::Vcard(from_vcard(account, vcard.as_ref())),
        SessionChange::Resumable { session, moves, revision } => {
            To::Resumable(proto::Resumable { session: Some(from_session(session)), moves: *moves, revision: *revision })
        }
    };
    proto::Change { change: Some(change) }.encode_to_vec()
}

pub fn decode_change(bytes: &[u8]) -> Decoded<SessionChange> {
    use proto::change::Change as From;
    let change = proto::Change::decode(bytes).map_err(Undecodable::garbled)?.change;
    Ok(match change.ok_or_else(|| Undecodable::lacks("a known session change"))? {
        From::Bound(bound) => SessionChange::Bound {
            session: to_session(bound.session)?,
            attachment: Attachment(bound.attachment),
            priority: to_priority(bound.priority)?,
            replaces: bound.replaces.map(to_replaced).transpose()?,
        },
        From::Unbound(session) => SessionChange::Unbound { session: to_session(Some(session))? },
        From::Priority(said) => {
            SessionChange::Priority { session: to_session(said.session)?, priority: to_priority(said.priority)? }
        }
        From::Deleted(next) => SessionChange::Deleted { account: BareJid::from_stored(&next.account), generation: next.number },
        From::Vcard(card) => to_vcard(&card),
        From::Resumable(said) => {
            SessionChange::Resumable { session: to_session(said.session)?, moves: said.moves, revision: said.revision }
        }
        From::Ended(attachment) => SessionChange::Ended { attachment: Attachment(attachment) },
        From::Moved(moved) => {
            SessionChange::Moved { session: to_session(moved.session)?, attachment: Attachment(moved.attachment) }
        }
    })
}

/// Encodes a session for the state store.
pub(crate) fn encode_bound(bound: &BoundSession) -> Vec<u8> {
    proto::Stored {
        session: Some(from_session(&bound.session)),
        attachment: bound.attachment.0,
        priority: bound.priority.map(i32::from),
        moves: bound.resumption.map(|resumption| resumption.moves),
        revision: bound.resumption.unwrap_or_default().revision,
        detached: bound.resumption.unwrap_or_default().is_detached,
        state: bound.state.as_deref().map(account_steps::encode_state),
    }
    .encode_to_vec()
}

/// Reads a session from the state store.
pub(crate) fn decode_bound(bytes: &[u8]) -> Decoded<BoundSession> {
    let stored = proto::Stored::decode(bytes).map_err(Undecodable::garbled)?;
    Ok(BoundSession {
        session: to_session(stored.session)?,
        attachment: Attachment(stored.attachment),
        priority: to_priority(stored.priority)?,
        resumption: stored.moves.map(|moves| Resumption { moves, revision: stored.revision, is_detached: stored.detached }),
        state: stored.state.map(account_steps::decode_state),
    })
}

/// Encodes a vCard for the state store.
pub(crate) fn encode_vcard(account: &BareJid, vcard: Option<&Fragment>) -> Vec<u8> {
    from_vcard(account, vcard).encode_to_vec()
}

/// Decodes a stored vCard into the change that restores it.
pub(crate) fn decode_vcard(bytes: &[u8]) -> Decoded<SessionChange> {
    Ok(to_vcard(&proto::Card::decode(bytes).map_err(Undecodable::garbled)?))
}

/// Encodes the generation of an account name for the state store.
pub(crate) fn encode_generation(account: &BareJid, number: u64) -> Vec<u8> {
    proto::Generation { account: account.to_string(), number }.encode_to_vec()
}

/// Reads the generation of an account name from the state store.
pub(crate) fn decode_generation(bytes: &[u8]) -> Decoded<(BareJid, u64)> {
    let generation = proto::Generation::decode(bytes).map_err(Undecodable::garbled)?;
    Ok((BareJid::from_stored(&generation.account), generation.number))
}

fn from_vcard(account: &BareJid, vcard: Option<&Fragment>) -> proto::Card {
    proto::Card { account: account.to_string(), xml: vcard.map(|vcard| vcard.as_str().to_owned()) }
}

fn to_vcard(card: &proto::Card) -> SessionChange {
    SessionChange::VCard(BareJid::from_stored(&card.account), card.xml.as_deref().map(Fragment::from_stored))
}

fn from_session(session: &Session) -> proto::Session {
    proto::Session { jid: session.jid.to_string(), id: session.id }
}

fn to_session(session: Option<proto::Session>) -> Decoded<Session> {
    let session = session.ok_or_else(|| Undecodable::lacks("a session"))?;
    let jid = full_jid(&session.jid)?;
    Ok(Session { jid, id: session.id })
}

fn to_replaced(holder: proto::Holder) -> Decoded<Replaced> {
    Ok(Replaced { session: to_session(holder.session)?, attachment: Attachment(holder.attachment) })
}

pub(super) fn to_priority(priority: Option<i32>) -> Decoded<Option<i8>> {
    priority.map(i8::try_from).transpose().map_err(|_| Undecodable::lacks("a priority from -128 to 127"))
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::FullJid;
    use expect_test::expect;

    use super::*;

    fn session() -> Session {
        Session { jid: FullJid::parse("ada@localhost/desk").unwrap(), id: 300 }
    }

    fn changes() -> Vec<SessionChange> {
        let (session, attachment) = (session(), Attachment(1 << 32 | 2));
        let older = Replaced { session: Session { id: 7, ..session.clone() }, attachment: Attachment(0) };
        vec![
            SessionChange::Bound { session: session.clone(), attachment, priority: None, replaces: None },
            SessionChange::Bound { session: session.clone(), attachment, priority: Some(5), replaces: None },
            SessionChange::Bound { session: session.clone(), attachment, priority: None, replaces: Some(older) },
            SessionChange::Unbound { session: session.clone() },
            SessionChange::Priority { session: session.clone(), priority: None },
            SessionChange::Priority { session: session.clone(), priority: Some(0) },
            SessionChange::Priority { session: session.clone(), priority: Some(i8::MIN) },
            SessionChange::Ended { attachment },
            SessionChange::Ended { attachment: Attachment(0) },
            SessionChange::Moved { session, attachment },
        ]
    }

    #[test]
    fn every_change_comes_back_as_it_was() {
        for change in changes() {
            assert_eq!(decode_change(&encode_change(&change)), Ok(change));
        }
    }

    #[test]
    fn what_is_on_disk_keeps_its_form() {
        let mut lines: Vec<String> = changes().iter().map(|change| hex::encode(encode_change(change))).collect();
        lines.push(hex::encode(encode_bound(&BoundSession {
            session: session(),
            attachment: Attachment(9),
            priority: Some(-1),
            resumption: None,
            state: None,
        })));
        expect![[r#"
            0a1f0a170a12616461406c6f63616c686f73742f6465736b10ac02108280808010
            0a210a170a12616461406c6f63616c686f73742f6465736b10ac02108280808010200a
            0a390a170a12616461406c6f63616c686f73742f6465736b10ac021082808080101a180a160a12616461406c6f63616c686f73742f6465736b1007
            12170a12616461406c6f63616c686f73742f6465736b10ac02
            1a190a170a12616461406c6f63616c686f73742f6465736b10ac02
            1a1b0a170a12616461406c6f63616c686f73742f6465736b10ac021000
            1a1c0a170a12616461406c6f63616c686f73742f6465736b10ac0210ff01
            208280808010
            2000
            2a1f0a170a12616461406c6f63616c686f73742f6465736b10ac02108280808010
            0a170a12616461406c6f63616c686f73742f6465736b10ac0210091801"#]]
        .assert_eq(&lines.join("\n"));
    }

    #[test]
    fn damage_is_said() {
        let nameless = proto::Session { jid: "ada@localhost".to_owned(), id: 1 };
        let loud = proto::Priority { session: Some(from_session(&session())), priority: Some(128) };
        let change = |change| proto::Change { change: Some(change) }.encode_to_vec();
        let cases = [
            decode_change(b"").unwrap_err(),
            decode_change(b"\x0a").unwrap_err(),
            decode_change(&change(proto::change::Change::Unbound(nameless))).unwrap_err(),
            decode_change(&change(proto::change::Change::Priority(loud))).unwrap_err(),
            decode_change(&change(proto::change::Change::Moved(proto::Moved::default()))).unwrap_err(),
            decode_bound(b"").unwrap_err(),
        ];
        let texts = cases.map(|case| case.to_string());
        let causes = texts.each_ref().map(|text| text.split(';').next().and_then(|text| text.split_once(": ")).unwrap().1);
        expect![[r#"
            it lacks a known session change
            failed to decode Protobuf message: Change.change: invalid varint
            it lacks the resource of a full JID
            it lacks a priority from -128 to 127
            it lacks a session
            it lacks a session"#]]
        .assert_eq(&causes.join("\n"));
    }
}
