//! Finds single fields in the body of an archive record. An index and a search do that for every record, so nothing is copied.

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};

use super::counted::{CONTENT, MESSAGE, NICK, SENDER, SENDER_JID};

/// The field of `Sender` in `proto/archive.proto`.
const SENDER_SESSION: u32 = 5;

/// The fields of `AccountMessage` there.
const FROM: u32 = 1;
const TO: u32 = 2;
const STANZA: u32 = 3;

/// The XML in the body of a room's record.
pub fn content_of_room(body: &[u8]) -> Option<&[u8]> {
    field(field(body, MESSAGE)?, CONTENT)
}

/// The XML in the body of an account's record.
pub fn content_of_account(body: &[u8]) -> Option<&[u8]> {
    field(body, STANZA)
}

/// The two names by which the filter `with` finds a message; `None` if two are not enough. A missing name is empty.
///
/// In an account's archive, they are the local parts of the sender and the recipient. In a room's, they are the nick and the
/// local part of the sender. Domains are left out, because they have several spellings.
pub fn party_names(body: &[u8]) -> Option<[&[u8]; 2]> {
    // A record's header does not say whose archive it is in. `Kept` has no field with this number.
    if content_of_account(body).is_some() {
        return Some([local_part(field(body, FROM)?), local_part(field(body, TO)?)]);
    }

    let nick = field(field(body, MESSAGE)?, NICK).unwrap_or_default();
    let sender = field(body, SENDER).unwrap_or_default();
    let account = local_part(field(sender, SENDER_JID).unwrap_or_default());

    let is_session_of_account = field(sender, SENDER_SESSION).is_none_or(|session| local_part(session) == account);
    is_session_of_account.then_some([nick, account])
}

fn local_part(jid: &[u8]) -> &[u8] {
    match jid.iter().position(|byte| matches!(byte, b'@' | b'/')) {
        Some(end) if jid[end] == b'@' => &jid[..end],
        _ => &[],
    }
}

/// The first string or message with this field number. No node writes a field twice.
fn field(mut rest: &[u8], wanted: u32) -> Option<&[u8]> {
    while !rest.is_empty() {
        let (number, wire_type) = decode_key(&mut rest).ok()?;
        if wire_type != WireType::LengthDelimited {
            skip_field(wire_type, number, &mut rest, DecodeContext::default()).ok()?;
            continue;
        }

        let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
        let value = rest.split_off(..length)?;
        if number == wanted {
            return Some(value);
        }
    }
    None
}
