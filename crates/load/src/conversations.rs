//! The list of 200 conversations, on three nodes with the default limits. Two accounts take turns: the archives of one are ten
//! times as long. Then many accounts ask at once.

use std::ops::Range;
use std::time::Duration;

use conclave_xmpp::ns;
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use crate::Result;
use crate::client::LoadClient;
use crate::cluster::{Clusters, MeasuredCluster, QUIET};
use crate::figures::Distribution;
use crate::import::rooms::write_marked_rooms;

const ROOMS: usize = 200;

const MARKERS: &str = "urn:xmpp:mds:displayed:0";

/// A count stops at this many unread messages.
const COUNT_MAX: usize = 100;

/// The unread messages of each room, in each case. The first is the measure of the others.
const UNREAD: [usize; 3] = [0, 5, COUNT_MAX];

/// How many other occupants mark each message as displayed.
const MARKERS_EACH: usize = 2;

/// How many accounts ask at once, as when a team begins its day.
const CROWD: usize = 30;

/// Even the short archives are longer than a count reads, so both accounts get the same counts.
const SHORT: Reader = Reader { account: "user2", rooms: ROOMS..2 * ROOMS, messages: 120 };
const LONG: Reader = Reader { account: "user3", rooms: 0..ROOMS, messages: 1_200 };

/// A session may send 100 stanzas before its rate limit delays it.
const ITEMS_PER_SESSION: usize = 80;

/// An account gets 30 lists a minute at each node.
const ROUND_PAUSE: Duration = Duration::from_secs(2);

struct Reader {
    account: &'static str,
    /// The numbers of its bookmarked rooms.
    rooms: Range<usize>,
    /// The length of each room's archive.
    messages: usize,
}

#[derive(Default)]
struct Lists {
    milliseconds: Vec<f64>,
    cpu_seconds: f64,
    bytes: usize,
}

pub async fn measure(clusters: &Clusters, rounds: usize) -> Result<()> {
    let cluster = clusters.start_with_limits(3, &[("CONCLAVE_ARCHIVE_DAYS", "0")]).await?;
    fill(&cluster).await?;

    let mut read_cpu_seconds = None;
    for unread in UNREAD {
        SHORT.mark(&cluster, unread).await?;
        LONG.mark(&cluster, unread).await?;

        let mut short = Lists::default();
        let mut long = Lists::default();
        for _ in 0..rounds {
            sleep(ROUND_PAUSE).await;
            for node in 0..cluster.nodes.len() {
                SHORT.list(&cluster, node, unread, &mut short).await?;
                LONG.list(&cluster, node, unread, &mut long).await?;
            }
        }

        println!("{ROOMS} rooms with {unread} unread messages each");
        short.print(&SHORT);
        long.print(&LONG);
        let time = long.times().median() / short.times().median();
        println!("  long to short: {time:.2} of the time, {:.2} of the CPU time", long.cpu_seconds / short.cpu_seconds);
        println!(
            "  short to read rooms: {:.2} of the CPU time",
            short.cpu_seconds / *read_cpu_seconds.get_or_insert(short.cpu_seconds)
        );
    }

    list_at_once(&cluster).await?;
    cluster.end().await
}

/// These accounts have no markers, so each count goes up to its limit.
async fn list_at_once(cluster: &MeasuredCluster) -> Result<()> {
    let mut clients = Vec::new();
    for number in 0..CROWD {
        let account = format!("crowd{number}");
        cluster.command(&["user", "add", &account]).env("CONCLAVE_PASSWORD", "password").output().await?;
        clients.push(LoadClient::bind_as(cluster.nodes[number % cluster.nodes.len()].c2s, &account, 0).await?);
    }

    let rooms: String = SHORT.rooms.map(|room| format!("<room jid='{}'/>", address(room))).collect();
    let request = format!("<iq type='get' id='list'><conversations xmlns='{}'>{rooms}</conversations></iq>", ns::UNREAD);

    let start = Instant::now();
    let answers = try_join_all(clients.iter_mut().map(|client| client.request(&request, "type='result'"))).await?;
    let counted = answers.concat().matches(&format!("count='{COUNT_MAX}'")).count();
    println!(
        "{CROWD} such lists at once: {:.1?}; {} of {} rows have no count",
        start.elapsed(),
        CROWD * ROOMS - counted,
        CROWD * ROOMS
    );
    Ok(())
}

async fn fill(cluster: &MeasuredCluster) -> Result<()> {
    let site = tempfile::tempdir()?;
    // The long archives replace the first half of the short ones.
    write_marked_rooms(site.path(), SHORT.rooms.end, SHORT.messages, MARKERS_EACH)?;
    write_marked_rooms(site.path(), LONG.rooms.end, LONG.messages, MARKERS_EACH)?;
    cluster.ask(&["import", &site.path().to_string_lossy()]).await?;

    for reader in [SHORT, LONG] {
        reader.publish(cluster, ns::BOOKMARKS, |_| format!("<conference xmlns='{}'/>", ns::BOOKMARKS)).await?;
    }
    sleep(QUIET).await;
    Ok(())
}

impl Reader {
    /// Sets the read marker of each room (XEP-0490).
    async fn mark(&self, cluster: &MeasuredCluster, unread: usize) -> Result<()> {
        let last_read = self.messages - unread - 1;
        let marker = |room| {
            let id = format!("<stanza-id xmlns='urn:xmpp:sid:0' by='{}' id='old-{room}-{last_read}'/>", address(room));
            format!("<displayed xmlns='{MARKERS}'>{id}</displayed>")
        };
        self.publish(cluster, MARKERS, marker).await
    }

    /// Publishes one item for each room.
    async fn publish(&self, cluster: &MeasuredCluster, node: &str, payload: impl Fn(usize) -> String) -> Result<()> {
        for rooms in Vec::from_iter(self.rooms.clone()).chunks(ITEMS_PER_SESSION) {
            let mut client = LoadClient::bind_as(cluster.nodes[0].c2s, self.account, 0).await?;
            for &room in rooms {
                let publish = format!("<publish node='{node}'><item id='{}'>{}</item></publish>", address(room), payload(room));
                let request = format!("<iq type='set' id='item'><pubsub xmlns='{}'>{publish}</pubsub></iq>", ns::PUBSUB);
                client.request(&request, "type='result'").await?;
            }
            client.close().await?;
        }
        Ok(())
    }

    /// Fails unless one answer has the right count and a preview of every room.
    async fn list(&self, cluster: &MeasuredCluster, node: usize, unread: usize, lists: &mut Lists) -> Result<()> {
        let mut client = LoadClient::bind_as(cluster.nodes[node].c2s, self.account, 0).await?;
        let request = format!("<iq type='get' id='list'><conversations xmlns='{}'/></iq>", ns::UNREAD);

        let cpu_before = cluster.processes().seconds()?;
        let start = Instant::now();
        let answer = client.request(&request, "type='result'").await?;
        lists.milliseconds.push(start.elapsed().as_secs_f64() * 1000.0);
        lists.cpu_seconds += cluster.processes().seconds()? - cpu_before;
        lists.bytes = answer.len();

        for part in [format!("count='{unread}'").as_str(), "<last "] {
            let found = answer.matches(part).count();
            if found != ROOMS {
                return Err(format!("only {found} of {ROOMS} rooms have {part}: {answer:.600}").into());
            }
        }
        client.close().await
    }
}

impl Lists {
    fn times(&self) -> Distribution {
        Distribution::new(self.milliseconds.iter().copied(), "ms")
    }

    fn print(&self, reader: &Reader) {
        let cpu_ms = self.cpu_seconds * 1000.0 / self.milliseconds.len() as f64;
        println!("  archives of {}: {}; {cpu_ms:.0} ms of CPU time; {} KB", reader.messages, self.times(), self.bytes / 1000);
    }
}

fn address(room: usize) -> String {
    format!("room{room}@conference.localhost")
}
