//! Stream management (XEP-0198): both sides count stanzas, so that a client can go on where its connection broke.

use subtle::ConstantTimeEq;

use crate::element::Element;
use crate::jid::BareJid;
use crate::{keyed_hash, ns};

/// The server asks how many stanzas the client has (§4).
pub const REQUEST: &[u8] = b"<r xmlns='urn:xmpp:sm:3'/>";

/// The server says how many stanzas it has handled (§4).
pub fn acknowledgement(handled: u64) -> Element {
    Element::new("a", ns::SM).with("h", &h(handled))
}

/// §3, §5: counting begins. A session that can be resumed has a token, and waits so many seconds for its client.
pub fn enabled(resumption: Option<(&str, u32)>) -> Element {
    let enabled = Element::new("enabled", ns::SM);
    match resumption {
        Some((token, seconds)) => enabled.with("id", token).with("resume", "true").with("max", &seconds.to_string()),
        None => enabled,
    }
}

/// On the wire, a count is modulo 2^32.
pub(crate) fn h(count: u64) -> String {
    (count as u32).to_string()
}

/// The token by which a client names its session. Nobody can guess it, and it is worth nothing without a login as the account.
pub fn token(secret: &[u8; 32], account: &BareJid, session: u64) -> String {
    let proof = keyed_hash(secret, &format!("{session} {account}"));
    session.to_be_bytes().iter().chain(&proof[..16]).map(|byte| format!("{byte:02x}")).collect()
}

/// The session of this account that a token names.
pub fn session_of(secret: &[u8; 32], account: &BareJid, given: &str) -> Option<u64> {
    let session = u64::from_str_radix(given.get(..16)?, 16).ok()?;
    bool::from(token(secret, account, session).as_bytes().ct_eq(given.as_bytes())).then_some(session)
}

/// A count of the client that does not fit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Miscount {
    /// The stanzas after it are no longer kept.
    Low,
    /// The client was sent only so many.
    High(u64),
}

/// The whole count that `h` stands for, if that is between the stanzas that are no longer kept and those that were `sent`.
pub(crate) fn counted(h: u32, before: u64, sent: u64) -> Result<u64, Miscount> {
    let more = i64::from(h.wrapping_sub(before as u32) as i32);
    match before.checked_add_signed(more) {
        Some(has) if has < before => Err(Miscount::Low),
        Some(has) if has <= sent => Ok(has),
        _ => Err(Miscount::High(sent)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_holds_for_one_session_of_one_account() {
        let [ann, bob] = ["ann@h", "bob@h"].map(|jid| BareJid::parse(jid).unwrap());
        let given = token(&[1; 32], &ann, 7);
        assert_eq!([&ann, &bob].map(|account| session_of(&[1; 32], account, &given)), [Some(7), None]);
        for guessed in [&given.replacen('7', "8", 1), &given[..47], "", "000000000000000ä"] {
            assert_eq!(session_of(&[1; 32], &ann, guessed), None);
        }
    }
}
