//! Talk that goes on while something happens to the site. Each room has one occupant, which waits for its own messages.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use serde::Deserialize;
use tokio::io::AsyncWriteExt as _;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use super::data::enter_and_configure;
use super::nodes::{POLL_PAUSE, SiteCluster};
use super::status::Status;
use super::table::{Figure, Table};
use crate::accounts::name;
use crate::client::{ANSWER_MAX, LoadClient};
use crate::figures::Distribution;
use crate::heard::{SharedHeard, Speech, listen};
use crate::report::Sample;
use crate::{Result, room};

/// The account that talks.
pub const SPEAKER: usize = 0;

pub struct Talk(Vec<Speaker>);

impl Talk {
    pub async fn in_each_shard(cluster: &SiteCluster, every: Duration) -> Result<Talk> {
        #[derive(Deserialize)]
        struct ShownRoom {
            shard: usize,
        }

        let shards = Status::of(cluster).await?.shard_count();
        let mut rooms = BTreeMap::new();
        for name in (0_u32..).map(|number| format!("talk{number}")) {
            let shown: ShownRoom = cluster.ask_json(1, &["room", "show", &name]).await?;
            rooms.insert(shown.shard, name);
            if rooms.len() == shards {
                break;
            }
        }
        Talk::in_temporary_rooms(cluster, &Vec::from_iter(rooms.into_values()), every).await
    }

    /// Talks through the first node. `every` is the time between two messages of one room.
    pub async fn in_temporary_rooms(cluster: &SiteCluster, names: &[String], every: Duration) -> Result<Talk> {
        let mut speakers = Vec::new();
        for (resource, room) in names.iter().map(|name| room::address(name)).enumerate() {
            let mut client = LoadClient::bind_as(cluster.c2s(1), &name(SPEAKER), resource).await?;
            enter_and_configure(&mut client, &room, false).await?;
            speakers.push(Speaker::begin(client, room, every));
        }
        Ok(Talk(speakers))
    }

    pub async fn in_persistent_room(mut client: LoadClient, room: &str, every: Duration) -> Result<Talk> {
        enter_and_configure(&mut client, room, true).await?;
        Ok(Talk(vec![Speaker::begin(client, room.to_owned(), every)]))
    }

    pub async fn end(self) -> Result<Outcome> {
        self.end_after(Outcome::default()).await
    }

    /// Adds to the `outcome` of an earlier talk.
    pub async fn end_after(self, mut outcome: Outcome) -> Result<Outcome> {
        self.0.iter().for_each(|speaker| speaker.goes_on.set(false));
        let deadline = Instant::now() + ANSWER_MAX;
        while Instant::now() < deadline && self.0.iter().any(|speaker| speaker.unanswered() > 0) {
            sleep(POLL_PAUSE).await;
        }

        for speaker in self.0 {
            speaker.end(&mut outcome).await?;
        }
        Ok(outcome)
    }
}

struct Speaker {
    said: Rc<RefCell<Vec<Instant>>>,
    heard: SharedHeard,
    goes_on: Rc<Cell<bool>>,
    speaking: JoinHandle<Result<Vec<OwnedWriteHalf>>>,
    listening: JoinHandle<()>,
}

impl Speaker {
    fn begin(client: LoadClient, room: String, every: Duration) -> Speaker {
        let (heard, listening) = listen(client.ear);
        let said = Rc::default();
        let goes_on = Rc::new(Cell::new(true));

        let speech = Speech { room, mouths: vec![client.mouth], every, said: Rc::clone(&said), goes_on: Rc::clone(&goes_on) };
        Speaker { said, heard, goes_on, speaking: spawn_local(speech.speak()), listening }
    }

    /// A message can be both refused and heard: after a timeout, `wait` says that the outcome is unknown.
    fn unanswered(&self) -> usize {
        let heard = self.heard.borrow();
        let answered: BTreeSet<&u32> = heard.messages.iter().map(|(number, _)| number).chain(&heard.refused).collect();
        self.said.borrow().len().saturating_sub(answered.len())
    }

    async fn end(self, outcome: &mut Outcome) -> Result<()> {
        if self.heard.borrow().ended.is_some() {
            return Err("a node that was not stopped closed the connection of the talk".into());
        }
        outcome.lost += self.unanswered();

        let mut mouths = timeout(ANSWER_MAX, self.speaking).await.map_err(|_| "the node does not read the talk")???;
        for mouth in &mut mouths {
            mouth.write_all(b"</stream:stream>").await?;
        }
        timeout(ANSWER_MAX, self.listening).await.map_err(|_| "the node does not close the stream of the talk")??;

        let said = self.said.take();
        let heard = self.heard.take();
        let mut seen = BTreeSet::new();
        for (number, heard_at) in heard.messages {
            let said_at =
                said.get(number as usize).ok_or_else(|| format!("the talk heard message {number}, which it never sent"))?;
            outcome.deliveries.push(Delivery { said_at: *said_at, delay: heard_at - *said_at });
            outcome.duplicated += usize::from(!seen.insert(number));
            outcome.heard.push(number);
        }
        outcome.sent += said.len();
        outcome.refused += heard.refused.len();
        Ok(())
    }
}

#[derive(Default)]
pub struct Outcome {
    /// The numbers of the messages as they came back, one speaker after the other.
    pub heard: Vec<u32>,
    sent: usize,
    refused: usize,
    lost: usize,
    duplicated: usize,
    deliveries: Vec<Delivery>,
}

struct Delivery {
    said_at: Instant,
    delay: Duration,
}

impl Outcome {
    /// Zero if no message came back.
    pub fn delay_percentile(&self, percent: f64) -> Duration {
        let seconds = Distribution::new(self.deliveries.iter().map(|delivery| delivery.delay.as_secs_f64()), "s");
        Duration::try_from_secs_f64(seconds.percentile(percent)).unwrap_or_default()
    }

    /// The longest delay of the messages that were sent before `end`.
    pub fn longest_delay_before(&self, end: Instant) -> Duration {
        let early = self.deliveries.iter().filter(|delivery| delivery.said_at < end);
        early.map(|delivery| delivery.delay).max().unwrap_or_default()
    }

    pub fn samples_around(&self, kill: Instant) -> Vec<Sample> {
        let sample = |delivery: &Delivery| {
            let after = delivery.said_at.saturating_duration_since(kill).as_millis() as i32;
            let before = kill.saturating_duration_since(delivery.said_at).as_millis() as i32;
            Sample { sent_ms: after - before, latency_us: delivery.delay.as_micros() as u32 }
        };
        self.deliveries.iter().map(sample).collect()
    }

    pub fn report(&self, part: &str, table: &mut Table) {
        table.add(&format!("{part}: longest delay of talk"), Figure::delay(self.delay_percentile(100.0)));
        table.add(&format!("{part}: messages"), Figure::count(self.sent));
        table.add(&format!("{part}: messages refused"), Figure::count(self.refused));
        table.add_faults(&format!("{part}: messages lost"), self.lost);
        table.add_faults(&format!("{part}: messages duplicated"), self.duplicated);
    }
}
