//! Operations that send messages and invitations from a room.

use clap::Args;
use conclave_cluster::meta::ApiRight;
use conclave_muc::service_request::ServiceRequest;
use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::in_time;
use crate::admin::rooms::Rooms;
use crate::admin::{AdminError, AdminRequest, AdminResponse, AdminResult, Reason};
use crate::http::api::calls::{Call, Verb};
use crate::http::api::schema::{Address, MessageId, MessageText, Nick, ReasonText, RoomName};

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomSay {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// The message text
    #[arg(id = "text", value_name = "TEXT")]
    #[schemars(with = "MessageText", description = "The text. As XML it also has to fit the setting `groupchat_bytes_max`")]
    pub body: String,
    /// The message id; the room drops a duplicate of any of its last 64 ids, so a retry is safe
    #[arg(long, value_name = "ID")]
    #[schemars(with = "Option<MessageId>")]
    pub id: Option<String>,
    /// The sender's nick, which no user may have in the room; some clients hide a message without one
    #[arg(long, value_name = "NICK")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Nick>", extend("example" = "Gardener"))]
    pub nick: Option<String>,
}

impl RoomSay {
    pub(crate) async fn run(self, rooms: &dyn Rooms) -> AdminResult {
        rooms.change(&self.room, ServiceRequest::Say { body: self.body, id: self.id, nick: self.nick }).await
    }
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

impl RoomInvite {
    pub(crate) async fn run(self, rooms: &dyn Rooms) -> AdminResult {
        let (room, jid) = (rooms.domains().room(&self.room)?, rooms.domains().account(&self.jid)?);
        let inviter = self.from.map(|from| rooms.domains().account(&from)).transpose()?;
        if let Some(unknown) = inviter.as_ref().filter(|inviter| !rooms.may_exist(inviter)) {
            return Err(AdminError { reason: Reason::Absent, text: format!("there is no account {unknown} to invite from") });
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
) -> Result<AdminResult, String> {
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
        return Ok(Ok(AdminResponse::RoomChanged { room: room.to_string() }));
    }
    let member = if is_new_member { format!("; {jid} is now a member of {room} and can join it") } else { String::new() };
    let text = format!("{jid} takes no message from this room now, so the invitation was not delivered{member}");
    Ok(Err(AdminError { reason: Reason::Absent, text }))
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::new(Verb::Post, "/rooms/{room}/messages", ApiRight::Messages, AdminRequest::RoomSay)
            .named("say", "room say", "Send a message from the room to all occupants")
            .fails(&[404, 409, 422]),
        // Inviting requires `ApiRight::Rooms`, because an invitation can grant access to a members-only room.
        Call::new(Verb::Post, "/rooms/{room}/invitations", ApiRight::Rooms, AdminRequest::RoomInvite).named(
            "invite",
            "room invite",
            "Invite a user to a room; in a members-only room the user becomes a member",
        ),
    ]
}
