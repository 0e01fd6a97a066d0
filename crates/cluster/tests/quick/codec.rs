//! Every kind of entry survives its encoding, and a request that cannot be read gets an answer.

use conclave_cluster::EncodedFrame;
use conclave_cluster::delivery::SharedFrame;
use conclave_cluster::delivery::answer::{Answer, HomeReply};
use conclave_cluster::delivery::request::{HitsRequest, Request, RequestKind, Resume, Search, WhichSessions};
use conclave_cluster::delivery::room_list::WhichRooms;
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_cluster::wire::delivery::{ToEdge, ToHome};
use conclave_cluster::wire::log::{decode, encode};
use conclave_meta::{FEATURE_LEVEL, Incarnation};
use conclave_muc::{ClockTime, Listing, ListingDetails, Origin, RoomOrder, RoomPage, RoomQuery, WordPlaces};
use conclave_xmpp::result_set::{PageAnchor, PageRequest};
use conclave_xmpp::{Attachment, FullJid, Jid, Session, Stanza, Timestamp};

use crate::samples::{bare, changes, changes_of_level_3, changes_of_level_4, changes_of_level_6, changes_of_level_12, session};

pub fn entry(change: ShardChange) -> ShardEntry {
    ShardEntry {
        time: Timestamp(1_700_000_000_123),
        clock: ClockTime(123),
        epoch: 5,
        number: 7,
        acknowledged: 6,
        notes_use: true,
        archives: true,
        resumes: true,
        tombstone_delay_ms: 8,
        drops_events: false,
        trashes: false,
        trashes_temporary: false,
        forgets_answered: false,
        dates_members: false,
        change,
    }
}

#[test]
fn entries_survive_their_encoding() {
    let origin = |iq: Option<&str>| Origin {
        session: session(),
        attachment: Attachment(1 << 32 | 2),
        number: 12,
        floor: 11,
        iq: iq.map(Into::into),
        presence: iq.map(Into::into),
    };

    for change in changes()
        .into_iter()
        .chain(changes_of_level_3())
        .chain(changes_of_level_4())
        .chain(changes_of_level_6())
        .chain(changes_of_level_12())
        .chain(crate::samples::changes_of_level_13())
        .chain(crate::samples::trims())
        .chain(crate::samples::account_mutes())
        .chain(crate::samples::request_changes())
        .chain(crate::samples::assigned_joins())
        .chain([crate::samples::registration_through_domain()])
    {
        for origin in [None, Some(origin(None)), Some(origin(Some("id")))] {
            let entry = entry(ShardChange::Room { room: bare("r@c"), origin, change: change.clone() });
            assert_eq!(decode(&encode(&entry, FEATURE_LEVEL)).as_ref(), Ok(&entry));
        }
    }
}

#[test]
fn entries_of_the_shard_itself_do_as_well() {
    for change in [
        ShardChange::Activate { home: Incarnation { node: 3, number: 4 }, activation: 5, rewinds: true, packs: true },
        ShardChange::Pack { up_to: Some(bare("r@c")) },
        ShardChange::Pack { up_to: None },
        ShardChange::TeamRevision(7),
        ShardChange::Ended(Attachment(6)),
        ShardChange::Lost(Attachment(7)),
        ShardChange::Moved { from: Attachment(8), to: Attachment(9) },
        ShardChange::Resumed { session: session(), attachment: Attachment(10), moves: 3, is_lasting: true },
    ] {
        let entry = entry(change);
        assert_eq!(decode(&encode(&entry, FEATURE_LEVEL)).as_ref(), Ok(&entry));
    }
}

#[test]
fn a_malformed_entry_is_refused() {
    for bytes in [&b""[..], b"\xff", b"\x12\x03r@c", b"\x12\x03r@c\x52\x00"] {
        let error = decode(bytes).unwrap_err().to_string();
        assert!(error.starts_with("could not decode a stored record or peer message: "), "{error}");
    }
}

proptest::proptest! {
    #[test]
    fn no_bytes_make_it_panic(bytes: Vec<u8>) {
        let _ = decode(&bytes);
    }
}

fn room_query(place: PageAnchor) -> RoomQuery {
    let places = WordPlaces { name: true, description: true, address: true };
    let page = PageRequest { place, max: 9 };
    RoomQuery {
        words: vec!["tea".into(), "two words".into()],
        places,
        order: RoomOrder::Occupants,
        page,
        hidden: conclave_muc::HiddenRooms::SiteOnly { by_default: false },
        domain: Some(bare("c")),
    }
}

#[test]
fn public_rooms_are_read_as_the_home_told_them() {
    let details = ListingDetails {
        description: "d".into(),
        lang: "en".into(),
        occupants: 0,
        open: true,
        non_anonymous: true,
        site_only: None,
    };
    let room = Listing { jid: bare("a@c"), name: "A".into(), details: Some(details) };
    let page = RoomPage { rooms: vec![room.into()], index: 3, count: 8 };
    for verdict in [HomeReply::RoomPage(page), HomeReply::Hits("<message/><iq/>".into())] {
        let answers = vec![Answer { session: 7, number: 1, verdict }];
        let frame = EncodedFrame { answers, ..EncodedFrame::default() };
        let said = ToEdge::Frame { previous: 0, frame: SharedFrame::new(frame) };
        assert_eq!(ToEdge::decode(&said.encode_for(1)[..]), Ok(said));
    }
}

#[test]
fn a_request_to_all_shards_survives_its_encoding() {
    let session = Session { jid: FullJid::parse("h/node").unwrap(), id: 7 };
    let of = |of: &str| Some(Jid::parse(of).unwrap());
    for kind in [
        RequestKind::EdgeEnds,
        RequestKind::RoomPage(room_query(PageAnchor::Index(7))),
        RequestKind::RoomPage(room_query(PageAnchor::After("a@c".into()))),
        RequestKind::RoomPage(RoomQuery { order: RoomOrder::Address, ..room_query(PageAnchor::Before("b@c".into())) }),
        RequestKind::RoomPage(RoomQuery::all(PageRequest { place: PageAnchor::Last, max: 0 })),
        RequestKind::DescribeRooms(None),
        RequestKind::DescribeRoomPage(WhichRooms::new("r@c".to_owned(), 201)),
        RequestKind::DescribeRoomPage(WhichRooms { after: String::new(), max: 7, messages_since: Some(Timestamp(0)) }),
        RequestKind::DescribeRooms(Some(bare("r@c"))),
        RequestKind::Search(Search::WithJoinRequests),
        RequestKind::Search(Search::Of(bare("a@h"))),
        RequestKind::Search(Search::IdleFor(30)),
        RequestKind::Hits(Box::new(HitsRequest { room: bare("r@c"), words: "tea".into(), before: Some("7".into()), max: 20 })),
        RequestKind::Sessions(WhichSessions { of: None, after: None, max: 1 }),
        RequestKind::Sessions(WhichSessions { of: of("a@h"), after: FullJid::parse("a@h/1").ok(), max: 200 }),
        RequestKind::EndSessions(vec![session.clone(), session.clone()]),
        RequestKind::Resume(Resume { moves: 2, after: 40, of_account: true, revision: 3 }),
    ] {
        let request = ToHome::Request(Box::new(Request {
            session: session.clone(),
            generation: 0,
            login_version: 0,
            stream: None,
            number: 3,
            floor: 2,
            kind,
        }));
        assert_eq!(ToHome::decode(&request.encode()), Ok(request));
    }
}

#[test]
fn a_request_that_cannot_be_read_is_known_by_session_and_number() {
    let session = Session { jid: FullJid::parse("a@h/1").unwrap(), id: 7 };
    let text = "<message xmlns='jabber:client' to='b@h'><body>good</body></message>";
    let kind = RequestKind::DirectStanza(Jid::parse("b@h").unwrap(), Stanza::from_text(text.as_bytes()).unwrap());
    let request = Request { session: session.clone(), generation: 0, login_version: 0, stream: None, number: 3, floor: 2, kind };
    let mut bytes = ToHome::Request(Box::new(request)).encode();
    let at = bytes.windows(6).position(|six| six == b"<body>").unwrap();
    bytes[at] = b'>';
    let unreadable =
        Request { session, generation: 0, login_version: 0, stream: None, number: 3, floor: 2, kind: RequestKind::Unreadable };
    assert_eq!(ToHome::decode(&bytes), Ok(ToHome::Request(Box::new(unreadable))));
}
