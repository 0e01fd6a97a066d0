//! Bans of remote addresses from the whole service.

use clap::Args;
use conclave_meta::{ApiRight, Ban, MetaRequest};
use conclave_node::{Node, ticks};
use conclave_xmpp::access::Sanction;
use conclave_xmpp::{BareJid, Jid};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::former_meta;
use super::refusals::ask_meta;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{After, BanReason, RemoteAddress};
use crate::admin::cluster::utc;
use crate::admin::pages::{page, row};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Done, Effect, LIST_MAX, Operation, Page, Query};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
#[schemars(title = "Ban")]
pub struct BanRow {
    /// The banned bare JID
    pub jid: String,
    /// Why it was banned
    pub reason: Option<String>,
    /// The admin or the token that has banned it, or `admin socket`
    pub actor: String,
    /// When it was banned, in seconds since 1970
    pub time: u64,
}

row!(BanRow.jid in "bans");

impl BanRow {
    fn of(jid: &BareJid, ban: &Ban) -> BanRow {
        let Ban { reason, actor, time } = ban.clone();
        BanRow { jid: jid.to_string(), reason, actor, time: time.0 }
    }
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct BanShown {
    /// The bare JID
    pub jid: String,
    /// Null if it is not banned
    pub ban: Option<BanRow>,
    /// The entries of `ban_lists` that have the address or its domain
    pub lists: Vec<String>,
    /// `s2s_deny` or `s2s_allow`, if that setting shuts out the whole server
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server_refused_by: Option<String>,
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

impl Operation for BanAdd {
    fn audit(&self) -> Audit {
        Audit::Always(format!("ban {:?}", self.jid))
    }

    fn effect(done: &Done) -> Effect {
        done.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        let node = context.node();
        let jid = parse(node, &self.jid)?;
        check_bannable(node, &jid).map_err(AdminError::invalid)?;
        if self.reason.as_ref().is_some_and(|reason| reason.chars().count() > Ban::REASON_CHARS_MAX) {
            return Err(AdminError::invalid(format!("a reason may have at most {} characters", Ban::REASON_CHARS_MAX)));
        }

        let reason = self.reason.filter(|reason| !reason.is_empty());
        commit(node, jid, Some(Ban { reason, actor: context.actor.to_string(), time: ticks::unix_seconds() })).await
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BanShow {
    /// The bare JID of a user of another server
    #[schemars(with = "RemoteAddress")]
    pub jid: String,
}

impl Query for BanShow {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<BanShown> {
        let jid = parse(context.node(), &self.jid)?;
        let meta = context.node().cluster.meta().borrow().clone();

        let ban = meta.bans().of(&jid).map(|ban| BanRow::of(&jid, ban));
        let lists = meta.ban_lists().matching(&jid).into_iter().map(str::to_owned).collect();

        let sanction = context.node().hub.service().sanctions.domains.sanction_of(jid.domain());
        let setting = sanction.map(|sanction| if sanction == Sanction::DeniedDomain { "s2s_deny" } else { "s2s_allow" });
        Ok(BanShown { jid: jid.to_string(), ban, lists, server_refused_by: setting.map(str::to_owned) })
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct BanDel(pub BanShow);

impl Operation for BanDel {
    fn audit(&self) -> Audit {
        Audit::Always(format!("lift the ban of {:?}", self.0.jid))
    }

    fn effect(done: &Done) -> Effect {
        done.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<Done> {
        commit(context.node(), parse(context.node(), &self.0.jid)?, None).await
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListBans {
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for ListBans {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<BanRow>> {
        let meta = context.node().cluster.meta().borrow().clone();
        let mut rest = meta.bans().after(self.after.as_deref().map(BareJid::from_stored));

        let Page { rows, more: is_cut } = page(rest.by_ref().take(LIST_MAX).map(|(jid, ban)| BanRow::of(jid, ban)), None);
        Ok(Page { rows, more: is_cut || rest.next().is_some() })
    }
}

fn parse(node: &Node, text: &str) -> Result<BareJid, AdminError> {
    let jid = Jid::parse_lenient(text).map_err(|cause| AdminError::invalid(cause.to_string()))?;
    let domains = &node.hub.service().domains;
    let bare = jid.spelt_like(domains.of_rooms().chain([&domains.accounts]).map(|ours| ours.as_str())).to_bare();

    let why = if domains.is_rooms(&bare) {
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
    if jid.local() == Some("*") {
        return Err(format!("{jid} is no pattern; the setting `s2s_deny` refuses a whole server"));
    }
    if service.admins.iter().any(|admin| admin.is_same(jid)) {
        return Err(format!("{jid} is a service admin; remove it from the setting `admins` first"));
    }
    Ok(())
}

async fn commit(node: &Node, jid: BareJid, ban: Option<Ban>) -> AdminResult<Done> {
    let former = former_meta(node).await;
    ask_meta(node, MetaRequest::Ban(jid.clone(), ban)).await?;

    // The gateway may be another node, and a purge that follows should be the last word.
    node.cluster.wait_for_peers().await;

    let meta = node.cluster.meta().borrow().clone();
    let effect = match former.as_ref().map(|former| former.bans().of(&jid)) {
        Some(former) if former == meta.bans().of(&jid) => Effect::unchanged(),
        Some(Some(former)) => Effect::replaced(format!("banned by {} at {}", former.actor, utc(former.time.0 * 1000))),
        Some(None) | None => Effect::default(),
    };
    Ok(Done::of(&jid, effect))
}

pub(crate) fn calls() -> Vec<Call> {
    let ban = json!({"jid": "tybalt@example.net", "reason": "spam", "actor": "moderation", "time": 1_769_868_309});
    vec![
        Call::of::<ListBans>(Verb::Get, "/bans", ApiRight::Bans)
            .named("list_bans", "ban list", "List the remote addresses that are banned from this server")
            .lists(ban.clone())
            .fails(&[]),
        Call::of::<BanShow>(Verb::Get, "/bans/{jid}", ApiRight::Bans)
            .named("show_ban", "ban show", "Show whether an address is banned, and which shared lists have it")
            .gives(json!({"jid": "tybalt@example.net", "ban": ban, "lists": []})),
        Call::of::<BanAdd>(Verb::Put, "/bans/{jid}", ApiRight::Bans)
            .named("add_ban", "ban add", "Ban a remote address from all rooms and accounts; a retry changes nothing")
            .gives_nothing()
            .fails(&[404, 409, 422]),
        Call::of::<BanDel>(Verb::Delete, "/bans/{jid}", ApiRight::Bans)
            .named("delete_ban", "ban del", "Lift a ban; a retry changes nothing")
            .gives_nothing(),
    ]
}
