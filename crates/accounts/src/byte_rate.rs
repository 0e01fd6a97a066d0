//! Limits the bytes that the sessions of one account send. An account may send a minute's budget in one burst.
//!
//! A long stanza is refused when the account's total traffic exceeds the limit. A short stanza is refused only when the short
//! stanzas alone exceed it, so a file transfer does not block chat. Unavailable presences and replies are never refused: over the
//! limit, long ones lose their payload instead.

use conclave_xmpp::timestamp::MINUTE_MS;
use conclave_xmpp::{Child, Element, Encoded, IqKind, PresenceKind, Stanza, StanzaError};

/// A stanza of up to this many bytes counts as short: a few paragraphs, a presence, a query.
pub const SHORT_BYTES_MAX: u64 = 2048;

/// Extra bytes counted for each element, attribute and text node, in addition to its XML. A parsed empty element takes 24 times
/// as much memory as its XML.
const NODE_BYTES: usize = 32;

/// A leaky bucket of the bytes that one account has sent.
#[derive(Clone, Copy, Debug, Default)]
pub struct ByteRate {
    /// The leaky bucket's level for stanzas of any size, in bytes multiplied by `MINUTE_MS`. With this scale, the amount that
    /// leaks per millisecond is a whole number.
    all: u64,
    /// The leaky bucket's level for stanzas of up to `SHORT_BYTES_MAX` bytes, in bytes multiplied by `MINUTE_MS`.
    short: u64,
    /// When `all` and `short` were last updated, in milliseconds.
    at: u64,
    /// The limit in bytes a minute that applied at the time `at`.
    per_minute: u64,
}

/// What happens to a stanza that exceeds its account's limit of bytes per minute.
#[derive(PartialEq, Debug)]
pub enum Excess {
    /// The stanza is dropped, and its sender gets this error. `None` if the stanza must not be answered.
    Refused(Option<Encoded>),
    /// The stanza is still routed, but without its original payload. This is the shortened stanza.
    Shortened(Box<Stanza>),
}

impl ByteRate {
    /// Counts `stanza`, of `size` bytes, against the limit. If the limit is exceeded, `Err` holds the milliseconds until the
    /// stanza would be allowed. `now` is monotonic time in milliseconds. `per_minute` must be above 0.
    pub fn count(&mut self, stanza: &Stanza, size: u64, per_minute: u64, now: u64) -> Result<(), u64> {
        if size <= SHORT_BYTES_MAX && !may_be_refused(stanza) {
            return Ok(());
        }
        self.count_bytes(size, per_minute, now)
    }

    /// Like [`ByteRate::count`], for bytes that may always be refused.
    pub fn count_bytes(&mut self, size: u64, per_minute: u64, now: u64) -> Result<(), u64> {
        let is_short = size <= SHORT_BYTES_MAX;
        *self = self.later(per_minute, now);
        // One stanza may overdraw the budget. Otherwise a stanza that is larger than the whole budget could never be sent.
        if let Some(over) = if is_short { self.short } else { self.all }.checked_sub(per_minute * MINUTE_MS) {
            return Err(over / per_minute + 1);
        }
        self.all += size * MINUTE_MS;
        self.short += if is_short { size * MINUTE_MS } else { 0 };
        Ok(())
    }

    /// Whether the account's leaky bucket is empty at `now`. Always true if `per_minute` is 0, which means no limit.
    pub fn is_rested(&self, per_minute: u64, now: u64) -> bool {
        per_minute == 0 || self.later(per_minute, now).all == 0
    }

    fn later(self, per_minute: u64, now: u64) -> ByteRate {
        let paid = now.saturating_sub(self.at).saturating_mul(per_minute);
        // When the limit is lowered, cap the bucket's level. Otherwise earlier traffic would block the account for many minutes.
        let max = if per_minute < self.per_minute { per_minute * MINUTE_MS } else { u64::MAX };
        let [all, short] = [self.all, self.short].map(|bytes| bytes.saturating_sub(paid).min(max));
        ByteRate { all, short, at: now.max(self.at), per_minute }
    }
}

impl Excess {
    /// Refuses a stanza that exceeds the limit, or removes its payload. `wait_ms` is the time until the limit would allow the
    /// stanza.
    pub fn of(mut stanza: Stanza, per_minute: u64, wait_ms: u64) -> Excess {
        let limit = format!("an account may send at most {per_minute} bytes a minute (`account_bytes_per_minute`)");
        if may_be_refused(&stanza) {
            let seconds = wait_ms.div_ceil(1000);
            return Excess::Refused(stanza.error_reply(&StanzaError::wait(format!("{limit}; try again in {seconds} s"))));
        }
        // Replies and unavailable presences are never refused; they lose their payload. A reply carries an error instead, so that
        // the request is still answered exactly once.
        let error = vec![StanzaError::wait(format!("the reply was dropped, because {limit}; try again later")).to_element()];
        match &mut stanza {
            Stanza::Presence(presence) if presence.kind == PresenceKind::Unavailable => presence.payloads = Vec::new(),
            Stanza::Presence(presence) => presence.payloads = error,
            Stanza::Message(message) => message.payloads = error,
            Stanza::Iq(iq) => (iq.kind, iq.payloads) = (IqKind::Error, error),
        }
        Excess::Shortened(Box::new(stanza))
    }
}

/// The bytes that a stanza counts towards the limit. This measures the XML as the server writes it. With escaping and namespace
/// declarations, that XML can be many times longer than the client's input.
pub fn size(stanza: &Stanza) -> u64 {
    let to = stanza.head().to.as_ref().map_or(0, |to| to.as_str().len());
    (stanza.relayed_from("").len_with(to) + NODE_BYTES * stanza.payloads().iter().map(nodes).sum::<usize>()) as u64
}

fn nodes(element: &Element) -> usize {
    let inner = element.nodes().iter().map(|node| if let Child::Element(child) = node { nodes(child) } else { 1 });
    1 + element.attributes().len() + inner.sum::<usize>()
}

fn may_be_refused(stanza: &Stanza) -> bool {
    stanza.may_be_answered() && !matches!(stanza, Stanza::Presence(presence) if presence.kind == PresenceKind::Unavailable)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PER_MINUTE: u64 = 60_000;

    fn stanza(name: &str, kind: &str, content: &str) -> Stanza {
        let text = format!("<{name} to='r@c/A' id='1' type='{kind}'><x xmlns='x'>{content}</x></{name}>");
        Stanza::from_text(text.as_bytes()).unwrap()
    }

    /// How many of a thousand such stanzas pass at one moment.
    fn passed(rate: &mut ByteRate, stanza: &Stanza, now: u64) -> usize {
        (0..1000).filter(|_| rate.count(stanza, size(stanza), PER_MINUTE, now).is_ok()).count()
    }

    #[test]
    fn the_bytes_of_a_minute_pass_at_once_and_then_the_rate_holds() {
        let (mut rate, long) = (ByteRate::default(), stanza("message", "chat", &"x".repeat(10_000)));
        assert_eq!(passed(&mut rate, &long, 5), 6);
        let wait = rate.count(&long, size(&long), PER_MINUTE, 5).unwrap_err();
        assert_eq!([wait - 1, wait, 30_000].map(|later| passed(&mut rate, &long, 5 + later)), [0, 1, 2]);
        assert_eq!([60_000, 100_000].map(|now| rate.is_rested(PER_MINUTE, now)), [false, true]);
        assert_eq!(passed(&mut rate, &long, 1_000_000), 6, "a pause saves no more than one minute");
    }

    #[test]
    fn short_stanzas_outlast_long_ones_and_short_replies_and_leaves_outlast_both() {
        let mut rate = ByteRate::default();
        assert_eq!(passed(&mut rate, &stanza("message", "chat", &"x".repeat(200_000)), 0), 1);
        let talk = stanza("message", "chat", &"x".repeat(1000));
        assert_eq!(passed(&mut rate, &talk, 0) as u64, PER_MINUTE.div_ceil(size(&talk)));
        for (name, kind) in [("presence", "unavailable"), ("iq", "result"), ("message", "error")] {
            assert_eq!(passed(&mut rate, &stanza(name, kind, ""), 0), 1000, "{kind}");
            let long = stanza(name, kind, &"x".repeat(3000));
            assert_eq!(passed(&mut rate, &long, 0), 0, "{kind}");
            let Excess::Shortened(short) = Excess::of(long, PER_MINUTE, 1) else { panic!("{kind} is refused") };
            assert!(size(&short) < SHORT_BYTES_MAX);
            assert_eq!(short.kind(), Some(if kind == "result" { "error" } else { kind }));
        }
    }

    #[test]
    fn a_lower_limit_does_not_charge_for_what_the_higher_one_allowed() {
        let (mut rate, long) = (ByteRate::default(), stanza("message", "chat", &"x".repeat(10_000)));
        assert_eq!(rate.count(&long, 100 * PER_MINUTE, 1000 * PER_MINUTE, 0), Ok(()));
        assert_eq!([0, 1].map(|now| passed(&mut rate, &long, now)), [0, 1]);
    }

    #[test]
    fn a_stanza_counts_as_what_the_server_makes_of_it() {
        let size_of = |content: &str| size(&stanza("message", "chat", &content.repeat(1000)));
        assert!(size_of("x") < 1200 && size_of("<![CDATA[&]]>") > 5000 && size_of("<a/>") > 32_000);
    }
}
