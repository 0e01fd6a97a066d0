//! Used names, bindings, and the notes on accounts.

use conclave_accounts::Source;
use conclave_xmpp::{BareJid, Timestamp};

use super::proto;
use super::proto::subject::Source as Kind;
use crate::wire::Decoded;
use crate::{AccountNotes, Binding, MetaChange, MetaRequest, Suspension, Undecodable, UnixSeconds, UsedName};

pub(super) fn encode_used_name(name: &BareJid, used: Option<&UsedName>) -> proto::UsedName {
    let subjects = used.into_iter().flat_map(|used| &used.subjects);
    proto::UsedName {
        account: name.to_string(),
        time: used.map(|used| used.time.0 / 1000),
        milliseconds: used.map_or(0, |used| used.time.0 % 1000),
        subjects: subjects.filter_map(encode_subject).collect(),
    }
}

pub(super) fn decode_used_name(used: proto::UsedName) -> Decoded<MetaChange> {
    let subjects = used.subjects.into_iter().map(decode_subject).collect::<Decoded<_>>()?;
    let time = used.time.map(|seconds| Timestamp(seconds.saturating_mul(1000).saturating_add(used.milliseconds)));
    Ok(MetaChange::UsedName(BareJid::from_stored(&used.account), time.map(|time| UsedName { time, subjects })))
}

fn encode_subject(source: &Source) -> Option<proto::Subject> {
    match source.clone() {
        Source::Password => None,
        Source::Ldap(subject) => Some(proto::Subject { source: Some(Kind::Ldap(subject)) }),
        Source::Token(subject) => Some(proto::Subject { source: Some(Kind::Token(subject)) }),
    }
}

fn decode_subject(subject: proto::Subject) -> Decoded<Source> {
    Ok(match subject.source.ok_or_else(|| Undecodable::lacks("the source of a subject"))? {
        Kind::Ldap(subject) => Source::Ldap(subject),
        Kind::Token(subject) => Source::Token(subject),
    })
}

pub(super) fn encode_notes(account: &BareJid, notes: &AccountNotes) -> proto::AccountNotes {
    proto::AccountNotes {
        account: account.to_string(),
        last_login: notes.last_login.map(|time| time.0),
        suspension: notes.suspension.as_ref().map(encode_suspension),
    }
}

pub(super) fn decode_notes(proto::AccountNotes { account, last_login, suspension }: proto::AccountNotes) -> MetaChange {
    let notes = AccountNotes { last_login: last_login.map(UnixSeconds), suspension: suspension.map(decode_suspension) };
    MetaChange::AccountNotes(BareJid::from_stored(&account), notes)
}

pub(super) fn encode_suspension(Suspension { since, reason }: &Suspension) -> proto::Suspension {
    proto::Suspension { since: since.0, reason: reason.clone() }
}

fn decode_suspension(proto::Suspension { since, reason }: proto::Suspension) -> Suspension {
    Suspension { since: UnixSeconds(since), reason }
}

pub(super) fn decode_note_suspension(request: proto::NoteSuspension) -> Decoded<MetaRequest> {
    let suspension = request.suspension.ok_or_else(|| Undecodable::lacks("a suspension"))?;
    Ok(MetaRequest::NoteSuspension(BareJid::from_stored(&request.account), decode_suspension(suspension)))
}

pub(super) fn encode_binding(Binding { account, generation, subject }: &Binding) -> proto::Binding {
    proto::Binding { account: account.to_string(), generation: *generation, subject: subject.clone() }
}

pub(super) fn decode_binding(proto::Binding { account, generation, subject }: proto::Binding) -> Binding {
    Binding { account: BareJid::from_stored(&account), generation, subject }
}
