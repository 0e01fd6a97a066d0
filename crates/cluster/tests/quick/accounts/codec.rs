//! Any list of steps survives its encoding, and garbled bytes never cause a panic.

use std::sync::Arc;

use conclave_accounts::features::archive::{Archiving, Preferences};
use conclave_accounts::features::import::archive::{ArchiveMark, ImportedMessage};
use conclave_accounts::features::import::messages::MovedMessage;
use conclave_accounts::features::last_activity::LastActivity;
use conclave_accounts::features::messages::FiledMessage;
use conclave_accounts::features::pending::{Fallback, Pending, PendingChange, Quota, Tracking, Unarchived};
use conclave_accounts::features::pep::{Access, Item, LastItem, NodeConfig, Payload};
use conclave_accounts::features::push::PushRegistration;
use conclave_accounts::features::remote_rooms::{
    Cursor, HeldMessage, KnownOccupant, OwnMessage, OwnPresence, Repair, RepairStep, RoomPassword, RoomView, SeatAbroad,
    SeatChange, SeatStage, ViewChange,
};
use conclave_accounts::features::roster::Contact;
use conclave_accounts::features::subscription::Subscription;
use conclave_accounts::features::teams::{BookmarkOrigin, TeamMark};
use conclave_accounts::features::wipes::{DueWipe, Undelivered, WipeKey, WipeTarget};
use conclave_accounts::files::{FileId, FileLink, LinkChange, MessageKey};
use conclave_accounts::{AccountStep, Content, DataChange, Delivery, Envelope, FullName, Serial, SessionChange, SessionState};
use conclave_cluster::shard::entry::{ShardChange, ShardEntry};
use conclave_cluster::wire::log::{decode, encode};
use conclave_meta::FEATURE_LEVEL;
use conclave_xmpp::archive::AccountMessage;
use conclave_xmpp::{BareJid, Encoded, Fragment, Jid, Nick, Session, StanzaName, StanzaWriter, Timestamp};

use super::random::Dice;
use super::world::account;

impl Dice {
    fn some<T>(&mut self, value: impl Fn(&mut Dice) -> T) -> Option<T> {
        (self.below(4) > 0).then(|| value(self))
    }

    fn list<T>(&mut self, value: impl Fn(&mut Dice) -> T) -> Vec<T> {
        (0..self.below(4)).map(|_| value(self)).collect()
    }

    fn number(&mut self) -> u64 {
        self.pick([0, 1, 300, 1 << 44, u64::MAX])
    }

    fn text(&mut self) -> Arc<str> {
        self.pick(["", "a", "ü\n<"]).into()
    }

    fn bare(&mut self) -> BareJid {
        account(self.pick(["ann", "zoë"]))
    }

    fn jid(&mut self) -> Jid {
        Jid::parse(self.pick(["rooms", "ann@o", "zoë@o/a@b/c"])).unwrap()
    }

    fn session(&mut self) -> Session {
        Session { jid: self.bare().with_resource("é").unwrap(), id: self.number() }
    }

    fn serial(&mut self) -> Serial {
        Serial { epoch: self.number(), entry: self.number(), part: self.number() as u32 }
    }

    fn stanza(&mut self, name: StanzaName) -> Encoded {
        StanzaWriter::new(name).attribute("id", &self.text()).finish()
    }
}

fn record(d: &mut Dice) -> DataChange {
    let subscription = Subscription { to: d.flag(), from: d.flag(), is_asked: d.flag(), is_approved: d.flag() };
    let access = d.pick([Access::Open, Access::Presence, Access::Roster, Access::Whitelist]);
    let last_item = d.pick([LastItem::Never, LastItem::OnSubscription, LastItem::OnPresence]);
    let default = d.pick([Archiving::Always, Archiving::Never, Archiving::Roster]);
    let (xml, time) = (Fragment::from_stored("<x/>"), Timestamp(d.number()));
    let payload = d.pick([Payload::Inline(xml.clone()), Payload::Value { bytes: 5000 }]);
    let team = d.some(|d| TeamMark { names: d.list(Dice::text), is_own: d.flag() }.into());
    let full_name = d.some(|d| FullName::from_stored(d.text().to_string()));
    let nick = d.some(|d| Nick::from_stored(&d.text()));
    let origin = d.pick([BookmarkOrigin::Team { nick }, BookmarkOrigin::User]);
    let contact =
        Contact { name: d.some(Dice::text), groups: d.list(|d| Box::from(&*d.text())).into(), subscription, team, full_name };
    let config = NodeConfig {
        access,
        max_items: d.number() as u32,
        last_item,
        names_publisher: d.flag(),
        groups: contact.groups.clone(),
        expire_seconds: d.some(|d| d.number() as u32),
        persists: d.flag(),
        delivers_payloads: d.flag(),
        notifies_retract: d.flag(),
        notifies_delete: d.flag(),
        title: d.text(),
        description: d.text(),
        payload_type: d.text(),
    };
    match d.below(17) {
        16 => DataChange::TeamBookmark(d.bare(), d.flag().then_some(origin)),
        15 => DataChange::TrackedSince(d.some(Dice::number)),
        14 => {
            let pending = Pending { last: d.number(), resent: d.some(Dice::number), is_newest: d.flag(), tracking: tracking(d) };
            DataChange::Pending(d.number(), d.flag().then_some(pending))
        }
        13 => {
            let [session, sent, due] = [(); 3].map(|()| d.some(Dice::number));
            let registration = PushRegistration {
                options: xml,
                session,
                login_version: d.number(),
                expires: d.number(),
                sent,
                due,
                tries: d.number() as u32,
            };
            DataChange::Push((d.jid(), d.text()), d.flag().then_some(registration))
        }
        0 => DataChange::VCard(d.flag().then_some(xml)),
        1 => DataChange::Contact(d.bare(), d.flag().then_some(contact)),
        2 => DataChange::RosterVersion(d.some(Dice::text)),
        3 => DataChange::Request(d.bare(), d.some(|d| d.stanza(StanzaName::Presence))),
        4 => DataChange::Blocked(d.jid(), d.some(|_| ())),
        5 => DataChange::Node(d.text(), d.flag().then_some(config)),
        6 => DataChange::Item((d.text(), d.text()), d.some(Dice::serial).map(|serial| Item { serial, time, payload })),
        7 => DataChange::Subscriber((d.text(), d.bare()), d.some(|d| d.list(Dice::jid).into())),
        8 if d.flag() => DataChange::Imported(d.some(|d| ArchiveMark { last: d.text(), time, is_closed: d.flag() }.into())),
        8 => DataChange::Archive(d.some(Dice::number)),
        9 => DataChange::Preferences(
            d.some(|d| Preferences { default, always: d.list(Dice::jid), never: d.list(Dice::jid) }.into()),
        ),
        10 => DataChange::Offline(d.number(), d.some(|d| d.number() as u32)),
        11 if d.flag() => {
            let retracted = WipeTarget::Retracted { by: d.some(Dice::text), is_thorough: d.flag() };
            let retracted = if d.flag() { retracted } else { WipeTarget::Imported(d.text()) };
            let purged = WipeTarget::Undelivered(Undelivered { sender: d.bare(), since: time, until: Timestamp(d.number()) });
            let due = DueWipe { time, target: d.pick([retracted, purged]) };
            DataChange::Wipe(WipeKey { conversation: d.number(), id: d.number() }, d.flag().then_some(due))
        }
        11 => DataChange::Synced(d.some(Dice::number)),
        _ => DataChange::LastActivity(d.some(|d| LastActivity { time, status: d.text() })),
    }
}

fn tracking(d: &mut Dice) -> Tracking {
    let fallback = match d.below(3) {
        0 => Fallback::Wait { serial: d.serial(), to: d.jid(), time: Timestamp(d.number()) },
        1 => Fallback::Bounce { sender: d.jid(), error: d.stanza(StanzaName::Message) },
        _ => Fallback::Drop,
    };
    let quota = Quota { is_talk: d.flag(), is_of_stranger: d.flag() };
    let unarchived = Unarchived { quota, bytes: d.number() as u32, fallback, is_imported: d.flag() };
    Tracking { holders: d.list(Dice::number).into(), unarchived: d.flag().then_some(unarchived.into()) }
}

fn pending_change(d: &mut Dice) -> PendingChange {
    match d.below(3) {
        0 => PendingChange::Taken { session: d.number(), upto: d.number() },
        1 => PendingChange::Resent { indexes: d.number()..=d.number(), holders: d.list(Dice::number).into() },
        _ => d.pick([PendingChange::GivenUp, PendingChange::DropImported]),
    }
}

fn seat(d: &mut Dice) -> SeatAbroad {
    use SeatStage::{Gapless, Joined, Joining, Left, Notified, Rejoining};

    SeatAbroad {
        occupant: d.jid(),
        stage: d.pick([Joining, Joined, Gapless, Left, Notified, Rejoining]),
        since: d.number(),
        changes: d.pick([0, 1, u32::MAX]),
        password: d.some(|d| RoomPassword(d.text())),
        cursor: d.some(|d| Cursor { id: d.some(Dice::text), time: Timestamp(d.number()) }),
        repair: d.some(repair).map(Box::new),
        own_lines: Vec::from_iter(d.some(own_line)),
        has_stale_list: d.flag(),
    }
}

fn own_line(d: &mut Dice) -> OwnMessage {
    OwnMessage { id: d.text(), stanza: d.stanza(StanzaName::Message), sent: d.number(), is_refused: d.flag() }
}

fn repair(d: &mut Dice) -> Repair {
    use RepairStep::{Archive, Discovery, Features, Join, Members, Pause, Ping, Waiting};

    Repair {
        step: d.pick([Waiting, Ping, Features, Discovery, Join, Pause, Members, Archive]),
        epoch: d.number(),
        request: d.number(),
        began: d.number(),
        due: d.number(),
        failures: d.number() as u32,
        pages: d.number() as u32,
        lines: d.number() as u32,
        stamp_us: d.number(),
        has_heard_room: d.flag(),
        has_dropped: d.flag(),
        early_held: u32::from(d.flag()),
        is_incomplete: d.flag(),
        has_warned: d.flag(),
        has_seat: d.flag(),
        awaits_subject: d.flag(),
        has_whole_list: d.flag(),
        has_relisted: d.flag(),
        is_bridge: d.flag(),
        has_read_subject: d.flag(),
        lists: d.number() as u32,
        held_since: d.flag().then(|| d.number()),
    }
}

fn held_line(d: &mut Dice) -> HeldMessage {
    HeldMessage { room: d.bare(), id: d.some(Dice::text), stanza: d.stanza(StanzaName::Message) }
}

fn known_occupant(d: &mut Dice) -> KnownOccupant {
    KnownOccupant {
        nick: d.text(),
        affiliation: d.text(),
        address: d.some(Dice::bare),
        identity: d.some(Dice::number),
        digest: d.number(),
        is_doubted: d.flag(),
    }
}

fn own_presence(d: &mut Dice) -> OwnPresence {
    OwnPresence { stanza: d.some(|d| d.stanza(StanzaName::Presence)), asked: d.some(Dice::jid) }
}

fn view(d: &mut Dice) -> RoomView {
    let occupants = d.some(|d| d.list(known_occupant).into());
    RoomView {
        room: d.bare(),
        occupants,
        subject: d.some(Dice::number),
        own: own_presence(d),
        asides: d.list(Dice::number),
        last_whisper: d.some(Dice::number),
    }
}

fn view_change(d: &mut Dice) -> ViewChange {
    match d.below(8) {
        0 => ViewChange::Begin(own_presence(d)),
        1 => ViewChange::Own(own_presence(d)),
        2 => ViewChange::Subject(d.number()),
        3 => ViewChange::Put(known_occupant(d)),
        4 => ViewChange::Remove(d.text()),
        5 => ViewChange::Aside(d.number()),
        6 => ViewChange::Whisper(d.number()),
        _ => {
            d.pick([ViewChange::End, ViewChange::Doubt, ViewChange::RemoveDoubted, ViewChange::Unlist, ViewChange::ForgetAsides])
        }
    }
}

fn seat_change(d: &mut Dice) -> SeatChange {
    match d.below(4) {
        2 => SeatChange::View(d.bare(), view_change(d)),
        0 => SeatChange::Replace(seat(d)),
        1 => SeatChange::Hold(held_line(d)),
        _ => SeatChange::Release(d.bare(), d.number() as u32),
    }
}

fn state(d: &mut Dice) -> SessionState {
    SessionState {
        presence: d.some(|d| (d.stanza(StanzaName::Presence), Timestamp(d.number()))),
        directed: d.list(Dice::jid),
        seats: d.list(seat),
        held_lines: d.list(held_line),
        views: d.list(view),
        caps: d.text(),
        wanted: d.text(),
        has_carbons: d.flag(),
        has_roster: d.flag(),
        has_blocklist: d.flag(),
        is_fetching: d.flag(),
        is_orphaned: d.flag(),
    }
}

fn envelope(d: &mut Dice, stanza: Encoded) -> Envelope {
    let content = match d.below(7) {
        6 => Content::FileLink(FileLink {
            file: FileId([d.number() as u8; 22]),
            message: MessageKey { digest: d.number(), has_id: d.flag() },
            change: d.pick([LinkChange::Added, LinkChange::Retracted, LinkChange::Moderated]),
        }),
        0 => d.pick([Content::Probe, Content::TeamProbe, Content::Blocked, Content::Withdrawn]),
        1 => Content::ItemProbe(d.text()),
        2 => Content::Event { node: d.text(), is_explicit: d.flag(), stanza },
        _ => {
            let variants = [Content::Stanza, Content::Presence, Content::Unavailable];
            d.pick(variants)(stanza)
        }
    };
    Envelope {
        number: d.number(),
        time: Timestamp(d.number()),
        from: d.jid(),
        generation: d.number(),
        to: d.list(Dice::jid),
        except: d.list(Dice::jid),
        content,
    }
}

fn step(d: &mut Dice, stanzas: &[Encoded; 3]) -> AccountStep {
    let (account, from, to, shard, stanza) = (d.bare(), d.jid(), d.jid(), d.number() as u16, d.pick(stanzas.clone()));
    let (receivers, carbons, salt, flag) =
        (d.list(Dice::session), d.list(Dice::session), d.some(|d| d.number() as u32), d.flag());
    match d.below(16) {
        0 => AccountStep::Session(SessionChange::Unbound { session: d.session() }),
        1 => AccountStep::State(d.session(), d.some(|d| d.pick([i8::MIN, 0, i8::MAX])), state(d).into()),
        2 => AccountStep::Value(d.serial(), Fragment::from_stored(&d.text())),
        3 => AccountStep::Trim(account, d.text(), d.number() as u32),
        4 => {
            let variants = [AccountStep::Sync, AccountStep::Erase];
            d.pick(variants)(account)
        }
        5 => AccountStep::Send(receivers, d.pick([Delivery::Session, Delivery::Account, Delivery::Reply]), stanza),
        6 => AccountStep::Send(receivers, d.pick([Delivery::Archived { to, is_copy: flag }, Delivery::Refusable(from)]), stanza),
        7 => AccountStep::Message(
            FiledMessage { account, from, to, stanza, salt, waits: flag, receivers, carbons, tracking: d.some(tracking) }.into(),
        ),
        11 => AccountStep::Pending(account, pending_change(d)),
        13 if flag => {
            let [archive, index, time] = [d.number(), d.number(), d.number()];
            let stanza = d.stanza(StanzaName::Message);
            let stanza_id = d.number().to_string();
            AccountStep::Wipe(
                AccountMessage { account, archive, index, time: Timestamp(time), stanza_id, from, to, stanza }.into(),
            )
        }
        13 => {
            let message = MovedMessage { time: Timestamp(d.number()), from, to, stanza: d.stanza(StanzaName::Message) };
            AccountStep::Import(account, ImportedMessage { id: d.text(), message, is_older: d.flag() }.into())
        }
        12 => AccountStep::Seat(d.session(), seat_change(d).into()),
        8 => {
            let variants = [AccountStep::Heard, AccountStep::Delivered];
            d.pick(variants)(shard, d.number())
        }
        9 | 10 => AccountStep::Post(shard, envelope(d, stanza)),
        _ => AccountStep::Data(account, record(d)),
    }
}

/// The steps of an entry share their stanzas, which the codec stores only once.
fn entry(d: &mut Dice) -> ShardEntry {
    let stanzas = [StanzaName::Message, StanzaName::Presence, StanzaName::Iq].map(|name| d.stanza(name));
    crate::codec::entry(ShardChange::Account { origin: None, steps: d.list(|d| step(d, &stanzas)) })
}

#[test]
fn any_steps_survive_their_encoding() {
    for seed in 0..1500 {
        let entry = entry(&mut Dice::new(seed));
        assert_eq!(decode(&encode(&entry, FEATURE_LEVEL)), Ok(entry), "seed {seed}");
    }
}

#[test]
fn garbled_steps_are_refused_or_read_without_a_panic() {
    let (mut dice, mut outcomes) = (Dice::new(1), [0; 2]);
    for _ in 0..500 {
        let bytes = encode(&entry(&mut dice), FEATURE_LEVEL);
        for _ in 0..10 {
            let (mut garbled, at) = (bytes.clone(), dice.below(bytes.len()));
            match dice.below(4) {
                0 => garbled.truncate(at),
                1 => garbled[at] = dice.pick([0, 0xff, b'@', b'/']),
                _ => garbled[at] ^= 1 << dice.below(8),
            }
            outcomes[usize::from(decode(&garbled).is_ok())] += 1;
        }
    }
    assert!(outcomes.iter().all(|count| *count > 500), "{outcomes:?}");
}
