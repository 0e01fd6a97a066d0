//! An XML stream without a session: that of a component, or of a client before its login.

use conclave_client::{LIMITS, login};
use conclave_xmpp::{Element, Jid, Parser, XmlEvent};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;

use super::{Actor, Attempt, PATIENCE};
use crate::arena::side_ports::SidePorts;
use crate::traffic::client::SERVER;

pub(super) struct XmlStream<S> {
    socket: S,
    parser: Parser,
}

pub(super) type TlsXmlStream = XmlStream<TlsStream<TcpStream>>;

impl TlsXmlStream {
    /// Opens a client's stream by direct TLS, and skips its features.
    pub async fn connect(actor: &Actor, node: SidePorts) -> Attempt<TlsXmlStream> {
        let socket = TcpStream::connect(node.tls).await?;
        socket.set_nodelay(true)?;
        let handshake = actor.shared.tls.connect(SERVER.try_into()?, socket);
        let mut stream = XmlStream::new(timeout(PATIENCE, handshake).await??);
        let header = login::header(&Jid::parse(SERVER)?);
        stream.open(&header).await?;
        stream.element().await?;
        Ok(stream)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> XmlStream<S> {
    pub fn new(socket: S) -> XmlStream<S> {
        XmlStream { socket, parser: Parser::new(LIMITS) }
    }

    /// Returns the id of the stream.
    pub async fn open(&mut self, header: &str) -> Attempt<String> {
        self.write(header).await?;
        let XmlEvent::StreamOpen(header) = self.event().await? else { return Err("the node sent no header".into()) };
        Ok(header.id.as_deref().unwrap_or_default().to_owned())
    }

    pub async fn write(&mut self, text: &str) -> Attempt<()> {
        self.socket.write_all(text.as_bytes()).await?;
        Ok(self.socket.flush().await?)
    }

    pub async fn exchange(&mut self, text: &str) -> Attempt<Element> {
        self.write(text).await?;
        self.element().await
    }

    /// This method is cancel safe.
    pub async fn element(&mut self) -> Attempt<Element> {
        let XmlEvent::Element(element) = self.event().await? else { return Err("the node closed the stream".into()) };
        Ok(element)
    }

    async fn event(&mut self) -> Attempt<XmlEvent> {
        let mut bytes = [0; 4096];
        loop {
            if let Some(event) = self.parser.next()? {
                return Ok(event);
            }
            match timeout(PATIENCE, self.socket.read(&mut bytes)).await?? {
                0 => return Ok(XmlEvent::StreamClose),
                length => self.parser.push(&bytes[..length]),
            }
        }
    }
}
