//! The operator's part in a run with a backend: the nodes' settings, the token, the events and the guards.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::net::SocketAddr;

use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{JoinHandle, block_in_place};

use super::Order;
use crate::arena::place::free_address;
use crate::arena::{Arena, Ground};
use crate::judge::{BackendEvent, Phase};
use crate::traffic::backend::reader::FeedReader;
use crate::traffic::backend::{BackendContext, Guard, questions};
use crate::traffic::cast::{Cast, TrafficRoom};
use crate::traffic::recorder::Recorder;

/// Nodes up to this number serve the API. Each node that a fault adds or replaces takes a new number.
const NODES_MAX: u32 = 32;

const SECRET: &str = "whsec_MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=";

/// What the nodes must know of the backend before they start.
pub(super) struct BackendSite {
    address: SocketAddr,
    apis: BTreeMap<u32, SocketAddr>,
    secret: NamedTempFile,
}

impl BackendSite {
    pub fn new() -> io::Result<BackendSite> {
        let mut secret = NamedTempFile::new()?;
        writeln!(secret, "{SECRET}")?;

        let apis = (1..=NODES_MAX).map(|node| (node, free_address())).collect();
        Ok(BackendSite { address: free_address(), apis, secret })
    }

    pub fn ground(&self, ground: Ground) -> Ground {
        let ground = ground
            .with("CONCLAVE_BACKEND_URL", &format!("http://{}/questions", self.address))
            .with("CONCLAVE_BACKEND_SECRET_FILE", &self.secret.path().to_string_lossy());
        self.apis.iter().fold(ground, |ground, (node, api)| ground.with_at(*node, "CONCLAVE_API", &api.to_string()))
    }
}

/// The backend at work. In a run without one, this does nothing.
#[derive(Default)]
pub(super) struct Backend {
    /// Returns the reader when the people are quiet.
    following: Option<JoinHandle<FeedReader>>,
    reader: Option<FeedReader>,
}

impl Backend {
    pub async fn begin(
        site: Option<&BackendSite>,
        order: &Order,
        arena: &Arena,
        recorder: &Recorder,
        phase: watch::Receiver<Phase>,
    ) -> Result<Backend, String> {
        let Some(site) = site else { return Ok(Backend::default()) };
        let context = BackendContext { seed: order.seed, recorder: recorder.clone(), phase };

        let listener = TcpListener::bind(site.address).await.map_err(|error| format!("{}: {error}", site.address))?;
        tokio::spawn(questions::serve(listener, context.clone()));

        let token = block_in_place(|| configure(arena, &order.traffic.cast(), &context))?;
        let reader = FeedReader::new(context, arena.doors(), site.apis.clone(), token);
        Ok(Backend { following: Some(tokio::spawn(reader.follow())), reader: None })
    }

    /// Records the occupants of the rooms. The phase must be looking.
    pub async fn list(&mut self, rooms: Vec<String>) -> Result<(), String> {
        let Some(following) = self.following.take() else { return Ok(()) };
        let reader = following.await.map_err(|error| error.to_string())?;
        self.reader.insert(reader).list(rooms).await
    }

    /// Reads the last events.
    pub async fn end(self) -> Result<(), String> {
        let Some(mut reader) = self.reader else { return Ok(()) };
        reader.catch_up().await.map(drop)
    }
}

/// Returns the backend's token.
fn configure(arena: &Arena, cast: &Cast, context: &BackendContext) -> Result<String, String> {
    let run = |words: &[&str]| arena.by_any(None, |node| arena.tell(node, words));
    let guard = |setting: &str, is_guarded: fn(Guard) -> bool| -> Result<Vec<String>, String> {
        let indexes = (0..cast.rooms.len()).filter(|room| is_guarded(Guard::of(cast, *room, context.seed)));
        let rooms: Vec<&TrafficRoom> = indexes.map(|room| &cast.rooms[room]).collect();
        let names: Vec<&str> = rooms.iter().map(|room| room.local.as_str()).collect();
        run(&["settings", "set", setting, &names.join(" ")])?;
        Ok(rooms.into_iter().map(TrafficRoom::jid).collect())
    };

    let token = run(&["token", "add", "backend", "--may", "events,rooms"])?;
    run(&["settings", "set", "events", "*"])?;
    let guarded_joins = guard("guarded_joins", |guard| guard.joins)?;
    let guarded_messages = guard("guarded_messages", |guard| guard.messages)?;

    context.record(0, BackendEvent::Configured { guarded_joins, guarded_messages });
    Ok(token)
}
