//! Tells the homes of a session's rooms that the session is parked. The homes then route IQs to another session with the same
//! nick.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::home::parking_notice;
use conclave_xmpp::BareJid;
use tokio::time::sleep;

use super::Requests;
use crate::edge::hub::{HomeDecision, Hub};
use crate::sessions::session::ack_counter::Turn;
use crate::sessions::session::handle::SessionHandle;

/// How often a parked session checks whether its rooms have new homes, in order to notify them. Only sessions with a shared nick
/// check. The interval is about the duration of a failover.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Tells the homes of a session's rooms that the session is parked. Dropping it tells them that the session is no longer parked.
pub struct ParkingNotices {
    hub: Arc<Hub>,
    handle: Arc<SessionHandle>,
    /// The shards to notify that the session is parked. A notice must be addressed to a room, so each shard maps to one of the
    /// session's rooms there.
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
                    Ok(Some(HomeReply::Done)) => _ = told.insert(shard, home),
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
        // Tell the homes that the session is no longer parked. An ended or moved session needs no notice, because the homes get
        // its requests to leave or to resume.
        if !self.handle.is_ended() {
            self.rooms.iter().for_each(|(shard, room)| drop(self.tell(*shard, room, false)));
        }
    }
}
