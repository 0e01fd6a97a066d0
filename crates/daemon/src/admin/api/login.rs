//! The calls below `/login`. They concern the caller's own token, so the admin socket has no requests for them.

use conclave_accounts::AccountRefusal;
use conclave_accounts::features::push::PushRequest;
use conclave_meta::{Actor, ApiToken, AuditOutcome, CheckedLogin, ConsoleRequest, LoginDigest};
use conclave_node::Node;
use conclave_node::accounts::AccountError;
use conclave_node::accounts::outside_logins::Verified;
use conclave_node::membership::AuditText;
use conclave_node::ticks;
use conclave_streams::client::RemoteEnd;
use conclave_xmpp::sasl::Denial;
use hyper::StatusCode;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tracing::{field, info};

use super::bearer::{self, Bearer};
use super::calls::{Access, Call, Verb};
use super::problem::Problem;
use super::reply::Reply;
use super::schema::{AccountName, Password};
use super::service::Api;
use super::work::Work;
use crate::admin::AdminError;
use crate::admin::operations::cluster::NoFields;
use crate::admin::operations::tokens::new_secret;

pub enum LoginCall {
    LogIn(LogIn),
    Show,
    LogOut,
    ChangePassword(ChangePassword),
}

#[derive(Deserialize, JsonSchema)]
pub struct LogIn {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    name: String,
    /// The stored password, or that of the LDAP directory
    #[schemars(with = "Password")]
    password: String,
}

#[derive(Deserialize, JsonSchema)]
pub struct ChangePassword {
    /// The present password
    #[schemars(with = "Password")]
    old: String,
    /// The new password
    #[schemars(with = "Password")]
    new: String,
}

#[derive(Serialize, JsonSchema)]
struct LoggedIn {
    /// A bearer token with all permissions. It cannot be shown again
    token: String,
    /// The bare JID of the admin
    account: String,
    /// When the token expires, in Unix seconds
    expires: u64,
}

#[derive(Serialize, JsonSchema)]
struct LoginShown {
    /// The name of the API token, or the bare JID of the admin
    name: String,
    /// The bare JID of the admin. Absent for an API token
    #[serde(skip_serializing_if = "Option::is_none")]
    account: Option<String>,
    /// The token's permissions
    may: Vec<String>,
    /// When the token expires, in Unix seconds
    expires: u64,
    /// The domain of the accounts
    domain: String,
    /// The domain of the rooms
    rooms_domain: String,
    /// The further domains of rooms, if there are any
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    more_rooms_domains: Vec<String>,
}

impl LoginCall {
    pub async fn run(self, api: &Api, client: RemoteEnd, bearer: Option<Bearer>) -> Result<Reply, Problem> {
        match (self, bearer) {
            (LoginCall::LogIn(request), _) => request.run(api, client).await,
            (LoginCall::Show, Some(bearer)) => Ok(show(&api.node, &bearer)),
            (LoginCall::LogOut, Some(bearer)) => {
                audited(&api.node, &bearer.actor, "log_out", String::new(), log_out(&api.node, &bearer)).await
            }
            (LoginCall::ChangePassword(request), Some(bearer)) => {
                audited(&api.node, &bearer.actor, "change_own_password", String::new(), request.run(api, client, &bearer)).await
            }
            (_, None) => Err(Problem::internal()),
        }
    }
}

impl LogIn {
    async fn run(self, api: &Api, client: RemoteEnd) -> Result<Reply, Problem> {
        let verified = api.passwords.check(&api.node, client, &self.name, &self.password).await;
        let verified = verified.map_err(|denial| if denial == Denial::TryLater { directory_down() } else { refused() })?;

        // A failed login gets no row, because any stranger could then flood the trail.
        let actor = Actor::Admin(verified.jid.clone());
        let arguments = client.address().map(|address| format!("address={address}")).unwrap_or_default();
        audited(&api.node, &actor, "log_in", arguments, log_in(&api.node, client, verified)).await
    }
}

impl ChangePassword {
    async fn run(self, api: &Api, client: RemoteEnd, bearer: &Bearer) -> Result<Reply, Problem> {
        let account = bearer.admin().ok_or_else(|| AdminError::invalid("an API token has no password; log in as an admin"))?;
        if api.node.accounts.get(account).is_some_and(|found| found.source.is_outside()) {
            return Err(failure(AccountError::Refused(AccountRefusal::OtherSource(account.clone()))));
        }

        // A 401 would tell the caller that its token has ended.
        let wrong = |_| Problem::new(StatusCode::FORBIDDEN, "the old password is wrong, or too many attempts have failed");
        let verified = api.passwords.check(&api.node, client, account.as_str(), &self.old).await.map_err(wrong)?;

        api.node.accounts.set_admin_password(checked(verified, bearer.token.digest), &self.new).await.map_err(failure)?;
        info!(name: "password_changed", %account, "password changed");

        api.node.hub.tell_push(account, PushRequest::Revoke(account.clone(), None)).await;
        Ok(Reply::nothing())
    }
}

async fn audited(
    node: &Node,
    actor: &Actor,
    id: &'static str,
    arguments: String,
    work: impl Future<Output = Result<Reply, Problem>>,
) -> Result<Reply, Problem> {
    // The ids of these calls read as sentences.
    let text = AuditText { call: Some(id), sentence: &id.replace('_', " "), arguments: &arguments };
    let row = node.cluster.audit(actor, text).await;

    let result = work.await;
    row.finish(match &result {
        Ok(_) => AuditOutcome::Done { link: None },
        Err(problem) if problem.status.is_server_error() => AuditOutcome::Unknown,
        Err(_) => AuditOutcome::Refused,
    });
    result
}

async fn log_in(node: &Node, client: RemoteEnd, verified: Verified) -> Result<Reply, Problem> {
    let token = new_secret();
    let login = checked(verified, ApiToken::digest_of(&token));
    node.outside.note_login(&login.account);
    let logged_in = LoggedIn { token, account: login.account.to_string(), expires: login.until().0 };
    node.accounts.ask_console(ConsoleRequest::LogIn(login)).await.map_err(failure)?;

    let address = client.address().map(field::display);
    info!(name: "console_login", address, account = logged_in.account, "console admin logged in");
    Ok(Reply::json(json!(logged_in)))
}

fn show(node: &Node, bearer: &Bearer) -> Reply {
    Reply::json(json!(LoginShown {
        name: bearer.actor.to_string(),
        account: bearer.admin().map(ToString::to_string),
        may: bearer.token.may.iter().map(|right| right.name().to_owned()).collect(),
        expires: bearer.token.until.0,
        domain: node.settings.domain.to_string(),
        rooms_domain: node.settings.service_domain.to_string(),
        more_rooms_domains: node.hub.service().domains.more_rooms.iter().map(ToString::to_string).collect(),
    }))
}

async fn log_out(node: &Node, bearer: &Bearer) -> Result<Reply, Problem> {
    let no_login = || AdminError::invalid("an API token cannot log out; revoke it with `conclave token del`");
    let account = bearer.admin().ok_or_else(no_login)?;

    node.accounts.ask_console(ConsoleRequest::LogOut(bearer.token.digest)).await.map_err(failure)?;
    info!(name: "console_logout", %account, "console admin logged out");
    Ok(Reply::nothing())
}

fn checked(Verified { jid, account, .. }: Verified, digest: LoginDigest) -> CheckedLogin {
    CheckedLogin {
        digest,
        account: jid,
        credentials: (*account.credentials).clone(),
        source: account.source,
        now: ticks::unix_seconds(),
    }
}

/// One response for all causes, so that it reveals neither accounts nor admins.
fn refused() -> Problem {
    bearer::unauthorized("wrong name or password, or the account is no console admin; after many failures, wait five minutes")
}

fn directory_down() -> Problem {
    Problem::later("the LDAP directory cannot verify the login now; retry, or use an API token".to_owned())
}

fn failure(error: AccountError) -> Problem {
    match error {
        AccountError::Refused(AccountRefusal::StaleLogin) => refused(),
        error => AdminError::from(error).into(),
    }
}

pub(crate) fn calls() -> Vec<Call> {
    let shown = json!({
        "name": "billing",
        "may": ["rooms"],
        "expires": 1_800_000_000,
        "domain": "example.org",
        "rooms_domain": "conference.example.org",
    });
    vec![
        Call::of::<NoFields>(Verb::Get, "/login", Access::AnyToken)
            .named("show_login", "token list", "Show the name, the permissions and the expiry of the caller's token")
            .does(|_| Work::Login(LoginCall::Show))
            .documents::<LoginShown>(shown)
            .fails(&[]),
        Call::of::<LogIn>(Verb::Post, "/login", Access::Public)
            .named("log_in", "token add", "Exchange the password of a console admin for a token")
            .does(|request| Work::Login(LoginCall::LogIn(request)))
            .documents::<LoggedIn>(json!({"token": "conclave_TOKEN", "account": "romeo@example.org", "expires": 1_800_000_000}))
            .fails(&[]),
        Call::of::<NoFields>(Verb::Delete, "/login", Access::AnyToken)
            .named("log_out", "token del", "End the login of the calling console admin")
            .does(|_| Work::Login(LoginCall::LogOut))
            .fails(&[422]),
        Call::of::<ChangePassword>(Verb::Put, "/login/password", Access::AnyToken)
            .named(
                "change_own_password",
                "user passwd",
                "Change the password of the calling console admin, and end its other sessions",
            )
            .does(|request| Work::Login(LoginCall::ChangePassword(request)))
            .fails(&[422]),
    ]
}
