//! The elements of stream management (XEP-0198). The counts belong to the session, which outlives the stream.

use super::authentication::unknown;
use super::{Action, Question, Stage, Stream, error, send};
use crate::element::Element;
use crate::jid::FullJid;
use crate::management::h;
use crate::ns;
use crate::stanza_error::Condition;
use crate::stream_error::{StreamCondition, StreamError};

/// A step of stream management that the client has taken.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Managing {
    /// Count from here on; then [`Stream::enabled`].
    Enable {
        /// For how long the client wants to be waited for, at most; 0 if it does not resume.
        seconds: u32,
    },
    /// The client asks how many of its stanzas are handled.
    Request,
    /// The client has received this many stanzas.
    Acknowledged(u32),
    /// Find the session; then [`Stream::resumed`].
    Resume {
        /// The token may not match any session.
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
    /// Takes an element of this namespace. One that comes too early fails, and the stream goes on (§3, §5).
    pub(super) fn manage(&mut self, element: &Element, out: &mut Vec<Action>) -> Result<(), StreamError> {
        let step = match (element.name(), self.session.is_some(), self.is_managed) {
            ("enable", true, false) => {
                self.is_managed = true;
                Managing::enable(element)
            }
            ("resume", false, _) if self.is_authenticated() => {
                let step = Managing::resume(element)?;
                self.stage = Stage::Waiting(Question::Resume);
                step
            }
            ("r", _, true) => Managing::Request,
            ("a", _, true) => Managing::Acknowledged(count(element)?),
            // Strophe goes on asking in a new session, and forgets to enable.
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

    /// Answers [`Managing::Enable`] with [`crate::management::enabled`].
    pub fn enabled(&mut self, enabled: Element, out: &mut Vec<Action>) {
        if self.stage != Stage::Waiting(Question::Enable) {
            return out.push(send(&enabled));
        }
        self.stage = Stage::Elements;
        let answered = self.enabled_inline(Some(enabled), out);
        self.go_on(answered, out);
    }

    /// Answers [`Managing::Resume`] with the session, and with the number of its stanzas that are handled. An error has that number
    /// if it is still known; the client may then bind a resource.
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

/// §4: the client says that it has more stanzas than it was sent.
pub fn count_too_high(has: u32, sent: u64) -> StreamError {
    let specific = Element::new("handled-count-too-high", ns::SM).with("h", &has.to_string()).with("send-count", &h(sent));
    let text = format!("you acknowledged {has} stanzas, but only {} were sent", h(sent));
    StreamError { specific: Some(Box::new(specific)), ..error(StreamCondition::UndefinedCondition, text) }
}

fn count(element: &Element) -> Result<u32, StreamError> {
    let count = element.attribute("h").and_then(|h| h.parse().ok());
    count
        .ok_or_else(|| error(StreamCondition::BadFormat, format!("h of <{}/> is not an unsigned 32-bit integer", element.name())))
}

fn failed(condition: Condition) -> Element {
    Element::new("failed", ns::SM).with_child(Element::new(condition.as_str(), ns::STANZA_ERRORS))
}
