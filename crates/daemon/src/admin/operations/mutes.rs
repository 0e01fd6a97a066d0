//! Operations on the timed mutes of a room.

use clap::Args;
use conclave_meta::ApiRight;
use conclave_muc::service_request::ServiceRequest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{AccountName, ReasonText, RoomName, Seconds};
use crate::admin::cluster::units::span;
use crate::admin::{AdminContext, AdminResult, Audit, Operation, RoomChanged};
use crate::args::positive_seconds;

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomMute {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// tybalt or tybalt@example.org
    #[schemars(with = "AccountName", extend("example" = "tybalt@example.org"))]
    pub jid: String,
    /// The duration of the mute, such as 30m, 2h or 7d
    #[arg(long = "for", value_name = "TIME", value_parser = positive_seconds)]
    #[schemars(with = "Seconds", description = "The number of seconds after which the mute expires", extend("example" = 600))]
    pub seconds: u32,
    /// The reason shown to all occupants
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<ReasonText>")]
    pub reason: Option<String>,
}

impl Operation for RoomMute {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("mute {:?} for {} in the room {}", self.jid, span(self.seconds.into()), self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let jid = context.rooms().domains().account(&self.jid)?;
        let note = context.rooms().note_on(&jid);

        let request = ServiceRequest::Mute { jid, seconds: self.seconds, reason: self.reason };
        let mut changed = context.rooms().change(&self.room, request).await?;
        changed.effect.notes.extend(note);
        Ok(changed)
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomUnmute {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// tybalt or tybalt@example.org
    #[schemars(with = "AccountName", extend("example" = "tybalt@example.org"))]
    pub jid: String,
}

impl Operation for RoomUnmute {
    fn audit(&self) -> Audit {
        Audit::Routine(format!("unmute {:?} in the room {}", self.jid, self.room))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let jid = context.rooms().domains().account(&self.jid)?;
        context.rooms().change(&self.room, ServiceRequest::Unmute(jid)).await
    }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<RoomMute>(Verb::Put, "/rooms/{room}/mutes/{jid}", ApiRight::Moderate)
            .named("mute", "room mute", "Mute an account for a time, even if it has left the room")
            .gives_nothing(),
        Call::of::<RoomUnmute>(Verb::Delete, "/rooms/{room}/mutes/{jid}", ApiRight::Moderate)
            .named("unmute", "room unmute", "End the timed mute of an account, if it has one")
            .gives_nothing(),
    ]
}
