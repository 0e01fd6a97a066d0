//! A session with stream management (XEP-0198). Each new connection goes to the next node, as it may behind a load balancer.

use std::collections::VecDeque;

use conclave_client::login;
use conclave_xmpp::{Element, FullJid, ns};
use tokio::time::Instant;

use super::server::Server;
use super::stream::Stream;
use crate::Result;
use crate::client::ENABLE;

pub struct Session<'a> {
    pub jid: FullJid,
    /// When the session was opened or last resumed.
    pub connected: Instant,
    server: &'a Server,
    door: usize,
    stream: Stream,
    id: String,
    received: usize,
    acknowledged: usize,
    /// The finite schedule bounds this queue.
    unacknowledged: VecDeque<String>,
}

impl<'a> Session<'a> {
    pub async fn open(server: &'a Server, door: usize, jid: FullJid) -> Result<Session<'a>> {
        let mut stream = Stream::authenticate(server, door, &jid).await?;
        let [.., bind] = login::steps(&jid, "password");
        stream.exchange(&bind.say, "iq").await?;

        let enabled = stream.exchange(ENABLE, "enabled").await?;
        let id = enabled.attribute("id").ok_or("the server offers no resumption")?.to_owned();
        let connected = Instant::now();
        Ok(Session { jid, connected, server, door, stream, id, received: 0, acknowledged: 0, unacknowledged: VecDeque::new() })
    }

    pub async fn close(&mut self) -> Result<()> {
        self.acknowledge().await?;
        self.stream.write("</stream:stream>").await
    }

    /// Replaces a closed session with a new one.
    pub async fn reopen(&mut self) -> Result<()> {
        *self = Session::open(self.server, self.door + 1, self.jid.clone()).await?;
        Ok(())
    }

    pub async fn disconnect(&mut self) -> Result<()> {
        self.stream.disconnect().await
    }

    pub async fn resume(&mut self) -> Result<()> {
        self.door += 1;
        self.stream = Stream::authenticate(self.server, self.door, &self.jid).await?;
        let request = format!("<resume xmlns='{}' previd='{}' h='{}'/>", ns::SM, self.id, self.received);
        let resumed = self.stream.exchange(&request, "resumed").await?;
        self.connected = Instant::now();

        self.forget_acknowledged(&resumed)?;
        for stanza in std::mem::take(&mut self.unacknowledged) {
            self.send(stanza).await?;
        }
        Ok(())
    }

    /// Requests an acknowledgement with each message, as a client does that shows which messages were sent.
    pub async fn send(&mut self, stanza: String) -> Result<()> {
        let request = if stanza.starts_with("<message") { "<r xmlns='urn:xmpp:sm:3'/>" } else { "" };
        self.stream.write(&format!("{stanza}{request}")).await?;
        self.unacknowledged.push_back(stanza);
        Ok(())
    }

    /// This method is cancel safe.
    pub async fn next(&mut self) -> Result<Element> {
        let element = self.stream.next().await?;
        if element.namespace() == ns::CLIENT {
            self.received += 1;
        }
        Ok(element)
    }

    pub async fn acknowledge(&mut self) -> Result<()> {
        self.stream.write(&format!("<a xmlns='{}' h='{}'/>", ns::SM, self.received)).await
    }

    pub fn forget_acknowledged(&mut self, answer: &Element) -> Result<()> {
        let possible = self.acknowledged..=self.acknowledged + self.unacknowledged.len();
        let handled = answer.attribute("h").and_then(|count| count.parse().ok()).filter(|count| possible.contains(count));
        let handled: usize = handled.ok_or_else(|| format!("expected a count in {possible:?}, but received {answer}"))?;

        self.unacknowledged.drain(..handled - self.acknowledged);
        self.acknowledged = handled;
        Ok(())
    }
}
