//! Pages from homes that the test plays, in virtual time.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use conclave_cluster::feed::{FeedContent, FeedItem, FeedQuery};
use conclave_muc::events::{Event, EventData};
use conclave_node::edge::shared_feed::SharedFeed;
use conclave_node::locks::Locked;
use conclave_preload::Dice;
use conclave_xmpp::{BareJid, Timestamp};
use futures_util::future::join_all;
use tokio::time::sleep;

use super::*;

const SHARDS: u16 = 3;
const SECOND: Duration = Duration::from_secs(1);

#[derive(Default)]
struct Home {
    newest: u64,
    expired: u64,
    /// The time of all events. A restore changes it.
    time: u64,
    text_bytes: usize,
    is_down: bool,
    is_cut_off: bool,
    has_gap: bool,
    delay: Duration,
    requests: usize,
    barriers: usize,
}

impl Home {
    fn answer(&mut self, query: FeedQuery) -> Option<ShardPage> {
        self.requests += 1;
        let needs_barrier = query.start != FeedStart::Applied;
        let needs_archive = needs_barrier && query.start != FeedStart::Now;
        self.barriers += usize::from(needs_barrier);
        if self.is_down || self.is_cut_off && needs_barrier || self.has_gap && needs_archive {
            return None;
        }

        let at = |number| ShardCursor { number, time: Timestamp(self.time), ..ShardCursor::default() };
        let notice =
            |content| Some(ShardPage { items: vec![FeedItem { cursor: at(self.expired), content }], next: at(self.expired) });
        let after = match query.start {
            FeedStart::Now | FeedStart::Applied => self.newest,
            FeedStart::Oldest => self.expired,
            FeedStart::After(cursor) if cursor.time.0 != self.time => return notice(FeedContent::Reset),
            FeedStart::After(cursor) => cursor.number,
        };
        if after < self.expired {
            return notice(FeedContent::Lost { first: after + 1, last: self.expired });
        }

        let data = EventData::MessageRetracted { id: "m".into(), by: None, reason: Some("x".repeat(self.text_bytes)) };
        let content = FeedContent::Event(Event::Room(BareJid::from_stored("garden@example.org"), data));
        let last = self.newest.min(after + u64::from(query.events_max));
        let items = (after + 1..=last).map(|number| FeedItem { cursor: at(number), content: content.clone() });
        Some(ShardPage { items: items.collect(), next: at(last) })
    }
}

struct Cluster {
    homes: Arc<[Mutex<Home>; SHARDS as usize]>,
    feed: Arc<SharedFeed>,
}

impl Cluster {
    fn with_events(counts: [u64; SHARDS as usize]) -> Cluster {
        let homes = Arc::new(counts.map(|newest| Mutex::new(Home { newest, ..Home::default() })));
        let asked = homes.clone();
        let feed = SharedFeed::new(SHARDS, move |shard, query| {
            let mut home = asked[usize::from(shard)].locked();
            let page = home.answer(query);
            let delay = home.delay + Duration::from_millis(1);
            async move {
                sleep(delay).await;
                page
            }
        });
        tokio::spawn(feed.clone().run());
        Cluster { homes, feed }
    }

    async fn read(&self, cursor: &FeedCursor, limit: usize) -> PageBuilder {
        let mut page = PageBuilder::new(self.feed.reader().await, cursor.clone(), limit);
        page.take_committed().await;
        page
    }

    async fn wait(&self, cursor: &FeedCursor) -> PageBuilder {
        let mut page = PageBuilder::new(self.feed.reader().await, cursor.clone(), 200);
        page.wait_until(Instant::now() + 20 * SECOND).await;
        page
    }

    async fn now(&self) -> Result<FeedCursor, AdminError> {
        now(&self.feed.reader().await, SHARDS).await
    }

    async fn add_event_after(&self, delay: Duration) -> Instant {
        sleep(delay).await;
        self.homes[1].locked().newest += 1;
        Instant::now()
    }
}

fn ids(page: &PageBuilder) -> Vec<&str> {
    page.events.iter().map(|event| event["id"].as_str().unwrap()).collect()
}

#[tokio::test(start_paused = true)]
async fn a_busy_shard_starves_no_other_and_a_large_event_comes_alone() {
    let cluster = Cluster::with_events([1000, 3, 2]);
    cluster.homes[2].locked().text_bytes = PAGE_BYTES_MAX as usize;

    let mut cursor = FeedCursor::oldest(SHARDS);
    for expected in ["0-1-0 1-1-0", "2-1-0", "0-2-0 0-3-0 0-4-0", "1-2-0 1-3-0", "2-2-0"] {
        let page = cluster.read(&cursor, 3).await;
        assert_eq!(ids(&page).join(" "), expected);
        cursor = page.cursor;
    }
}

#[tokio::test(start_paused = true)]
async fn a_thousand_waiting_readers_cost_a_home_as_much_as_one() {
    let cluster = Cluster::with_events([5; 3]);
    let cursor = cluster.now().await.unwrap();

    let readers = join_all((0..1000).map(|_| cluster.wait(&cursor)));
    let (pages, added) = tokio::join!(readers, cluster.add_event_after(10 * SECOND));
    assert!(pages.iter().all(|page| ids(page) == ["1-6-0"]));
    assert!(added.elapsed() < Duration::from_millis(250));

    // Five polls a second, and none once the readers have left.
    drop(pages);
    sleep(60 * SECOND).await;
    let requests = cluster.homes[1].locked().requests;
    assert!((50..55).contains(&requests), "{requests}");
}

#[tokio::test(start_paused = true)]
async fn a_frozen_home_delays_no_other_shard_and_refuses_now() {
    let cluster = Cluster::with_events([0; 3]);
    let cursor = cluster.now().await.unwrap();
    *cluster.homes[0].locked() = Home { is_down: true, delay: 4 * SECOND, ..Home::default() };

    let (page, added) = tokio::join!(cluster.wait(&cursor), cluster.add_event_after(2 * SECOND));
    assert_eq!(ids(&page), ["1-1-0"]);
    assert_eq!(cluster.read(&cursor, 200).await.unavailable, [0].into());
    assert!(cluster.now().await.unwrap_err().text.contains("shard 0"));
    assert!(added.elapsed() < Duration::from_millis(250));
}

#[tokio::test(start_paused = true)]
async fn a_waiting_reader_costs_few_barriers_and_still_learns_of_a_home_that_is_cut_off() {
    let cluster = Cluster::with_events([1; 3]);
    let cursor = cluster.now().await.unwrap();
    cluster.homes[0].locked().is_cut_off = true;

    assert_eq!(cluster.wait(&cursor).await.unavailable, [0].into());
    let barriers = cluster.homes[1].locked().barriers;
    assert!((9..14).contains(&barriers), "{barriers}");

    cluster.homes[1].locked().is_cut_off = true;
    sleep(Duration::from_millis(10)).await;
    assert_eq!(cluster.read(&cursor, 200).await.unavailable, [0, 1].into(), "a call without `wait` has its own barrier");
}

#[tokio::test(start_paused = true)]
async fn a_history_that_goes_back_between_two_calls_is_reported_at_once() {
    let cluster = Cluster::with_events([5; 3]);
    let cursor = cluster.now().await.unwrap();

    sleep(60 * SECOND).await;
    *cluster.homes[2].locked() = Home { time: 9, ..Home::default() };
    assert_eq!(ids(&cluster.read(&cursor, 200).await), ["2-5-0-reset"]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_home_still_delivers() {
    let cluster = Cluster::with_events([1, 0, 0]);
    cluster.homes[0].locked().delay = 3 * SECOND;
    assert_eq!(ids(&cluster.wait(&FeedCursor::oldest(SHARDS)).await), ["0-1-0"]);
}

#[tokio::test(start_paused = true)]
async fn a_restore_is_reported_even_if_the_numbers_have_caught_up() {
    let cursor = Cluster::with_events([1; 3]).now().await.unwrap();
    let restored = Cluster::with_events([1; 3]);
    restored.homes[2].locked().time = 9;
    assert_eq!(ids(&restored.wait(&cursor).await), ["2-1-0-reset", "2-1-9"]);
}

#[tokio::test(start_paused = true)]
async fn each_number_comes_once_as_an_event_or_as_a_loss() {
    for seed in 0..30 {
        let mut dice = Dice::new(seed);
        let cluster = Cluster::with_events([0; 3]);
        let mut cursor = cluster.now().await.unwrap();
        let mut numbers = [0; 3];

        for step in 0..60 {
            disturb(&mut cluster.homes[step % 3].locked(), &mut dice, step < 40);
            sleep(Duration::from_millis(dice.below(500))).await;

            let limit = if step < 40 { *dice.pick(&[1, 2, 7]) } else { 200 };
            let page = if step % 4 == 0 { cluster.wait(&cursor).await } else { cluster.read(&cursor, limit).await };
            for event in &page.events {
                let id: Vec<u64> = event["id"].as_str().unwrap().split('-').map_while(|part| part.parse().ok()).collect();
                let [first, last] = ["first", "last"].map(|field| event["data"][field].as_u64().unwrap_or(id[1]));
                assert_eq!(first, numbers[id[0] as usize] + 1, "seed {seed}");
                numbers[id[0] as usize] = last;
            }
            cursor = page.cursor;
        }
        assert_eq!(numbers, cluster.homes.each_ref().map(|home| home.locked().newest), "seed {seed}");
    }
}

fn disturb(home: &mut Home, dice: &mut Dice, has_faults: bool) {
    let mut happens = || has_faults && dice.below(6_u32) == 0;
    home.is_down = happens();
    home.has_gap = happens();
    home.delay = if happens() { 2 * SECOND } else { Duration::ZERO };
    if happens() {
        home.expired = home.newest;
    }
    home.newest += dice.below(8_u64);
}
