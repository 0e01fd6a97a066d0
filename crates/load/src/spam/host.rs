//! The host of a room service (XEP-0114). It speaks for all users, and for the server of a ban list.

use std::net::SocketAddr;

use conclave_xmpp::ns;
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::spawn_local;
use tokio::time::timeout;

use crate::Result;
use crate::client::{ANSWER_MAX, LoadClient, between};
use crate::cluster::{Clusters, MeasuredCluster};

pub const LIST_DOMAIN: &str = "lists.example";
pub const LIST_NODE: &str = "muc_bans_sha256";

const HEADER: &str = "<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' \
    from='conference.localhost' id='1'>";

const BODY: &str = "<body>The quick brown fox jumps over the lazy dog.</body>";

/// More stanzas than any step leaves unread, so that the gateway's pings do not wait behind them.
const UNREAD_MAX: usize = 10_000;

pub struct Host {
    address: SocketAddr,
    secret: NamedTempFile,
    outgoing: Sender<String>,
    incoming: Receiver<String>,
}

pub struct Seat {
    session: String,
    room: String,
    nick: String,
}

/// The task that holds the gateway's stream.
struct Link {
    hashes: Vec<String>,
    outgoing: Receiver<String>,
    incoming: Sender<String>,
}

impl Seat {
    pub fn new(user: &str, room: String) -> Seat {
        let nick = user.split('@').next().unwrap_or(user).to_owned();
        Seat { session: format!("{user}/desk"), room, nick }
    }
}

impl Host {
    /// The list's `hashes` must be in ascending order.
    pub async fn listen(hashes: Vec<String>) -> Result<Host> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let secret = NamedTempFile::new()?;
        std::fs::write(secret.path(), "the host takes any handshake")?;

        let (outgoing, to_write) = channel(1);
        let (read, incoming) = channel(UNREAD_MAX);
        let mut link = Link { hashes, outgoing: to_write, incoming: read };
        spawn_local(async move {
            // The gateway can move while the cluster forms.
            while let Ok((tcp, _)) = listener.accept().await {
                let served = async { link.serve(LoadClient::over(tcp)?).await }.await;
                if let Err(error) = served {
                    eprintln!("load: the host has lost a stream: {error}");
                }
            }
        });
        Ok(Host { address, secret, outgoing, incoming })
    }

    pub async fn start_cluster(&self, clusters: &Clusters) -> Result<MeasuredCluster> {
        let address = self.address.to_string();
        let secret = self.secret.path().display().to_string();
        let settings = [
            ("CONCLAVE_ACCOUNTS", "host"),
            ("CONCLAVE_HOST", &address),
            ("CONCLAVE_HOST_SECRET_FILE", &secret),
            ("CONCLAVE_SITE_ONLY_ROOMS", "false"),
        ];
        clusters.start_with(3, &settings).await
    }

    pub async fn join(&mut self, seats: &[Seat]) -> Result<()> {
        let x = format!("<x xmlns='{}'><history maxstanzas='0'/></x>", ns::MUC);
        let join = |Seat { session, room, nick }: &Seat| format!("<presence from='{session}' to='{room}/{nick}'>{x}</presence>");
        self.exchange(seats, join, "<subject").await
    }

    /// Each seat must be alone in its room.
    pub async fn talk(&mut self, seats: &[Seat]) -> Result<()> {
        let message = |Seat { session, room, .. }: &Seat| {
            format!("<message type='groupchat' from='{session}' to='{room}'>{BODY}</message>")
        };
        self.exchange(seats, message, BODY).await
    }

    pub async fn leave(&mut self, seats: &[Seat]) -> Result<()> {
        let leave =
            |Seat { session, room, nick }: &Seat| format!("<presence type='unavailable' from='{session}' to='{room}/{nick}'/>");
        self.exchange(seats, leave, "code='110'").await
    }

    async fn exchange(&mut self, seats: &[Seat], stanza: impl Fn(&Seat) -> String, answer: &str) -> Result<()> {
        self.outgoing.send(seats.iter().map(stanza).collect()).await?;
        self.expect(seats.len(), &[answer]).await
    }

    /// Reads until `count` stanzas have had all of the marks. Fails at an error stanza.
    pub async fn expect(&mut self, mut count: usize, marks: &[&str]) -> Result<()> {
        while count > 0 {
            let Ok(Some(stanza)) = timeout(ANSWER_MAX, self.incoming.recv()).await else {
                return Err(format!("the host still waits for {count} stanzas with {marks:?}").into());
            };
            if stanza.contains(" type='error'") {
                return Err(format!("the host got an error: {stanza}").into());
            }
            count -= usize::from(marks.iter().all(|mark| stanza.contains(mark)));
        }
        Ok(())
    }
}

impl Link {
    async fn serve(&mut self, mut stream: LoadClient) -> Result<()> {
        stream.ear.until("conference.localhost").await?;
        stream.exchange(HEADER, "</handshake>").await?;
        stream.mouth.write_all(b"<handshake/>").await?;

        loop {
            tokio::select! {
                Some(stanzas) = self.outgoing.recv() => stream.mouth.write_all(stanzas.as_bytes()).await?,
                is_open = stream.ear.read() => if !is_open? { return Ok(()) },
            }

            while let Some(stanza) = stream.ear.take_element()? {
                if stanza.starts_with("<iq ") {
                    stream.mouth.write_all(self.answer(stanza)?.as_bytes()).await?;
                } else {
                    self.incoming.send(stanza).await?;
                }
            }
        }
    }

    /// Pings and the subscription get an empty result.
    fn answer(&self, iq: String) -> Result<String> {
        let from = between(&iq, " from='", "'")?;
        let to = between(&iq, " to='", "'")?;
        let id = between(&iq, " id='", "'")?;
        // A host routes what the gateway sends to its own domain back to it.
        if from == to {
            return Ok(iq);
        }

        let payload = if iq.contains("<items ") { self.page(&iq)? } else { String::new() };
        Ok(format!("<iq type='result' from='{to}' to='{from}' id='{id}'>{payload}</iq>"))
    }

    fn page(&self, request: &str) -> Result<String> {
        let max: usize = between(request, "<max>", "<")?.parse()?;
        let after = between(request, "<after>", "<").unwrap_or_default();
        let page = Vec::from_iter(self.hashes.iter().filter(|hash| hash.as_str() > after).take(max));

        let items: String = page.iter().map(|hash| format!("<item id='{hash}'/>")).collect();
        let last = page.last().map(|hash| format!("<last>{hash}</last>")).unwrap_or_default();
        let set = format!("<set xmlns='{}'>{last}</set>", ns::RSM);
        Ok(format!("<pubsub xmlns='{}'><items node='{LIST_NODE}'>{items}</items>{set}</pubsub>", ns::PUBSUB))
    }
}
