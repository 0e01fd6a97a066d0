//! Transports without nodes, which talk to each other on loopback.

mod addresses;
mod components;
mod limits;
mod servers;
mod settings;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_config::{SettingFlags, Settings};
use conclave_node::locks::Locked;
use conclave_testkit::ignore_stalls;
use tempfile::TempDir;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::*;
use crate::tls::Tls;

const LISTS_COMPONENTS: &str = "domain = 'a.example'\nc2s = ['127.0.0.1:0']\nplain_without_tls = 'loopback'\n\
                                component_listen = ['127.0.0.1:0']\ncomponents_file = 'secret'\n";

struct Recorder {
    guards: Arc<Mutex<Vec<AckGuard>>>,
    lines: mpsc::UnboundedSender<String>,
    components: mpsc::UnboundedSender<RemoteStream>,
    replaced: CancellationToken,
}

impl Receiver for Recorder {
    fn stanza(&self, stanza: Stanza, guard: AckGuard, _stream: Option<u64>) {
        self.guards.locked().push(guard);
        let _ = self.lines.send(stanza.head().id.as_deref().unwrap().to_owned());
    }

    fn mirrored(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    fn may_be_replaced(&self) -> bool {
        self.replaced.is_cancelled()
    }

    fn refused(&self, from: &Jid, _: &Jid, _: Encoded, _: AckGuard) {
        let _ = self.lines.send(format!("refused {from}"));
    }

    fn opened(&self, _: &BareJid, _: super::Direction) {}

    fn ended(&self, _: &BareJid, _: super::Direction, _: &conclave_xmpp::peer::End) {}

    fn component(&self, _: BareJid, stream: RemoteStream) {
        let _ = self.components.send(stream);
    }
}

struct Site {
    dir: TempDir,
    tls: Option<watch::Sender<Tls>>,
    streams: Arc<Streams>,
    /// No stanza is handled until the test drops its guard.
    guards: Arc<Mutex<Vec<AckGuard>>>,
    /// The id of each stanza that has come.
    lines: mpsc::UnboundedReceiver<String>,
    components: mpsc::UnboundedReceiver<RemoteStream>,
    replaced: CancellationToken,
}

impl Site {
    fn start(dir: TempDir, toml: &str) -> Site {
        let settings = load(&dir, toml);
        let (tls, current) = settings.certificate.as_ref().map(|files| watch::channel(Tls::load(files).unwrap())).unzip();
        let setup = Setup::load(&settings, current.as_ref()).unwrap();
        let transport = Transport::new(Arc::new(settings), setup, &Default::default(), conclave_node::seed::fresh());
        tokio::spawn(transport.clone().follow_files());
        let (lines, components) = (mpsc::unbounded_channel(), mpsc::unbounded_channel());
        let replaced = CancellationToken::new();
        let guards = Arc::<Mutex<_>>::default();
        let streams = transport.open(Arc::new(Recorder {
            guards: guards.clone(),
            lines: lines.0,
            components: components.0,
            replaced: replaced.clone(),
        }));
        Site { dir, tls, streams, guards, lines: lines.1, components: components.1, replaced }
    }

    async fn listen(&self, kind: Listener) -> SocketAddr {
        let (listener, streams) = (TcpListener::bind("127.0.0.1:0").await.unwrap(), self.streams.clone());
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((tcp, remote)) = listener.accept().await {
                streams.clone().accept(kind, connection::Accepted::here(remote, connection::tuned(tcp), Box::new(())));
            }
        });
        address
    }

    async fn connect(&self, remote: &str) -> Result<RemoteStream, String> {
        let route = Route { local: self.streams.transport.settings.domain.clone(), remote: BareJid::parse(remote).unwrap() };
        soon(self.streams.connect(&route)).await
    }

    async fn fails(&self, remote: &str, words: &str) {
        let error = self.connect(remote).await.map(drop).expect_err(words);
        assert!(error.contains(words), "{error}");
    }

    async fn hears(&mut self, line: &str) {
        assert_eq!(soon(self.lines.recv()).await.as_deref(), Some(line));
    }
}

fn load(dir: &TempDir, toml: &str) -> Settings {
    let file = dir.path().join("conclave.toml");
    std::fs::write(&file, toml).unwrap();
    Settings::load(Some(&file), [], &SettingFlags::default()).unwrap()
}

/// A directory with the file `secret`.
fn with_secret(content: impl AsRef<[u8]>) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("secret"), content).unwrap();
    dir
}

async fn soon<T>(work: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(20), work).await.unwrap()
}

async fn send(stream: &mut RemoteStream, from: &str, to: &str, id: &str) {
    stream.write_all(format!("<message from='{from}' to='{to}' id='{id}'/>").as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
}

#[tokio::test]
async fn a_gateway_that_may_have_a_successor_takes_no_new_connection() {
    let site = Site::start(with_secret(""), LISTS_COMPONENTS);
    assert!(site.streams.transport.streams().is_some());
    site.replaced.cancel();
    assert!(site.streams.transport.streams().is_none());
}
