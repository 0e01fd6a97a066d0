//! A parked session tells the homes of its rooms that it has no connection, so that they send IQs to another session of its nick.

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
use crate::hub::{Answer, Hub};
use crate::session::handle::SessionHandle;
use crate::session::tally::Turn;

/// How often a parked session that shares a nick looks for new homes. A failover takes about as long.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// The homes take the session for parked until this is dropped.
pub struct ParkingNotices {
    hub: Arc<Hub>,
    handle: Arc<SessionHandle>,
    /// One room of each shard that may need to know.
    rooms: BTreeMap<u16, BareJid>,
}

impl ParkingNotices {
    /// The notices of a session that has just lost its connection.
    pub fn of(requests: &Requests) -> ParkingNotices {
        let (hub, handle) = (requests.hub.clone(), requests.handle.clone());
        let rooms = handle.rooms().iter().map(|room| (hub.shard_of(room), room.clone())).collect();
        ParkingNotices { hub, handle, rooms }
    }

    /// Tells the present homes, and each of their successors.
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

    fn tell(&self, shard: u16, room: &BareJid, is_parked: bool) -> Answer {
        self.hub.ask(&self.handle, shard, parking_notice(room, is_parked), Turn::default())
    }
}

impl Drop for ParkingNotices {
    fn drop(&mut self) {
        // The homes learn of an end or a move from its own requests.
        if !self.handle.is_ended() {
            self.rooms.iter().for_each(|(shard, room)| drop(self.tell(*shard, room, false)));
        }
    }
}
