//! The feed of one shard: its settings, its events, and the pages that a reader gets.

mod derivation;
mod hints;
mod pages;
mod retractions;
mod settings;

use conclave_cluster::delivery::SharedFrame;
use conclave_cluster::delivery::answer::HomeReply;
use conclave_cluster::delivery::request::RequestKind;
use conclave_cluster::feed::{
    FeedContent, FeedItem, FeedQuery, FeedStart, PAGE_BYTES_MAX, PAGE_EVENTS_MAX, ShardCursor, ShardPage,
};
use conclave_cluster::wire::delivery::{ToEdge, ToHome};
use conclave_muc::BackendSettings;
use conclave_muc::events::{Event, EventData, EventKinds, EventOccupant};

use crate::bench::{Bench, join, open, request};

fn with_events(kinds: &str) -> BackendSettings {
    let kinds: Vec<String> = kinds.split_whitespace().map(str::to_owned).collect();
    BackendSettings { events: EventKinds::parse(&kinds).unwrap(), ..BackendSettings::default() }
}

/// A shard with these kinds of event, and a room that Ann has opened.
pub fn room_with_events(kinds: &str) -> Bench {
    let mut bench = Bench::new();
    bench.run(|replica, out| replica.note_backend_settings(with_events(kinds), out));
    bench.ask_each("ann", [join("Ann"), open()]);
    bench
}

/// Asks the home, and checks that the request and the answer survive the wire.
pub fn verdict(bench: &mut Bench, kind: RequestKind) -> HomeReply {
    let asked = ToHome::Request(Box::new(request("reader", 1, kind.clone())));
    assert_eq!(ToHome::decode(&asked.encode()).unwrap(), asked);

    bench.put("reader", kind);
    let answer = ToEdge::Frame { previous: 0, frame: SharedFrame::new(bench.last_frame.clone()) };
    assert_eq!(ToEdge::decode(&answer.encode_for(1)[..]).unwrap(), answer);
    bench.last_frame.answers.pop().unwrap().verdict
}

fn query(start: FeedStart) -> FeedQuery {
    FeedQuery { start, events_max: PAGE_EVENTS_MAX, bytes_max: PAGE_BYTES_MAX }
}

fn page(bench: &mut Bench, query: FeedQuery) -> ShardPage {
    match verdict(bench, RequestKind::Events(query)) {
        HomeReply::Events(page) => *page,
        other => panic!("{other:?} is no page"),
    }
}

pub fn now(bench: &mut Bench) -> ShardCursor {
    page(bench, query(FeedStart::Now)).next
}

/// Reads to the end of the feed, one item at a time, so that every place serves as a cursor.
pub fn read_on(bench: &mut Bench, cursor: &mut ShardCursor) -> Vec<String> {
    let mut lines = Vec::new();
    loop {
        let page = page(bench, FeedQuery { events_max: 1, ..query(FeedStart::After(*cursor)) });
        *cursor = page.next;
        let Some(item) = page.items.first() else { return lines };

        lines.push(line(item));
        assert!(page.items.len() == 1 && lines.len() < 100, "{lines:?}");
    }
}

fn line(item: &FeedItem) -> String {
    match &item.content {
        FeedContent::Event(Event::Room(_, data)) => format!("{} {}", data.kind().as_str(), details(data)).trim_end().to_owned(),
        FeedContent::Event(Event::KindsChanged(kinds)) => format!("changed to {} kinds", kinds.texts().len()),
        FeedContent::Lost { first, last } => format!("lost {first} to {last}"),
        FeedContent::Reset => "reset".to_owned(),
    }
}

fn details(data: &EventData) -> String {
    let shown = |one: &EventOccupant| format!("{} {} {} {}", one.jid, one.nick, one.role.as_str(), one.affiliation.as_str());
    match data {
        EventData::MessageSent(sent) => {
            let text = sent.message.as_ref().and_then(|kept| kept.message.content.as_str().split(['<', '>']).nth(2));
            format!("{} {}", sent.jid.as_ref().unwrap(), text.unwrap_or("erased"))
        }
        EventData::MessageRetracted { by, reason, .. } => format!("{} {}", by.as_ref().unwrap(), reason.as_deref().unwrap_or("")),
        EventData::OccupantChanged { occupant, previous_nick: Some(nick) } => format!("{}, was {nick}", shown(occupant)),
        EventData::OccupantJoined(occupant) | EventData::OccupantLeft(occupant) | EventData::OccupantChanged { occupant, .. } => {
            shown(occupant)
        }
        EventData::AffiliationChanged { jid, affiliation, .. } => format!("{jid} {}", affiliation.as_str()),
        EventData::RoomCreated(room) | EventData::RoomChanged(room) => {
            assert_eq!(room.config.secret, None);
            if room.has_password { "with a password" } else { "" }.to_owned()
        }
        EventData::RoomDestroyed => String::new(),
        EventData::RequestCreated(request) => format!("{} {}", request.jid, request.nick),
        EventData::RequestClosed(request, outcome) => format!("{} {}", request.jid, outcome.as_str()),
    }
}
