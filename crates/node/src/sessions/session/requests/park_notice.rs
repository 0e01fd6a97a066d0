//! Tells the homes of a session's rooms that the session is parked. The homes then route IQs to another session with the same
//! nick.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::answer::Verdict;
use conclave_cluster::home::parking_notice;
use conclave_xmpp::BareJid;
use tokio::time::sleep;

use super::Requests;
use crate::sessions::hub::{HomeDecision, Hub};
use crate::sessions::session::ack_counter::Turn;
use crate::sessions::session::handle::SessionHandle;

/// How often a parked session checks for new homes that it must notify. It checks only if it shares a nick with another session.
/// A failover takes about this long.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The notified homes consider the session parked until this guard is dropped.
pub struct ParkingNotices {
    hub: Arc<Hub>,
    handle: Arc<SessionHandle>,
    /// Maps each shard that may need a notice to one of the session's rooms in that shard. The notice is addressed to that room.
    rooms: BTreeMap<u16, BareJid>,
}

impl ParkingNotices {
    pub fn of(requests: &Requests) -> ParkingNotices {
        let (hub, handle) = (requests.hub.clone(), requests.handle.clone());
        let rooms = handle.rooms().iter().map(|room| (hub.shard_of(room), room.clone())).collect();
        ParkingNotices { hub, handle, rooms }
    }

    /// Tells the current homes that the session is parked, and then each new home after a leader change. Never returns.
    pub async fn send(&mut self) -> Infallible {
        let mut told = BTreeMap::new();
        while !self.rooms.is_empty() {
            let tell = |(shard, room): (&u16, &BareJid)| {
                let home = self.hub.home_of(*shard).filter(|home| told.get(shard) != Some(home))?;
                Some((*shard, home, self.tell(*shard, room, true)))
            };
            let answers: Vec<_> = self.rooms.iter().filter_map(tell).collect();
            for (shard, home, answer) in answers {
                match answer.await {
                    Ok(Some(Verdict::Done)) => _ = told.insert(shard, home),
                    Ok(Some(_)) => _ = self.rooms.remove(&shard),
                    Ok(None) | Err(_) => {}
                }
            }
            sleep(LOOK_EVERY).await;
        }
        pending().await
    }

    fn tell(&self, shard: u16, room: &BareJid, is_parked: bool) -> HomeDecision {
        self.hub.ask(&self.handle, shard, parking_notice(room, is_parked), Turn::default())
    }
}

impl Drop for ParkingNotices {
    fn drop(&mut self) {
        // A session that has ended or moved needs no notice, because the homes learn that from its leave or resume requests.
        if !self.handle.is_ended() {
            self.rooms.iter().for_each(|(shard, room)| drop(self.tell(*shard, room, false)));
        }
    }
}
