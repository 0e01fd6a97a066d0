//! Calls about the people of a room: their affiliations, their roles, and who changed them.

use conclave_cluster::meta::ApiRight;

use super::{Call, Gives, NEXT, PAGED, REASON, Verb, Work};
use crate::admin::Ask;
use crate::api::fields::{AFFILIATIONS, Field, Kind, may, must};

/// Seconds.
const A_YEAR: Kind = Kind::Number(1, 366 * 86_400);
const UNTIL: Field =
    may("until", Kind::Number(0, u64::MAX), "When the ban or mute expires, in Unix seconds. Null: it does not expire", "");

pub(super) const CALLS: &[Call] = &[
    Call {
        id: "list_affiliations",
        verb: Verb::Get,
        path: "/rooms/{room}/affiliations",
        summary: "List the affiliations of a room, sorted by JID",
        command: "room affiliations",
        right: ApiRight::Rooms,
        query: PAGED,
        body: &[],
        gives: Gives::Object(&[
            must(
                "affiliations",
                Kind::Lines(&[
                    must("jid", Kind::Said, "A bare JID", ""),
                    must("affiliation", Kind::Word(AFFILIATIONS), "The user's affiliation with the room", ""),
                    may("nick", Kind::Said, "The reserved nick", ""),
                    may("reason", Kind::Said, "The reason that was given", ""),
                    UNTIL,
                ]),
                "One page of affiliations",
                r#"[{"jid": "romeo@example.org", "affiliation": "owner", "nick": null, "reason": null, "until": null}]"#,
            ),
            NEXT,
        ]),
        fails: &[404, 422],
        work: |given| Work::Ask(Ask::RoomAffiliations { room: given.text("room"), behind: given.find("after") }),
    },
    Call {
        id: "set_affiliation",
        verb: Verb::Put,
        path: "/rooms/{room}/affiliations/{jid}",
        summary: "Set a user's affiliation with a room; `none` removes it, `outcast` is a ban",
        command: "room affiliate",
        right: ApiRight::Rooms,
        query: &[],
        body: &[
            must("affiliation", Kind::Word(AFFILIATIONS), "The new affiliation", r#""member""#),
            REASON,
            may("seconds", A_YEAR, "The number of seconds after which a ban expires", ""),
        ],
        gives: Gives::Nothing,
        fails: &[404, 409, 422],
        work: |given| {
            Work::Ask(Ask::RoomAffiliate {
                room: given.text("room"),
                jid: given.text("jid"),
                affiliation: given.text("affiliation"),
                reason: given.find("reason"),
                seconds: given.number("seconds"),
            })
        },
    },
    Call {
        id: "list_occupants",
        verb: Verb::Get,
        path: "/rooms/{room}/occupants",
        summary: "List the occupants of a room, sorted by nick",
        command: "room occupants",
        right: ApiRight::Rooms,
        query: PAGED,
        body: &[],
        gives: Gives::Object(&[
            must(
                "occupants",
                Kind::Lines(&[
                    must("nick", Kind::Said, "The nick", ""),
                    must("jid", Kind::Said, "A bare JID", ""),
                    must("role", Kind::Said, "`moderator`, `participant` or `visitor`", ""),
                    must("affiliation", Kind::Word(AFFILIATIONS), "The user's affiliation with the room", ""),
                    UNTIL,
                ]),
                "One page of occupants",
                r#"[{"nick": "Romeo", "jid": "romeo@example.org", "role": "moderator", "affiliation": "owner", "until": null}]"#,
            ),
            NEXT,
        ]),
        fails: &[404, 422],
        work: |given| Work::Ask(Ask::RoomOccupants { room: given.text("room"), behind: given.find("after") }),
    },
    Call {
        id: "set_role",
        verb: Verb::Put,
        path: "/rooms/{room}/occupants/{nick}",
        summary: "Set the role of an occupant; a `visitor` has no voice",
        command: "room role",
        right: ApiRight::Rooms,
        query: &[],
        body: &[
            must("role", Kind::Word(&["moderator", "participant", "visitor"]), "The new role", r#""visitor""#),
            REASON,
            may("seconds", A_YEAR, "The number of seconds after which a visitor regains voice", "600"),
        ],
        gives: Gives::Nothing,
        fails: &[404, 422],
        work: |given| {
            Work::Ask(Ask::RoomRole {
                room: given.text("room"),
                nick: given.text("nick"),
                role: given.text("role"),
                reason: given.find("reason"),
                seconds: given.number("seconds"),
            })
        },
    },
    Call {
        id: "list_moderations",
        verb: Verb::Get,
        path: "/rooms/{room}/moderations",
        summary: "List the moderation log of a room: the last 200 role and affiliation changes, oldest first",
        command: "room audit",
        right: ApiRight::Rooms,
        query: PAGED,
        body: &[],
        gives: Gives::Object(&[
            must(
                "moderations",
                Kind::Lines(&[
                    must("id", Kind::Said, "Later changes have greater ids", ""),
                    must("time", Kind::Number(0, u64::MAX), "When the change was made, in Unix seconds", ""),
                    must("by", Kind::Said, "Who made the change; the room domain stands for a server operator", ""),
                    must("jid", Kind::Said, "The target of the change: a bare JID or a domain", ""),
                    may("nick", Kind::Said, "The nick of the occupant", ""),
                    may("role", Kind::Said, "The new role; `none` is a kick. Null: an affiliation changed", ""),
                    may("affiliation", Kind::Word(AFFILIATIONS), "The new affiliation. Null: a role changed", ""),
                    may("reason", Kind::Said, "The reason that was given", ""),
                    UNTIL,
                ]),
                "One page of changes",
                r#"[{"id": "000000000000002a", "time": 1793239200, "by": "romeo@example.org", "jid": "tybalt@example.org",
                    "affiliation": "outcast", "reason": "brawling", "until": 1793246400}]"#,
            ),
            NEXT,
        ]),
        fails: &[404, 422],
        work: |given| Work::Ask(Ask::RoomModerations { room: given.text("room"), behind: given.find("after") }),
    },
    Call {
        id: "kick_occupant",
        verb: Verb::Delete,
        path: "/rooms/{room}/occupants/{nick}",
        summary: "Kick an occupant, who can rejoin",
        command: "room kick",
        right: ApiRight::Rooms,
        query: &[REASON],
        body: &[],
        gives: Gives::Nothing,
        fails: &[404, 422],
        work: |given| {
            Work::Ask(Ask::RoomKick { room: given.text("room"), nick: given.text("nick"), reason: given.find("reason") })
        },
    },
];
