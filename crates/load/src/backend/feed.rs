//! A reader of `/v1/events`, which checks that each room's messages come once and in order.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

use http_body_util::BodyExt;
use hyper::Request;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use tokio::net::TcpSocket;
use tokio::task::spawn_local;
use tokio::time::timeout;

use crate::Result;
use crate::client::ANSWER_MAX;
use crate::cluster::MeasuredCluster;

/// What all readers of a cluster share.
pub struct Feed {
    apis: Vec<SocketAddr>,
    authorization: String,
    /// The cursor at which readers begin.
    start: String,
}

pub struct Reader<'a> {
    feed: &'a Feed,
    number: u16,
    connection: Option<SendRequest<String>>,
    cursor: String,
    /// How many messages of each room have come.
    pub by_room: BTreeMap<String, u32>,
}

#[derive(Deserialize)]
pub struct Page {
    events: Vec<Event>,
    next: String,
}

#[derive(Deserialize, Debug)]
struct Event {
    #[serde(rename = "type")]
    kind: String,
    room: Option<String>,
    data: Data,
}

#[derive(Deserialize, Debug)]
struct Data {
    body: Option<String>,
}

impl Feed {
    /// Creates a token, and notes the present end of the feed.
    pub async fn open(cluster: &MeasuredCluster) -> Result<Feed> {
        let apis: Option<Vec<SocketAddr>> = cluster.nodes.iter().map(|node| node.api).collect();
        let apis = apis.ok_or("`conclave dev` of this program serves no HTTP API")?;
        let token = String::from_utf8(cluster.ask(&["token", "add", "load", "--may", "events"]).await?)?;

        let feed = Feed { apis, authorization: format!("Bearer {}", token.trim()), start: "now".to_owned() };
        let start = feed.reader(0).fetch(0).await?.next;
        Ok(Feed { start, ..feed })
    }

    /// Readers take the nodes in turn, by their `number`.
    pub fn reader(&self, number: u16) -> Reader<'_> {
        Reader { feed: self, number, connection: None, cursor: self.start.clone(), by_room: BTreeMap::new() }
    }
}

impl Reader<'_> {
    /// Gets the page after the cursor. After a failure, the next call connects again.
    pub async fn fetch(&mut self, wait_seconds: u32) -> Result<Page> {
        let mut connection = match self.connection.take().filter(|connection| !connection.is_closed()) {
            Some(connection) => connection,
            None => self.connect().await?,
        };
        let request = Request::get(format!("/v1/events?limit=200&wait={wait_seconds}&after={}", self.cursor))
            .header("host", "localhost")
            .header("authorization", self.feed.authorization.as_str())
            .body(String::new())?;

        connection.ready().await?;
        let response = timeout(ANSWER_MAX, connection.send_request(request)).await??;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        if !status.is_success() {
            return Err(format!("/v1/events answered {status}: {}", String::from_utf8_lossy(&body)).into());
        }

        self.connection = Some(connection);
        Ok(serde_json::from_slice(&body)?)
    }

    /// Checks a page, and moves the cursor past it. Returns the number of its events.
    pub fn accept(&mut self, page: Page) -> Result<usize> {
        for event in &page.events {
            let expected = self.by_room.entry(event.room.clone().unwrap_or_default()).or_default();
            let number = event.data.body.as_deref().and_then(|body| body.split(' ').next()?.parse::<u32>().ok());
            if event.kind != "message.sent" || number != Some(*expected) {
                return Err(format!("expected the event of message {expected}, but received {event:?}").into());
            }
            *expected += 1;
        }

        self.cursor = page.next;
        Ok(page.events.len())
    }

    /// Each reader has its own loopback address, as if on its own machine: a node limits the connections of one address.
    async fn connect(&self) -> Result<SendRequest<String>> {
        let [high, low] = self.number.to_be_bytes();
        let socket = TcpSocket::new_v4()?;
        socket.bind(SocketAddr::from((Ipv4Addr::new(127, high, low, 1), 0)))?;

        let tcp = socket.connect(self.feed.apis[usize::from(self.number) % self.feed.apis.len()]).await?;
        tcp.set_nodelay(true)?;
        let (sender, connection) = handshake::<_, String>(TokioIo::new(tcp)).await?;
        spawn_local(connection);
        Ok(sender)
    }
}
