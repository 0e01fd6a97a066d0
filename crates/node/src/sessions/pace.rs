//! The rate limit of a session: a sustained number of stanzas a second, and a burst.
//!
//! Messages without a text have a separate budget of the same size. Clients send chat states and markers automatically, and these
//! must not delay the messages that users type. Nor must a login, in which a client enters all its rooms.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use conclave_config::Limits;
use conclave_xmpp::archive::SEARCH_FIELDS;
use conclave_xmpp::{BareJid, Element, Head, Iq, IqKind, LeakyBucket, PresenceKind, Stanza, ns};
use tokio::time::Instant;

/// IQs to accounts have a budget that is this many times as large. For OMEMO in a room of fifty, a client fetches some 200 items.
const ACCOUNT_IQS_FACTOR: u32 = 5;

/// Entering rooms has a burst that is this many times as large. A client sends three to seven stanzas to each room at its login.
const ENTERING_BURST_FACTOR: u32 = 20;

/// How many first joins a session remembers: twice the default of `rooms_per_session_max`. Further joins count as talk.
const ROOMS_MAX: usize = 2_000;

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

    /// How long this many stanzas take at the sustained rate; `None` without a limit.
    fn time_for(self, stanzas: u32) -> Option<Duration> {
        Duration::from_secs(stanzas.into()).checked_div(self.per_second)
    }
}

/// Measures how fast one session sends. If the session is too fast, the server stops reading its socket. TCP then makes the
/// client wait, and no stanza is lost.
#[derive(Clone, Debug)]
pub struct Meter {
    pace: Pace,
    /// Counts every stanza that the other buckets do not count.
    main: LeakyBucket<Instant>,
    /// Counts textless messages, such as chat states.
    signals: LeakyBucket<Instant>,
    /// Counts IQs to accounts.
    account_iqs: LeakyBucket<Instant>,
    /// Counts the stanzas that enter rooms.
    entries: LeakyBucket<Instant>,
    entering: Entering,
}

fn is_for_account(Head { to, from, .. }: &Head) -> bool {
    to.as_ref().is_none_or(|to| {
        to.local().is_some() && to.resource().is_none() && from.as_ref().is_some_and(|from| from.domain() == to.domain())
    })
}

impl Meter {
    pub fn new(pace: Pace) -> Meter {
        let empty = LeakyBucket::new(Instant::now());
        Meter { pace, main: empty, signals: empty, account_iqs: empty, entries: empty, entering: Entering::default() }
    }

    /// Counts a stanza from a client of this node. Guests get no budget for entering, because anybody can be many guests.
    pub fn count_local(&mut self, stanza: &Stanza, service_domain: &BareJid) {
        let is_account = stanza.head().from.as_ref().is_some_and(|from| !from.has_guest_name());
        if is_account && self.entering.takes(stanza, service_domain) {
            fill(&mut self.entries, self.pace.time_for(1));
        } else {
            self.count(stanza);
        }
    }

    pub fn count(&mut self, stanza: &Stanza) {
        let (bucket, factor) = match stanza {
            Stanza::Message(message) if !message.is_talk() => (&mut self.signals, 1),
            Stanza::Iq(iq) if is_for_account(&iq.head) && !is_search(iq) => (&mut self.account_iqs, ACCOUNT_IQS_FACTOR),
            _ => (&mut self.main, 1),
        };
        fill(bucket, self.pace.time_for(1).map(|cost| cost / factor));
    }

    /// Counts an oversized stanza as this many `stanzas`, so that it buys no more bytes a second than others do.
    pub fn count_skipped(&mut self, stanzas: u32) {
        fill(&mut self.main, self.pace.time_for(stanzas));
    }

    /// The time until which the server must not read from the session; `None` if the session is within its rate limit.
    pub fn pause(&self) -> Option<Instant> {
        let burst = self.pace.time_for(self.pace.burst)?;
        let now = Instant::now();

        let for_entries = self.entries.overfull_until(burst * ENTERING_BURST_FACTOR, now);
        let for_others = [self.main, self.signals, self.account_iqs].map(|bucket| bucket.overfull_until(burst, now));
        for_others.into_iter().flatten().chain(for_entries).max()
    }
}

fn fill(bucket: &mut LeakyBucket<Instant>, cost: Option<Duration>) {
    if let Some(cost) = cost {
        bucket.add(cost, Instant::now());
    }
}

/// Recognises what a client sends to each of its rooms at a login.
#[derive(Clone, Debug, Default)]
struct Entering {
    /// The sorted hashes of the rooms that the session has tried to join. A collision only makes a join count as talk.
    tried: Vec<u32>,
}

impl Entering {
    /// Whether `stanza` reads a room of `service_domain`, or is the first attempt to join it. Later attempts could guess a
    /// password, and IQs to occupants could flood them.
    pub fn takes(&mut self, stanza: &Stanza, service_domain: &BareJid) -> bool {
        let Some(to) = stanza.head().to.as_ref().filter(|to| to.domain() == service_domain.as_str()) else { return false };

        match (stanza, to.local(), to.resource()) {
            (Stanza::Iq(iq), Some(_), None) => is_plain_read(iq),
            (Stanza::Presence(presence), Some(room), Some(_)) => presence.kind == PresenceKind::Available && self.note_join(room),
            _ => false,
        }
    }

    /// Returns whether the room is new.
    fn note_join(&mut self, room: &str) -> bool {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(room) as u32;
        match self.tried.binary_search(&hash) {
            Err(at) if self.tried.len() < ROOMS_MAX => {
                self.tried.insert(at, hash);
                true
            }
            _ => false,
        }
    }
}

/// A query by sender or text scans far more messages than it returns.
fn is_plain_read(iq: &Iq) -> bool {
    let reads = iq.kind == IqKind::Get || archive_query(iq).is_some();
    reads && !is_search(iq) && !filters(iq).any(|name| name == "with")
}

fn is_search(iq: &Iq) -> bool {
    filters(iq).any(|name| SEARCH_FIELDS.contains(&name))
}

fn archive_query(iq: &Iq) -> Option<&Element> {
    iq.payload().filter(|payload| iq.kind == IqKind::Set && payload.is("query", ns::MAM))
}

/// The names of the fields in an archive query's form.
fn filters(iq: &Iq) -> impl Iterator<Item = &str> {
    let form = archive_query(iq).and_then(|query| query.child("x", ns::DATA));
    form.into_iter().flat_map(Element::children).filter_map(|field| field.attribute("var"))
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::archive::SEARCH_FIELDS;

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

    /// How many such stanzas pass at once with the default limits. `#` stands for the stanza's number.
    fn burst_of(from: &str, template: &str) -> usize {
        let mut meter = Meter::new(Pace { per_second: 10, burst: 100 });
        let template = template.replacen(' ', &format!(" xmlns='jabber:client' id='1' from='{from}' "), 1);
        let passes = |number: &u32| {
            let stanza = Stanza::from_text(template.replace('#', &number.to_string()).as_bytes()).unwrap();
            meter.count_local(&stanza, &BareJid::from_stored("c"));
            meter.pause().is_none()
        };
        (0..5_000).take_while(passes).count()
    }

    #[tokio::test(start_paused = true)]
    async fn only_first_joins_and_plain_reads_of_our_rooms_get_the_burst_for_entering() {
        for (template, expected) in [
            ("<iq type='get' to='r@c'><query xmlns='x'/></iq>", 2_000),
            ("<iq type='set' to='r@c'><query xmlns='x'/></iq>", 100),
            ("<iq type='get' to='r@c/nick'><query xmlns='x'/></iq>", 100),
            ("<iq type='get' to='c'><query xmlns='x'/></iq>", 100),
            ("<presence to='r#@c/nick'/>", 2_100),
            ("<presence to='r@c/nick#'/>", 101),
            ("<presence to='r#@c/nick' type='unavailable'/>", 100),
            ("<presence to='r#@elsewhere/nick'/>", 100),
        ] {
            assert_eq!(burst_of("ann@h/desk", template), expected, "{template}");
        }
        assert_eq!(burst_of(&format!("guest-{}@h/page", "0".repeat(32)), "<presence to='r#@c/nick'/>"), 100);
    }

    #[tokio::test(start_paused = true)]
    async fn a_search_counts_as_talk_in_any_archive() {
        let bursts = |filter: &str| {
            let query = format!("<query xmlns='urn:xmpp:mam:2'><x xmlns='jabber:x:data'><field var='{filter}'/></x></query>");
            ["r@c", "ann@h"].map(|to| burst_of("ann@h/desk", &format!("<iq type='set' to='{to}'>{query}</iq>")))
        };

        assert_eq!(bursts("start"), [2_000, 500]);
        assert_eq!(bursts("with"), [100, 500]);
        for filter in SEARCH_FIELDS {
            assert_eq!(bursts(filter), [100, 100], "{filter}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn no_rule_never_pauses() {
        let mut meter = Meter::new(Pace { per_second: 0, burst: 0 });
        (0..1000).for_each(|_| meter.count(&message("<body>hi</body>")));
        assert_eq!(meter.pause(), None);
    }
}
