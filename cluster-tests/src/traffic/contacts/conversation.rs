//! One session of a device: it runs a [`ClientState`] over a real connection.

use conclave_xmpp::Element;
use tokio::time::Instant;

use super::client_state::ClientState;
use crate::judge::{AccountEvent, Event, Request};
use crate::traffic::session::Session;

pub(super) struct Conversation<'a> {
    pub session: Session<'a>,
    pub state: ClientState,
    began: Instant,
}

impl<'a> Conversation<'a> {
    pub fn begin(session: Session<'a>, account: String, last_id: Option<String>) -> Conversation<'a> {
        let mut conversation = Conversation { session, state: ClientState::begin(account, last_id), began: Instant::now() };
        conversation.record_events();
        conversation
    }

    pub fn note(&self, event: AccountEvent) {
        self.session.note(Event::Account(event));
    }

    /// Begins the next duty, if it is due.
    pub async fn do_duty(&mut self, send: impl FnOnce() -> String) {
        self.state.do_duty(self.began.elapsed(), send);
        self.flush().await;
    }

    pub async fn ask(&mut self, send: String, request: Request) {
        let sent = self.session.counts().map(|(_, sent)| sent);
        self.state.ask(send, request, sent);
        self.flush().await;
    }

    pub fn note_acknowledgements(&mut self) {
        let Some((acknowledged, _)) = self.session.counts() else { return };
        self.state.note_acknowledgements(acknowledged);
        self.record_events();
    }

    pub async fn take(&mut self, stanza: &Element) {
        self.state.take(stanza, self.began.elapsed());
        self.flush().await;
    }

    fn record_events(&mut self) {
        for event in std::mem::take(&mut self.state.events) {
            self.note(event);
        }
    }

    async fn flush(&mut self) {
        self.record_events();
        for stanza in std::mem::take(&mut self.state.outgoing) {
            // The next read notices a break, and a resumption sends the stanza again.
            let _ = self.session.write(&stanza).await;
        }
    }
}
