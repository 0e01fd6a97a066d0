//! The backend's reader of the feed. It loses pages, and records expire while it is down.

use std::collections::BTreeSet;
use std::task::Poll;

use conclave_cluster::Shard;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::feed::{FeedContent, FeedQuery, FeedStart, PAGE_BYTES_MAX, PAGE_EVENTS_MAX, ShardCursor, ShardPage};
use conclave_daemon::admin::EventJson;
use conclave_muc::events::{Event, EventKinds};
use conclave_xmpp::BareJid;
use serde_json::json;

use super::call::Call;
use super::{Context, GuardedRoom, Hazard};
use crate::judge::{BackendEvent, ListedOccupant};

/// The longest pause between two calls, in milliseconds.
const PAUSE_MS_MAX: u64 = 200;

/// The longest time for which the reader is down, in milliseconds.
const DOWN_MS_MAX: u64 = 2000;

/// A replica drops old records once in this many steps.
const EXPIRY_EVERY: usize = 300;

/// It keeps those of up to this many entries, which are few enough to overtake the reader.
const KEPT_ENTRIES_MAX: u64 = 20;

#[derive(Default)]
pub(super) struct Reader {
    rooms: Vec<BareJid>,
    cursor: Option<ShardCursor>,
    call: Option<Call>,
    next_call_at: u64,
    /// The numbers of the events that some replica has dropped.
    expired: BTreeSet<u64>,
    /// When the last call began, if it found no further event; else 0.
    pub caught_up_at: u64,
}

impl Reader {
    pub fn new(rooms: &[GuardedRoom]) -> Reader {
        let rooms = rooms.iter().map(|room| BareJid::from_stored(&room.jid)).collect();
        Reader { rooms, ..Reader::default() }
    }

    pub fn step(&mut self, context: &mut Context<'_>) {
        for node in context.world.replica_nodes() {
            if context.fails_once_in(EXPIRY_EVERY) {
                self.expire(node, context);
            }
        }

        if let Some(call) = self.call {
            self.poll(call, context);
        } else if context.world.now() >= self.next_call_at {
            self.call = Some(Call::begin(RequestKind::Events(self.query(context)), context));
        }
    }

    /// Expiry and eviction both take a replica's oldest records. Clients' queries keep theirs, because I8 knows no expiry.
    fn expire(&mut self, node: u32, context: &mut Context<'_>) {
        let Some(applied) = context.world.replica_task(node).map(|task| task.replica().shard().applied()) else { return };
        let through = applied.saturating_sub(context.world.up_to(KEPT_ENTRIES_MAX));
        context.record(BackendEvent::Expired { shard: 0, through });

        context.world.with_replica(node, |task, _, _| {
            let archive = &mut task.store.feed;
            self.expired.extend(archive.events.values().filter(|record| record.index <= through).map(|record| record.number));
            archive.events.retain(|_, record| record.index > through);
            archive.messages.retain(|index, _| *index > through);
        });
    }

    /// Small pages end inside an entry, or between a gap and the next event.
    fn query(&self, context: &mut Context<'_>) -> FeedQuery {
        let dice = &mut context.world.net.dice;
        FeedQuery {
            start: self.cursor.map_or(FeedStart::Oldest, FeedStart::After),
            events_max: *dice.pick(&[1, 7, 50, PAGE_EVENTS_MAX]),
            bytes_max: if dice.below(5_u32) == 0 { 300 } else { PAGE_BYTES_MAX },
        }
    }

    fn poll(&mut self, call: Call, context: &mut Context<'_>) {
        let Poll::Ready(verdict) = call.poll(context) else { return };
        self.call = None;
        self.caught_up_at = 0;
        self.next_call_at = context.within(PAUSE_MS_MAX);

        if context.fails_once_in(10) {
            context.meet(Hazard::ReaderDown);
            self.next_call_at = context.within(DOWN_MS_MAX);
        }

        let Some(HomeReply::Events(page)) = verdict else { return context.meet(Hazard::ShardUnavailable) };
        if !page.items.is_empty() && context.fails_once_in(5) {
            return context.meet(Hazard::PageLost);
        }

        self.note_gaps(&page, context);
        self.handle(&page, context);
        if page.items.is_empty() {
            self.caught_up_at = call.since;
            context.record(BackendEvent::CaughtUp { since: call.since * 1000 });
        } else {
            self.list(page.next, context);
        }
    }

    /// Goes by the numbers, so that a play also ends if the feed hides its gaps.
    fn note_gaps(&self, page: &ShardPage, context: &mut Context<'_>) {
        let events = page.items.iter().filter(|item| matches!(item.content, FeedContent::Event(_)));
        let present: BTreeSet<u64> = events.map(|item| item.cursor.number).collect();

        let first = self.cursor.unwrap_or_default().number + 1;
        for number in (first..=page.next.number).filter(|number| !present.contains(number)) {
            context.meet(if self.expired.contains(&number) { Hazard::GapByExpiry } else { Hazard::GapByFullDisk });
        }
    }

    fn handle(&mut self, page: &ShardPage, context: &mut Context<'_>) {
        for item in &page.items {
            let before = self.cursor.replace(item.cursor).unwrap_or_default();
            let payload = serde_json::from_value(json!(EventJson::new(0, before, item))).expect("an event is a payload");
            context.record(BackendEvent::Handled { payload });

            if matches!(item.content, FeedContent::Event(Event::KindsChanged(kinds)) if kinds != EventKinds::ALL) {
                context.meet(Hazard::KindsChanged);
            }
        }
        self.cursor = Some(page.next);
    }

    /// Records the occupants at a replica that is exactly at `cursor`, if there is one and all kinds of event are on.
    fn list(&self, cursor: ShardCursor, context: &mut Context<'_>) {
        let tasks = context.world.replica_nodes().into_iter().filter_map(|node| context.world.replica_task(node));
        let shard = tasks.map(|task| task.replica().shard()).find(|shard| shard.newest_event().number == cursor.number);
        let Some(shard) = shard.filter(|shard| shard.backend_settings().events == EventKinds::ALL) else { return };

        let lists: Vec<BackendEvent> = self.rooms.iter().map(|room| listed(shard, room)).collect();
        for list in lists {
            context.record(list);
        }
        if context.may_fail {
            context.meet(Hazard::OccupantsListed);
        }
    }
}

fn listed(shard: &Shard, jid: &BareJid) -> BackendEvent {
    let occupants = shard.room(jid).into_iter().flat_map(|room| room.occupants()).map(|occupant| ListedOccupant {
        nick: occupant.nick.to_string(),
        jid: occupant.jid.to_string(),
        role: occupant.role.as_str().to_owned(),
    });
    BackendEvent::Listed { of: jid.to_string(), occupants: occupants.collect() }
}
