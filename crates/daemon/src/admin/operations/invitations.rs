//! Lists and withdraws the invitations to create an account, and the resets of passwords.

use conclave_accounts::AccountRefusal;
use conclave_meta::{ApiRight, InvitationId, InvitationKind, PendingInvitation};
use conclave_node::accounts::AccountError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::names;
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{After, Invitation};
use crate::admin::pages::{page, row};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Operation, Page, Query};

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct InvitationRow {
    /// Names the invitation. The link cannot be derived from it
    pub id: String,
    /// The only account that it creates or resets. Null if the invitee chooses the name
    pub account: Option<String>,
    /// The account that created it. Null for a command and for the API
    pub inviter: Option<String>,
    /// When it expires, in Unix seconds
    pub until: u64,
    /// False while the inviter is suspended or may not invite, and after the expiry
    pub usable: bool,
    /// `account` if it creates an account, `reset` if it sets a password
    #[serde(default)]
    #[schemars(with = "String")]
    pub kind: LinkKind,
    /// The console admin or the API token whose revocation ends it. Null if no revocation ends it
    pub issuer: Option<String>,
    /// The ids of the groups that the new account joins
    #[serde(default)]
    pub groups: Vec<u64>,
    /// The full name of the new account, if the invitation has one. Only with the permission `names`
    #[serde(skip_serializing_if = "Option::is_none")]
    pub full_name: Option<String>,
}

row!(InvitationRow.id in "invitations");

#[derive(Serialize, Deserialize, Clone, Copy, PartialEq, Eq, Debug, Default)]
#[serde(rename_all = "snake_case")]
pub enum LinkKind {
    #[default]
    Account,
    Reset,
}

impl InvitationRow {
    fn of(PendingInvitation { id, invitation, is_open }: PendingInvitation, shows_name: bool) -> InvitationRow {
        InvitationRow {
            id: id.to_string(),
            until: invitation.until().0,
            account: invitation.account.map(|account| account.to_string()),
            inviter: invitation.inviter.map(|(inviter, _)| inviter.to_string()),
            usable: is_open,
            kind: match invitation.kind {
                InvitationKind::Account => LinkKind::Account,
                InvitationKind::Reset => LinkKind::Reset,
            },
            issuer: invitation.issuer.map(|issuer| issuer.to_string()),
            groups: invitation.teams,
            full_name: invitation.full_name.filter(|_| shows_name).map(|name| name.to_string()),
        }
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserInvitations {
    #[schemars(with = "Option<After>")]
    pub after: Option<String>,
}

impl Query for UserInvitations {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<Page<InvitationRow>> {
        let shows_names = names::may_read(context.node(), context.actor);
        let lines =
            context.node().accounts.pending_invitations().into_iter().map(|pending| InvitationRow::of(pending, shows_names));
        Ok(page(lines, self.after.as_deref()))
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserUninvite {
    /// The id of the invitation
    #[schemars(with = "Invitation")]
    pub invitation: String,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct InvitationWithdrawn {
    pub id: String,
}

impl Operation for UserUninvite {
    fn audit(&self) -> Audit {
        // The caller may have passed the token in place of the id.
        Audit::Always("withdraw an invitation".to_owned())
    }

    fn link(withdrawn: &InvitationWithdrawn) -> Option<&str> {
        Some(&withdrawn.id)
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<InvitationWithdrawn> {
        let absent = || {
            AdminError::absent("there is no such invitation; it may have been used. `conclave user invitations` lists the ids")
        };
        let id = InvitationId::parse(&self.invitation).ok_or_else(absent)?;

        match context.node().accounts.withdraw_invitation(id).await {
            Ok(()) => Ok(InvitationWithdrawn { id: id.to_string() }),
            Err(AccountError::Refused(AccountRefusal::BadInvitation)) => Err(absent()),
            Err(error) => Err(error.into()),
        }
    }
}

pub(crate) fn calls() -> Vec<Call> {
    let line = json!({
        "id": "5f1c0a7be2d94e63", "account": null, "inviter": null, "until": 1_800_000_000, "usable": true,
        "kind": "account", "issuer": "juliet@example.org", "groups": [1],
    });
    vec![
        Call::of::<UserInvitations>(Verb::Get, "/invitations", ApiRight::Accounts)
            .named("list_invitations", "user invitations", "List the unused invitations without their links, sorted by id")
            .lists(line)
            .fails(&[]),
        Call::of::<UserUninvite>(Verb::Delete, "/invitations/{invitation}", ApiRight::Accounts)
            .named("withdraw_invitation", "user uninvite", "Withdraw an invitation, so that its link creates no account")
            .gives_nothing()
            .fails(&[404]),
    ]
}
