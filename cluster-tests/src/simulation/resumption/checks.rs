//! Compares what the clients have seen with the logs (I17).

use conclave_cluster::shard::entry::ShardChange;

use super::client_stream::State;
use super::phone::Phone;
use super::process::SHARDS;
use super::{Play, ROOMS};
use crate::simulation::Oracle;

/// The messages of a room: the log index and the id of each.
type Logged = [(u64, String)];

impl Play {
    /// Settles, and checks that no stream has a gap or a duplicate, in either direction. The server may have ended a stream.
    pub fn check_streams(&mut self) {
        self.settle();
        for Phone { nick, others, .. } in &self.phones {
            assert!(others.is_empty(), "only rooms send stanzas, but {nick} gets {others:?}");
        }

        for shard in SHARDS {
            let oracle = self.cluster.shards[usize::from(shard)].borrow().oracle();
            let (indexes, messages) = (oracle.indexes(), oracle.committed(ROOMS[usize::from(shard)]).messages);
            let logged: Vec<_> = messages.into_iter().filter_map(|said| Some((indexes[&said.stanza_id], said.send?))).collect();
            for phone in &self.phones {
                check_heard(phone, shard, &logged, joined_at(phone, &oracle));
                check_said(phone, shard, &logged);
                self.phones.iter().for_each(|other| check_status(phone, other, shard));
            }
        }
    }

    /// Like `check_streams`, and all seats must remain. Only a client that has overtaken itself may be refused.
    pub fn check_nobody_is_lost(&mut self) {
        self.check_streams();
        for Phone { nick, stream, .. } in &self.phones {
            assert!(stream.state != State::Refused || stream.has_overtaken_itself, "I17: {nick} cannot resume");
        }
        let left: Vec<_> = self.phones.iter().flat_map(|phone| &phone.rooms).flat_map(|view| &view.left).collect();
        assert!(left.is_empty(), "I17: {left:?} are seen leaving");
    }
}

fn joined_at(phone: &Phone, oracle: &Oracle) -> u64 {
    let is_own = |change: &ShardChange| matches!(change, ShardChange::Room { origin: Some(origin), .. } if origin.session == phone.session);
    oracle.entries.iter().find(|(_, entry)| is_own(&entry.change)).map_or(u64::MAX, |(index, _)| *index)
}

/// A client gets each message from its join on, once and in order, until it is told that it is out.
fn check_heard(phone: &Phone, shard: u16, logged: &Logged, joined_at: u64) {
    let view = &phone.rooms[usize::from(shard)];
    let due: Vec<String> = logged.iter().filter(|(index, _)| *index > joined_at).map(|(_, id)| id.clone()).collect();
    let is_out = phone.stream.state == State::Refused || view.left.contains(&phone.nick);
    let holds = if is_out { due.starts_with(&view.heard) } else { due == view.heard };
    assert!(holds, "I17: {} hears in shard {shard}\n{:?}, but the log has\n{due:?}", phone.nick, view.heard);
}

/// A client's messages are logged once and in order, except for those that it was told were not.
fn check_said(phone: &Phone, shard: u16, logged: &Logged) {
    let view = &phone.rooms[usize::from(shard)];
    let places: Vec<usize> = logged.iter().filter_map(|(_, id)| view.said.iter().position(|said| said == id)).collect();
    assert!(places.is_sorted_by(|one, next| one < next), "I17: the messages of {} are logged as {places:?}", phone.nick);
    for (place, id) in view.said.iter().enumerate() {
        match (places.contains(&place), view.errors.get(id)) {
            (true, Some(error)) => assert!(error.contains("not known"), "I17: {id} is logged, but its sender is told: {error}"),
            (false, None) => assert!(phone.stream.state == State::Refused, "I17: {id} is acknowledged, but lost"),
            _ => {}
        }
    }
}

/// An occupant sees another's status as that one does.
fn check_status(phone: &Phone, other: &Phone, shard: u16) {
    if phone.is_in(shard) && other.is_in(shard) {
        let [seen, own] = [phone, other].map(|viewer| viewer.rooms[usize::from(shard)].statuses.get(&other.nick));
        assert!(seen == own, "I17: {} sees the status {seen:?} of {}, and not {own:?}", phone.nick, other.nick);
    }
}
