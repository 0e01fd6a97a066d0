//! The backend's reader of the feed. Each call goes to a random node.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::time::{Duration, Instant, sleep, timeout};

use super::BackendContext;
use crate::arena::doors::Doors;
use crate::dice::Dice;
use crate::judge::{BackendEvent, ListedOccupant, Payload, Phase};
use crate::traffic::phones::http::{Response, exchange};

/// Small pages end inside an entry. The last size is the largest that the API allows.
const PAGE_SIZES: [usize; 4] = [1, 7, 50, 200];

/// How long a call may take. A node answers after 4.5 s if no home does.
const CALL_MAX: Duration = Duration::from_secs(6);

/// The pause between two calls, which leaves the machine to the cluster.
const CALL_PAUSE: Duration = Duration::from_millis(200);

/// The longest time for which the backend is down.
const DOWN_MS_MAX: u64 = 4000;

/// Without faults, the reader reaches the end of the feed within this time.
const CAUGHT_UP_MAX: Duration = Duration::from_secs(40);

pub(crate) struct FeedReader {
    context: BackendContext,
    doors: Doors,
    /// The address of each node's API.
    apis: BTreeMap<u32, SocketAddr>,
    token: String,
    dice: Dice,
    cursor: Option<String>,
    /// The node of the last call.
    node: u32,
}

#[derive(Deserialize)]
struct Page {
    events: Vec<Payload>,
    next: String,
    unavailable: Vec<u16>,
}

#[derive(Default, Deserialize)]
struct Occupants {
    occupants: BTreeSet<ListedOccupant>,
}

impl FeedReader {
    pub fn new(context: BackendContext, doors: Doors, apis: BTreeMap<u32, SocketAddr>, token: String) -> FeedReader {
        FeedReader { dice: Dice::new(context.seed), context, doors, apis, token, cursor: None, node: 0 }
    }

    /// Reads until the people are quiet.
    pub async fn follow(mut self) -> FeedReader {
        while *self.context.phase.borrow() < Phase::Looking {
            let size = *self.dice.pick(&PAGE_SIZES);
            match self.fetch(&format!("wait=1&limit={size}")).await {
                Ok(_) if self.fails(15) => self.retry("the page is lost".to_owned()),
                Ok(page) => self.handle(page),
                Err(why) => self.retry(why),
            }

            if self.fails(2) {
                self.context.stall(self.dice.below(DOWN_MS_MAX)).await;
            }
            sleep(CALL_PAUSE).await;
        }
        self
    }

    /// Reads to the end of the feed. Returns the rooms that had events.
    pub async fn catch_up(&mut self) -> Result<BTreeSet<String>, String> {
        let deadline = Instant::now() + CAUGHT_UP_MAX;
        let mut rooms = BTreeSet::new();
        while Instant::now() < deadline {
            let since = self.context.now();
            let page = self.fetch("wait=0").await?;
            if page.events.is_empty() && page.unavailable.is_empty() {
                self.context.record(self.node, BackendEvent::CaughtUp { since });
                return Ok(rooms);
            }

            rooms.extend(page.events.iter().filter_map(|event| event.room.clone()));
            self.handle(page);
        }
        Err(format!("the backend does not reach the end of the feed within {CAUGHT_UP_MAX:?}"))
    }

    /// Records the occupants of those rooms that have no event meanwhile.
    pub async fn list(&mut self, rooms: Vec<String>) -> Result<(), String> {
        self.catch_up().await?;
        let mut lists = BTreeMap::new();
        for room in rooms {
            let response = self.get(&format!("rooms/{room}/occupants")).await?;
            let listed = if response.status == 404 { Occupants::default() } else { self.parse(&response)? };
            lists.insert(room, listed.occupants);
        }

        let changed = self.catch_up().await?;
        for (of, occupants) in lists.into_iter().filter(|(room, _)| !changed.contains(room)) {
            self.context.record(0, BackendEvent::Listed { of, occupants });
        }
        Ok(())
    }

    fn fails(&mut self, percent: u32) -> bool {
        self.context.may_fail() && self.dice.below(100_u32) < percent
    }

    fn retry(&self, why: String) {
        self.context.record(self.node, BackendEvent::Retried { why });
    }

    fn handle(&mut self, page: Page) {
        for payload in page.events {
            self.context.record(self.node, BackendEvent::Handled { payload });
        }
        self.cursor = Some(page.next);
    }

    async fn fetch(&mut self, query: &str) -> Result<Page, String> {
        let after = self.cursor.as_ref().map(|cursor| format!("&after={cursor}")).unwrap_or_default();
        let response = self.get(&format!("events?{query}{after}")).await?;
        self.parse(&response)
    }

    async fn get(&mut self, path: &str) -> Result<Response, String> {
        let running = self.doors.beginning_with(1).into_iter().map(|(node, _)| node);
        let nodes: Vec<u32> = running.filter(|node| self.apis.contains_key(node)).collect();
        if nodes.is_empty() {
            return Err("no node serves the API".to_owned());
        }
        self.node = *self.dice.pick(&nodes);

        let head = format!("GET /v1/{path} HTTP/1.1\r\nAuthorization: Bearer {}", self.token);
        let answered = timeout(CALL_MAX, exchange(self.apis[&self.node], &head, &[])).await;
        answered.unwrap_or_else(|late| Err(late.into())).map_err(|error| format!("the API of node {}: {error}", self.node))
    }

    fn parse<T: DeserializeOwned>(&self, response: &Response) -> Result<T, String> {
        serde_json::from_slice(&response.body).map_err(|error| {
            let body = String::from_utf8_lossy(&response.body);
            format!("the API of node {} answers {} with {body}: {error}", self.node, response.status)
        })
    }
}
