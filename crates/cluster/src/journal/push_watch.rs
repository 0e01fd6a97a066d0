//! Decides when a holder asks for a push to one of its sessions (XEP-0357). The holder polls the queues that have changed.

use conclave_accounts::features::push::WakeRule;
use conclave_xmpp::backlog::Backlog;
use conclave_xmpp::urgency::Urgency;

/// A connected client that acknowledges no important stanza in this many milliseconds is taken to be asleep.
const ACKNOWLEDGING_MS_MAX: u64 = 10_000;

/// Watches the backlog of a session that has enabled push.
#[derive(Debug, Default)]
pub struct PushWatch {
    calls: Cursor,
    messages: Cursor,
    was_crowded: bool,
}

/// The progress for the stanzas of one urgency.
#[derive(Debug, Default)]
struct Cursor {
    /// The number of the last stanza that was inspected, or covered by a push.
    seen: u64,
    /// If that stanza needs a push, when it was found.
    found: Option<u64>,
    paused_until: u64,
}

impl PushWatch {
    /// Whether a push can become due without a change of the backlog.
    pub fn is_waiting(&self) -> bool {
        self.calls.found.is_some() || self.messages.found.is_some()
    }

    /// Returns the push to ask for now. `is_crowded` means that the queue is half full, so the session would soon end.
    pub fn poll(
        &mut self,
        backlog: &Backlog,
        rule: &WakeRule<'_>,
        is_parked: bool,
        is_crowded: bool,
        now: u64,
    ) -> Option<Urgency> {
        if !backlog.is_counted() {
            return None;
        }

        let patience = if is_parked { 0 } else { ACKNOWLEDGING_MS_MAX };
        let has_filled = !std::mem::replace(&mut self.was_crowded, is_parked && is_crowded) && self.was_crowded;
        let due = [(&mut self.calls, Urgency::Call), (&mut self.messages, Urgency::Message)]
            .map(|(cursor, urgency)| cursor.is_due(backlog, rule, urgency, patience, now).then_some(urgency));
        due.into_iter().flatten().max().or(has_filled.then_some(Urgency::Message))
    }
}

impl Cursor {
    fn is_due(&mut self, backlog: &Backlog, rule: &WakeRule<'_>, urgency: Urgency, patience: u64, now: u64) -> bool {
        let is_acknowledged = backlog.after(0).next().is_none_or(|(oldest, _)| self.seen < oldest);
        if self.found.is_none() || is_acknowledged {
            let mut new = backlog.after(self.seen).inspect(|(number, _)| self.seen = *number);
            self.found = new.any(|(_, stanza)| rule.has_urgency(stanza, urgency)).then_some(now);
        }

        let is_due = self.found.is_some_and(|found| now >= self.paused_until.max(found + patience));
        if is_due {
            let seen = backlog.after(self.seen).next_back().map_or(self.seen, |(newest, _)| newest);
            *self = Cursor { seen, found: None, paused_until: now + urgency.pause_ms() };
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::backlog::Outgoing;
    use conclave_xmpp::{BareJid, Timestamp};

    use super::*;
    use crate::gateway::writing::KEEP_ALL;

    /// Each character is a second: a message, an own one, a call, a presence, the acknowledgement of one stanza, or a full queue.
    #[test]
    fn a_push_follows_what_a_phone_leaves_unacknowledged() {
        let rule = WakeRule {
            account: &BareJid::from_stored("a@b"),
            blocklist: &Default::default(),
            rooms: &Default::default(),
            nicks: &Default::default(),
        };

        for (is_parked, story, expected) in [
            (true, "p.m.............", "..M............."),
            (true, "mm.m..................", "M.........M..........."),
            (true, "mmc.........", "M.C.......M."),
            (true, "o.m", "..M"),
            (true, "pff.f", ".M..M"),
            (false, "mm....................", "..........M..........."),
            (false, "m........a.f", "............"),
            (false, "mma...........", "............M."),
        ] {
            let mut backlog = Backlog::new(3);
            let mut watch = PushWatch::default();
            backlog.begin_counting();

            let pushes = story.chars().zip(0..).map(|(event, second)| {
                let mut queue = |text: &'static str| backlog.push(Outgoing::Whole(text.into()), Timestamp(0));
                match event {
                    'o' => queue("<message to='a@b' from='a@b/desk'><body>hi</body></message>"),
                    'm' => queue("<message to='a@b' from='c@b/desk'><body>hi</body></message>"),
                    'c' => queue("<message to='a@b'><propose xmlns='urn:xmpp:jingle-message:0'/></message>"),
                    'p' => queue("<presence to='a@b'/>"),
                    'a' => assert!(backlog.write_next(KEEP_ALL).is_some() && backlog.acknowledge(1).is_ok()),
                    _ => {}
                }
                watch
                    .poll(&backlog, &rule, is_parked, event == 'f', second * 1000)
                    .map_or('.', |urgency| if urgency == Urgency::Call { 'C' } else { 'M' })
            });
            assert_eq!(pushes.collect::<String>(), expected, "{story}");
        }
    }
}
