//! Follows a shared ban list: a PubSub node (XEP-0060) whose item ids are SHA-256 hashes of addresses and domains.
//!
//! Only a whole fetch or a retraction removes a hash. A failure leaves meta's copy as it is, and events still apply.

mod content;
mod fetch;
#[cfg(test)]
mod tests;

use conclave_accounts::RemoteStanza;
use conclave_meta::{BanListCopy, BanListEdit, BanListSource};
use conclave_muc::ban_lists::BanHash;
use conclave_xmpp::jid::is_same_domain;
use conclave_xmpp::{BareJid, Element, MessageKind, Stanza, StanzaName, StanzaWriter, ns};

use content::Content;
use fetch::{Fetch, Progress};

/// Events can be lost without a broken stream, and a source can forget its subscribers.
const REFRESH_MS: u64 = 3_600_000;

/// The timeout for one request, which may have to open a stream in each direction.
const ANSWER_MS: u64 = 20_000;

/// The shortest pause between two fetches, so that a source cannot keep the gateway busy. Each further failure doubles it.
const PAUSE_MS: u64 = 5_000;

/// After this many doublings, the pause stays at about five minutes.
const DOUBLINGS_MAX: u32 = 6;

/// One gateway's subscription to one list. Times are in milliseconds.
pub struct Subscription {
    source: BanListSource,
    /// The service domain.
    subscriber: BareJid,
    /// The unpredictable start of the ids of the requests.
    id_prefix: String,
    requests: u64,
    asked_at: u64,
    unsent: Option<Vec<u8>>,
    fetch: Option<Fetch>,
    ended_at: Option<u64>,
    /// Whether events may have been lost since the last fetch began.
    has_gap: bool,
    /// How many fetches in a row have failed.
    failures: u32,
    failure: Option<String>,
    content: Content,
}

impl Subscription {
    /// The first tick subscribes. `id_prefix` must be random.
    pub fn new(source: BanListSource, subscriber: BareJid, id_prefix: String) -> Subscription {
        Subscription {
            source,
            subscriber,
            id_prefix,
            requests: 0,
            asked_at: 0,
            unsent: None,
            fetch: None,
            ended_at: None,
            has_gap: false,
            failures: 0,
            failure: None,
            content: Content::default(),
        }
    }

    /// Begins a fetch that is due, or gives up on an answer.
    pub fn tick(&mut self, now: u64) {
        if let Some(fetch) = &mut self.fetch {
            if now >= self.asked_at + ANSWER_MS {
                let progress = fetch.time_out();
                self.proceed(progress, now);
            }
        } else if self.ended_at.is_none_or(|ended| now >= ended + self.pause()) {
            self.has_gap = false;
            self.content.begin_fetch();
            self.fetch = Some(Fetch::new(&self.source.node));
            self.ask("set", &self.pubsub("subscribe"), now);
        }
    }

    /// The stanza to write to the source, after any other call.
    pub fn take_request(&mut self) -> Option<Vec<u8>> {
        self.unsent.take()
    }

    /// Asks the source to send no more events.
    pub fn unsubscribe(&mut self, now: u64) {
        self.ask("set", &self.pubsub("unsubscribe"), now);
    }

    /// Notes that a stream on the way to the source has ended.
    pub fn note_gap(&mut self) {
        self.has_gap = true;
    }

    /// Takes the source's answers and events. Returns false for any other stanza.
    pub fn receive(&mut self, RemoteStanza { from, to, stanza }: &RemoteStanza, now: u64) -> bool {
        let is_from_source = from.as_str() == from.domain() && is_same_domain(from.domain(), self.source.service.as_str());
        if !is_from_source || to.as_str() != self.subscriber.as_str() {
            return false;
        }

        match stanza {
            Stanza::Iq(iq) if !iq.is_request() && iq.head.id.as_deref() == Some(self.id().as_str()) => {
                if let Some(progress) = self.fetch.as_mut().map(|fetch| fetch.receive(iq)) {
                    self.proceed(progress, now);
                }
                true
            }
            Stanza::Message(message) if message.kind != MessageKind::Error => {
                let events = message.payloads.iter().filter(|payload| payload.is("event", ns::PUBSUB_EVENT));
                let is_ours = |event: &&Element| event.attribute("node") == Some(self.source.node.as_str());
                let Some(event) = events.flat_map(Element::children).find(is_ours) else { return false };
                self.note_event(event, now);
                true
            }
            _ => false,
        }
    }

    /// The next edit that brings meta's copy closer to the source.
    pub fn edit(&mut self, copy: &BanListCopy) -> Option<BanListEdit> {
        self.content.edit(&self.source, copy)
    }

    /// Returns true once after each whole fetch, when meta's copy needs no further edit.
    pub fn take_success(&mut self) -> bool {
        self.content.take_success()
    }

    /// Why meta's copy may be out of date.
    pub fn fault(&self) -> Option<String> {
        self.failure.clone().or_else(|| self.content.overflows().then(overflow))
    }

    fn pause(&self) -> u64 {
        match self.failures {
            0 if !self.has_gap => REFRESH_MS,
            failures => PAUSE_MS << failures.saturating_sub(1).min(DOUBLINGS_MAX),
        }
    }

    fn note_event(&mut self, event: &Element, now: u64) {
        match event.name() {
            "items" => {
                for child in event.children().filter(|child| matches!(child.name(), "item" | "retract")) {
                    if let Some(hash) = child.attribute("id").and_then(parse_hash) {
                        self.content.note_event(hash, child.name() == "item");
                    }
                }
            }
            "delete" => self.end_fetch(Some("its node was deleted".to_owned()), now),
            "purge" => self.note_gap(),
            // Some sources confirm each subscription with an event.
            "subscription" if event.attribute("subscription") == Some("none") => self.note_gap(),
            _ => {}
        }
    }

    fn proceed(&mut self, progress: Progress, now: u64) {
        match progress {
            Progress::Ask(query) => self.ask("get", &query, now),
            Progress::Failed(why) => self.end_fetch(Some(why), now),
            Progress::Whole { hashes, warning } => {
                self.content.replace(hashes);
                self.end_fetch(warning, now);
            }
        }
    }

    fn end_fetch(&mut self, failure: Option<String>, now: u64) {
        self.fetch = None;
        self.ended_at = Some(now);
        self.failures = if failure.is_some() { self.failures.saturating_add(1) } else { 0 };
        self.failure = failure;
    }

    fn ask(&mut self, kind: &str, payload: &Element, now: u64) {
        self.requests += 1;
        self.asked_at = now;

        let iq = StanzaWriter::new(StanzaName::Iq)
            .attribute("from", self.subscriber.as_str())
            .attribute("id", &self.id())
            .attribute("type", kind)
            .element(payload)
            .finish();
        self.unsent = Some(iq.for_receiver(self.source.service.as_str()));
    }

    fn id(&self) -> String {
        format!("{}-{}", self.id_prefix, self.requests)
    }

    fn pubsub(&self, action: &'static str) -> Element {
        let action = Element::new(action, ns::PUBSUB).with("node", &self.source.node).with("jid", self.subscriber.as_str());
        Element::new("pubsub", ns::PUBSUB).with_child(action)
    }
}

fn overflow() -> String {
    format!("it has more than {} entries", BanListCopy::HASHES_MAX)
}

fn parse_hash(id: &str) -> Option<BanHash> {
    let mut hash = BanHash::default();
    hex::decode_to_slice(id, &mut hash).ok()?;
    Some(hash)
}
