//! A client that costs little, because it looks for marks in the bytes instead of parsing XML.

use std::net::SocketAddr;
use std::time::Duration;

use conclave_client::login;
use conclave_xmpp::FullJid;
use memchr::{memchr_iter, memmem, memrchr};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::time::timeout;

use crate::Result;
use crate::resumption::{ENABLE, Resumption};

/// Accounts of `conclave dev`; clients take them in turn.
pub const ACCOUNTS: [&str; 4] = ["user", "user2", "user3", "admin"];

/// How long an answer may take before the measurement is given up.
pub const ANSWER_MAX: Duration = Duration::from_secs(120);

/// How many bytes the client makes room for before each read.
const READ_BYTES: usize = 16 * 1024;

/// How many bytes a [`Mark::Left`] has at most.
const TOLD_BYTES: usize = 300;

/// The body of a message begins with its number, in this many digits.
const DIGITS: usize = 7;

/// How the server asks for an acknowledgement (XEP-0198).
pub const REQUEST: &str = "<r xmlns";

pub struct LoadClient {
    pub ear: Ear,
    pub mouth: OwnedWriteHalf,
}

pub struct Ear {
    tcp: OwnedReadHalf,
    received: Vec<u8>,
    /// `None` without stream management.
    resumption: Option<Resumption>,
}

/// What the client recognises in the received bytes.
pub enum Mark<'a> {
    /// A message with this number.
    Message(u32),
    /// The refusal of the message with this number.
    Refused(u32),
    /// An occupant left. The bytes are the start of that stanza.
    Left(&'a [u8]),
    /// The server asks for an acknowledgement.
    Request,
}

impl LoadClient {
    pub async fn connect(address: SocketAddr) -> Result<LoadClient> {
        LoadClient::over(TcpStream::connect(address).await?)
    }

    pub fn over(tcp: TcpStream) -> Result<LoadClient> {
        tcp.set_nodelay(true)?;
        let (tcp, mouth) = tcp.into_split();
        Ok(LoadClient { ear: Ear { tcp, received: Vec::with_capacity(READ_BYTES), resumption: None }, mouth })
    }

    /// Logs in and binds a resource.
    pub async fn bind(address: SocketAddr, number: usize) -> Result<LoadClient> {
        LoadClient::bind_as(address, ACCOUNTS[number % ACCOUNTS.len()], number).await
    }

    pub async fn bind_as(address: SocketAddr, account: &str, number: usize) -> Result<LoadClient> {
        let mut client = LoadClient::connect(address).await?;
        let jid = FullJid::parse(&format!("{account}@localhost/r{number}"))?;
        for step in login::steps(&jid, "password") {
            client.exchange(&step.say, step.mark).await?;
        }
        Ok(client)
    }

    /// Enters a room as `n` and the number. The client with the number 0 creates the room.
    pub async fn enter(&mut self, room: &str, number: usize) -> Result<()> {
        self.exchange(&entering(room, number, 0), "<subject").await?;
        if number == 0 {
            self.exchange(&of_owner(room, "<x xmlns='jabber:x:data' type='submit'/>"), "type='result'").await?;
        }
        Ok(())
    }

    /// Reads up to the answer to a ping.
    pub async fn ping(&mut self, to: &str) -> Result<()> {
        self.exchange(&format!("<iq type='get' id='all-read' to='{to}'><ping xmlns='urn:xmpp:ping'/></iq>"), "all-read").await
    }

    /// Enables resumption. From here on the client counts all stanzas, also those that it skips.
    pub async fn enable(&mut self) -> Result<()> {
        let enabled = self.request(ENABLE, "<enabled").await?;
        self.ear.resumption = Some(Resumption::new(between(&enabled, " id='", "'")?));
        Ok(())
    }

    pub async fn acknowledge(&mut self) {
        let Some(resumption) = &self.ear.resumption else { return };

        // The next read notices a broken connection.
        _ = self.mouth.write_all(resumption.acknowledgement().as_bytes()).await;
    }

    /// Closes the connection but not the stream, so that the session can resume.
    pub fn disconnect(self) -> Result<Resumption> {
        self.ear.resumption.ok_or_else(|| "the client has not enabled resumption".into())
    }

    /// Asks to resume a session, and returns the answer. Fails if that does not contain `mark`.
    pub async fn resume(&mut self, resumption: &Resumption, mark: &str) -> Result<String> {
        let answer = self.request(&resumption.resume_request(), mark).await?;
        self.ear.resumption = Some(resumption.clone());
        Ok(answer)
    }

    /// Ends the stream, and waits until the server has ended the session.
    pub async fn close(mut self) -> Result<()> {
        self.exchange("</stream:stream>", "</stream:stream>").await
    }

    /// Says something, and returns the next element. Fails if that does not contain `mark`.
    pub async fn request(&mut self, said: &str, mark: &str) -> Result<String> {
        self.mouth.write_all(said.as_bytes()).await?;
        loop {
            match self.ear.take_element()? {
                Some(element) if element.contains(mark) => return Ok(element),
                Some(element) => return Err(format!("expected {mark} from the server, but received: {element}").into()),
                None => self.ear.read_for(mark).await?,
            }
        }
    }

    /// Says something, and reads up to a mark of the answer.
    pub async fn exchange(&mut self, said: &str, answer: &str) -> Result<()> {
        self.mouth.write_all(said.as_bytes()).await?;
        self.ear.until(answer).await
    }
}

impl Ear {
    /// Waits for bytes without a limit of time. Returns false if the stream has ended.
    pub async fn read(&mut self) -> Result<bool> {
        self.received.reserve(READ_BYTES);
        Ok(self.tcp.read_buf(&mut self.received).await? > 0)
    }

    /// Calls `each` with every mark in the received stanzas: first the messages, then the refusals, then the leaves, then requests.
    pub fn marks(&mut self, mut each: impl FnMut(Mark<'_>)) {
        // Everything before the last tag is complete. A request is a tag of its own.
        let Some(last) = memrchr(b'<', &self.received) else { return };
        let end = if self.received[last..].starts_with(REQUEST.as_bytes()) { last + REQUEST.len() } else { last };
        let whole = &self.received[..end];
        for at in memmem::find_iter(whole, "<body>") {
            if let Some(number) = number_at(&whole[at + "<body>".len()..]) {
                each(Mark::Message(number));
            }
        }
        for at in memmem::find_iter(whole, " type='error'") {
            if let Some(number) = id_around(whole, at) {
                each(Mark::Refused(number));
            }
        }
        for at in memmem::find_iter(whole, " type='unavailable'") {
            let start = memrchr(b'<', &whole[..at]).unwrap_or(at);
            each(Mark::Left(&whole[start..whole.len().min(start + TOLD_BYTES)]));
        }
        memmem::find_iter(whole, REQUEST).for_each(|_| each(Mark::Request));
        self.consume(end);
    }

    /// Takes the next element, if all of it has come. Only counts tags, so no attribute may contain `>`.
    pub fn take_element(&mut self) -> Result<Option<String>> {
        let (mut depth, mut from) = (0, 0);
        let end = memchr_iter(b'>', &self.received).find(|end| {
            let piece = &self.received[std::mem::replace(&mut from, *end)..*end];
            depth += match memrchr(b'<', piece).map(|start| &piece[start + 1..]) {
                Some([b'/', ..]) => -1,
                Some([.., b'/']) | None => 0,
                Some(_) => 1,
            };
            depth <= 0
        });
        let Some(end) = end else { return Ok(None) };
        let element = std::str::from_utf8(&self.received[..=end])?.trim_start().to_owned();
        self.consume(end + 1);
        Ok(Some(element))
    }

    pub async fn until(&mut self, what: &str) -> Result<()> {
        let end = self.find(what).await?;
        self.consume(end);
        Ok(())
    }

    /// Reads up to the `count`th `what`. Fails if an error stanza comes before it.
    pub async fn expect(&mut self, what: &str, count: usize) -> Result<()> {
        for _ in 0..count {
            let end = self.find(what).await?;
            if memmem::find(&self.received[..end], b" type='error'").is_some() {
                return Err(format!("the server sent an error: {}", String::from_utf8_lossy(&self.received)).into());
            }
            self.consume(end);
        }
        Ok(())
    }

    /// Discards the bytes before `end`, which must not split the name of a stanza's start tag.
    fn consume(&mut self, end: usize) {
        if let Some(resumption) = &mut self.resumption {
            resumption.count_stanzas_in(&self.received[..end]);
        }
        self.received.drain(..end);
    }

    /// Reads until `what` has come, and returns the position of its end.
    async fn find(&mut self, what: &str) -> Result<usize> {
        loop {
            if let Some(at) = memmem::find(&self.received, what.as_bytes()) {
                return Ok(at + what.len());
            }
            self.read_for(what).await?;
        }
    }

    /// Reads once. An error names `what` as the expected answer.
    async fn read_for(&mut self, what: &str) -> Result<()> {
        let read = timeout(ANSWER_MAX, self.read()).await;
        let received = || String::from_utf8_lossy(&self.received);
        if !read.map_err(|_| format!("expected {what} from the server, but received: {}", received()))?? {
            return Err(format!("the server closed the connection after sending: {}", received()).into());
        }
        Ok(())
    }
}

/// The presence that joins a room as `n` plus the number, and requests `history` messages.
pub fn entering(room: &str, number: usize, history: usize) -> String {
    let x = format!("<x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='{history}'/></x>");
    format!("<presence to='{room}/n{number}'>{x}</presence>")
}

pub fn leaving(room: &str, number: usize) -> String {
    format!("<presence type='unavailable' to='{room}/n{number}'/>")
}

/// The text after the first `start`, up to the next `end`.
pub fn between<'a>(text: &'a str, start: &str, end: &str) -> Result<&'a str> {
    let found = text.split_once(start).and_then(|(_, rest)| rest.split_once(end));
    Ok(found.ok_or_else(|| format!("expected {start:?} in the server's answer: {text}"))?.0)
}

/// An owner's request to a room.
pub fn of_owner(room: &str, content: &str) -> String {
    format!("<iq type='set' id='o' to='{room}'><query xmlns='http://jabber.org/protocol/muc#owner'>{content}</query></iq>")
}

/// A groupchat message to a room.
pub fn message(room: &str, number: u32) -> String {
    let text = "The quick brown fox jumps over the lazy dog, again and again, until it has been counted.";
    format!("<message type='groupchat' to='{room}' id='{number:07}'><body>{number:07} {text}</body></message>")
}

fn number_at(text: &[u8]) -> Option<u32> {
    std::str::from_utf8(text.get(..DIGITS)?).ok()?.parse().ok()
}

/// The id of the element whose first tag contains the position `at`.
fn id_around(text: &[u8], at: usize) -> Option<u32> {
    let start = memrchr(b'<', &text[..at])?;
    let tag = text[start..].split(|byte| *byte == b'>').next()?;
    let id = memmem::find(tag, b" id='")?;
    number_at(&tag[id + " id='".len()..])
}
