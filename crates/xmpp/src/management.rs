//! Stream management (XEP-0198): both sides count stanzas, so that a client can go on where its connection broke.

use std::collections::VecDeque;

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

/// The stanzas that were written to a client, and that it has not acknowledged.
#[derive(Debug)]
pub struct Unacknowledged<T> {
    /// Each with its length, the oldest first.
    stanzas: VecDeque<(T, usize)>,
    bytes: usize,
    /// How many stanzas came before these.
    before: u64,
}

impl<T> Default for Unacknowledged<T> {
    fn default() -> Self {
        Unacknowledged { stanzas: VecDeque::new(), bytes: 0, before: 0 }
    }
}

impl<T> Unacknowledged<T> {
    /// Counts a stanza. Beyond the limits the oldest are forgotten: the client keeps its connection, but cannot resume before them.
    pub fn push(&mut self, stanza: T, length: usize, (stanzas_max, bytes_max): (usize, usize)) {
        self.stanzas.push_back((stanza, length));
        self.bytes += length;
        while self.stanzas.len() > stanzas_max || self.bytes > bytes_max {
            self.forget(1);
        }
    }

    /// The client has `h` stanzas.
    pub fn acknowledge(&mut self, h: u32) -> Result<(), Miscount> {
        let more = i64::from(h.wrapping_sub(self.before as u32) as i32);
        match usize::try_from(more) {
            Ok(more) if more <= self.stanzas.len() => self.forget(more),
            Err(_) if more.unsigned_abs() <= self.before => return Err(Miscount::Low),
            _ => return Err(Miscount::High(self.before + self.stanzas.len() as u64)),
        }
        if self.stanzas.is_empty() {
            // An idle session is small.
            self.stanzas = VecDeque::new();
        }
        Ok(())
    }

    /// Takes all stanzas out. They count again when they are pushed again.
    pub fn take(&mut self) -> impl Iterator<Item = T> + use<T> {
        self.bytes = 0;
        std::mem::take(&mut self.stanzas).into_iter().map(|(stanza, _)| stanza)
    }

    fn forget(&mut self, count: usize) {
        self.bytes -= self.stanzas.drain(..count).map(|(_, length)| length).sum::<usize>();
        self.before += count as u64;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_fit_between_the_oldest_stanza_that_is_kept_and_the_newest_also_beyond_32_bits() {
        for before in [0, u64::from(u32::MAX) - 2] {
            let mut sent = Unacknowledged { before, ..Unacknowledged::default() };
            "abcde".chars().for_each(|stanza| sent.push(stanza, 10, (9, 40)));
            let answers = [0, 6, 3, 3, 2].map(|has| sent.acknowledge((before + has) as u32));
            assert_eq!(answers, [Err(Miscount::Low), Err(Miscount::High(before + 5)), Ok(()), Ok(()), Err(Miscount::Low)]);
            assert_eq!(sent.take().collect::<String>(), "de");
        }
        assert_eq!(Unacknowledged::<char>::default().acknowledge(u32::MAX), Err(Miscount::High(0)));
    }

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
