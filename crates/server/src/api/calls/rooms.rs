//! Calls that see and change rooms.

use conclave_cluster::meta::ApiRight;

use super::{AFTER, Call, Gives, LIMIT, NEXT, REASON, Verb, Work};
use crate::admin::Ask;
use crate::api::fields::{Field, Kind, may, must};

const ROOM: Field = must("room", Kind::Said, "The address of the room", r#""garden@conference.example.org""#);
const OCCUPANTS: Field = may("occupants", Kind::Number(0, u64::MAX), "The number of occupants", "3");
const DETACHED: Field =
    may("detached", Kind::Number(0, u64::MAX), "The number of occupants who just lost their connection and may reconnect", "0");
const PERSISTENT: Field = may("persistent", Kind::Flag, "Whether the room is kept after the last occupant leaves", "true");
const TRAITS: Field = may(
    "traits",
    Kind::Texts,
    "Those of `members-only`, `moderated`, `password`, `hidden` and `locked` that apply",
    r#"["members-only"]"#,
);
const IDLE_DAYS: Kind = Kind::Number(1, 36_500);
const OPTIONS_ABOUT: &str =
    "Fields of the room configuration form (XEP-0045 §10.2), with or without the prefix `muc#roomconfig_`";
const OPTIONS: &str = r#"{"roomname": "The garden", "persistentroom": true, "maxusers": 50}"#;

pub(super) const CALLS: &[Call] = &[
    Call {
        id: "list_rooms",
        verb: Verb::Get,
        path: "/rooms",
        summary: "List all rooms or only idle ones, sorted by JID",
        command: "room list",
        right: ApiRight::Rooms,
        query: &[
            AFTER,
            LIMIT,
            may("idle_days", IDLE_DAYS, "Return only empty rooms that have had no activity for this number of days", ""),
        ],
        body: &[],
        gives: Gives::Object(&[
            must(
                "rooms",
                Kind::Lines(&[
                    ROOM,
                    OCCUPANTS,
                    DETACHED,
                    PERSISTENT,
                    TRAITS,
                    may(
                        "used",
                        Kind::Number(0, u64::MAX),
                        "The time of the last activity, in Unix seconds. Only with `idle_days`; items then have only \
                         `room` and `used`",
                        "",
                    ),
                ]),
                "One page of rooms",
                r#"[{"room": "garden@conference.example.org", "occupants": 3, "detached": 0, "persistent": true, "traits": []}]"#,
            ),
            NEXT,
        ]),
        fails: &[422],
        work: |given| {
            Work::Ask(match given.number("idle_days") {
                Some(days) => Ask::RoomIdle { days, behind: given.find("after") },
                None => Ask::RoomList { behind: given.find("after") },
            })
        },
    },
    Call {
        id: "create_room",
        verb: Verb::Post,
        path: "/rooms",
        summary: "Create a room with its options and affiliations atomically; users can join it immediately",
        command: "room create",
        right: ApiRight::Rooms,
        query: &[],
        body: &[
            must("name", Kind::Jid, "`garden`, or `garden@conference.example.org`", r#""garden""#),
            may(
                "owner",
                Kind::Jid,
                "`romeo`, or a bare JID. Without an owner, only service admins can manage the room",
                r#""romeo@example.org""#,
            ),
            may("options", Kind::Options, OPTIONS_ABOUT, OPTIONS),
            may(
                "affiliations",
                Kind::Affiliations,
                "Bare JIDs, each with its affiliation",
                r#"{"juliet@example.org": "member"}"#,
            ),
        ],
        gives: Gives::Made(&[ROOM]),
        fails: &[409, 422],
        work: |given| {
            Work::Ask(Ask::RoomCreate {
                room: given.text("name"),
                owner: given.find("owner"),
                options: given.options("options"),
                affiliations: given.texts("affiliations"),
            })
        },
    },
    Call {
        id: "destroy_idle_rooms",
        verb: Verb::Delete,
        path: "/rooms",
        summary: "Destroy idle rooms",
        command: "room idle",
        right: ApiRight::Rooms,
        query: &[
            must("idle_days", IDLE_DAYS, "Destroy empty rooms that have had no activity for this number of days", "365"),
            AFTER,
            LIMIT,
            REASON,
        ],
        body: &[],
        gives: Gives::Object(&[
            must("destroyed", Kind::Texts, "The addresses of the rooms", r#"["garden@conference.example.org"]"#),
            NEXT,
        ]),
        fails: &[422],
        work: |given| Work::DestroyIdle {
            days: given.number("idle_days").unwrap_or(u32::MAX),
            behind: given.find("after"),
            reason: given.find("reason"),
        },
    },
    Call {
        id: "show_room",
        verb: Verb::Get,
        path: "/rooms/{room}",
        summary: "Show a room, its options and its home",
        command: "room show",
        right: ApiRight::Rooms,
        query: &[],
        body: &[],
        gives: Gives::Object(&[
            ROOM,
            OCCUPANTS,
            DETACHED,
            PERSISTENT,
            TRAITS,
            must("shard", Kind::Number(0, 65_535), "The shard that the room is in", "3"),
            may(
                "home",
                Kind::Number(0, u32::MAX as u64),
                "The node that serves the room. Null: the room has no home right now",
                "1",
            ),
            may(
                "epoch",
                Kind::Number(0, u64::MAX),
                "The log index at which that node became the home. Null: unknown to the node that answered",
                "7",
            ),
            must(
                "options",
                Kind::OptionsShown,
                "Fields of the room configuration form, in a format that requests accept",
                r#"{"roomname": ["The garden"], "persistentroom": ["1"]}"#,
            ),
        ]),
        fails: &[404, 422],
        work: |given| Work::ShowRoom(given.text("room")),
    },
    Call {
        id: "set_room_options",
        verb: Verb::Patch,
        path: "/rooms/{room}",
        summary: "Change options of a room; other options keep their values",
        command: "room set",
        right: ApiRight::Rooms,
        query: &[],
        body: &[must("options", Kind::Options, OPTIONS_ABOUT, OPTIONS)],
        gives: Gives::Nothing,
        fails: &[404, 422],
        work: |given| Work::Ask(Ask::RoomSet { room: given.text("room"), options: given.options("options") }),
    },
    Call {
        id: "destroy_room",
        verb: Verb::Delete,
        path: "/rooms/{room}",
        summary: "Permanently destroy a room and all its data; its occupants are notified",
        command: "room destroy",
        right: ApiRight::Rooms,
        query: &[REASON, may("alternate", Kind::Jid, "The room that its occupants are told to join instead", r#""meadow""#)],
        body: &[],
        gives: Gives::Nothing,
        fails: &[404, 422],
        work: |given| {
            Work::Ask(Ask::RoomDestroy {
                room: given.text("room"),
                reason: given.find("reason"),
                alternate: given.find("alternate"),
                idle_days: None,
            })
        },
    },
];
