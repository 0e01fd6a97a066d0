//! Operations that send messages and invitations from a room.

use clap::Args;
use conclave_meta::ApiRight;
use conclave_muc::service_request::ServiceRequest;
use conclave_muc::service_request::post::{Post, stanza_id_of};
use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::in_time;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::percent::encoded;
use crate::admin::api::schema::{Address, JsonPayload, MessageId, MessageText, Nick, ReasonText, RoomName, RoomSubject};
use crate::admin::api::validate::check_json;
use crate::admin::rooms::Rooms;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, RoomChanged};

#[derive(Args, Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomSay {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// The message text
    #[arg(id = "text", value_name = "TEXT", required_unless_present_any = ["payload", "subject"])]
    #[schemars(
        with = "Option<MessageText>",
        description = "The text. As XML it also has to fit the setting `groupchat_bytes_max`"
    )]
    pub body: Option<String>,
    /// The message id; the room drops a duplicate of its last 64 ids and of all from the last two minutes, so a retry is safe
    #[arg(long, value_name = "ID")]
    #[schemars(with = "Option<MessageId>")]
    pub id: Option<String>,
    /// The sender's nick, which no user may have in the room; some clients hide a message without one
    #[arg(long, value_name = "NICK")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Nick>", extend("example" = "Gardener"))]
    pub nick: Option<String>,
    /// A JSON value for programs, sent with the text or alone (XEP-0335)
    #[arg(id = "payload", long = "payload", value_name = "JSON", value_parser = json_payload)]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<JsonPayload>")]
    pub json: Option<Value>,
    /// Without a text, the room's new subject, or empty to clear it; with a text, the subject of this message only
    #[arg(long, value_name = "TEXT")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<RoomSubject>")]
    #[schemars(description = "Without `body`, the room's new subject; empty clears it. Requires the permission `moderate` too")]
    pub subject: Option<String>,
    /// Send as this account, under its reserved nick
    #[arg(long, value_name = "ACCOUNT", conflicts_with = "nick")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Address>")]
    #[schemars(description = "Send as this account, under its reserved nick. Requires the permission `rooms` too")]
    pub from: Option<String>,
}

impl Operation for RoomSay {
    fn audit(&self) -> Audit {
        let sender = self.from.as_ref().map(|from| format!(" as {from:?}")).unwrap_or_default();
        Audit::Routine(format!("send a message to the room {}{sender}", self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let RoomSay { room, body, id, nick, json, subject, from } = self;
        let from = from.map(|from| context.rooms().domains().account(&from)).transpose()?;
        let post = Post { body, json: json.map(|json| json.to_string()), subject, id, nick, from };

        let (room, receipt) = context.rooms().send(&room, post.into_request()).await?;
        Ok(RoomChanged { stanza_id: receipt.as_ref().and_then(stanza_id_of), ..RoomChanged::of(&room) })
    }
}

fn json_payload(text: &str) -> Result<Value, String> {
    let value = serde_json::from_str(text).map_err(|cause| format!("not valid JSON: {cause}"))?;
    check_json(&value)?;
    Ok(value)
}

/// Sends a direct invitation (XEP-0249), or a mediated one if it names an inviter.
#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomInvite {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// romeo or romeo@example.org
    #[schemars(with = "Address", extend("example" = "juliet@example.org"))]
    pub jid: String,
    /// The reason shown to the user
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<ReasonText>")]
    pub reason: Option<String>,
    /// The account that is shown as the inviter; some clients hide an invitation without one
    #[arg(long, value_name = "ACCOUNT")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Address>", extend("example" = "romeo@example.org"))]
    pub from: Option<String>,
}

impl Operation for RoomInvite {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("invite {} into the room {}", self.jid, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let rooms = context.rooms();
        let (room, jid) = (rooms.domains().room(&self.room)?, rooms.domains().account(&self.jid)?);
        let inviter = self.from.map(|from| rooms.domains().account(&from)).transpose()?;
        if let Some(unknown) = inviter.as_ref().filter(|inviter| !rooms.may_exist(inviter)) {
            return Err(AdminError::absent(format!("there is no account {unknown} to invite from")));
        }

        in_time(invite(rooms, room, jid, inviter, self.reason)).await?
    }
}

/// Invites a user to a room. For a members-only room, this may send the request twice: the first one makes the user a member, and
/// the second one produces the invitation.
async fn invite(
    rooms: &dyn Rooms,
    room: BareJid,
    jid: BareJid,
    inviter: Option<BareJid>,
    reason: Option<String>,
) -> Result<AdminResult<RoomChanged>, String> {
    let request = ServiceRequest::Invite { jid: jid.clone(), reason };
    let mut made = rooms.act(room.clone(), request.clone()).await?;
    let is_new_member = matches!(made, Ok(None));
    if is_new_member {
        made = rooms.act(room.clone(), request).await?;
    }
    let invitation = match made {
        Ok(Some(invitation)) => invitation,
        Ok(None) => {
            return Err(format!("{jid} is now a member of {room}, but the room's home did not create an invitation; retry"));
        }
        Err(why) => return Ok(Err(why.refusal(&room))),
    };
    if rooms.invite(room.clone(), jid.clone(), inviter, invitation).await? {
        return Ok(Ok(RoomChanged::of(&room)));
    }
    let member = if is_new_member { format!("; {jid} is now a member of {room} and can join it") } else { String::new() };
    let text = format!("{jid} takes no message from this room now, so the invitation was not delivered{member}");
    Ok(Err(AdminError::absent(text)))
}

fn message_path(posted: RoomChanged) -> Option<String> {
    Some(format!("/rooms/{}/messages/{}", encoded(&posted.room), encoded(&posted.stanza_id?)))
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<RoomSay>(Verb::Post, "/rooms/{room}/messages", ApiRight::Messages)
            .named("say", "room say", "Send a message from the room to all occupants")
            .locates(message_path)
            .needs_one_of(&["body", "json", "subject"])
            .restricts("from", ApiRight::Rooms)
            .restricts("subject", ApiRight::Moderate)
            .fails(&[404, 409, 422]),
        // Inviting requires `ApiRight::Rooms`, because an invitation can grant access to a members-only room.
        Call::of::<RoomInvite>(Verb::Post, "/rooms/{room}/invitations", ApiRight::Rooms)
            .named("invite", "room invite", "Invite a user to a room; in a members-only room the user becomes a member")
            .gives_nothing(),
    ]
}
