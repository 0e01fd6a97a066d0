//! What searches in a room's archive cost other clients.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use conclave_xmpp::archive::SEARCH_FIELDS;
use conclave_xmpp::ns;
use futures_util::future::try_join_all;
use tokio::io::AsyncWriteExt;
use tokio::time::{Instant, sleep};

use crate::client::LoadClient;
use crate::cluster::{Clusters, QUIET};
use crate::figures::Distribution;
use crate::import::rooms::write_rooms;
use crate::{Result, accounts};

const ROOM: &str = "room0@conference.localhost";
const MESSAGES: usize = 100_000;
const SEARCHERS: usize = 20;

/// The number of messages in a catch-up, and of offline messages.
const MISSED: usize = 50;

/// How often the other client returns in each half of a round, and the pause before that.
const RETURNS: usize = 10;
const PAUSE: Duration = Duration::from_millis(100);

/// What a client waits for when it returns, in milliseconds.
#[derive(Default)]
struct Waits {
    catch_up: Vec<f64>,
    offline: Vec<f64>,
}

pub async fn measure(clusters: &Clusters, rounds: usize) -> Result<()> {
    let site = tempfile::tempdir()?;
    write_rooms(site.path(), 1, MESSAGES)?;
    let cluster = clusters.start_with(1, &[("CONCLAVE_ARCHIVE_DAYS", "0")]).await?;
    cluster.ask(&["import", &site.path().to_string_lossy()]).await?;
    accounts::create(&cluster, 0..SEARCHERS).await?;

    let door = cluster.nodes[0].c2s;
    let mut searchers = Vec::new();
    for number in 0..SEARCHERS {
        searchers.push(LoadClient::bind_as(door, &accounts::name(number), number).await?);
    }
    sleep(QUIET).await;

    let search = filtered(SEARCH_FIELDS[0], "absent");
    compare_waits(door, &mut searchers, &search, rounds).await?;
    cluster.kill();
    Ok(())
}

async fn compare_waits(door: SocketAddr, searchers: &mut [LoadClient], search: &str, rounds: usize) -> Result<()> {
    let mut alone = Waits::default();
    let mut beside = Waits::default();
    let mut pages = 0;

    for _ in 0..rounds {
        alone.measure(door).await?;

        let is_over = Cell::new(false);
        let searches = try_join_all(searchers.iter_mut().map(|client| search_until(client, search, &is_over)));
        let returns = async { beside.measure(door).await.map(|()| is_over.set(true)) };
        let (served, ()) = tokio::try_join!(searches, returns)?;
        pages += served.iter().sum::<usize>();
    }

    alone.print("without searches");
    beside.print(&format!("while {SEARCHERS} clients search, and get {pages} pages"));
    Ok(())
}

/// Returns how many searches the node has run. It refuses the others.
async fn search_until(client: &mut LoadClient, search: &str, is_over: &Cell<bool>) -> Result<usize> {
    let mut pages = 0;
    while !is_over.get() {
        pages += usize::from(client.request(search, "<iq ").await?.contains("<fin "));
    }
    Ok(pages)
}

impl Waits {
    async fn measure(&mut self, door: SocketAddr) -> Result<()> {
        let mut sender = LoadClient::bind_as(door, "user", 0).await?;
        let messages = "<message type='chat' to='user2@localhost'><body>Call me</body></message>".repeat(MISSED);
        let last_page = query(&format!("<set xmlns='{}'><max>{MISSED}</max><before/></set>", ns::RSM));

        for _ in 0..RETURNS {
            sender.mouth.write_all(messages.as_bytes()).await?;
            // Stanzas to an account keep their order, so the error shows that the messages are stored.
            sender.ping("user2@localhost/absent").await?;
            let mut client = LoadClient::bind_as(door, "user2", 0).await?;
            sleep(PAUSE).await;

            self.offline.push(wait_for_messages(&mut client, "<presence/>").await?);
            self.catch_up.push(wait_for_messages(&mut client, &last_page).await?);
            client.close().await?;
        }
        sender.close().await
    }

    fn print(self, condition: &str) {
        println!("{condition}:");
        println!("  catch-up of {MISSED} messages: {}", Distribution::new(self.catch_up, "ms"));
        println!("  {MISSED} offline messages: {}", Distribution::new(self.offline, "ms"));
    }
}

async fn wait_for_messages(client: &mut LoadClient, request: &str) -> Result<f64> {
    let start = Instant::now();
    client.mouth.write_all(request.as_bytes()).await?;
    client.ear.expect("<body>", MISSED).await?;
    Ok(start.elapsed().as_secs_f64() * 1e3)
}

fn filtered(var: &str, value: &str) -> String {
    format!("<iq type='set' id='q' to='{ROOM}'>{}</iq>", filter(var, value))
}

/// The query for the messages that match one field.
pub fn filter(var: &str, value: &str) -> String {
    let form = format!("<x xmlns='{}' type='submit'><field var='{var}'><value>{value}</value></field></x>", ns::DATA);
    format!("<query xmlns='{}'>{form}</query>", ns::MAM)
}

fn query(content: &str) -> String {
    format!("<iq type='set' id='q' to='{ROOM}'><query xmlns='{}'>{content}</query></iq>", ns::MAM)
}
