//! Request numbers for sessions that can be resumed on another node. A stanza that the client resends there gets the same number
//! as before, so homes recognise the duplicate.
//!
//! | from | requests |
//! |---|---|
//! | 1 | The node's own requests, and all requests of non-resumable sessions. They sort before the next row |
//! | 2^62 | The client's stanzas, numbered by their XEP-0198 count |
//! | 2^63 | The requests that end the session. They sort after every stanza |

use conclave_xmpp::Stanza;
use sha2::{Digest, Sha256};

const STANZAS: u64 = 1 << 62;

/// The requests that end a session are numbered from this value upwards.
pub const ENDING: u64 = 1 << 63;

/// The first request number for a holder's own requests on behalf of a session. `moves` counts the session's moves between nodes,
/// and gives each holder a separate range of numbers.
pub fn of_node(moves: u32) -> u64 {
    (u64::from(moves) << 32) % STANZAS + 1
}

/// The lowest request number that a client's stanza can get. `before` is the number of stanzas that the client sent earlier.
pub fn floor(before: u64) -> u64 {
    STANZAS + (before << 16)
}

/// The request number of a client's stanza. `before` is how many stanzas the client has sent before it. The number is even. If
/// the stanza causes a second request to the same shard, that request takes the next odd number.
///
/// After a resumption, some clients send new stanzas instead of resending the unacknowledged ones, so two different stanzas can
/// have the same `before`. To tell them apart, the number includes a hash of the attributes `to` and `id`.
pub fn of_stanza(before: u64, stanza: &Stanza) -> u64 {
    let head = stanza.head();
    let named = [head.to.as_ref().map(|to| to.as_str()), head.id.as_deref()];
    let hash = named.into_iter().flatten().fold(Sha256::new(), Sha256::chain_update).finalize();
    floor(before) + u64::from(u16::from_be_bytes([hash[0], hash[1] & !1]))
}

/// Derives a session id for the request that delivers a letter. `session` and `number` identify the request that produced the
/// letter. `place` is the letter's index among that request's letters.
///
/// Every node derives the same id, so the receiver's shard recognises a duplicate.
pub fn of_letter(session: u64, number: u64, place: usize) -> u64 {
    let hash = Sha256::digest([session, number, place as u64].map(u64::to_be_bytes).as_flattened());
    hash.iter().take(8).fold(0, |id, byte| id << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeat_has_the_same_number_and_another_stanza_has_not() {
        let number = |before, rest: &str| {
            of_stanza(before, &Stanza::from_text(format!("<message xmlns='jabber:client' {rest}").as_bytes()).unwrap())
        };
        let first = number(7, "to='r@c' id='a'/>");
        assert_eq!(number(7, "id='a' to='r@c'><delay xmlns='urn:xmpp:delay'/></message>"), first);
        assert_ne!(number(7, "to='r@c' id='b'/>"), first);
        assert!([of_node(u32::MAX), floor(7), first + 1, floor(8), ENDING].is_sorted());
    }
}
