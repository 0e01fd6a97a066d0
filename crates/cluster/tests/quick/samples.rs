//! One change of every kind, with every field other than its default.

#![allow(dead_code, missing_docs, clippy::unwrap_used)] // each test file uses a part of it

use conclave_muc::change::*;
use conclave_muc::config::{AllowPm, PresenceBroadcast};
use conclave_muc::trimming::{Oldest, Trimming, Waiting};
use conclave_muc::versions::{Follows, ListVersion, NamedVersions};
use conclave_muc::{Affiliation, Change, ClockTime, Expiry, JoinRequest, RequestChange, Role, RoomConfig, Seat, VCard};
use conclave_xmpp::{Attachment, BareJid, Element, Fragment, FullJid, MessageKind, Nick, Session, Timestamp, ns};

pub fn bare(text: &str) -> BareJid {
    BareJid::parse(text).unwrap()
}

pub fn session() -> Session {
    Session { jid: FullJid::parse("ann@h/phone").unwrap(), id: u64::MAX }
}

pub fn nick(text: &str) -> Nick {
    Nick::parse(text).unwrap()
}

pub fn fragment(text: &str) -> Fragment {
    Fragment::of([&Element::new("status", ns::CLIENT).with_text(text)])
}

pub fn seat() -> Seat {
    Seat {
        session: session(),
        attachment: Attachment(9),
        detached: None,
        presence: fragment("a<b"),
        lang: Some("de".into()),
        follows: Follows { affiliations: true, presences: true },
    }
}

pub fn end() -> Expiry {
    Expiry { clock: ClockTime(8), shown: Timestamp(9) }
}

pub fn said(historic: bool) -> Said {
    Said {
        nick: nick("Ann"),
        id: Some("1".into()),
        lang: Some("de".into()),
        content: fragment("hi"),
        historic,
        dated: true,
        keyed_id: true,
        retracts: Some("000000000000000712345678".into()),
        slowed: Some(Slowed { spoke: ClockTime(7), speakers_max: Some(2000) }),
        revisions: revisions(),
        skips_history: true,
        names_session: true,
        feed_only: !historic,
        unstored_id: !historic,
        is_archive_paused: false,
        remote: None,
    }
}

fn revisions() -> Vec<Retracted> {
    let of_the_room = Retracted {
        stanza_id: "000000000000000712345678".into(),
        nick: None,
        occupant_id: None,
        id: None,
        mentioned: Vec::new(),
        id_digests: Vec::new(),
        imported_at: None,
    };
    vec![
        Retracted {
            nick: Some(nick("Ann")),
            occupant_id: Some("a1".into()),
            id: Some("1".into()),
            mentioned: vec![bare("gus@h")],
            id_digests: vec![7, u64::MAX],
            ..of_the_room.clone()
        },
        of_the_room,
    ]
}

/// Every field differs from its default.
pub fn config() -> RoomConfig {
    RoomConfig {
        name: "Den".into(),
        description: "of foxes".into(),
        lang: "en".into(),
        public: true,
        persistent: true,
        members_only: true,
        moderated: true,
        secret: Some("sesame".into()),
        non_anonymous: true,
        change_subject: true,
        allow_invites: true,
        allow_pm: AllowPm::Affiliated,
        presence_broadcast: PresenceBroadcast { moderator: false, participant: false, visitor: false, none: true },
        member_list: vec![Role::Visitor, Role::Moderator],
        max_users: 7,
        history_length: 8,
        default_history: 9,
        archiving: false,
        enforce_nick: true,
        // `changes_of_level_4` has it.
        forward_mentions: false,
        // Fields of later levels are in `changes_of_level_4`.
        ..RoomConfig::default()
    }
}

pub fn changes() -> Vec<Change> {
    let creation = Creation {
        config: config(),
        occupant_key: [5; 32],
        locked_until: Some(Timestamp(7)),
        notes_time: true,
        notes_creator: true,
    };
    let join = Join {
        seat: seat(),
        nick: nick("Ann"),
        role: Role::Visitor,
        assigned_voice: None,
        is_assigned_visitor: false,
        is_privileged: false,
        renamed: true,
        replaces: FullJid::parse("ann@h/desk").ok(),
        history: HistoryWish { chars: Some(1), stanzas: Some(0), since: Some(Timestamp(3)) },
        known: NamedVersions { affiliations: Some(ListVersion(0)), presences: Some(ListVersion(u64::MAX)) },
        creation: Some(Box::new(creation)),
    };
    let plain_join = Join { history: HistoryWish::default(), creation: None, renamed: false, role: Role::None, ..join.clone() };
    let affiliation = |jid, affiliation| Item::Affiliation {
        jid: bare(jid),
        affiliation,
        nick: None,
        reason: None,
        evicted: None,
        roles: Vec::new(),
        until: None,
        is_of_team: false,
        keeps_wish: false,
    };
    let items = vec![
        Item::Role { nick: nick("Bob"), role: Role::Moderator, reason: None, mute: None },
        Item::Role {
            nick: nick("Bob"),
            role: Role::Participant,
            reason: Some(String::new()),
            mute: Some(Mute { until: end(), had_voice: true, others: vec![nick("Bobby")] }),
        },
        affiliation("h", Affiliation::Outcast),
        affiliation("a@h", Affiliation::None),
        affiliation("a@h", Affiliation::Member),
        affiliation("a@h", Affiliation::Admin),
        Item::Affiliation {
            jid: bare("a@h"),
            affiliation: Affiliation::Owner,
            nick: Some(nick("A")),
            reason: Some("why".into()),
            evicted: Some(nick("A")),
            roles: vec![(nick("Ann"), Role::None), (nick("Bob"), Role::Participant)],
            until: Some(end()),
            is_of_team: false,
            keeps_wish: false,
        },
    ];
    let actor = Some(Actor { nick: Some(nick("Ann")), jid: session().jid });
    let moderation = Moderation { actor, items, is_noted: true };
    let configure = |config, removed| {
        let roles = vec![(nick("Ann"), Role::Visitor)];
        Change::Configure(Configuration {
            removed,
            roles,
            ranks: Some(moderation.clone()),
            ..Configuration::of(Box::new(config))
        })
    };
    let private = |kind| Private {
        from: nick("A"),
        to: nick("B"),
        kind,
        id: None,
        lang: None,
        content: fragment("psst"),
        remote: None,
        is_copied: false,
    };
    let end = Destruction {
        alternate: Some(bare("s@c")),
        password: Some("p".into()),
        reason: Some("r".into()),
        tombstone_until: Some(Timestamp(9)),
    };
    let allow = |allow_pm| configure(RoomConfig { allow_pm, secret: None, ..RoomConfig::default() }, Vec::new());
    vec![
        Change::Join(join),
        Change::Join(plain_join),
        Change::Leave(Leave { session: session(), presence: fragment("bye"), lang: Some("de".into()), failed: true }),
        Change::Leave(Leave { session: session(), presence: Fragment::default(), lang: None, failed: false }),
        Change::Presence(seat()),
        Change::Rename(Rename { seat: seat(), from: nick("A"), to: nick("B"), renamed: true }),
        Change::Message(said(true)),
        Change::Message(Said { id: None, lang: None, ..said(false) }),
        Change::Subject { said: said(false), text: "news".into() },
        Change::Private(private(MessageKind::Normal)),
        Change::Private(private(MessageKind::Chat)),
        Change::Private(private(MessageKind::Headline)),
        Change::Moderate(Moderation { actor: None, ..moderation.clone() }),
        Change::Moderate(Moderation {
            actor: Some(Actor { nick: None, jid: session().jid }),
            items: Vec::new(),
            is_noted: false,
        }),
        Change::Moderate(moderation.clone()),
        Change::Register {
            jid: bare("a@h"),
            nick: nick("A"),
            affiliation: Affiliation::Member,
            is_of_domain: false,
            wants_copies: false,
        },
        Change::Unregister { jid: bare("a@h") },
        configure(config(), vec![nick("A"), nick("B")]),
        allow(AllowPm::Anyone),
        allow(AllowPm::Participants),
        allow(AllowPm::Moderators),
        allow(AllowPm::Nobody),
        Change::Destroy(end),
        Change::Destroy(Destruction::default()),
        Change::Detach { attachment: Attachment(u64::MAX) },
        Change::Reattach { session: session(), attachment: Attachment(3) },
        Change::Expire { session: session(), since: 77 },
        Change::Lost { attachment: Attachment(4) },
    ]
}

/// One change of every kind that feature level 3 brings.
pub fn changes_of_level_3() -> Vec<Change> {
    let item = |nick| Item::Affiliation {
        jid: bare("a@h"),
        affiliation: Affiliation::Owner,
        nick,
        reason: Some("why".into()),
        evicted: None,
        roles: Vec::new(),
        until: None,
        is_of_team: false,
        keeps_wish: false,
    };
    vec![
        Change::Announce(Announcement {
            nick: Some(nick("Herald")),
            id: Some("7".into()),
            content: fragment("news"),
            from: Some(bare("a@h")),
            subject: Some(String::new()),
            retry_window: Some(ClockTime(7)..ClockTime(9)),
        }),
        Change::Announce(Announcement { content: fragment("news"), ..Announcement::default() }),
        Change::Create(Box::new(WholeRoom {
            is_imported: true,
            config: config(),
            occupant_key: [6; 32],
            items: vec![item(None), item(Some(nick("A")))],
            notes_time: true,
        })),
    ]
}

/// The changes that feature level 4 brings, with its fields of a configuration.
pub fn changes_of_level_4() -> Vec<Change> {
    let retraction = |reason| {
        Change::Retract(Retraction {
            id: "000000000000000712345678".into(),
            by: Some(nick("Ann")),
            reason,
            revisions: revisions(),
            feed_only: true,
        })
    };
    let config = RoomConfig {
        forward_mentions: true,
        contacts: vec![bare("ann@h"), bare("bob@h")],
        logs: "https://h/den".into(),
        shows_occupants: true,
        slow_mode_seconds: 20,
        archive_days: 7,
        archive_messages: 100,
        keeps_archive: true,
        ..config()
    };
    let configuration = Configuration::of(Box::new(config));
    let changes = [
        retraction(None),
        retraction(Some("spam".into())),
        Change::Configure(configuration),
        Change::Unmute(Unmute { jid: bare("a@h"), heard: vec![nick("A")] }),
    ];
    changes.into_iter().chain(changes_of_tokens()).chain(changes_of_looks()).collect()
}

/// The changes that feature level 12 brings.
pub fn changes_of_level_12() -> Vec<Change> {
    let config = Box::new(RoomConfig { guests: Some(Role::Visitor), ..config() });
    vec![Change::Configure(Configuration::of(config))]
}

/// The changes that feature level 6 brings.
pub fn changes_of_level_6() -> Vec<Change> {
    let item = Item::Affiliation {
        jid: bare("a@h"),
        affiliation: Affiliation::Member,
        nick: Some(nick("A")),
        reason: None,
        evicted: None,
        roles: Vec::new(),
        until: None,
        is_of_team: false,
        keeps_wish: false,
    };
    let invited = Invited { number: 3, inviter: bare("ann@h"), nick: nick("Ann"), invitee: bare("a@h"), until: Timestamp(9) };
    let invite = |is_noted| {
        let memberships = Some(Moderation { actor: None, items: vec![item.clone()], is_noted });
        Change::Invite(Invitations { memberships, remembered: vec![invited.clone()], forgotten: vec![1, 2] })
    };
    vec![
        invite(true),
        invite(false),
        Change::Invite(Invitations::default()),
        Change::Reaffirm(vec![item]),
        Change::TrimHistory(Timestamp(7)),
    ]
}

/// Changes of an import.
pub fn changes_of_level_13() -> Vec<Change> {
    let result = "<result xmlns='urn:xmpp:mam:2' id='old'><forwarded xmlns='urn:xmpp:forward:0'>\
        <delay xmlns='urn:xmpp:delay' stamp='2020-01-01T00:00:00Z'/><message xmlns='jabber:client' from='r@c/Ann' type='groupchat'>\
        <subject>s</subject><x xmlns='http://jabber.org/protocol/muc#user'><item jid='ann@h/1'/></x></message></forwarded></result>";
    let result = conclave_xmpp::stanza_text::element(result.as_bytes()).unwrap();
    let imported = conclave_muc::import_export::ImportedMessage::of_result(&bare("r@c"), &result, true).unwrap();
    let subject = conclave_muc::Subject { message: imported.message.clone(), text: "s".into() };
    vec![Change::Import(imported), Change::ImportSubject(Some(subject)), Change::ImportSubject(None)]
}

/// Changes of feature level 22: limits that erase, what they erase, and a line while the archive is off.
pub fn trims() -> Vec<Change> {
    let config = Box::new(RoomConfig { archive_days: 1, limits_erase: true, ..config() });
    let waiting = vec![Waiting { hidden: Oldest { archive: 7, older: 3, history: 8 }, since: ClockTime(9) }];
    vec![
        Change::Configure(Configuration { resends_presences: true, ..Configuration::of(config) }),
        Change::Message(Said { is_archive_paused: true, ..said(true) }),
        Change::Trim(Trimming::default().into()),
        Change::Trim(Trimming { erased: Oldest { archive: 5, older: 4, history: 6 }, waiting, messages_max: 7 }.into()),
        Change::ImportDates([None, Some(Timestamp(8))].map(|since| MembershipDate { jid: bare("a@h"), since }).into()),
        Change::Message(Said { remote: Some(RemoteMessage { digest: "d".into(), stream: 9 }), ..said(true) }),
    ]
}

/// Changes of invite tokens.
fn changes_of_tokens() -> Vec<Change> {
    let token =
        |left| InviteToken { token: "t".into(), creator: bare("a@h"), login_version: 0, serial: 0, until: Timestamp(9), left };
    let membership = Item::Affiliation {
        jid: bare("ann@h"),
        affiliation: Affiliation::Member,
        nick: None,
        reason: None,
        evicted: None,
        roles: vec![(nick("Ann"), Role::Participant)],
        until: None,
        is_of_team: false,
        keeps_wish: false,
    };
    let join = Join {
        seat: seat(),
        nick: nick("Ann"),
        role: Role::Participant,
        assigned_voice: None,
        is_assigned_visitor: false,
        is_privileged: false,
        renamed: false,
        replaces: None,
        history: HistoryWish::default(),
        known: NamedVersions::default(),
        creation: None,
    };
    vec![
        Change::Token(TokenChange::Issued(token(None))),
        Change::Token(TokenChange::Issued(token(Some(1)))),
        Change::Token(TokenChange::Revoked("t".into())),
        Change::Admit(Box::new(Admission { token: "t".into(), membership, join })),
    ]
}

/// Changes of vCards and hats.
fn changes_of_looks() -> Vec<Change> {
    let (jid, uri) = (bare("a@h"), "urn:x:speaker".to_owned());
    let create = |hue| HatStep::Create { uri: uri.clone(), title: "Speaker".into(), hue };
    let steps = [
        create(Some("327.25".to_owned())),
        create(None),
        HatStep::Destroy { uri: uri.clone() },
        HatStep::Assign { jid: jid.clone(), uri: uri.clone() },
        HatStep::Unassign { jid: jid.clone(), uri: uri.clone() },
        HatStep::Forget { jid },
    ];
    let execution = Some(Execution { node: "urn:x:command".into(), session_id: "7".into() });
    let hats = steps.into_iter().map(|step| Change::Hat(HatChange { execution: execution.clone(), step }));
    let deleted = HatChange { execution: None, step: HatStep::Forget { jid: bare("b@h") } };
    let vcard = VCard { content: fragment("Den"), hashes: vec!["ab".into(), "cd".into()] };
    let others = [Change::VCard(Some(vcard.into())), Change::VCard(None), Change::Hat(deleted)];
    hats.chain(others).collect()
}

/// The mute of an account, and its end.
pub fn account_mutes() -> [Change; 2] {
    let muted = conclave_muc::Muted { until: Expiry { clock: ClockTime(7), shown: Timestamp(9) }, had_voice: true };
    [Some(muted), None].map(|muted| {
        let item = Item::Mute { jid: bare("a@h"), muted, reason: Some("spam".into()), roles: vec![(nick("A"), Role::Visitor)] };
        Change::Moderate(Moderation { actor: None, items: vec![item], is_noted: true })
    })
}

/// No home decides them below feature level 22.
pub fn request_changes() -> [Change; 4] {
    let until = Expiry { clock: ClockTime(7), shown: Timestamp(9) };
    let request = JoinRequest { jid: bare("a@h"), nick: nick("A"), text: "hi".into(), asked: Timestamp(3), until, outcome: None };
    [
        RequestChange::Made(request.into()),
        RequestChange::Declined { jid: bare("a@h"), actor: Actor { nick: Some(nick("Ann")), jid: session().jid } },
        RequestChange::Expired(bare("a@h")),
        RequestChange::Dropped(bare("a@h")),
    ]
    .map(Change::Request)
}

/// Joins with a role that the backend has assigned.
pub fn assigned_joins() -> [Change; 2] {
    let Some(Change::Join(join)) = changes().into_iter().find(|change| matches!(change, Change::Join(_))) else {
        panic!("the samples have no join");
    };
    [true, false]
        .map(|has_voice| Change::Join(Join { assigned_voice: Some(has_voice), is_assigned_visitor: !has_voice, ..join.clone() }))
}

pub fn registration_through_domain() -> Change {
    Change::Register {
        jid: bare("a@h"),
        nick: nick("A"),
        affiliation: Affiliation::Member,
        is_of_domain: true,
        wants_copies: true,
    }
}
