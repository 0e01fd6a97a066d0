//! A connection with STARTTLS and SCRAM. It parses what it receives, because a device must count stanzas and unwrap messages.

use std::net::SocketAddr;

use conclave_client::{LIMITS, login, tls};
use conclave_xmpp::{Element, FullJid, Parser, XmlEvent, ns};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;

use super::server::Server;
use crate::Result;
use crate::client::ANSWER_MAX;
use crate::sasl::scram_auth;

const READ_BYTES: usize = 16 * 1024;

pub struct Stream<S = TlsStream<TcpStream>> {
    socket: S,
    parser: Parser,
    buffer: Vec<u8>,
}

impl Stream {
    /// Returns a stream that can bind a resource or resume a session. A JID without a localpart logs in as a guest.
    pub async fn authenticate(server: &Server, door: SocketAddr, jid: &FullJid) -> Result<Stream> {
        let tcp = TcpStream::connect(door).await?;
        tcp.set_nodelay(true)?;
        let mut plain = Stream::open(tcp, jid).await?;
        plain.exchange(&format!("<starttls xmlns='{}'/>", ns::TLS), "proceed").await?;

        // A new connector has no session tickets, so every server makes a full handshake.
        let handshake = tls::connector(server.roots.clone())?.connect("localhost".try_into()?, plain.socket);
        let mut secure = Stream::open(timeout(ANSWER_MAX, handshake).await??, jid).await?;

        let last_step = if jid.local().is_some() {
            let challenge = secure.exchange(&scram_auth(jid), "challenge").await?;
            server.authenticator.scram_response(jid, &challenge.text())?
        } else {
            format!("<auth xmlns='{}' mechanism='ANONYMOUS'>=</auth>", ns::SASL)
        };
        secure.exchange(&last_step, "success").await?;
        Stream::open(secure.socket, jid).await
    }

    /// Ends TCP without ending TLS or the stream. The device must not read from it again.
    pub async fn disconnect(&mut self) -> Result<()> {
        Ok(self.socket.get_mut().0.shutdown().await?)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream<S> {
    async fn open(socket: S, jid: &FullJid) -> Result<Stream<S>> {
        let mut stream = Stream { socket, parser: Parser::new(LIMITS), buffer: vec![0; READ_BYTES] };
        stream.exchange(&login::header(jid), "features").await?;
        Ok(stream)
    }

    /// Returns the next element, which must have the name `expected`.
    pub async fn exchange(&mut self, request: &str, expected: &str) -> Result<Element> {
        self.write(request).await?;
        let answer = timeout(ANSWER_MAX, self.next()).await.map_err(|_| format!("no answer to {request}"))??;
        if answer.name() != expected || answer.attribute("type") == Some("error") {
            return Err(format!("the server answered {request} with {answer}").into());
        }
        Ok(answer)
    }

    pub async fn write(&mut self, text: &str) -> Result<()> {
        let writing = async {
            self.socket.write_all(text.as_bytes()).await?;
            self.socket.flush().await
        };
        Ok(timeout(ANSWER_MAX, writing).await.map_err(|_| "the server has stopped reading")??)
    }

    /// This method is cancel safe.
    pub async fn next(&mut self) -> Result<Element> {
        loop {
            match self.parser.next()? {
                Some(XmlEvent::Element(element)) => return Ok(element),
                Some(XmlEvent::StreamOpen(_)) => {}
                Some(XmlEvent::StreamClose) => return Err("the server closed the stream".into()),
                None => match self.socket.read(&mut self.buffer).await? {
                    0 => return Err("the server closed the connection".into()),
                    bytes => self.parser.push(&self.buffer[..bytes]),
                },
            }
        }
    }
}
