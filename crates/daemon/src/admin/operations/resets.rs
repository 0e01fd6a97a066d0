//! Creates the link with which a person chooses a new password.

use conclave_accounts::AccountRefusal;
use conclave_meta::ApiRight;
use conclave_node::Node;
use conclave_node::accounts::AccountError;
use conclave_node::accounts::invitations::NewInvitation;
use conclave_node::accounts::links::qr_code;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::accounts::WhichAccount;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct ResetMade {
    /// Names the reset in the list of invitations, and for its withdrawal
    pub id: String,
    /// The link for a browser. It cannot be shown again. Null without the setting `web_url`
    pub url: Option<String>,
    /// The rows of the QR code of `url`, with 1 for dark and 0 for light, without the quiet zone
    pub qr: Option<Vec<String>>,
    /// The link for a client that takes invitations (XEP-0401)
    pub uri: String,
    /// When the links expire, in Unix seconds
    pub expires: u64,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserReset(pub WhichAccount);

impl Operation for UserReset {
    fn audit(&self) -> Audit {
        Audit::Always(format!("create a reset link for the account {:?}", self.0.name))
    }

    fn link(made: &ResetMade) -> Option<&str> {
        Some(&made.id)
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<ResetMade> {
        check_has_accounts(context.node())?;
        context.node().accounts.offer_reset(&self.0.name, context.actor).await.map(ResetMade::from).map_err(refusal)
    }
}

impl From<NewInvitation> for ResetMade {
    fn from(NewInvitation { id, uri, url, until, .. }: NewInvitation) -> ResetMade {
        let qr = url.as_deref().and_then(qr_code);
        ResetMade { id: id.to_string(), url, qr, uri, expires: until }
    }
}

pub(super) fn check_has_accounts(node: &Node) -> Result<(), AdminError> {
    if !node.hub.service().domains.has_accounts {
        return Err(AdminError::invalid("nobody logs in here while `accounts` is \"host\"; reset the password at the host"));
    }
    Ok(())
}

fn refusal(error: AccountError) -> AdminError {
    match error {
        // The request is valid, but conflicts with the account as it exists.
        AccountError::Refused(AccountRefusal::OtherSource(_) | AccountRefusal::Suspended(_)) => {
            AdminError::conflict(error.to_string())
        }
        _ => error.into(),
    }
}

pub(super) fn example() -> Value {
    json!({
        "id": "5f1c0a7be2d94e63",
        "url": "https://chat.example.org/join#TOKEN",
        "qr": ["11111110", "10000010"],
        "uri": "xmpp:romeo@example.org?register;preauth=TOKEN",
        "expires": 1_800_000_000,
    })
}

pub(crate) fn calls() -> Vec<Call> {
    vec![
        Call::of::<UserReset>(Verb::Post, "/accounts/{account}/reset", ApiRight::Accounts)
            .named("reset_password", "user reset", "Create a link with which a person chooses a new password within a day")
            .gives(example())
            .fails(&[404, 409, 422]),
    ]
}
