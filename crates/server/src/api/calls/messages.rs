//! Calls that send messages and invitations.

use conclave_cluster::meta::ApiRight;
use conclave_muc::service_request::SAY_ID;

use super::{Call, Gives, REASON, Verb, Work};
use crate::admin::Ask;
use crate::api::fields::{Kind, may, must};

/// The most characters of a message: more than people read, and within the bounds of a request.
const BODY_CHARS_MAX: usize = 20_000;

pub(super) const CALLS: &[Call] = &[
    Call {
        id: "say",
        verb: Verb::Post,
        path: "/rooms/{room}/messages",
        summary: "Send a message from the room to all occupants",
        command: "room say",
        right: ApiRight::Messages,
        query: &[],
        body: &[
            must(
                "body",
                Kind::Text(BODY_CHARS_MAX),
                "The text. As XML it also has to fit the setting `groupchat_bytes_max`",
                r#""The garden closes at ten.""#,
            ),
            may(
                "id",
                Kind::Text(SAY_ID.max()),
                "The message id. The room drops a duplicate of a recent id, so the request is safe to retry",
                r#""closing-2026-12-24""#,
            ),
        ],
        gives: Gives::Nothing,
        fails: &[404, 422],
        work: |given| Work::Ask(Ask::RoomSay { room: given.text("room"), body: given.text("body"), id: given.find("id") }),
    },
    Call {
        id: "invite",
        verb: Verb::Post,
        path: "/rooms/{room}/invitations",
        summary: "Invite a user to a room; in a members-only room the user becomes a member",
        command: "room invite",
        // An invitation can grant access to a members-only room.
        right: ApiRight::Rooms,
        query: &[],
        body: &[must("jid", Kind::Jid, "A bare JID", r#""juliet@example.org""#), REASON],
        gives: Gives::Nothing,
        fails: &[404, 422],
        work: |given| {
            Work::Ask(Ask::RoomInvite { room: given.text("room"), jid: given.text("jid"), reason: given.find("reason") })
        },
    },
];
