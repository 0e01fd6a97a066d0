//! Changes of rooms in the words of the audit trail and the console. No sentence has a password, a message, a description or a
//! reason, because a row outlasts their erasure.

use conclave_xmpp::{BareJid, Field};

use crate::affiliation::Affiliation;
use crate::change::Item;
use crate::config::{RoomConfig, short_name};
use crate::role::Role;

/// The most characters of one option's value. A list could fill a row of the audit trail.
const VALUE_CHARS_MAX: usize = 80;

/// As in `membersonly=1, roomname="The garden", roomsecret`.
pub fn options<'a>(options: impl IntoIterator<Item = (&'a String, &'a Vec<String>)>) -> String {
    let shown = options.into_iter().map(|(name, values)| option(short_name(name), &values.join(" ")));
    Vec::from_iter(shown).join(", ")
}

fn option(name: &str, value: &str) -> String {
    if matches!(name, "roomsecret" | "roomdesc") {
        return name.to_owned();
    }

    let is_word = !value.is_empty() && value.len() <= VALUE_CHARS_MAX && value.chars().all(char::is_alphanumeric);
    if is_word {
        return format!("{name}={value}");
    }

    let end = if value.chars().count() > VALUE_CHARS_MAX { "…" } else { "" };
    format!("{name}={:?}", format!("{value:.VALUE_CHARS_MAX$}{end}"))
}

/// The request to give `jid` the affiliation of this name. The name of the room follows.
pub fn affiliation(jid: &str, affiliation: &str) -> String {
    let word = if Affiliation::parse(affiliation) == Some(Affiliation::Outcast) { "banned" } else { affiliation };
    format!("set {jid} to {word}")
}

/// The fields of `config` that have other values in `other`.
pub(crate) fn differing_fields(config: &RoomConfig, other: &RoomConfig) -> Vec<Field> {
    let differing = config.fields().zip(other.fields()).filter(|(field, other)| field.values != other.values);
    differing.map(|(field, _)| field).collect()
}

pub(crate) fn configuration(room: &BareJid, old: &RoomConfig, new: &RoomConfig) -> String {
    let shown = |fields: Vec<Field>| options(fields.iter().map(|field| (&field.var, &field.values)));
    format!("set {} of the room {room}; before: {}", shown(differing_fields(new, old)), shown(differing_fields(old, new)))
}

pub(crate) fn moderation(room: &BareJid, items: &[Item]) -> String {
    let sentence = |item: &Item| match item {
        Item::Role { nick, role: Role::None, .. } => format!("kick {:?}", nick.as_str()),
        Item::Role { nick, role, .. } => format!("set the role of {:?} to {}", nick.as_str(), role.as_str()),
        Item::Mute { jid, muted: Some(_), .. } => format!("mute {jid}"),
        Item::Mute { jid, muted: None, .. } => format!("unmute {jid}"),
        Item::Affiliation { jid, affiliation: given, .. } => affiliation(jid.as_str(), given.as_str()),
    };
    format!("{} in the room {room}", Vec::from_iter(items.iter().map(sentence)).join(", "))
}

#[test]
fn options_show_no_password_and_no_long_text() {
    let long = "ä".repeat(81);
    let pairs =
        [("muc#roomconfig_membersonly", "1"), ("roomname", &long), ("lang", ""), ("roomdesc", "tea"), ("roomsecret", "key")];
    let pairs = pairs.map(|(name, value)| (name.to_owned(), vec![value.to_owned()]));

    let expected = format!("membersonly=1, roomname=\"{}…\", lang=\"\", roomdesc, roomsecret", "ä".repeat(80));
    assert_eq!(options(pairs.iter().map(|(name, values)| (name, values))), expected);
}
