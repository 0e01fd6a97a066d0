//! The records of an account's data.

use std::sync::Arc;

use conclave_accounts::features::archive::{Archiving, Preferences};
use conclave_accounts::features::last_activity::LastActivity;
use conclave_accounts::features::pep::{Access, Item, LastItem, NodeConfig, Payload};
use conclave_accounts::features::push::PushRegistration;
use conclave_accounts::features::roster::Contact;
use conclave_accounts::features::subscription::Subscription;
use conclave_accounts::features::teams::{BookmarkOrigin, TeamMark};
use conclave_accounts::features::wipes::WipeKey;
use conclave_accounts::{DataChange, FullName, Serial};
use conclave_meta::Undecodable;
use conclave_xmpp::{BareJid, Encoded, Fragment, Jid, Nick, StanzaName, Timestamp};

use super::proto::record::Value;
use super::proto::{Kind, Nothing};
use super::{fast_tokens, imports, jids, pending, proto, texts, wipes};
use crate::wire::Decoded;

/// The position of each value is its number in the stored format.
const ACCESS: [Access; 4] = [Access::Whitelist, Access::Presence, Access::Open, Access::Roster];
const LAST_ITEM: [LastItem; 3] = [LastItem::Never, LastItem::OnSubscription, LastItem::OnPresence];

/// A string that tells the record of `change` from the account's other records, and whether the record exists after the change.
pub(crate) fn identity(change: &DataChange) -> (String, bool) {
    let proto::Record { kind, node, name, index, value } = encode_record(change);
    (format!("{kind}\0{node}\0{name}\0{index}"), value.is_some())
}

pub(super) fn encode_record(change: &DataChange) -> proto::Record {
    let record = |kind: Kind, node: &str, name: &str, value| proto::Record {
        kind: kind.into(),
        node: node.to_owned(),
        name: name.to_owned(),
        index: 0,
        value,
    };
    let (single, text) = (|kind, value| record(kind, "", "", value), |text: &str| Value::Text(text.to_owned()));
    match change {
        DataChange::VCard(vcard) => single(Kind::Vcard, vcard.as_ref().map(Fragment::as_str).map(text)),
        DataChange::Contact(jid, contact) => {
            record(Kind::Contact, "", jid.as_str(), contact.as_ref().map(encode_contact).map(Value::Contact))
        }
        DataChange::RosterVersion(version) => single(Kind::RosterVersion, version.as_deref().map(text)),
        DataChange::Request(jid, request) => {
            record(Kind::Request, "", jid.as_str(), request.as_ref().map(|request| Value::Presence(request.rest.clone())))
        }
        DataChange::Blocked(jid, blocked) => {
            record(Kind::Blocked, "", jid.as_str(), blocked.map(|()| Value::Present(Nothing {})))
        }
        DataChange::Push((service, node), push) => record(Kind::Push, node, service.as_str(), push.clone().map(encode_push)),
        DataChange::FastTokens(agent, slots) => {
            record(Kind::FastTokens, "", agent, slots.map(fast_tokens::encode).map(Value::FastTokens))
        }
        DataChange::Node(node, config) => record(Kind::Node, node, "", config.as_ref().map(encode_config)),
        DataChange::Item((node, id), item) => record(Kind::Item, node, id, item.as_ref().map(encode_item)),
        DataChange::Subscriber((node, account), jids) => {
            record(Kind::Subscriber, node, account.as_str(), jids.as_deref().map(encode_subscribers))
        }
        DataChange::TeamBookmark(room, origin) => {
            record(Kind::TeamBookmark, "", room.as_str(), origin.as_ref().map(encode_origin))
        }
        DataChange::Archive(archive) => single(Kind::Archive, archive.map(Value::Number)),
        DataChange::Merged(mark) => single(Kind::Merged, mark.as_deref().map(imports::encode_mark).map(Value::ArchiveMark)),
        DataChange::Imported(mark) => single(Kind::Imported, mark.as_deref().map(imports::encode_mark).map(Value::ArchiveMark)),
        DataChange::Preferences(preferences) => single(Kind::Preferences, preferences.as_deref().map(encode_preferences)),
        DataChange::Offline(index, bytes) => {
            proto::Record { index: *index, ..single(Kind::Offline, bytes.map(|bytes| Value::Number(bytes.into()))) }
        }
        DataChange::Pending(index, messages) => {
            proto::Record { index: *index, ..single(Kind::Pending, messages.as_ref().map(pending::encode).map(Value::Pending)) }
        }
        DataChange::TrackedSince(index) => single(Kind::TrackedSince, index.map(Value::Number)),
        DataChange::Synced(index) => single(Kind::Synced, index.map(Value::Number)),
        DataChange::Wipe(key, due) => {
            let due = due.as_ref().map(wipes::encode_mark).map(Value::DueWipe);
            proto::Record { index: key.id, ..record(Kind::Wipe, "", &key.conversation.to_string(), due) }
        }
        DataChange::LastActivity(last) => {
            let last = last.as_ref().map(|last| proto::LastActivity { time_ms: last.time.0, status: last.status.to_string() });
            single(Kind::LastActivity, last.map(Value::LastActivity))
        }
    }
}

pub(super) fn decode_record(record: proto::Record) -> Decoded<DataChange> {
    let (kind, proto::Record { node, name, index, value, .. }) = (record.kind(), record);
    // The record's value as an `Option`, if it has this type.
    macro_rules! value {
        ($type:ident) => {
            match value {
                None => None,
                Some(Value::$type(value)) => Some(value),
                Some(_) => return Err(Undecodable::lacks("the value that its kind of record has")),
            }
        };
    }
    let bare = || BareJid::from_stored(&name);
    Ok(match kind {
        Kind::Unspecified => return Err(Undecodable::lacks("a known kind of record")),
        Kind::Vcard => DataChange::VCard(value!(Text).as_deref().map(Fragment::from_stored)),
        Kind::Contact => DataChange::Contact(bare(), value!(Contact).map(decode_contact)),
        Kind::RosterVersion => DataChange::RosterVersion(value!(Text).map(Arc::from)),
        Kind::Request => DataChange::Request(bare(), value!(Presence).map(|rest| Encoded { name: StanzaName::Presence, rest })),
        Kind::Blocked => DataChange::Blocked(Jid::from_stored(&name), value!(Present).map(drop)),
        Kind::Push => DataChange::Push((Jid::from_stored(&name), node.into()), value!(Push).map(decode_push)),
        Kind::FastTokens => DataChange::FastTokens(name.into(), value!(FastTokens).map(fast_tokens::decode).transpose()?),
        Kind::Node => DataChange::Node(node.into(), value!(Config).map(decode_config).transpose()?),
        Kind::Item => DataChange::Item((node.into(), name.into()), value!(Item).map(decode_item).transpose()?),
        Kind::Subscriber => DataChange::Subscriber((node.into(), bare()), value.map(decode_subscribers).transpose()?),
        Kind::TeamBookmark => DataChange::TeamBookmark(bare(), value.map(decode_origin).transpose()?),
        Kind::Archive => DataChange::Archive(value!(Number)),
        Kind::Merged => DataChange::Merged(value!(ArchiveMark).map(imports::decode_mark).map(Arc::new)),
        Kind::Imported => DataChange::Imported(value!(ArchiveMark).map(imports::decode_mark).map(Arc::new)),
        Kind::Preferences => DataChange::Preferences(value!(Preferences).map(decode_preferences).transpose()?),
        Kind::Offline => DataChange::Offline(index, value!(Number).map(|bytes| bytes as u32)),
        Kind::Pending => DataChange::Pending(index, value!(Pending).map(pending::decode).transpose()?),
        Kind::TrackedSince => DataChange::TrackedSince(value!(Number)),
        Kind::Synced => DataChange::Synced(value!(Number)),
        Kind::Wipe => {
            let key = WipeKey { conversation: name.parse().map_err(Undecodable::garbled)?, id: index };
            DataChange::Wipe(key, value!(DueWipe).map(wipes::decode_mark).transpose()?)
        }
        Kind::LastActivity => DataChange::LastActivity(
            value!(LastActivity).map(|last| LastActivity { time: Timestamp(last.time_ms), status: last.status.into() }),
        ),
    })
}

pub(super) fn encode_contact(Contact { name, groups, subscription, team, full_name }: &Contact) -> proto::Contact {
    let Subscription { to, from, is_asked, is_approved } = *subscription;
    let team = team.as_ref().map(|mark| proto::TeamMark { names: texts(&mark.names), is_own: mark.is_own });
    let name = name.as_deref().map(str::to_owned);
    let full_name = full_name.as_ref().map(FullName::to_string);
    proto::Contact { name, groups: texts(groups), to, from, is_asked, is_approved, team, full_name }
}

pub(super) fn decode_contact(contact: proto::Contact) -> Contact {
    let proto::Contact { name, groups, to, from, is_asked, is_approved, team, full_name } = contact;
    let full_name = full_name.map(FullName::from_stored);
    let groups = decode_groups(groups);
    let team =
        team.map(|mark| Arc::new(TeamMark { names: mark.names.into_iter().map(Arc::from).collect(), is_own: mark.is_own }));
    Contact { name: name.map(Arc::from), groups, subscription: Subscription { to, from, is_asked, is_approved }, team, full_name }
}

fn encode_origin(origin: &BookmarkOrigin) -> Value {
    match origin {
        BookmarkOrigin::Team { nick: Some(nick) } => Value::Text(nick.to_string()),
        BookmarkOrigin::Team { nick: None } => Value::Flag(true),
        BookmarkOrigin::User => Value::Flag(false),
    }
}

fn decode_origin(value: Value) -> Decoded<BookmarkOrigin> {
    match value {
        Value::Text(nick) => Ok(BookmarkOrigin::Team { nick: Some(Nick::from_stored(&nick)) }),
        Value::Flag(true) => Ok(BookmarkOrigin::Team { nick: None }),
        Value::Flag(false) => Ok(BookmarkOrigin::User),
        _ => Err(Undecodable::lacks("the origin of a bookmark")),
    }
}

/// The empty default needs no allocation.
fn decode_groups(groups: Vec<String>) -> Arc<[Box<str>]> {
    if groups.is_empty() { Arc::default() } else { groups.into_iter().map(Box::from).collect() }
}

fn encode_push(PushRegistration { options, session, login_version, expires, sent, due, tries }: PushRegistration) -> Value {
    Value::Push(proto::PushRegistration {
        options: options.as_str().to_owned(),
        session,
        login_version,
        expires,
        sent,
        due,
        tries,
    })
}

fn decode_push(
    proto::PushRegistration { options, session, login_version, expires, sent, due, tries }: proto::PushRegistration,
) -> PushRegistration {
    PushRegistration { options: Fragment::from_stored(&options), session, login_version, expires, sent, due, tries }
}

fn encode_config(config: &NodeConfig) -> Value {
    Value::Config(proto::NodeConfig {
        access: ACCESS.iter().take_while(|other| **other != config.access).count() as u32,
        max_items: config.max_items,
        last_item: LAST_ITEM.iter().take_while(|other| **other != config.last_item).count() as u32,
        names_publisher: config.names_publisher,
        groups: texts(&config.groups),
        expire_seconds: config.expire_seconds,
        is_transient: !config.persists,
        omits_payloads: !config.delivers_payloads,
        retracts_silently: !config.notifies_retract,
        deletes_silently: !config.notifies_delete,
        title: config.title.to_string(),
        description: config.description.to_string(),
        payload_type: config.payload_type.to_string(),
    })
}

fn decode_config(config: proto::NodeConfig) -> Decoded<NodeConfig> {
    let known = ACCESS.get(config.access as usize).zip(LAST_ITEM.get(config.last_item as usize));
    let (&access, &last_item) = known.ok_or_else(|| Undecodable::lacks("known options of a node"))?;
    let shared = |text: String| if text.is_empty() { Arc::<str>::default() } else { text.into() };

    Ok(NodeConfig {
        access,
        max_items: config.max_items,
        last_item,
        names_publisher: config.names_publisher,
        groups: decode_groups(config.groups),
        expire_seconds: config.expire_seconds,
        persists: !config.is_transient,
        delivers_payloads: !config.omits_payloads,
        notifies_retract: !config.retracts_silently,
        notifies_delete: !config.deletes_silently,
        title: shared(config.title),
        description: shared(config.description),
        payload_type: shared(config.payload_type),
    })
}

fn encode_subscribers(jids: &[Jid]) -> Value {
    match jids {
        [jid] => Value::Text(jid.to_string()),
        _ => Value::Subscribers(proto::Subscribers { jids: texts(jids) }),
    }
}

fn decode_subscribers(value: Value) -> Decoded<Arc<[Jid]>> {
    match value {
        Value::Text(jid) => Ok([Jid::from_stored(&jid)].into()),
        Value::Subscribers(several) => Ok(jids(&several.jids).into()),
        _ => Err(Undecodable::lacks("the JIDs of a subscriber")),
    }
}

fn encode_item(item: &Item) -> Value {
    let (xml, bytes) = match &item.payload {
        Payload::Inline(xml) => (Some(xml.as_str().to_owned()), 0),
        Payload::Value { bytes } => (None, *bytes),
    };
    Value::Item(proto::Item { serial: encode_serial(item.serial), time_ms: item.time.0, xml, bytes })
}

fn decode_item(proto::Item { serial, time_ms, xml, bytes }: proto::Item) -> Decoded<Item> {
    let payload = xml.map_or(Payload::Value { bytes }, |xml| Payload::Inline(Fragment::from_stored(&xml)));
    Ok(Item { serial: decode_serial(serial)?, time: Timestamp(time_ms), payload })
}

fn encode_preferences(Preferences { default, always, never }: &Preferences) -> Value {
    Value::Preferences(proto::Preferences { default: default.as_str().to_owned(), always: texts(always), never: texts(never) })
}

fn decode_preferences(proto::Preferences { default, always, never }: proto::Preferences) -> Decoded<Arc<Preferences>> {
    let default = Archiving::parse(&default).ok_or_else(|| Undecodable::lacks("a known default of archiving"))?;
    Ok(Arc::new(Preferences { default, always: jids(&always), never: jids(&never) }))
}

pub(super) fn encode_serial(Serial { epoch, entry, part }: Serial) -> Option<proto::Serial> {
    Some(proto::Serial { epoch, entry, part })
}

pub(super) fn decode_serial(serial: Option<proto::Serial>) -> Decoded<Serial> {
    let proto::Serial { epoch, entry, part } = serial.ok_or_else(|| Undecodable::lacks("a serial"))?;
    Ok(Serial { epoch, entry, part })
}
