//! The client's side of stream management (XEP-0198). It treats a decreasing count as an error.

use std::collections::VecDeque;

use conclave_xmpp::{Element, ns};
use tokio::io::AsyncWriteExt;
use tokio::time::Instant;

use super::{Connection, ConnectionError};

/// The stream management state, which carries over to a resumed connection.
#[derive(Clone, Debug)]
pub(super) struct Counts {
    token: String,
    received: usize,
    acknowledged: usize,
    unacknowledged: VecDeque<String>,
}

impl Counts {
    /// Returns the XML to send for an element. A stanza is also kept until it is acknowledged, and is followed by `<r/>`.
    pub fn sent(&mut self, element: &Element) -> String {
        if element.namespace() != ns::CLIENT {
            return element.to_string();
        }
        self.unacknowledged.push_back(element.to_string());
        format!("{element}{}", Element::new("r", ns::SM))
    }

    fn acknowledge(&mut self, said: &Element) -> Result<(), ConnectionError> {
        let (acknowledged, sent) = (self.acknowledged, self.acknowledged + self.unacknowledged.len());
        let said = said.attribute("h").unwrap_or_default();
        let handled = said.parse().ok().filter(|handled| (acknowledged..=sent).contains(handled));
        self.acknowledged = handled.ok_or_else(|| ConnectionError::Miscount { said: said.to_owned(), acknowledged, sent })?;
        self.unacknowledged.drain(..self.acknowledged - acknowledged);
        Ok(())
    }
}

impl Connection {
    /// Enables stream management with resumption, and requests a resumption timeout of `seconds`. No stanza may be in flight.
    pub async fn enable(&mut self, seconds: u64, deadline: Instant) -> Result<(), ConnectionError> {
        self.send(&Element::new("enable", ns::SM).with("resume", "true").with("max", &seconds.to_string()), deadline).await?;
        let answer = self.awaited("enable resumption", deadline).await?;
        let Some(token) = answer.attribute("id").filter(|_| answer.is("enabled", ns::SM)) else {
            return Err(ConnectionError::Refused { what: "resumption", answer: answer.to_string() });
        };
        self.counts = Some(Counts { token: token.to_owned(), received: 0, acknowledged: 0, unacknowledged: VecDeque::new() });
        Ok(())
    }

    /// Resumes this connection's session at `address`, and resends its unacknowledged stanzas. The caller must not read from the
    /// old connection afterwards.
    pub async fn resume(&self, address: &str, password: &str, deadline: Instant) -> Result<Connection, ConnectionError> {
        let mut counts = self.counts.clone().ok_or(ConnectionError::NotResumed)?;
        let mut next = Connection::logged_in(address, self.jid.clone(), password, self.roots.clone(), deadline).await?;
        let resume = Element::new("resume", ns::SM).with("previd", &counts.token).with("h", &counts.received.to_string());
        next.send(&resume, deadline).await?;
        match next.awaited("resume the session", deadline).await? {
            answer if answer.is("resumed", ns::SM) => counts.acknowledge(&answer)?,
            answer if answer.is("failed", ns::SM) => return Err(ConnectionError::NotResumed),
            answer => return Err(ConnectionError::Refused { what: "the resumption", answer: answer.to_string() }),
        }
        counts.unacknowledged.iter().for_each(|stanza| next.queue(stanza));
        next.counts = Some(counts);
        next.write("", deadline).await.map(|()| next)
    }

    /// Acknowledges all received stanzas with the next write. At the end of a session, the server returns unacknowledged messages
    /// to their senders.
    pub fn acknowledge(&mut self) {
        if let Some(counts) = &self.counts {
            let answer = Element::new("a", ns::SM).with("h", &counts.received.to_string());
            self.queue(&answer.to_string());
        }
    }

    /// Inflates the count of received stanzas by `more`, to imitate a faulty client.
    pub fn miscount(&mut self, more: usize) {
        self.counts.iter_mut().for_each(|counts| counts.received += more);
    }

    /// Ends the connection without ending the stream.
    pub async fn break_off(&mut self) {
        // The connection may already be broken.
        let _ = self.socket.shutdown().await;
    }

    /// How many of the client's stanzas the server has not acknowledged.
    pub fn unacknowledged(&self) -> usize {
        self.counts.as_ref().map_or(0, |counts| counts.unacknowledged.len())
    }

    /// Handles `<a/>` and `<r/>`, and returns `None` for them. Returns any other element, and counts it if it is a stanza.
    pub(super) fn count(&mut self, element: Element) -> Result<Option<Element>, ConnectionError> {
        let Some(counts) = &mut self.counts else { return Ok(Some(element)) };
        match (element.name(), element.namespace()) {
            ("a", ns::SM) => counts.acknowledge(&element)?,
            ("r", ns::SM) => self.acknowledge(),
            (_, namespace) => {
                counts.received += usize::from(namespace == ns::CLIENT);
                return Ok(Some(element));
            }
        }
        Ok(None)
    }
}
