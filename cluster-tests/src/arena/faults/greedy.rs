//! One account that takes all that it can, at all nodes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use conclave_client::ConnectionError;
use tokio::runtime::{Builder, Runtime};

use super::fault::{Fault, Scene};
use crate::ClusterClient;
use crate::arena::doors::Doors;
use crate::traffic::client::{SERVICE, is_error};

/// Bytes of each message: nearly all that a room takes.
const BODY_BYTES: usize = 60_000;

/// Messages to one room before the account makes the next one.
const MESSAGES_PER_ROOM: usize = 8;

/// How long a session waits for the answer to its message, and before it connects again.
const PAUSE: Duration = Duration::from_millis(200);

pub(super) fn account(number: u32) -> Box<dyn Fault> {
    Box::new(Greedy { name: format!("greedy{number}"), runtime: None, refusals: Arc::default() })
}

struct Greedy {
    name: String,
    runtime: Option<Runtime>,
    /// The errors that name a budget.
    refusals: Arc<AtomicU64>,
}

impl Fault for Greedy {
    fn choose(&mut self, _: Scene<'_>) -> Result<String, String> {
        Ok(format!("the account {} makes rooms and fills them", self.name))
    }

    fn begin(&mut self, scene: Scene<'_>) -> Result<(), String> {
        // An attempt that has timed out may have taken effect.
        let exists = |error: String| if error.contains("already") { Ok(()) } else { Err(error) };
        scene.arena.by_any(None, |node| scene.arena.add_account(node, &self.name).or_else(exists))?;
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().map_err(|error| error.to_string())?;
        for node in scene.arena.nodes() {
            runtime.spawn(session(scene.arena.doors(), self.name.clone(), node, self.refusals.clone()));
        }
        self.runtime = Some(runtime);
        Ok(())
    }

    fn felt(&mut self, _: Scene<'_>) -> Option<String> {
        let refusals = self.refusals.load(Ordering::Relaxed);
        (refusals > 0).then(|| format!("a budget has refused {refusals} stanzas"))
    }

    /// Other faults may keep the account from using up a budget for as long as they last.
    fn felt_max(&self) -> Duration {
        Duration::from_secs(45)
    }

    fn end(&mut self, _: Scene<'_>) -> Result<String, String> {
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
        Ok(format!("its connections are closed; a budget has refused {} stanzas", self.refusals.load(Ordering::Relaxed)))
    }
}

async fn session(doors: Doors, name: String, node: u32, refusals: Arc<AtomicU64>) {
    for life in 0..u64::MAX {
        if let Some((_, address)) = doors.beginning_with(node).first()
            && let Ok(client) = ClusterClient::open(address, &name, &format!("at{node}")).await
        {
            // Other faults break the connection.
            let _ = fill_rooms(client, &format!("{name}-{node}-{life}"), &refusals).await;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn fill_rooms(mut client: ClusterClient, prefix: &str, refusals: &AtomicU64) -> Result<(), ConnectionError> {
    let body = "x".repeat(BODY_BYTES);
    for room in (0_u64..).map(|number| format!("{prefix}-{number}@{SERVICE}")) {
        // A join without the MUC element makes a room that is open at once.
        client.try_send(&format!("<presence to='{room}/greedy'/>")).await?;
        for _ in 0..MESSAGES_PER_ROOM {
            client.try_send(&format!("<message type='groupchat' id='more' to='{room}'><body>{body}</body></message>")).await?;
            while let Some(stanza) = client.next(PAUSE).await? {
                if is_error(&stanza) && stanza.to_string().contains("account") {
                    refusals.fetch_add(1, Ordering::Relaxed);
                }
                if stanza.attribute("id") == Some("more") {
                    break;
                }
            }
        }
    }
    Ok(())
}
