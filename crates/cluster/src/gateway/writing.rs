//! Turns the queue of a remote session into bytes for a stream that many sessions share.

use bytes::Bytes;
use conclave_accounts::RemoteStanza;
use conclave_xmpp::backlog::{Amount, Backlog, Outgoing};
use conclave_xmpp::{BareJid, Condition, Element, Head, Iq, IqKind, Jid, Stanza, StanzaError, StanzaName, ns, stanza_text};

/// A batch is full at this size, so that one session's history does not delay the talk of the others.
const BATCH_BYTES: usize = 16 * 1024;

/// A remote session must keep every unconfirmed stanza. The stream bounds their number.
pub const KEEP_ALL: Amount = Amount { stanzas: usize::MAX, bytes: usize::MAX };

/// What a batch may hold.
#[derive(Clone, Copy, Debug)]
pub struct BatchLimits {
    /// The size of the longest stanza that the remote takes.
    pub stanza_bytes_max: usize,
    /// A longer stanza can only be the first of a batch.
    pub further_bytes_max: usize,
}

/// What the remote gets of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Written {
    /// The number that the batch's last stanza has in its session.
    pub count: u64,
    /// How many stanzas the remote gets.
    pub stanzas: usize,
    /// The size of all of them.
    pub bytes: usize,
    /// The size of the longest.
    pub longest_bytes: usize,
}

/// What has become of the stanzas of a batch.
#[derive(PartialEq, Eq, Debug, Default)]
pub struct Taken {
    /// Those that the remote must confirm.
    pub written: Written,
    /// Those of users that are too long for the remote, and go back.
    pub bounced: Vec<Bytes>,
    /// Whether one of a room is too long. The session must then end, and the batch has no later stanza.
    pub has_gap: bool,
}

/// The approximate bytes of the first unwritten stanza in `backlog`, with `address` as its `to`. Returns 0 if all are written.
pub fn next_bytes(backlog: &Backlog, address: &Jid) -> usize {
    let (written, _) = backlog.progress();
    backlog.after(written).next().map_or(0, |(_, next)| next.len_with(address.as_str().len()))
}

/// Appends the next stanzas for `address` to `out`.
pub fn write_batch(backlog: &mut Backlog, address: &Jid, limits: BatchLimits, out: &mut Vec<u8>) -> Taken {
    let max = limits.stanza_bytes_max;
    let mut taken = Taken::default();

    while let Some(outgoing) = backlog.write_next(KEEP_ALL) {
        let whole = addressed(&outgoing, address);
        let whole = super::portable::cleaned(&whole).map_or(whole, Bytes::from);

        if whole.len() <= max {
            taken.written.append(&whole, out);
        } else {
            match (RemoteStanza::from_text(&whole), &*outgoing) {
                (Some(RemoteStanza { from, to, stanza: Stanza::Iq(iq) }), _) if !iq.is_request() => {
                    taken.written.append(&too_long(from, &to, iq, max), out);
                }
                (_, Outgoing::Stanza(_)) => taken.has_gap = true,
                _ => taken.bounced.push(whole),
            }
        }

        if taken.has_gap || taken.written.bytes >= BATCH_BYTES || next_bytes(backlog, address) > limits.further_bytes_max {
            break;
        }
    }

    (taken.written.count, _) = backlog.progress();
    taken
}

/// Removes the oldest unconfirmed stanza, which the remote does not take. `None` if it is a room's: the session must then end.
pub fn give_up_oldest(backlog: &mut Backlog) -> Option<Outgoing> {
    let (number, oldest) = backlog.after(0).next().filter(|(_, oldest)| !matches!(oldest, Outgoing::Stanza(_)))?;
    let oldest = oldest.clone();

    backlog.acknowledge(number as u32).ok()?;
    Some(oldest)
}

impl Written {
    fn append(&mut self, stanza: &[u8], out: &mut Vec<u8>) {
        out.extend_from_slice(stanza);

        self.stanzas += usize::from(!stanza.is_empty());
        self.bytes += stanza.len();
        self.longest_bytes = self.longest_bytes.max(stanza.len());
    }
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
    error.map(|error| error.for_receiver(to.as_str())).filter(|error| error.len() <= max).unwrap_or_default()
}

/// Removes from a sequence of `stanzas` those whose senders are at these domains. Returns whether that leaves a gap. The end of a
/// seat leaves none, because each gap ends with one.
pub fn drop_senders(stanzas: &mut Vec<u8>, domains: &[BareJid]) -> bool {
    if domains.is_empty() {
        return false;
    }

    let Ok(all) = stanza_text::elements(stanzas) else { return false };
    let is_refused = |stanza: &Element| {
        let from = Jid::from_stored(stanza.attribute("from").unwrap_or_default());
        domains.iter().any(|domain| domain.as_str() == from.domain())
    };
    if !all.iter().any(is_refused) {
        return false;
    }

    let mut kept = String::new();
    all.iter().filter(|stanza| !is_refused(stanza)).for_each(|stanza| stanza.write(&mut kept, ns::CLIENT));
    *stanzas = kept.into_bytes();

    let ends_seat = |stanza: &Element| stanza.name() == "presence" && stanza.attribute("type") == Some("unavailable");
    all.iter().any(|stanza| is_refused(stanza) && !ends_seat(stanza))
}
