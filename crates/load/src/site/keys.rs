//! Reads of OMEMO bundles, while a few users add members as fast as the default limits allow.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use conclave_xmpp::ns;
use futures_util::future::try_join_all;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};

use super::data::{BLOCK, affiliations, create_empty_room, destroy_room};
use super::nodes::{READY_MAX, SiteCluster};
use super::requests::{Answers, Kind, Requester};
use super::status::{await_checkpoints, ensure_balanced, with_alarms};
use super::table::{Figure, Table};
use crate::account_memory::key_items;
use crate::accounts::name;
use crate::figures::Distribution;
use crate::{Result, room};

/// The accounts that add members, and the one that reads.
const USERS: Range<usize> = 1..9;
const READER: usize = 9;

/// A room takes at most 20,000 affiliations.
const ROOMS_PER_USER: usize = 3;

const READ_EVERY: Duration = Duration::from_millis(50);

/// The nodes of a site have no rate limits, and turning them on would take a restart. So the users keep to the defaults of
/// `session_stanzas_burst`, `session_stanzas_per_second` and `account_bytes_per_minute` by themselves.
const STANZAS_BURST: u32 = 100;
const STANZA_EVERY: Duration = Duration::from_millis(100);
/// A request counts as 30 KB of the 8 MiB. That is a burst too.
const REQUESTS_PER_MINUTE: u32 = 275;

pub async fn measure(cluster: &mut SiteCluster, members: usize, table: &mut Table) -> Result<()> {
    ensure_balanced(cluster).await?;
    let mut users = try_join_all(USERS.map(|account| User::prepare(cluster, account))).await?;
    let reader = Requester::log_in(cluster, READER).await?;

    let blocks = members.div_ceil(USERS.len() * BLOCK);
    let answers = RefCell::default();
    let goes_on = Cell::new(true);
    let began = Instant::now();
    let add = async {
        try_join_all(users.iter_mut().map(|user| user.add_members(blocks, &answers))).await?;
        let added_after = began.elapsed();

        // The checkpoints compete with the reads, and can end long after the last answer.
        await_checkpoints(cluster).await?;
        goes_on.set(false);
        Ok(added_after)
    };
    let both = async { tokio::try_join!(add, read_bundles(reader, cluster.accounts(), &goes_on)) };
    let (added_after, reads) = with_alarms(cluster, "keys", table, both).await?;

    reads.report(table);
    answers.borrow().report("keys: additions", table);
    table.add("keys: time until all are added", Figure::time(added_after));
    table.add("keys: time until the disks are idle", Figure::time(began.elapsed()));

    try_join_all(users.into_iter().map(User::clean_up)).await?;
    await_checkpoints(cluster).await
}

struct User {
    account: usize,
    requester: Requester,
    rooms: Vec<String>,
}

impl User {
    async fn prepare(cluster: &SiteCluster, account: usize) -> Result<User> {
        let mut requester = Requester::log_in(cluster, account).await?;
        let rooms: Vec<String> = (0..ROOMS_PER_USER).map(|number| room::address(&format!("keys{account}-{number}"))).collect();
        for room in &rooms {
            create_empty_room(&mut requester.client, room).await?;
        }
        Ok(User { account, requester, rooms })
    }

    /// Repeats each request that gets `wait`.
    async fn add_members(&mut self, blocks: usize, answers: &RefCell<Answers>) -> Result<()> {
        let first = self.account * blocks;
        let mut unsent = VecDeque::from_iter(first..first + blocks);
        let mut pace = Pace::new();
        let began = Instant::now();

        while !unsent.is_empty() || self.requester.is_waiting() {
            if began.elapsed() > READY_MAX {
                return Err(format!("the rooms still refuse members after {} s", READY_MAX.as_secs()).into());
            }
            tokio::select! {
                () = sleep_until(pace.allowed_at()), if !unsent.is_empty() && self.requester.has_capacity() => {
                    let Some(block) = unsent.pop_front() else { continue };
                    pace.count_request();
                    self.requester.send(block, "set", &self.rooms[block % ROOMS_PER_USER], &affiliations(block, "member")).await?;
                }
                answer = self.requester.answer() => {
                    let answer = answer?;
                    answers.borrow_mut().count(&answer);
                    if answer.kind == Kind::Wait {
                        unsent.push_back(answer.id);
                    }
                }
            }
        }
        Ok(())
    }

    async fn clean_up(mut self) -> Result<()> {
        for room in &self.rooms {
            destroy_room(&mut self.requester.client, room).await?;
        }
        self.requester.client.close().await
    }
}

/// Two leaky buckets, each as the time at which it is empty.
struct Pace {
    stanzas: Instant,
    bytes: Instant,
}

impl Pace {
    const MINUTE: Duration = Duration::from_secs(60);

    fn new() -> Pace {
        Pace { stanzas: Instant::now(), bytes: Instant::now() }
    }

    fn allowed_at(&self) -> Instant {
        (self.stanzas - STANZA_EVERY * (STANZAS_BURST - 1)).max(self.bytes - Pace::MINUTE)
    }

    fn count_request(&mut self) {
        let now = Instant::now();
        self.stanzas = self.stanzas.max(now) + STANZA_EVERY;
        self.bytes = self.bytes.max(now) + Pace::MINUTE / REQUESTS_PER_MINUTE;
    }
}

#[derive(Default)]
struct Reads {
    milliseconds: Vec<f64>,
    failed: usize,
}

impl Reads {
    fn report(self, table: &mut Table) {
        table.add("keys: reads", Figure::count(self.milliseconds.len()));
        table.add_faults("keys: reads failed", self.failed);

        let times = Distribution::new(self.milliseconds, "ms");
        table.add("keys: read, 99th percentile", Figure::milliseconds(times.percentile(99.0)));
        table.add("keys: slowest read", Figure::milliseconds(times.percentile(100.0)));
    }
}

/// Reads the bundle of one account after the other. It does not wait for answers, because a stall would then count only once.
async fn read_bundles(mut reader: Requester, accounts: usize, goes_on: &Cell<bool>) -> Result<Reads> {
    let node = key_items().into_keys().find(|node| node.contains(".bundles:")).ok_or("the accounts have no bundle")?;
    let query = format!("<pubsub xmlns='{}'><items node='{node}'/></pubsub>", ns::PUBSUB);
    let mut ticks = interval(READ_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let mut reads = Reads::default();
    let mut sent = 0;
    while goes_on.get() || reader.is_waiting() {
        tokio::select! {
            _ = ticks.tick(), if goes_on.get() && reader.has_capacity() => {
                reader.send(sent, "get", &format!("{}@localhost", name(sent % accounts)), &query).await?;
                sent += 1;
            }
            answer = reader.answer() => {
                let answer = answer?;
                reads.milliseconds.push(answer.took.as_secs_f64() * 1e3);
                if !answer.stanza.contains("</bundle>") {
                    reads.failed += 1;
                    if reads.failed == 1 {
                        println!("  the first failed read: {:.500}", answer.stanza);
                    }
                }
            }
        }
    }

    reader.client.close().await?;
    Ok(reads)
}
