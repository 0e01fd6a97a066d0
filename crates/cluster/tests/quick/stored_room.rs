//! A room that is stored and read again is the same room: it has the same records, makes the same decisions, and sends the same
//! stanzas.

use std::collections::BTreeMap;
use std::sync::Arc;

use conclave_cluster::shard::packing::Layout;
use conclave_cluster::shard::stored_room::{changes, read, records};
use conclave_muc::{Change, ClockTime, Context, Entry, Origin, Outcome, RequestBody, Room, RoomRequest, Service};
use conclave_xmpp::{Attachment, BareJid, FullJid, Session, Stanza, Timestamp};
use proptest::prelude::*;

use crate::bench::checkpoint;
use crate::samples::bare;

type Records = BTreeMap<Vec<u8>, Vec<u8>>;

const ROOM: &str = "r@c";
const JOIN: &str = "<x xmlns='http://jabber.org/protocol/muc'/>";
const JOIN_WITH_VERSIONS: &str = "<x xmlns='http://jabber.org/protocol/muc'><mav xmlns='urn:xmpp:muc:affiliations:1'/>\
                                  <version xmlns='urn:xmpp:muc-presence-versioning:0' ver=''/></x>";
const ENDS: &str = "<ends xmlns='urn:conclave:moderation:1' after='1'/>";

/// A room, and its records, which are changed step by step. Before each step, a second room is read from the records, and must do
/// the same.
struct Kept {
    jid: BareJid,
    room: Room,
    records: Records,
    layout: Layout,
    index: u64,
}

impl Kept {
    fn new(jid: &str) -> Kept {
        Kept { jid: bare(jid), room: Room::absent(bare(jid)), records: Records::new(), layout: Layout::Single, index: 0 }
    }

    fn reread(&self) -> Room {
        let mut rooms = read(self.records.iter().map(|(key, value)| (&key[..], &value[..]))).unwrap();
        let room = rooms.remove(&self.jid).unwrap_or_else(|| Room::absent(self.jid.clone()));
        assert!(rooms.is_empty());
        room
    }

    fn ask(&mut self, session: Session, attachment: Attachment, what: RequestBody) {
        let request = RoomRequest {
            session: session.clone(),
            login_version: 0,
            stream: None,
            attachment,
            number: 1,
            floor: 1,
            what,
            revisions: None,
            guard: Default::default(),
        };
        let context = Context {
            now: Timestamp(1_700_000_000_000 + self.index),
            clock: ClockTime(self.index),
            service: service(),
            rooms_full: false,
            disk_full: false,
        };
        let decided = self.room.decide(&request, &context);
        assert_eq!(self.reread().decide(&request, &context), decided);
        if let Ok(Outcome::Log(change) | Outcome::Letters { first: Some(change), .. }) = decided {
            let iq = match request.what.stanza() {
                Some(Stanza::Iq(iq)) => iq.head.id.clone(),
                _ => None,
            };
            self.happen(Some(Origin { session, attachment, number: 1, floor: 1, iq, presence: None }), change);
        }
    }

    fn happen(&mut self, origin: Option<Origin>, change: Change) {
        self.index += 1;
        let entry = Entry {
            index: self.index,
            time: Timestamp(1_700_000_000_000 + self.index),
            origin,
            notes_use: true,
            dates_members: true,
            archives: true,
            change,
        };
        let (before, mut reread) = (self.room.clone(), self.reread());
        let effects = self.room.apply(&entry);
        let loaded = reread.clone();
        assert_eq!(reread.apply(&entry), effects);
        assert_eq!(changes(Some(&loaded), Some(&reread), self.layout), changes(Some(&before), Some(&self.room), self.layout));
        for (key, value) in changes(Some(&before), Some(&self.room), self.layout) {
            assert!(key.len() <= 1024 && key.starts_with(b"room/"));
            match value {
                Some(value) => drop(self.records.insert(key, value)),
                None => assert!(self.records.remove(&key).is_some(), "a record is removed that was never stored"),
            }
        }
        assert_eq!(self.records, records(&self.room, self.layout).into_iter().collect());
        assert_eq!(self.records, records(&reread, self.layout).into_iter().collect());
    }
}

fn service() -> Arc<Service> {
    Arc::new(Service {
        // One of them can make a destroyed room again.
        admins: vec![bare("a@h")],
        admins_own_rooms: false,
        occupants_max: 100,
        history_max: 50,
        groupchat_bytes_max: 2000,
        lock_milliseconds: 300_000,
        secret: [7; 32],
        ..Service::default()
    })
}

fn parse(stanza: &str) -> Stanza {
    Stanza::from_text(stanza.as_bytes()).unwrap()
}

fn form(namespace: &str, form: &str, fields: &str) -> String {
    format!(
        "<iq id='i' type='set' to='{ROOM}'><query xmlns='{namespace}'><x xmlns='jabber:x:data' type='submit'>\
         <field var='FORM_TYPE'><value>http://jabber.org/protocol/muc#{form}</value></field>{fields}</x></query></iq>"
    )
}

fn field(var: &str, value: &str) -> String {
    let fields = format!("<field var='muc#roomconfig_{var}'><value>{value}</value></field>");
    form("http://jabber.org/protocol/muc#owner", "roomconfig", &fields)
}

fn admin(item: &str) -> String {
    format!("<iq id='a' type='set' to='{ROOM}'><query xmlns='http://jabber.org/protocol/muc#admin'>{item}</query></iq>")
}

fn through_the_room(child: &str) -> String {
    format!("<message to='{ROOM}'><x xmlns='http://jabber.org/protocol/muc#user'>{child}</x></message>")
}

/// Stanzas from the creator of the room and from others. Most of them need a rank that only some sessions have, so some are
/// refused.
fn stanza() -> impl Strategy<Value = String> {
    let nick = prop::sample::select(vec!["Ann", "Bob", "Eve"]);
    let who = prop::sample::select(vec!["a@h", "b@h", "e@h", "h"]);
    let text = prop::sample::select(vec!["", "hi", "a&lt;b", "so long"]);
    let affiliation = prop::sample::select(vec!["outcast", "none", "member", "admin", "owner"]);
    let role = prop::sample::select(vec!["none", "visitor", "participant", "moderator"]);
    let setting = prop::sample::select(vec![
        ("persistentroom", "1"),
        ("persistentroom", "0"),
        ("whois", "anyone"),
        ("whois", "moderators"),
        ("presencebroadcast", "moderator"),
        ("presencebroadcast", "none"),
        ("membersonly", "0"),
        ("membersonly", "1"),
        ("historylength", "2"),
        ("historylength", "30"),
        ("roomname", "Den"),
        ("changesubject", "1"),
        ("reservednick", "1"),
        ("publicroom", "1"),
        ("keeparchive", "1"),
        ("joinrequests", "1"),
        ("slow_mode_duration", "1"),
        ("slow_mode_duration", "0"),
    ]);
    prop_oneof![
        6 => (nick.clone(), text.clone()).prop_map(|(nick, text)| {
            format!("<presence to='{ROOM}/{nick}'>{JOIN}<status>{text}</status></presence>")
        }),
        1 => nick.clone().prop_map(|nick| format!("<presence to='{ROOM}/{nick}'>{JOIN_WITH_VERSIONS}</presence>")),
        2 => (nick.clone(), text.clone())
            .prop_map(|(nick, text)| format!("<presence to='{ROOM}/{nick}'><status>{text}</status></presence>")),
        1 => nick.clone().prop_map(|nick| format!("<presence to='{ROOM}/{nick}' type='unavailable'/>")),
        4 => text.clone().prop_map(|text| {
            format!("<message to='{ROOM}' type='groupchat' id='m' xml:lang='de'><body>{text}</body></message>")
        }),
        1 => text.clone().prop_map(|text| format!("<message to='{ROOM}' type='groupchat'><subject>{text}</subject></message>")),
        1 => nick.clone().prop_map(|nick| format!("<message to='{ROOM}/{nick}' type='chat'><body>psst</body></message>")),
        2 => who.clone().prop_map(|jid| through_the_room(&format!("<invite to='{jid}'/>"))),
        2 => nick.clone().prop_map(|nick| through_the_room(&format!("<decline to='{ROOM}/{nick}'/>"))),
        1 => (nick.clone(), role).prop_map(|(nick, role)| admin(&format!("<item nick='{nick}' role='{role}'/>"))),
        1 => nick.clone().prop_map(|nick| admin(&format!("<item nick='{nick}' role='visitor'>{ENDS}</item>"))),
        1 => who.clone().prop_map(|jid| admin(&format!("<item jid='{jid}' affiliation='outcast'>{ENDS}</item>"))),
        1 => Just(format!("<iq id='w' type='get' to='{ROOM}'><moderations xmlns='urn:conclave:moderation:1'/></iq>")),
        2 => (who.clone(), affiliation.clone(), nick.clone(), text).prop_map(|(jid, affiliation, nick, text)| admin(&format!(
            "<item jid='{jid}' affiliation='{affiliation}' nick='{nick}'><reason>{text}</reason></item>"
        ))),
        1 => (who, affiliation).prop_map(|(jid, affiliation)| admin(&format!("<item jid='{jid}' affiliation='{affiliation}'/>"))),
        1 => nick.prop_map(|nick| form(
            "jabber:iq:register",
            "register",
            &format!("<field var='muc#register_roomnick'><value>{nick}</value></field>"),
        )),
        1 => Just(format!("<iq id='t' type='set' to='{ROOM}'><request xmlns='urn:xmpp:muc-token-invite:0'/></iq>")),
        2 => prop::sample::select(vec!["member", "outcast"]).prop_map(|affiliation| {
            admin(&format!("<item affiliation='{affiliation}'/>")).replace("type='set'", "type='get'")
        }),
        2 => Just(format!("<iq id='q' type='get' to='{ROOM}'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>")),
        1 => Just(format!("<iq id='u' type='set' to='{ROOM}'><query xmlns='jabber:iq:register'><remove/></query></iq>")),
        3 => setting.prop_map(|(var, value)| field(var, value)),
        1 => prop::sample::select(vec!["", "<FN>Den</FN>", "<PHOTO><BINVAL>R0lGODlh</BINVAL></PHOTO>"])
            .prop_map(|content| format!("<iq id='v' type='set' to='{ROOM}'><vCard xmlns='vcard-temp'>{content}</vCard></iq>")),
        3 => hat_command(),
        1 => Just(format!("<iq id='d' type='set' to='{ROOM}'><query xmlns='http://jabber.org/protocol/muc#owner'><destroy/></query></iq>")),
    ]
}

fn hat_command() -> impl Strategy<Value = String> {
    let name = prop::sample::select(vec!["create", "create", "assign", "assign", "unassign", "destroy", "list"]);
    let title = prop::sample::select(vec!["Speaker", "Host"]);
    let who = prop::sample::select(vec!["a@h", "b@h", "e@h"]);
    // The longest URI needs a key that has its hash.
    let uri = prop::sample::select(vec!["urn:x:1".to_owned(), "urn:x:2".to_owned(), format!("urn:{}", "\u{1f3a9}".repeat(190))]);
    (name, title, who, uri).prop_map(|(name, title, who, uri)| {
        let field = |(var, value): (&str, &str)| format!("<field var='hats#{var}'><value>{value}</value></field>");
        let fields: String = [("title", title), ("jid", who), ("uri", &uri)].map(field).concat();
        format!(
            "<iq id='h' type='set' to='{ROOM}'><command xmlns='http://jabber.org/protocol/commands' \
             node='urn:xmpp:hats:commands:{name}'><x xmlns='jabber:x:data' type='submit'>{fields}</x></command></iq>"
        )
    })
}

#[derive(Clone, Debug)]
enum Step {
    Says {
        who: usize,
        stanza: String,
    },
    BoundAnew {
        who: usize,
    },
    Gone {
        who: usize,
    },
    Detach {
        place: u64,
    },
    Reattach {
        who: usize,
        place: u64,
    },
    Expire {
        oldest: bool,
    },
    Lost {
        place: u64,
    },
    /// The first ban or loss of voice that ends by itself is over.
    Ended,
}

const SESSIONS: [&str; 5] = ["a@h/1", "a@h/2", "b@h/1", "b@h/2", "e@h/1"];

fn step() -> impl Strategy<Value = Step> {
    let (who, place) = (0..SESSIONS.len(), 0..3u64);
    prop_oneof![
        20 => (who.clone(), stanza()).prop_map(|(who, stanza)| Step::Says { who, stanza }),
        1 => who.clone().prop_map(|who| Step::BoundAnew { who }),
        1 => who.clone().prop_map(|who| Step::Gone { who }),
        2 => place.clone().prop_map(|place| Step::Detach { place }),
        1 => (who, place.clone()).prop_map(|(who, place)| Step::Reattach { who, place }),
        1 => any::<bool>().prop_map(|oldest| Step::Expire { oldest }),
        1 => place.prop_map(|place| Step::Lost { place }),
        1 => Just(Step::Ended),
    ]
}

fn layout() -> impl Strategy<Value = Layout> {
    prop::sample::select(vec![Layout::Single, Layout::Packed])
}

/// An open room, because a locked room refuses nearly everything.
fn opened(layout: Layout) -> Kept {
    let mut kept = Kept { layout, ..Kept::new(ROOM) };
    says(&mut kept, "a@h/1", &format!("<presence to='{ROOM}/Ann'>{JOIN}</presence>"));
    says(&mut kept, "a@h/1", &field("roomname", "Burrow"));
    kept
}

fn play(kept: &mut Kept, steps: Vec<Step>) {
    let mut ids = [1u64; SESSIONS.len()];
    let session = |ids: &[u64], who: usize| Session { jid: FullJid::parse(SESSIONS[who]).unwrap(), id: ids[who] };
    let place = |who: usize, ids: &[u64]| Attachment((who as u64 + ids[who]) % 3);
    for step in steps {
        match step {
            Step::Says { who, stanza } => {
                kept.ask(session(&ids, who), place(who, &ids), RequestBody::Stanza(parse(&stanza).into()))
            }
            Step::Gone { who } => kept.ask(session(&ids, who), place(who, &ids), RequestBody::Gone { presence: Vec::new() }),
            Step::BoundAnew { who } => ids[who] += 1,
            Step::Detach { place } => kept.happen(None, Change::Detach { attachment: Attachment(place) }),
            Step::Lost { place } => kept.happen(None, Change::Lost { attachment: Attachment(place) }),
            Step::Ended => {
                let change = kept.room.next_end().and_then(|end| kept.room.ended(end));
                change.into_iter().for_each(|change| kept.happen(None, change));
            }
            Step::Reattach { who, place } => {
                kept.happen(None, Change::Reattach { session: session(&ids, who), attachment: Attachment(place) });
            }
            Step::Expire { oldest } => {
                let by_age = |detached: &conclave_muc::Detached| if oldest { detached.since } else { u64::MAX - detached.since };
                if let Some(detached) = kept.room.detached().min_by_key(by_age) {
                    kept.happen(None, Change::Expire { session: detached.session, since: detached.since });
                }
            }
        }
    }
}

proptest! {
    #[test]
    fn a_room_is_what_its_records_say(steps in prop::collection::vec(step(), 1..60), layout in layout()) {
        play(&mut opened(layout), steps);
    }

    #[test]
    fn changes_over_many_entries_are_enough(
        steps in prop::collection::vec(step(), 2..60),
        layout in layout(),
        cut: prop::sample::Index
    ) {
        let (mut kept, cut) = (opened(layout), cut.index(steps.len()));
        play(&mut kept, steps[..cut].to_vec());
        let (before, mut stored) = (kept.room.clone(), kept.records.clone());
        play(&mut kept, steps[cut..].to_vec());
        checkpoint(&mut stored, changes(Some(&before), Some(&kept.room), kept.layout));
        prop_assert_eq!(stored, kept.records);
    }

    #[test]
    fn no_bytes_make_it_panic(
        part in "(head|grave|subject|vcard|affiliates|moderations|(affiliate|occupant|history|hat|moderated|invited)/x|(speaker|post)/[1x]|other)",
        value: Vec<u8>,
    ) {
        let key = format!("room/{ROOM}\0{part}");
        let _ = read([(key.as_bytes(), &value[..])].into_iter());
    }
}

fn says(kept: &mut Kept, jid: &str, stanza: &str) {
    let session = Session { jid: FullJid::parse(jid).unwrap(), id: 1 };
    kept.ask(session, Attachment(1), RequestBody::Stanza(parse(stanza).into()));
}

#[test]
fn a_message_rewrites_nothing_but_itself() {
    let mut kept = Kept::new(ROOM);
    says(&mut kept, "a@h/1", &format!("<presence to='{ROOM}/Ann'>{JOIN}</presence>"));
    says(&mut kept, "a@h/1", &field("historylength", "2"));
    let hi = format!("<message to='{ROOM}' type='groupchat'><body>hi</body></message>");
    for _ in 0..3 {
        says(&mut kept, "a@h/1", &hi);
    }
    let before = kept.room.clone();
    assert_eq!(changes(Some(&before), Some(&kept.room), kept.layout), []);
    says(&mut kept, "a@h/1", &hi);
    let keys: Vec<(String, bool)> = changes(Some(&before), Some(&kept.room), kept.layout)
        .into_iter()
        .map(|(key, value)| (String::from_utf8(key).unwrap(), value.is_some()))
        .collect();
    let place = |key: &str| key.strip_prefix(&format!("room/{ROOM}\0history/")).map(|id| id[..16].to_owned());
    let places: Vec<_> = keys.iter().map(|(key, is_there)| (place(key), *is_there)).collect();
    assert_eq!(places, [(Some("0000000000000004".to_owned()), false), (Some("0000000000000006".to_owned()), true)]);
}

#[test]
fn the_longest_addresses_have_keys_that_the_store_takes() {
    // Each part of an address has at most 1023 bytes (RFC 7622 §3.1).
    let local = "l".repeat(1023);
    let mut kept = Kept::new(&format!("{local}@c"));
    // A room takes no longer nick than this.
    let (resource, nick) = ("r".repeat(1023), "\u{20000}".repeat(128));
    says(&mut kept, &format!("{local}@h/{resource}"), &format!("<presence to='{local}@c/{nick}'>{JOIN}</presence>"));
    assert_eq!((kept.records.len(), kept.reread().occupant_count()), (3, 1));
    // Names that the keys have as they are, and names that they have as a hash, can be told apart. So can rooms.
    let mut other = Kept::new(&format!("{local}@d"));
    says(&mut other, "a@h/1", &format!("<presence to='{local}@d/{nick}'>{JOIN}</presence>"));
    kept.records.append(&mut other.records);
    let rooms = read(kept.records.iter().map(|(key, value)| (&key[..], &value[..]))).unwrap();
    assert_eq!(rooms.into_keys().collect::<Vec<_>>(), [kept.jid, other.jid]);
}

#[test]
fn records_of_others_are_passed_over_and_damage_is_said() {
    let records: [(&[u8], &[u8]); 2] = [(b"head", b"\xff"), (b"session/x", b"\xff")];
    assert!(read(records.into_iter()).unwrap().is_empty());
    for (key, value, said) in [
        (&b"room/r@c"[..], &b""[..], "the terminator of the room address"),
        (b"room/r@c\0subject", b"", "the room header"),
        (b"room/r@c\0colour", b"", "a known room record type"),
        (b"room/r@c\0head", b"\x0a\x03r@c", "a known private message policy"),
        (b"room/r@c\0occupant/x", b"\x18\x01", "a session of an occupant"),
        (b"room/r@c\0affiliate/x", b"", "a known affiliation"),
        (b"room/r@c\0moderated/x", b"\x1a\x05a@h/1", "a known role or affiliation"),
    ] {
        let error = read([(key, value)].into_iter()).unwrap_err().to_string();
        assert!(error.contains(said), "{error}");
    }
}

#[test]
fn the_ids_of_a_retracted_message_are_stored() {
    let mut kept = Kept::new(ROOM);
    for stanza in [
        format!("<presence to='{ROOM}/Ann'>{JOIN}</presence>"),
        field("enablearchiving", "0"),
        format!("<message to='{ROOM}' type='groupchat' id='1'><body>oops</body></message>"),
        format!("<message to='{ROOM}' type='groupchat'><retract xmlns='urn:xmpp:message-retract:1' id='1'/></message>"),
    ] {
        kept.ask(crate::bench::session("ann"), Attachment(1), RequestBody::Stanza(parse(&stanza).into()));
    }
    assert_eq!(kept.reread().state().unwrap().retracted.len(), 3);
}

#[test]
fn a_loaded_history_stays_encoded_until_a_newcomer_wants_it() {
    let mut kept = Kept::new(ROOM);
    says(&mut kept, "a@h/1", &format!("<presence to='{ROOM}/Ann'>{JOIN}</presence>"));
    says(&mut kept, "a@h/1", &field("persistentroom", "1"));
    says(&mut kept, "a@h/1", &format!("<message to='{ROOM}' type='groupchat'><body>hi</body></message>"));
    kept.room = kept.reread();

    // Each step also makes a checkpoint and a snapshot.
    for (stanzas, is_decoded) in [(0, false), (1, true)] {
        let join = format!("<x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='{stanzas}'/></x>");
        says(&mut kept, "b@h/1", &format!("<presence to='{ROOM}/Bob'>{join}</presence>"));

        assert!(kept.room.history_expiry(Timestamp(u64::MAX)).is_some());
        assert_eq!(kept.room.state().unwrap().history.is_decoded(), is_decoded);
    }
}

#[test]
fn speakers_and_the_ids_of_posts_leave_the_head_as_it_is() {
    let post = |id| format!("<iq id='p' type='set' to='{ROOM}'><say xmlns='urn:conclave:service:1' id='{id}'>news</say></iq>");
    let mut kept = opened(Layout::Packed);
    says(&mut kept, "a@h/1", &field("slow_mode_duration", "9"));
    says(&mut kept, "b@h/1", &format!("<presence to='{ROOM}/Bob'>{JOIN}</presence>"));
    says(&mut kept, "c/administration", &post(1));

    let before = kept.room.clone();
    says(&mut kept, "c/administration", &post(2));
    says(&mut kept, "b@h/1", &format!("<message to='{ROOM}' type='groupchat'><body>hi</body></message>"));

    let keys = changes(Some(&before), Some(&kept.room), kept.layout).into_iter().map(|(key, _)| String::from_utf8(key).unwrap());
    let keys: Vec<String> = keys.filter(|key| !key.contains("history/")).collect();
    assert_eq!(keys, ["room/r@c\0speaker/0000000000000000", "room/r@c\0post/0000000000000001"]);
}
