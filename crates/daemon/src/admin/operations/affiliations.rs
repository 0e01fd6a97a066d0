//! Operations on the affiliations and the moderation log of a room.

use clap::Args;
use conclave_meta::ApiRight;
use conclave_muc::sentences;
use conclave_muc::service_request::{Listed, ListedModeration, Preview, ServiceRequest, excludes_a_nick};
use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::unix_seconds;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{Address, Affiliation, After, ReasonText, ReservedNick, RoomName, Seconds};
use crate::admin::cluster::units::span;
use crate::admin::cluster::utc;
use crate::admin::pages::{HOME_ROWS_ASKED, bounded_page_from_home, page};
use crate::admin::rooms::{AffiliationRow, ModerationRow};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, LIST_MAX, Operation, Page, Query, RoomChanged};
use crate::args::positive_seconds;

/// A row's JSON is less than this many times as long as its `<item/>`. Field names and escapes can each about double it.
const JSON_BYTES_PER_XML_BYTE: usize = 4;

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomAffiliations {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    #[arg(skip)]
    #[serde(rename = "behind")]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for RoomAffiliations {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<AffiliationRow>> {
        // Any text is a cursor, but the room takes only a JID.
        let after = self.after.as_deref().and_then(|text| BareJid::parse_lenient(text).ok().filter(|jid| jid.as_str() == text));
        let rows = if context.call.is_some() { LIST_MAX + 1 } else { HOME_ROWS_ASKED };
        let max = if after.is_some() == self.after.is_some() { rows } else { usize::MAX };
        let answer = context.rooms().read_text(&self.room, ServiceRequest::ListAffiliations { after, max }).await?;

        let lines = Listed::read_written(&answer).into_iter().map(affiliation);
        Ok(bounded_page_from_home(lines, self.after.as_deref(), answer.len() * JSON_BYTES_PER_XML_BYTE))
    }
}

fn affiliation(Listed { jid, affiliation, nick, reason, until, .. }: Listed) -> AffiliationRow {
    AffiliationRow { jid, affiliation, nick, reason, until: until.map(unix_seconds) }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomAffiliate {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    /// romeo or romeo@example.org; with `domain`, a whole domain
    #[schemars(with = "Address", extend("example" = "juliet@example.org"))]
    pub jid: String,
    /// owner, admin, member, outcast (a ban), or none
    #[schemars(with = "Affiliation", extend("example" = "member"))]
    pub affiliation: String,
    /// The reason shown to the user and the occupants
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<ReasonText>")]
    pub reason: Option<String>,
    /// Let a ban expire after this duration, such as 30m, 2h or 7d
    #[arg(long = "for", value_name = "TIME", value_parser = positive_seconds)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Seconds>", description = "The number of seconds after which a ban expires")]
    pub seconds: Option<u32>,
    /// Reserve this nick for a member, admin or owner; an empty one releases the reserved nick
    #[arg(long, value_name = "NICK")]
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<ReservedNick>")]
    pub nick: Option<String>,
    /// The JID is a domain, and all its users get the affiliation
    #[arg(long)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false))]
    pub domain: bool,
}

impl Operation for RoomAffiliate {
    fn audit(&self) -> Audit {
        let duration = self.seconds.map(|seconds| format!(" for {}", span(seconds.into()))).unwrap_or_default();
        Audit::Routine(format!("{}{duration} in the room {}", sentences::affiliation(&self.jid, &self.affiliation), self.room))
    }

    fn effect(changed: &RoomChanged) -> Effect {
        changed.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<RoomChanged> {
        let rooms = context.rooms();
        let has_row = self.audit().for_actor(context.actor).is_some();
        let RoomAffiliate { room, jid, affiliation, reason, seconds, nick, domain } = self;
        let reserves_nick = nick.as_ref().is_some_and(|nick| !nick.is_empty());

        let jid = if domain {
            rooms.domains().domain(&jid)?
        } else if reserves_nick {
            rooms.domains().person(&jid)?
        } else {
            rooms.domains().affiliate(&jid, |account| rooms.has_account(account))?
        };
        if reserves_nick && (jid.local().is_none() || excludes_a_nick(&affiliation)) {
            return Err(AdminError::invalid("only an account that is a member, admin or owner can have a reserved nick"));
        }

        let note = rooms.note_on(&jid);
        let request = ServiceRequest::Affiliate { jid, affiliation, reason, seconds, nick };
        // An application does this all day, and gets no body.
        if !has_row {
            return rooms.change(&room, request).await;
        }

        let describe = |preview: Preview| replaced(preview.affiliation, seconds.is_some());
        let mut changed = rooms.change_with_effect(&room, request, describe).await?;
        changed.effect.notes.extend(note);
        Ok(changed)
    }
}

fn replaced(former: Option<Listed>, is_timed_ban: bool) -> Effect {
    let Some(Listed { affiliation, until, .. }) = former else { return Effect::replaced("no affiliation") };
    match (affiliation.as_str(), until) {
        ("outcast", Some(until)) => Effect::replaced(format!("banned until {}", utc(until.0))),
        ("outcast", None) => Effect::replaced("banned for good"),
        _ => {
            let note = format!("when the ban ends, the account is {affiliation} again only through a group");
            Effect::replaced(&affiliation).with_notes(is_timed_ban.then_some(note))
        }
    }
}

/// Lists the role and affiliation changes in a room, oldest first.
#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RoomModerations {
    /// garden or garden@conference.example.org
    #[schemars(with = "RoomName")]
    pub room: String,
    #[arg(skip)]
    #[serde(rename = "behind")]
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for RoomModerations {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<ModerationRow>> {
        let listed = context.rooms().read(&self.room, ServiceRequest::ListModerations, ListedModeration::read).await?;
        Ok(page(listed.into_iter().map(moderation), self.after.as_deref()))
    }
}

fn moderation(ListedModeration { id, time, by, given }: ListedModeration) -> ModerationRow {
    let Listed { jid, nick, affiliation, role, reason, until } = given;
    let affiliation = Some(affiliation).filter(|affiliation| !affiliation.is_empty());
    ModerationRow { id, time: unix_seconds(time), by, jid, nick, role, affiliation, reason, until: until.map(unix_seconds) }
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<RoomAffiliations>(Verb::Get, "/rooms/{room}/affiliations", ApiRight::Rooms)
            .named("list_affiliations", "room affiliations", "List the affiliations of a room, sorted by JID")
            .lists(json!({"jid": "romeo@example.org", "affiliation": "owner", "nick": null, "reason": null, "until": null})),
        Call::of::<RoomAffiliate>(Verb::Put, "/rooms/{room}/affiliations/{jid}", ApiRight::Rooms)
            .named(
                "set_affiliation",
                "room affiliate",
                "Set a user's affiliation with a room; `none` removes it, `outcast` is a ban",
            )
            .gives_nothing()
            .fails(&[404, 409, 422]),
        Call::of::<RoomModerations>(Verb::Get, "/rooms/{room}/moderations", ApiRight::Rooms)
            .named(
                "list_moderations",
                "room audit",
                "List the moderation log of a room: the last 200 role and affiliation changes, oldest first",
            )
            .lists(json!({
                "id": "000000000000002a", "time": 1793239200, "by": "romeo@example.org", "jid": "tybalt@example.org",
                "affiliation": "outcast", "reason": "brawling", "until": 1793246400,
            })),
    ]
}
