//! One session of a device: it matches answers with requests, and records both.

use std::collections::{BTreeMap, VecDeque};

use conclave_xmpp::{Element, ns};
use tokio::time::{Duration, Instant};

use super::{reading, wishes, writing};
use crate::judge::{AccountEvent, Event, List, Request, Via};
use crate::traffic::client::{error_of, is_error, stanza};
use crate::traffic::session::Session;

/// The pause before a duty that has failed is tried again.
const RETRY_AFTER: Duration = Duration::from_millis(200);

pub(super) struct Conversation<'a> {
    pub session: Session<'a>,
    account: String,
    /// Requests that must succeed, one after the other.
    pub duties: VecDeque<Request>,
    /// The send of the first duty, while it is under way.
    duty: Option<String>,
    not_before: Instant,
    /// IQs and presences without an answer, each with the messages of its page so far.
    open: BTreeMap<String, (Request, Vec<(String, String)>)>,
    /// The other sends without an acknowledgement, each with its number in the stream.
    unacknowledged: VecDeque<(usize, String)>,
    /// Whether the session was bound at a feature level with rosters and archives.
    pub has_features: bool,
    /// The device believes that it has all messages up to this stanza id.
    pub last_id: Option<String>,
    has_caught_up: bool,
    audited: Vec<(String, String)>,
}

impl<'a> Conversation<'a> {
    pub fn begin(session: Session<'a>, account: String, last_id: Option<String>) -> Conversation<'a> {
        session.note(Event::Account(AccountEvent::Bound));
        Conversation {
            session,
            account,
            duties: [Request::Carbons, Request::Presence].into(),
            duty: None,
            not_before: Instant::now(),
            open: BTreeMap::new(),
            unacknowledged: VecDeque::new(),
            has_features: false,
            last_id,
            has_caught_up: false,
            audited: Vec::new(),
        }
    }

    pub fn note(&self, event: AccountEvent) {
        self.session.note(Event::Account(event));
    }

    pub fn under_way(&self) -> usize {
        self.open.len() + self.unacknowledged.len()
    }

    /// Begins the next duty, if it is due.
    pub async fn do_duty(&mut self, send: impl FnOnce() -> String) {
        if let Some(request) = self.duties.front().filter(|_| self.duty.is_none() && self.not_before <= Instant::now()).cloned() {
            let send = self.duty.insert(send()).clone();
            self.ask(send, request).await;
        }
    }

    pub async fn ask(&mut self, send: String, request: Request) {
        self.note(AccountEvent::Asked { send: send.clone(), request: request.clone() });
        self.write(&stanza(&writing::text_of(&send, &request))).await;
        match request {
            Request::Message { .. } | Request::Subscription { .. } => {
                self.unacknowledged.extend(self.session.counts().map(|(_, sent)| (sent, send)));
            }
            _ => _ = self.open.insert(send, (request, Vec::new())),
        }
    }

    pub fn note_acknowledgements(&mut self) {
        let Some((acknowledged, _)) = self.session.counts() else { return };
        let count = self.unacknowledged.partition_point(|(number, _)| *number <= acknowledged);
        for (_, send) in self.unacknowledged.drain(..count) {
            self.session.note(Event::Account(AccountEvent::Done { send }));
        }
    }

    pub async fn take(&mut self, stanza: &Element) {
        let send = stanza.attribute("id").unwrap_or_default();
        match (stanza.name(), stanza.attribute("type")) {
            (_, Some("error")) => self.take_error(send, stanza),
            ("iq", Some("result")) => self.take_answer(send, stanza),
            ("presence", _) => {
                reading::presence(stanza).into_iter().for_each(|presence| self.note(presence));
                self.take_answer(send, stanza);
            }
            (name, _) => {
                reading::pushed(stanza, &self.account).into_iter().for_each(|push| self.note(push));
                if name == "iq" { self.write(&writing::answer(stanza)).await } else { self.take_message(stanza) }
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
            self.note(message);
        }
    }

    fn take_error(&mut self, send: &str, stanza: &Element) {
        let (error, request) = (error_of(stanza), self.open.get(send).map(|(request, _)| request));
        // A node that does not exist is empty, and an item that does not exist is removed.
        if error.ends_with("item-not-found") && matches!(request, Some(Request::Read { .. } | Request::Write { value: None, .. }))
        {
            return self.take_answer(send, stanza);
        }
        if request == Some(&Request::Carbons) && error.starts_with("cancel") {
            self.duties.pop_front();
        }
        self.open.remove(send);
        if self.duty.take_if(|duty| duty == send).is_some() {
            self.not_before = Instant::now() + RETRY_AFTER;
        }
        self.note(AccountEvent::Failed { send: send.to_owned(), error });
    }

    fn take_answer(&mut self, send: &str, answer: &Element) {
        let Some((request, page)) = self.open.remove(send) else { return };
        if self.duty.take_if(|duty| duty == send).is_some() {
            self.duties.pop_front();
        }
        let is_complete = answer.child("fin", ns::MAM).is_some_and(|fin| fin.attribute("complete") == Some("true"));
        match request {
            Request::Carbons => {
                self.has_features = true;
                self.duties.push_back(Request::CatchUp { after: self.last_id.clone() });
                self.duties.extend(wishes::reads(&self.account));
            }
            Request::Read { list, .. } => {
                let with_it = (list == List::Roster && !is_error(answer)).then_some(List::Subscriptions);
                [list].into_iter().chain(with_it).for_each(|list| self.note(reading::listed(answer, send, list)));
            }
            Request::CatchUp { .. } => self.catch_up(page, is_complete),
            Request::Audit { .. } => self.audit(page, is_complete),
            _ => {}
        }
        self.note(AccountEvent::Done { send: send.to_owned() });
    }

    fn catch_up(&mut self, page: Vec<(String, String)>, is_complete: bool) {
        for (id, send) in page {
            self.last_id = Some(id);
            self.note(AccountEvent::Message { send, stanza_id: self.last_id.clone(), via: Via::CatchUp });
        }
        self.has_caught_up = is_complete;
        if !is_complete {
            self.duties.push_front(Request::CatchUp { after: self.last_id.clone() });
        }
    }

    fn audit(&mut self, page: Vec<(String, String)>, is_complete: bool) {
        self.audited.extend(page);
        match is_complete {
            true => self.note(AccountEvent::Archive { messages: self.audited.clone() }),
            false => self.duties.push_front(Request::Audit { after: self.audited.last().map(|(id, _)| id.clone()) }),
        }
    }

    async fn write(&mut self, stanza: &Element) {
        // The next read notices a break, and a resumption sends the stanza again.
        let _ = self.session.write(stanza).await;
    }
}
