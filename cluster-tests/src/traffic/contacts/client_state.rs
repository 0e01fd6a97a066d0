//! The client's side of one session: it matches answers with requests. It has no I/O and no clock, so the simulation runs it too.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use conclave_xmpp::{Element, ns};

use super::{reading, wishes, writing};
use crate::judge::{AccountEvent, List, Request, Via};
use crate::traffic::client::{error_of, is_error, stanza};

/// The pause before a duty that has failed is tried again.
const RETRY_AFTER: Duration = Duration::from_millis(200);

pub(crate) struct ClientState {
    /// The events that the caller has yet to record. It does so before it writes `outgoing`.
    pub events: Vec<AccountEvent>,
    /// The stanzas that the caller has yet to write.
    pub outgoing: Vec<Element>,
    account: String,
    /// Requests that must succeed, one after the other.
    pub duties: VecDeque<Request>,
    /// The send of the first duty, while it is under way.
    duty: Option<String>,
    not_before: Duration,
    /// IQs and presences without an answer, each with the messages of its page so far.
    open: BTreeMap<String, (Request, Vec<(String, String)>)>,
    /// The other sends without an acknowledgement, each with its number in the stream.
    unacknowledged: VecDeque<(usize, String)>,
    /// The device believes that it has all messages up to this stanza id.
    pub last_id: Option<String>,
    has_caught_up: bool,
    audited: Vec<(String, String)>,
}

impl ClientState {
    pub fn begin(account: String, last_id: Option<String>) -> ClientState {
        ClientState {
            events: vec![AccountEvent::Bound],
            outgoing: Vec::new(),
            account,
            duties: [Request::Carbons, Request::Presence].into(),
            duty: None,
            not_before: Duration::ZERO,
            open: BTreeMap::new(),
            unacknowledged: VecDeque::new(),
            last_id,
            has_caught_up: false,
            audited: Vec::new(),
        }
    }

    pub fn under_way(&self) -> usize {
        self.open.len() + self.unacknowledged.len()
    }

    /// Begins the next duty, if it is due.
    pub fn do_duty(&mut self, now: Duration, send: impl FnOnce() -> String) {
        if let Some(request) = self.duties.front().filter(|_| self.duty.is_none() && self.not_before <= now).cloned() {
            let send = self.duty.insert(send()).clone();
            self.ask(send, request, None);
        }
    }

    /// `sent` counts the earlier stanzas of the stream; `None` if no acknowledgement is expected.
    pub fn ask(&mut self, send: String, request: Request, sent: Option<usize>) {
        self.events.push(AccountEvent::Asked { send: send.clone(), request: request.clone() });
        self.outgoing.push(stanza(&writing::text_of(&send, &request)));
        match request {
            Request::Message { .. } | Request::Subscription { .. } => {
                self.unacknowledged.extend(sent.map(|sent| (sent + 1, send)));
            }
            _ => _ = self.open.insert(send, (request, Vec::new())),
        }
    }

    pub fn note_acknowledgements(&mut self, acknowledged: usize) {
        let count = self.unacknowledged.partition_point(|(number, _)| *number <= acknowledged);
        for (_, send) in self.unacknowledged.drain(..count) {
            self.events.push(AccountEvent::Done { send });
        }
    }

    pub fn take(&mut self, stanza: &Element, now: Duration) {
        let send = stanza.attribute("id").unwrap_or_default();
        match (stanza.name(), stanza.attribute("type")) {
            (_, Some("error")) => self.take_error(send, stanza, now),
            ("iq", Some("result")) => self.take_answer(send, stanza),
            ("presence", _) => {
                self.events.extend(reading::presence(stanza));
                self.take_answer(send, stanza);
            }
            (name, _) => {
                self.events.extend(reading::pushed(stanza, &self.account));
                if name == "iq" { self.outgoing.push(writing::answer(stanza)) } else { self.take_message(stanza) }
            }
        }
    }

    fn take_message(&mut self, stanza: &Element) {
        if let Some((query, message)) = reading::archived(stanza) {
            if let Some((_, page)) = self.open.get_mut(query) {
                page.push(message);
            }
        } else if let Some(message) = reading::message(stanza, &self.account) {
            // A carbon may overtake an offline message, so its id does not say that nothing is missing before it.
            if let AccountEvent::Message { stanza_id: Some(id), via: Via::Live | Via::Delayed, .. } = &message
                && self.has_caught_up
            {
                self.last_id = Some(id.clone());
            }
            self.events.push(message);
        }
    }

    fn take_error(&mut self, send: &str, stanza: &Element, now: Duration) {
        let (error, request) = (error_of(stanza), self.open.get(send).map(|(request, _)| request));
        // A node that does not exist is empty, and an item that does not exist is removed.
        if error.ends_with("item-not-found") && matches!(request, Some(Request::Read { .. } | Request::Write { value: None, .. }))
        {
            return self.take_answer(send, stanza);
        }
        self.open.remove(send);
        if self.duty.take_if(|duty| duty == send).is_some() {
            self.not_before = now + RETRY_AFTER;
        }
        self.events.push(AccountEvent::Failed { send: send.to_owned(), error });
    }

    fn take_answer(&mut self, send: &str, answer: &Element) {
        let Some((request, page)) = self.open.remove(send) else { return };
        if self.duty.take_if(|duty| duty == send).is_some() {
            self.duties.pop_front();
        }
        let is_complete = answer.child("fin", ns::MAM).is_some_and(|fin| fin.attribute("complete") == Some("true"));
        match request {
            Request::Carbons => {
                self.duties.push_back(Request::CatchUp { after: self.last_id.clone() });
                self.duties.extend(wishes::reads(&self.account));
            }
            Request::Read { list, .. } => {
                let with_it = (list == List::Roster && !is_error(answer)).then_some(List::Subscriptions);
                [list].into_iter().chain(with_it).for_each(|list| self.events.push(reading::listed(answer, send, list)));
            }
            Request::CatchUp { .. } => self.catch_up(page, is_complete),
            Request::Audit { .. } => self.audit(page, is_complete),
            _ => {}
        }
        self.events.push(AccountEvent::Done { send: send.to_owned() });
    }

    fn catch_up(&mut self, page: Vec<(String, String)>, is_complete: bool) {
        for (id, send) in page {
            self.last_id = Some(id);
            self.events.push(AccountEvent::Message { send, stanza_id: self.last_id.clone(), via: Via::CatchUp });
        }
        self.has_caught_up = is_complete;
        if !is_complete {
            self.duties.push_front(Request::CatchUp { after: self.last_id.clone() });
        }
    }

    fn audit(&mut self, page: Vec<(String, String)>, is_complete: bool) {
        self.audited.extend(page);
        match is_complete {
            true => self.events.push(AccountEvent::Archive { messages: self.audited.clone() }),
            false => self.duties.push_front(Request::Audit { after: self.audited.last().map(|(id, _)| id.clone()) }),
        }
    }
}
