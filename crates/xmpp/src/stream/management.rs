//! Handles the elements of stream management (XEP-0198). The session keeps the stanza counters, as it outlives the stream.

use super::authentication::unknown;
use super::{Action, Done, Question, Stage, Stream, error, send};
use crate::element::Element;
use crate::jid::FullJid;
use crate::management::h;
use crate::ns;
use crate::stanza_error::Condition;
use crate::stream_error::{StreamCondition, StreamError};

/// A stream management request from the client.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Managing {
    /// The client sent `<enable/>`. The server must start counting stanzas, and then call [`Stream::enabled`].
    Enable {
        /// The longest resumption timeout that the client wants; 0 if it does not want resumption.
        seconds: u32,
    },
    /// The client sent `<r/>`, to ask how many of its stanzas the server has handled.
    Request,
    /// The client has received this many stanzas.
    Acknowledged(u32),
    /// The client sent `<resume/>`. The server must look up the session, and then call [`Stream::resumed`].
    Resume {
        /// The id of the session to resume (`previd`), as the client sent it. The id may be unknown.
        token: String,
        /// The number of stanzas that the client has received.
        has: u32,
    },
}

impl Managing {
    pub(super) fn enable(element: &Element) -> Managing {
        let wish = element.attribute("max").and_then(|max| max.parse().ok()).filter(|max| *max > 0);
        let resumes = matches!(element.attribute("resume"), Some("true" | "1"));
        Managing::Enable { seconds: if resumes { wish.unwrap_or(u32::MAX) } else { 0 } }
    }

    pub(super) fn resume(element: &Element) -> Result<Managing, StreamError> {
        Ok(Managing::Resume { token: element.attribute("previd").unwrap_or_default().to_owned(), has: count(element)? })
    }
}

impl Stream {
    /// Handles a stream management element. An `<enable/>` or `<resume/>` out of order fails, but the stream stays open (§3, §5).
    pub(super) fn manage(&mut self, element: &Element, out: &mut Vec<Action>) -> Done {
        let step = match (element.name(), self.session.is_some(), self.is_managed) {
            ("enable", true, false) => {
                self.is_managed = true;
                Managing::enable(element)
            }
            ("resume", false, _) if self.is_authenticated() => {
                return self.ask(Question::Resume, Action::Manage(Managing::resume(element)?), out);
            }
            ("r", _, true) => Managing::Request,
            ("a", _, true) => Managing::Acknowledged(count(element)?),
            // Ignore `<r/>` and `<a/>`: Strophe keeps sending them in a new session without enabling stream management.
            ("r" | "a", ..) => return Ok(()),
            ("enable" | "resume", ..) => {
                out.push(send(&failed(Condition::UnexpectedRequest)));
                return Ok(());
            }
            _ => return Err(unknown(element)),
        };
        out.push(Action::Manage(step));
        Ok(())
    }

    /// Answers [`Managing::Enable`]. `enabled` is the element that [`crate::management::enabled`] builds.
    pub fn enabled(&mut self, enabled: Element, out: &mut Vec<Action>) {
        if self.stage != Stage::Waiting(Question::Enable) {
            return out.push(send(&enabled));
        }
        self.stage = Stage::Elements;
        let answered = self.enabled_inline(Some(enabled), out);
        self.go_on(answered, out);
    }

    /// Answers [`Managing::Resume`]. `Ok` holds the session's JID and the number of client stanzas that the server has handled.
    /// `Err` holds that number if it is still known. After `Err`, the client may bind a resource instead.
    pub fn resumed(&mut self, token: &str, result: Result<(FullJid, u64), Option<u64>>, out: &mut Vec<Action>) {
        if self.stage != Stage::Waiting(Question::Resume) {
            return;
        }
        self.stage = Stage::Elements;
        let outcome = match &result {
            Ok((_, handled)) => Element::new("resumed", ns::SM).with("previd", token).with("h", &h(*handled)),
            Err(handled) => failed(Condition::ItemNotFound).with_some("h", handled.map(h).as_deref()),
        };
        let answered = match result.ok().map(|(session, _)| session) {
            session if self.is_inline() => self.resumed_inline(outcome, session, out),
            Some(session) => {
                out.push(send(&outcome));
                (self.session, self.negotiation, self.is_managed) = (Some(session), None, true);
                self.refusal = None;
                Ok(())
            }
            None => {
                out.push(send(&outcome));
                self.bind_failed()
            }
        };
        self.go_on(answered, out);
    }
}

/// The stream error for a client that acknowledges more stanzas than it was sent (§4).
pub fn count_too_high(has: u32, sent: u64) -> StreamError {
    let specific = Element::new("handled-count-too-high", ns::SM).with("h", &has.to_string()).with("send-count", &h(sent));
    let text = format!("you acknowledged {has} stanzas, but only {} were sent", h(sent));
    StreamError { specific: Some(Box::new(specific)), ..error(StreamCondition::UndefinedCondition, text) }
}

pub(crate) fn count(element: &Element) -> Result<u32, StreamError> {
    let count = element.attribute("h").and_then(|h| h.parse().ok());
    count
        .ok_or_else(|| error(StreamCondition::BadFormat, format!("h of <{}/> is not an unsigned 32-bit integer", element.name())))
}

pub(crate) fn failed(condition: Condition) -> Element {
    Element::new("failed", ns::SM).with_child(Element::new(condition.as_str(), ns::STANZA_ERRORS))
}
