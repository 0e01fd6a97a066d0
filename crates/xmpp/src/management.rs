//! Stream management (XEP-0198): both sides count stanzas, so that a client can resume after its connection breaks.

use subtle::ConstantTimeEq;

use crate::element::Element;
use crate::jid::BareJid;
use crate::{keyed_hash, ns};

/// Asks the client to acknowledge the stanzas that it has received (XEP-0198 §4).
pub const REQUEST: &[u8] = b"<r xmlns='urn:xmpp:sm:3'/>";

/// The `<a/>` that reports how many of the client's stanzas the server has handled (XEP-0198 §4).
pub fn acknowledgement(handled: u64) -> Element {
    Element::new("a", ns::SM).with("h", &h(handled))
}

/// The `<enabled/>` reply (XEP-0198 §3, §5). `resumption` is `(token, timeout in seconds)`, or `None` if the session is not
/// resumable.
pub fn enabled(resumption: Option<(&str, u32)>) -> Element {
    let enabled = Element::new("enabled", ns::SM);
    match resumption {
        Some((token, seconds)) => enabled.with("id", token).with("resume", "true").with("max", &seconds.to_string()),
        None => enabled,
    }
}

/// Formats a stanza count for the `h` attribute, which wraps at 2^32.
pub(crate) fn h(count: u64) -> String {
    (count as u32).to_string()
}

/// The length of a resumption token without a guest's name.
const TOKEN_DIGITS: usize = 48;

/// A session's resumption token. It cannot be guessed, and is useless without a login to the account. A guest cannot log in
/// under the same name again, so its token ends in that name.
pub fn token(secret: &[u8; 32], account: &BareJid, session: u64) -> String {
    let proof = keyed_hash(secret, &format!("{session} {account}"));
    let digits = hex::encode(session.to_be_bytes()) + &hex::encode(&proof[..16]);
    digits + account.local().filter(|_| account.has_guest_name()).unwrap_or_default()
}

/// The guest that a token names. Only [`session_of`] proves that the token is that guest's.
pub fn guest_of(token: &str, domain: &str) -> Option<BareJid> {
    let named = BareJid::parse(&format!("{}@{domain}", token.get(TOKEN_DIGITS..)?)).ok()?;
    named.has_guest_name().then_some(named)
}

/// The session id in a token; `None` if the token was not issued for this account.
pub fn session_of(secret: &[u8; 32], account: &BareJid, given: &str) -> Option<u64> {
    let session = u64::from_str_radix(given.get(..16)?, 16).ok()?;
    bool::from(token(secret, account, session).as_bytes().ct_eq(given.as_bytes())).then_some(session)
}

/// Why a client's count of received stanzas is invalid.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Miscount {
    /// The count is too low: the server would have to resend stanzas that it has already discarded.
    Low,
    /// The client's count is too high. The value is the number of stanzas that the server has sent.
    High(u64),
}

/// Expands `h`, the client's 32-bit count of received stanzas, to 64 bits. Fails unless the result is in `before..=sent`.
/// `before` is the number of stanzas that the server no longer keeps for resending.
pub fn counted(h: u32, before: u64, sent: u64) -> Result<u64, Miscount> {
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
