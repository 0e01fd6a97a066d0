//! A session with stream management (XEP-0198). Each new connection goes to the next node, as it may behind a load balancer.

use std::collections::VecDeque;
use std::net::SocketAddr;

use conclave_client::login;
use conclave_xmpp::{Element, FullJid, ns};
use tokio::time::Instant;

use super::server::Server;
use super::stream::Stream;
use crate::Result;
use crate::resumption::{ENABLE, Resumption};

pub struct Session<'a> {
    pub jid: FullJid,
    /// When the session was opened or last resumed.
    pub connected: Instant,
    server: &'a Server,
    door: usize,
    /// Where `door` led when the stream was opened.
    address: SocketAddr,
    stream: Stream,
    resumption: Resumption,
    acknowledged: usize,
    /// Each message asks for an acknowledgement, which bounds this queue.
    unacknowledged: VecDeque<String>,
}

impl<'a> Session<'a> {
    pub async fn open(server: &'a Server, door: usize, jid: FullJid) -> Result<Session<'a>> {
        let address = server.door(door);
        match Session::open_at(server, door, jid.clone()).await {
            Err(_) if server.is_dead(address) => Session::open_at(server, door, jid).await,
            opened => opened,
        }
    }

    async fn open_at(server: &'a Server, door: usize, jid: FullJid) -> Result<Session<'a>> {
        let address = server.door(door);
        let mut stream = Stream::authenticate(server, address, &jid).await?;
        let [.., bind] = login::steps(&jid, "password");
        stream.exchange(&bind.say, "iq").await?;

        let enabled = stream.exchange(ENABLE, "enabled").await?;
        let resumption = Resumption::new(enabled.attribute("id").ok_or("the server offers no resumption")?);
        let connected = Instant::now();
        Ok(Session {
            jid,
            connected,
            server,
            door,
            address,
            stream,
            resumption,
            acknowledged: 0,
            unacknowledged: VecDeque::new(),
        })
    }

    pub async fn close(&mut self) -> Result<()> {
        self.acknowledge().await?;
        self.write("</stream:stream>").await
    }

    /// Replaces a closed session with a new one.
    pub async fn reopen(&mut self) -> Result<()> {
        *self = Session::open(self.server, self.door + 1, self.jid.clone()).await?;
        Ok(())
    }

    pub async fn disconnect(&mut self) -> Result<()> {
        let outcome = self.stream.disconnect().await;
        if self.is_cut_off() { Ok(()) } else { outcome }
    }

    /// Whether the session's node was killed.
    pub fn is_cut_off(&self) -> bool {
        self.server.is_dead(self.address)
    }

    pub async fn resume(&mut self) -> Result<()> {
        match self.resume_at_next_node().await {
            Err(_) if self.is_cut_off() => self.resume_at_next_node().await,
            resumed => resumed,
        }
    }

    async fn resume_at_next_node(&mut self) -> Result<()> {
        self.door += 1;
        self.address = self.server.door(self.door);
        self.stream = Stream::authenticate(self.server, self.address, &self.jid).await?;

        let request = self.resumption.resume_request();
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
        self.write(&format!("{stanza}{request}")).await?;
        self.unacknowledged.push_back(stanza);
        Ok(())
    }

    /// This method is cancel safe.
    pub async fn next(&mut self) -> Result<Element> {
        let element = self.stream.next().await?;
        if element.namespace() == ns::CLIENT {
            self.resumption.count_stanza();
        }
        Ok(element)
    }

    pub async fn acknowledge(&mut self) -> Result<()> {
        self.write(&self.resumption.acknowledgement()).await
    }

    /// Ignores the death of the node. The next read notices it, and the resumption resends what is missing.
    async fn write(&mut self, text: &str) -> Result<()> {
        let outcome = self.stream.write(text).await;
        if self.is_cut_off() { Ok(()) } else { outcome }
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
