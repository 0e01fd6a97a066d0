//! A few clients that send a message now and then, and that connect again through any node that lets them in. Without clients,
//! faults of their connections would have no effect.

use std::time::{Duration, Instant};

use cluster_tests::ClusterClient;
use cluster_tests::arena::doors::Doors;
use cluster_tests::traffic::client::SERVICE;
use tokio::runtime::Runtime;

const ROOM: &str = "faulty";

/// Between two messages of a client, and between two rounds of attempts to connect.
const PAUSE: Duration = Duration::from_millis(200);

/// The clients run until this is dropped.
pub struct Chatters(Option<Runtime>);

impl Chatters {
    /// Starts two clients on each of three nodes.
    pub fn begin(doors: &Doors) -> Chatters {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        for (user, node) in [("user", 1), ("user2", 2), ("user3", 3)] {
            for resource in ["one", "two"] {
                runtime.spawn(talk(doors.clone(), user, resource, node));
            }
        }
        Chatters(Some(runtime))
    }
}

impl Drop for Chatters {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

/// The bare JID of the room that the clients enter.
pub fn room() -> String {
    format!("{ROOM}@{SERVICE}")
}

async fn talk(doors: Doors, user: &'static str, resource: &'static str, node: u32) {
    loop {
        for (_, address) in doors.beginning_with(node) {
            let entered =
                format!("<presence to='{}/{user}{resource}'><x xmlns='http://jabber.org/protocol/muc'/></presence>", room());
            let message = format!("<message type='groupchat' to='{}'><body>hello</body></message>", room());
            let Ok(mut client) = ClusterClient::open(&address, user, resource).await else { continue };
            let mut living = client.try_send(&entered).await.is_ok();
            while living {
                living = heard(&mut client).await && client.try_send(&message).await.is_ok();
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Reads for the length of [`PAUSE`]. Returns false if the connection ends.
async fn heard(client: &mut ClusterClient) -> bool {
    let until = Instant::now() + PAUSE;
    while let Some(left) = until.checked_duration_since(Instant::now()) {
        if client.next(left).await.is_err() {
            return false;
        }
    }
    true
}
