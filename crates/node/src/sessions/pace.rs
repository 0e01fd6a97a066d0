//! The rate limit of a session: a sustained number of stanzas a second, and a burst.
//!
//! Messages without a text have a separate budget of the same size. Clients send chat states and markers automatically, and these
//! must not delay the messages that users type.

use std::time::Duration;

use conclave_config::Limits;
use conclave_xmpp::{Head, Stanza};
use tokio::time::Instant;

/// IQs to accounts have a budget that is this many times as large. For OMEMO in a room of fifty, a client fetches some 200 items.
const ACCOUNT_IQS_FACTOR: u32 = 5;

#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// The sustained rate in stanzas a second; 0 means no limit.
    pub per_second: u32,
    /// How many stanzas a client may send at once without a pause.
    pub burst: u32,
}

impl Pace {
    pub fn of(limits: &Limits) -> Pace {
        Pace { per_second: limits.session_stanzas_per_second, burst: limits.session_stanzas_burst }
    }
}

/// Measures how fast one session sends. If the session is too fast, the server stops reading its socket. TCP then makes the
/// client wait, and no stanza is lost.
#[derive(Clone, Debug)]
pub struct Meter {
    pace: Pace,
    /// The time at which the main leaky bucket will be empty. This bucket counts every stanza that the others do not count.
    level: Instant,
    /// When the leaky bucket for textless messages, such as chat states, will be empty.
    signals: Instant,
    /// When the leaky bucket for IQs to accounts will be empty.
    account_iqs: Instant,
}

fn is_for_account(Head { to, from, .. }: &Head) -> bool {
    to.as_ref().is_none_or(|to| {
        to.local().is_some() && to.resource().is_none() && from.as_ref().is_some_and(|from| from.domain() == to.domain())
    })
}

impl Meter {
    pub fn new(pace: Pace) -> Meter {
        Meter { pace, level: Instant::now(), signals: Instant::now(), account_iqs: Instant::now() }
    }

    pub fn count(&mut self, stanza: &Stanza) {
        let (level, factor) = match stanza {
            Stanza::Message(message) if !message.is_talk() => (&mut self.signals, 1),
            Stanza::Iq(iq) if is_for_account(&iq.head) => (&mut self.account_iqs, ACCOUNT_IQS_FACTOR),
            _ => (&mut self.level, 1),
        };
        if self.pace.per_second > 0 {
            *level = (*level).max(Instant::now()) + Duration::from_secs(1) / self.pace.per_second / factor;
        }
    }

    /// Counts an oversized stanza as this many `stanzas`, so that it buys no more bytes a second than others do.
    pub fn count_skipped(&mut self, stanzas: u32) {
        if let Some(cost) = Duration::from_secs(stanzas.into()).checked_div(self.pace.per_second) {
            self.level = self.level.max(Instant::now()) + cost;
        }
    }

    /// The time until which the server must not read from the session; `None` if the session is within its rate limit.
    pub fn pause(&self) -> Option<Instant> {
        if self.pace.per_second == 0 {
            return None;
        }
        let burst = Duration::from_secs(1) * self.pace.burst / self.pace.per_second;
        let free = self.level.max(self.signals).max(self.account_iqs).checked_sub(burst)?;
        (free > Instant::now()).then_some(free)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(payload: &str) -> Stanza {
        Stanza::from_text(format!("<message xmlns='jabber:client' to='r@c'>{payload}</message>").as_bytes()).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_burst_is_free_and_then_the_pace_holds() {
        let mut meter = Meter::new(Pace { per_second: 10, burst: 5 });
        let (start, talk) = (Instant::now(), message("<body>hi</body>"));
        for _ in 0..5 {
            meter.count(&talk);
        }
        assert_eq!(meter.pause(), None);
        meter.count(&talk);
        assert_eq!(meter.pause(), Some(start + Duration::from_millis(100)));
        tokio::time::advance(Duration::from_millis(100)).await;
        assert_eq!(meter.pause(), None);
    }

    #[tokio::test(start_paused = true)]
    async fn chat_states_and_markers_do_not_count_as_talk() {
        let mut meter = Meter::new(Pace { per_second: 10, burst: 5 });
        let typing = message("<composing xmlns='http://jabber.org/protocol/chatstates'/>");
        let read = message("<displayed xmlns='urn:xmpp:chat-markers:0' id='1'/>");
        for _ in 0..5 {
            meter.count(&message("<body>hi</body>"));
        }
        for signal in [&typing, &read, &typing, &read, &typing] {
            meter.count(signal);
        }
        assert_eq!(meter.pause(), None);
        meter.count(&typing);
        assert!(meter.pause().is_some(), "nor are they without a limit");
    }

    #[tokio::test(start_paused = true)]
    async fn no_rule_never_pauses() {
        let mut meter = Meter::new(Pace { per_second: 0, burst: 0 });
        (0..1000).for_each(|_| meter.count(&message("<body>hi</body>")));
        assert_eq!(meter.pause(), None);
    }
}
