//! Turns the queue of a remote session into bytes for a stream that many sessions share.

use bytes::Bytes;
use conclave_accounts::RemoteStanza;
use conclave_xmpp::backlog::{Amount, Backlog, Outgoing};
use conclave_xmpp::{Condition, Head, Iq, IqKind, Jid, Stanza, StanzaError, StanzaName};

/// The gateway writes no longer stanza. Prosody ends a stream for one above 512 KiB.
pub const STANZA_BYTES_MAX: usize = 500 * 1024;

/// A batch is full at this size, so that one session's history does not delay the talk of the others.
const BATCH_BYTES: usize = 16 * 1024;

/// A remote session must keep every unconfirmed stanza. The stream bounds their number.
pub const KEEP_ALL: Amount = Amount { stanzas: usize::MAX, bytes: usize::MAX };

/// The stanzas of a batch that are too long for the remote.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct Unwritten {
    /// Those of users, which go back.
    pub bounced: Vec<Bytes>,
    /// Whether one of a room is among them. The session must then end, and the batch has no later stanza.
    pub has_gap: bool,
}

/// Appends the next stanzas for `address` to `out`. `max` is the size of the longest stanza that the remote takes.
pub fn write_batch(backlog: &mut Backlog, address: &Jid, max: usize, out: &mut Vec<u8>) -> Unwritten {
    let (full, mut unwritten) = (out.len() + BATCH_BYTES, Unwritten::default());
    while out.len() < full
        && !unwritten.has_gap
        && let Some(outgoing) = backlog.write_next(KEEP_ALL)
    {
        let whole = addressed(&outgoing, address);
        let whole = super::portable::cleaned(&whole).map_or(whole, Bytes::from);
        if whole.len() <= max {
            out.extend_from_slice(&whole);
            continue;
        }
        match (RemoteStanza::from_text(&whole), &*outgoing) {
            (Some(RemoteStanza { from, to, stanza: Stanza::Iq(iq) }), _) if !iq.is_request() => {
                out.extend(too_long(from, &to, iq, max))
            }
            (_, Outgoing::Stanza(_)) => unwritten.has_gap = true,
            _ => unwritten.bounced.push(whole),
        }
    }
    unwritten
}

fn addressed(outgoing: &Outgoing, address: &Jid) -> Bytes {
    let stanza = match outgoing {
        Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => return bytes.clone(),
        Outgoing::Stanza(stanza) => stanza,
    };
    let whole = stanza.for_receiver(address.as_str());
    // Only the bare JID gives the stored vCard or item. The full JID would ask the client.
    let is_for_account = stanza.name == StanzaName::Iq
        && stanza.kind() == Some("get")
        && matches!(Stanza::from_text(&whole), Ok(Stanza::Iq(iq)) if conclave_muc::is_for_account(&iq));
    if is_for_account { stanza.for_receiver(address.to_bare().as_str()).into() } else { whole.into() }
}

fn too_long(from: Jid, to: &Jid, reply: Iq, max: usize) -> Vec<u8> {
    let request = Stanza::Iq(Iq { head: Head { to: Some(from), ..reply.head }, kind: IqKind::Get, payloads: Vec::new() });
    let text = format!("the reply exceeds the {max} bytes that your server takes");
    let error = request.error_reply(&StanzaError::new(Condition::ResourceConstraint).text(text));
    error.map(|error| error.for_receiver(to.as_str())).unwrap_or_default()
}
