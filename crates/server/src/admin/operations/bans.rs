//! Bans of remote addresses from the whole service.

use clap::Args;
use conclave_cluster::meta::{Actor, ApiRight, Ban, MetaRequest};
use conclave_node::{Node, ticks};
use conclave_xmpp::{BareJid, Feature, Jid};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::refusals::ask_meta;
use super::unix_seconds;
use crate::admin::pages::page;
use crate::admin::{AdminError, AdminRequest, AdminResponse, AdminResult, LIST_MAX};
use crate::http::api::calls::{Call, Verb};
use crate::http::api::schema::{After, BanReason, RemoteAddress};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "Ban")]
pub struct BanLine {
    /// The banned bare JID
    pub jid: String,
    /// Why it was banned
    pub reason: Option<String>,
    /// The admin or the token that has banned it, or `admin socket`
    pub actor: String,
    /// When it was banned, in seconds since 1970
    pub time: u64,
}

impl BanLine {
    fn of(jid: &BareJid, ban: &Ban) -> BanLine {
        let Ban { reason, actor, time } = ban.clone();
        BanLine { jid: jid.to_string(), reason, actor, time }
    }
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct BanShown {
    /// The bare JID
    pub jid: String,
    /// Null if it is not banned
    pub ban: Option<BanLine>,
    /// The entries of `ban_lists` that have the address or its domain
    pub lists: Vec<String>,
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BanAdd {
    /// The bare JID of a user of another server
    #[schemars(with = "RemoteAddress")]
    pub jid: String,
    /// A note for admins, of up to 200 characters
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<BanReason>")]
    pub reason: Option<String>,
}

impl BanAdd {
    pub(crate) async fn run(self, node: &Node, actor: &Actor) -> AdminResult {
        let jid = parse(node, &self.jid)?;
        check_bannable(node, &jid).map_err(AdminError::invalid)?;
        if self.reason.as_ref().is_some_and(|reason| reason.chars().count() > Ban::REASON_CHARS_MAX) {
            return Err(AdminError::invalid(format!("a reason may have at most {} characters", Ban::REASON_CHARS_MAX)));
        }

        let reason = self.reason.filter(|reason| !reason.is_empty());
        commit(node, jid, Some(Ban { reason, actor: actor.to_string(), time: unix_seconds(ticks::wall_clock()) })).await
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OneBan {
    /// The bare JID of a user of another server
    #[schemars(with = "RemoteAddress")]
    pub jid: String,
}

impl OneBan {
    pub(crate) async fn lift(self, node: &Node) -> AdminResult {
        commit(node, parse(node, &self.jid)?, None).await
    }

    pub(crate) fn show(self, node: &Node) -> AdminResult {
        let jid = parse(node, &self.jid)?;
        let meta = node.cluster.meta().borrow().clone();

        let ban = meta.bans().of(&jid).map(|ban| BanLine::of(&jid, ban));
        let lists = meta.ban_lists().matching(&jid).into_iter().map(str::to_owned).collect();
        Ok(AdminResponse::Ban(BanShown { jid: jid.to_string(), ban, lists }))
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListBans {
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl ListBans {
    pub(crate) fn run(self, node: &Node) -> AdminResponse {
        let meta = node.cluster.meta().borrow().clone();
        let mut rest = meta.bans().after(self.after.as_deref().map(BareJid::from_stored));

        let (bans, is_cut) = page(rest.by_ref().take(LIST_MAX).map(|(jid, ban)| BanLine::of(jid, ban)), None);
        AdminResponse::Bans { bans, more: is_cut || rest.next().is_some() }
    }
}

fn parse(node: &Node, text: &str) -> Result<BareJid, AdminError> {
    let jid = Jid::parse_lenient(text).map_err(|cause| AdminError::invalid(cause.to_string()))?;
    let bare = jid.spelt_like([node.hub.domain.as_str(), node.hub.service_domain.as_str()]).to_bare();

    let why = if bare.domain() == node.hub.service_domain.as_str() {
        format!("{jid} is at this server's rooms; `conclave room occupants` shows the real address behind a nick")
    } else if jid.resource().is_some() {
        format!("{jid} has a resource, but a ban covers all devices; name {bare}")
    } else if jid.local().is_none() {
        format!("{jid} has no @; the setting `s2s_deny` refuses a whole server, and `conclave user suspend` a local account")
    } else {
        return Ok(bare);
    };
    Err(AdminError::invalid(why))
}

fn check_bannable(node: &Node, jid: &BareJid) -> Result<(), String> {
    let service = node.hub.service();
    if !service.domains.is_remote(jid) {
        return Err(format!("{jid} is a local address; use `conclave user suspend`"));
    }
    if service.admins.iter().any(|admin| admin.is_same(jid)) {
        return Err(format!("{jid} is a service admin; remove it from the setting `admins` first"));
    }
    Ok(())
}

async fn commit(node: &Node, jid: BareJid, ban: Option<Ban>) -> AdminResult {
    // An older leader could not read the request.
    node.cluster.meta().borrow().check_level(Feature::Bans)?;
    ask_meta(node, MetaRequest::Ban(jid.clone(), ban)).await?;

    // The gateway may be another node, and a purge that follows should be the last word.
    node.cluster.wait_for_peers().await;
    Ok(AdminResponse::Done { account: jid.to_string() })
}

pub(crate) fn calls() -> Vec<Call> {
    let ban = json!({"jid": "tybalt@example.net", "reason": "spam", "actor": "moderation", "time": 1_769_868_309});
    vec![
        Call::new(Verb::Get, "/bans", ApiRight::Bans, AdminRequest::ListBans)
            .named("list_bans", "ban list", "List the remote addresses that are banned from this server")
            .lists::<BanLine>("bans", ban.clone())
            .fails(&[]),
        Call::new(Verb::Get, "/bans/{jid}", ApiRight::Bans, AdminRequest::BanShow)
            .named("show_ban", "ban show", "Show whether an address is banned, and which shared lists have it")
            .gives::<BanShown>(json!({"jid": "tybalt@example.net", "ban": ban, "lists": []})),
        Call::new(Verb::Put, "/bans/{jid}", ApiRight::Bans, AdminRequest::BanAdd)
            .named("add_ban", "ban add", "Ban a remote address from all rooms and accounts; a retry changes nothing")
            .fails(&[404, 409, 422]),
        Call::new(Verb::Delete, "/bans/{jid}", ApiRight::Bans, AdminRequest::BanDel).named(
            "delete_ban",
            "ban del",
            "Lift a ban; a retry changes nothing",
        ),
    ]
}
