//! A client that takes one step at a time, and waits for its answer. It keeps nothing, so it can run for hours.

use conclave_xmpp::{Element, FullJid, ns};
use tokio::time::timeout;

use super::server::Server;
use super::session::Session;
use crate::Result;
use crate::client::{ANSWER_MAX, entering, leaving, message};

pub struct Visitor<'a> {
    session: Session<'a>,
    /// Selects the first node, and the nickname.
    number: usize,
}

impl<'a> Visitor<'a> {
    pub async fn log_in(server: &'a Server, jid: &str, number: usize) -> Result<Visitor<'a>> {
        Ok(Visitor { session: Session::open(server, number, FullJid::parse(jid)?).await?, number })
    }

    pub async fn go_online(&mut self) -> Result<()> {
        self.request("get", "", &format!("<query xmlns='{}'/>", ns::ROSTER)).await?;
        self.session.send("<presence/>".to_owned()).await
    }

    pub async fn join(&mut self, room: &str) -> Result<()> {
        self.session.send(entering(room, self.number, 0)).await?;
        self.wait_for(|stanza| stanza.child("subject", ns::CLIENT).is_some()).await.map(drop)
    }

    pub async fn leave(&mut self, room: &str) -> Result<()> {
        self.session.send(leaving(room, self.number)).await
    }

    /// Returns when the room has reflected the message.
    pub async fn say(&mut self, room: &str) -> Result<()> {
        let occupant = format!("{room}/n{}", self.number);
        self.session.send(message(room, 0)).await?;

        let is_own = |stanza: &Element| stanza.name() == "message" && stanza.attribute("from") == Some(&occupant);
        self.wait_for(is_own).await.map(drop)
    }

    /// An empty `to` means the own account.
    pub async fn request(&mut self, kind: &str, to: &str, payload: &str) -> Result<Element> {
        let to = if to.is_empty() { String::new() } else { format!(" to='{to}'") };
        self.session.send(format!("<iq type='{kind}' id='step'{to}>{payload}</iq>")).await?;
        self.wait_for(|stanza| stanza.attribute("id") == Some("step")).await
    }

    /// Loses the connection, and resumes at the next node.
    pub async fn reconnect(&mut self) -> Result<()> {
        self.session.disconnect().await?;
        self.session.resume().await
    }

    pub async fn log_out(mut self) -> Result<()> {
        self.session.close().await
    }

    /// Returns only with an error.
    pub async fn listen(&mut self) -> Result<()> {
        loop {
            self.next_stanza().await?;
        }
    }

    async fn wait_for(&mut self, is_answer: impl Fn(&Element) -> bool) -> Result<Element> {
        let answer = async {
            loop {
                let stanza = self.next_stanza().await?;
                if is_answer(&stanza) {
                    return Ok(stanza);
                }
            }
        };
        timeout(ANSWER_MAX, answer).await.map_err(|_| format!("{} got no answer", self.session.jid))?
    }

    async fn next_stanza(&mut self) -> Result<Element> {
        loop {
            let element = self.session.next().await?;
            match (element.name(), element.attribute("type")) {
                (_, Some("error")) => return Err(format!("the server refused a stanza: {element}").into()),
                ("r", _) => self.session.acknowledge().await?,
                ("a", _) => self.session.forget_acknowledged(&element)?,
                _ => return Ok(element),
            }
        }
    }
}
