//! Operations on how people get their accounts: outside sources, and invitations.

use clap::{Args, ValueEnum};
use conclave_accounts::{Account, Source};
use conclave_logins::SUBJECT_BYTES_MAX;
use conclave_meta::{ApiRight, Issuer};
use conclave_node::Node;
use conclave_node::accounts::invitations::{InvitationSettings, NewInvitation};
use conclave_node::accounts::links::qr_code;
use conclave_xmpp::BareJid;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::accounts::WhichAccount;
use super::new_accounts::{check_local, note_on_predecessor, subject_in_directory};
use super::teams::{self, WhichGroup};
use super::{former_meta, listed, names};
use crate::admin::api::calls::{Call, Verb};
use crate::admin::api::schema::{AccountName, GroupId, PersonName, SourceName, Subject};
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, Effect, Operation, Query};

#[derive(ValueEnum, Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SourceKind {
    Password,
    Ldap,
    Token,
}

impl SourceKind {
    pub fn of(source: &Source) -> SourceKind {
        match source {
            Source::Password => SourceKind::Password,
            Source::Ldap(_) => SourceKind::Ldap,
            Source::Token(_) => SourceKind::Token,
        }
    }
}

pub fn source_name(source: SourceKind) -> &'static str {
    match source {
        SourceKind::Password => "password",
        SourceKind::Ldap => "ldap",
        SourceKind::Token => "token",
    }
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct SourceShown {
    /// The bare JID of the account
    pub account: String,
    /// Who verifies its logins
    #[schemars(with = "SourceName")]
    pub source: SourceKind,
    /// The source's id for the person. Null for a password, and for an account that is not bound to a person yet
    pub subject: Option<String>,
    /// The issuer that has assigned the subject. Only for tokens
    pub issuer: Option<String>,
    /// Whether the directory no longer had the person, who has not logged in since
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_left: bool,
    #[serde(default, skip_serializing_if = "Effect::is_empty")]
    pub effect: Effect,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub struct UserSource(pub WhichAccount);

impl Query for UserSource {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<SourceShown> {
        let account = context.node().accounts.find(&self.0.name)?;
        let found = context.node().accounts.get(&account);
        let has_left = found.as_ref().is_some_and(|found| found.has_left_source);
        let stored = found.map(|found| found.source).unwrap_or_default();
        let (source, (issuer, subject)) = match &stored {
            Source::Password => (SourceKind::Password, ("", "")),
            Source::Ldap(subject) => (SourceKind::Ldap, ("", subject.as_str())),
            Source::Token(subject) => (SourceKind::Token, subject.split_once(' ').unwrap_or_default()),
        };
        let [issuer, subject] = [issuer, subject].map(|text| (!text.is_empty()).then(|| text.to_owned()));
        Ok(SourceShown { account: account.to_string(), source, subject, issuer, has_left, effect: Effect::default() })
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserSetSource {
    /// romeo or romeo@example.org
    #[schemars(with = "AccountName")]
    pub name: String,
    /// Who verifies the logins from now on. A change removes the stored password
    #[schemars(with = "SourceName")]
    pub source: SourceKind,
    /// The id of the person's LDAP entry, or the claim `sub`. If omitted, that of the entry with this name, or of the next token
    #[schemars(with = "Option<Subject>")]
    pub subject: Option<String>,
    /// After a change of `ldap_id_attribute`: replace the subject by that of the entry with this name
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub rebind: bool,
}

impl Operation for UserSetSource {
    fn audit(&self) -> Audit {
        Audit::Always(format!("set the source of the account {:?} to {}", self.name, source_name(self.source)))
    }

    fn effect(shown: &SourceShown) -> Effect {
        shown.effect.clone()
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<SourceShown> {
        let node = context.node();
        if self.subject.as_ref().is_some_and(|subject| !(1..=SUBJECT_BYTES_MAX).contains(&subject.len())) {
            return Err(AdminError::invalid(format!("a subject must have 1 to {SUBJECT_BYTES_MAX} bytes")));
        }
        if self.source == SourceKind::Ldap {
            teams::check_new_ldap_account(node, &self.name, context.actor)?;
        }

        let account = node.accounts.account(&self.name)?;
        let no_issuer = || AdminError::invalid("a subject belongs to an issuer; set `token_issuer` on this node first");
        let source = match (self.source, self.subject) {
            (SourceKind::Password, None) => Source::Password,
            (SourceKind::Password, Some(_)) => return Err(AdminError::invalid("only the sources ldap and token take a subject")),
            (SourceKind::Ldap, None) if node.outside.has_ldap() => present_holder(node, &account, self.rebind).await?,
            (SourceKind::Ldap, subject) => Source::Ldap(subject.unwrap_or_default().to_ascii_lowercase()),
            (SourceKind::Token, None) => Source::Token(String::new()),
            (SourceKind::Token, Some(sub)) => Source::Token(node.outside.token_subject(&sub).ok_or_else(no_issuer)?),
        };

        let former = former_meta(node).await.and_then(|meta| meta.accounts().get(&account).cloned());
        let effect = match former {
            Some(former) if former.source == source && !former.has_left_source => Effect::unchanged(),
            Some(former) => Effect::replaced(described(&former.source)),
            None => Effect::default().with_notes(note_on_predecessor(node, &account, &source)),
        };

        // Meta would give an outside account new keys, which outdates its logins.
        if !effect.unchanged || !source.is_outside() {
            node.accounts.set_source(&self.name, source, context.actor).await?;
        }
        Ok(SourceShown { effect, ..UserSource(WhichAccount { name: self.name }).read(context).await? })
    }
}

/// The source for an account that is to belong to the entry of its name.
async fn present_holder(node: &Node, account: &BareJid, rebinds: bool) -> AdminResult<Source> {
    let unknown = || AdminError::invalid(format!("the directory has no entry for {account}; name the entry's id with --subject"));
    let subject = subject_in_directory(node, account).await?.ok_or_else(unknown)?;

    let source = Source::Ldap(subject.clone());
    let changes_hands = |found: &Account| {
        let is_bound = matches!(found.source, Source::Ldap(_)) && found.source.subject().is_some();
        // A script that binds all accounts again must not hand a leaver's data to a newcomer.
        let may_rebind = rebinds && !found.is_suspended;
        found.source != source && (found.has_left_source || (is_bound && !may_rebind))
    };

    if node.accounts.get(account).as_ref().is_some_and(changes_hands) {
        return Err(AdminError::conflict(format!(
            "the entry of that name may be another person than that of {account}. To give it the account with all its \
             messages, add --subject {subject}; for an empty account, erase this one first"
        )));
    }
    Ok(source)
}

fn described(source: &Source) -> String {
    let kind = source_name(SourceKind::of(source));
    source.subject().map_or(kind.to_owned(), |subject| format!("{kind}, subject {subject}"))
}

#[derive(Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug)]
pub struct InvitationMade {
    /// Names the invitation in the list, and for its withdrawal
    #[serde(default)]
    pub id: String,
    /// The link for the invitee's client (XEP-0401). It cannot be shown again
    pub uri: String,
    /// The secret in the link (XEP-0445)
    pub token: String,
    /// When the invitation expires, in Unix seconds
    pub until: u64,
    /// The link for a browser. Null without the setting `web_url`
    pub url: Option<String>,
    /// The rows of the QR code of `url`, with 1 for dark and 0 for light, without the quiet zone
    pub qr: Option<Vec<String>>,
    /// What else the caller must know, such as that a deleted account had this name
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

#[derive(Args, Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UserInvite {
    /// The name of the new account; an earlier invitation for it ends. If omitted, the invitee chooses the name
    #[schemars(with = "Option<AccountName>")]
    pub name: Option<String>,
    /// A group that the new account joins, by name or id; can be repeated
    #[arg(long = "group", value_name = "GROUP")]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<GroupId>", extend("example" = []))]
    #[schemars(description = "The ids of the groups that the new account joins. Requires the permission `groups` too")]
    pub groups: Vec<WhichGroup>,
    /// The person's full name. If omitted, the invitation's page asks for it
    #[arg(long, value_name = "TEXT")]
    #[schemars(with = "Option<PersonName>")]
    #[schemars(description = "The person's full name. If omitted, the page asks for it. Requires the permission `names` too")]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub full_name: Option<String>,
    /// Create a local account even if the LDAP directory has this name, or does not answer
    #[arg(long, requires = "name")]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(extend("example" = false, "x-logged" = true))]
    pub local: bool,
}

impl UserInvite {
    fn text(&self, groups: &str) -> String {
        let invitee = self.name.as_ref().map_or_else(|| "a person".to_owned(), |name| format!("{name:?}"));
        if groups.is_empty() { format!("invite {invitee}") } else { format!("invite {invitee} to the groups {groups}") }
    }
}

impl Operation for UserInvite {
    fn audit(&self) -> Audit {
        Audit::Always(self.text(&listed(&self.groups)))
    }

    async fn sentence(&self, node: &Node) -> Option<String> {
        Some(self.text(&listed(self.groups.iter().map(|group| group.name(node)))))
    }

    fn link(made: &InvitationMade) -> Option<&str> {
        Some(&made.id)
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<InvitationMade> {
        let node = context.node();
        check_takes_invitations(node)?;
        let full_name = names::parse(self.full_name.as_deref())?;
        let teams = teams::for_invitation(node, &self.groups).await?;

        let account = self.name.as_deref().map(|name| node.accounts.account(name)).transpose()?;
        let mut notes = Vec::new();
        if let Some(account) = &account {
            check_local(node, account, self.local).await?;
            notes.extend(note_on_predecessor(node, account, &Source::Password));
        }

        let terms = InvitationSettings {
            name: self.name,
            issuer: Issuer::of(context.actor),
            teams,
            full_name,
            ..InvitationSettings::default()
        };
        let NewInvitation { id, token, uri, url, until } = node.accounts.invite(terms).await?;
        let qr = url.as_deref().and_then(qr_code);
        Ok(InvitationMade { id: id.to_string(), uri, token, until, url, qr, notes })
    }
}

pub(super) fn check_takes_invitations(node: &Node) -> Result<(), AdminError> {
    if !node.hub.service().domains.has_accounts {
        return Err(AdminError::invalid("nobody can register here while `accounts` is \"host\"; invite users at the host"));
    }
    Ok(())
}

pub(crate) fn calls() -> Vec<Call> {
    let shown = json!({"account": "romeo@example.org", "source": "ldap", "subject": "5d3c1a52-7e0b-4c6f-9a41-0f2b8e6d7c19", "issuer": null});
    let uri = "xmpp:romeo@example.org?register;preauth=TOKEN";
    let made = json!({
        "id": "5f1c0a7be2d94e63", "uri": uri, "token": "TOKEN", "until": 1_800_000_000,
        "url": "https://chat.example.org/join#TOKEN", "qr": ["11111110", "10000010"],
    });
    vec![
        Call::of::<UserSource>(Verb::Get, "/accounts/{account}/source", ApiRight::Accounts)
            .named("show_source", "user source", "Show who verifies the logins of an account")
            .gives(shown.clone()),
        Call::of::<UserSetSource>(Verb::Put, "/accounts/{account}/source", ApiRight::Accounts)
            .named("set_source", "user source", "Set who verifies the logins of an account; ldap and token create it if needed")
            .gives(shown),
        Call::of::<UserInvite>(Verb::Post, "/invitations", ApiRight::Accounts)
            .named("invite_user", "user invite", "Create a link with which one person can create an account")
            .gives(made)
            .restricts("groups", ApiRight::Groups)
            .restricts("full_name", ApiRight::Names)
            .fails(&[404, 409, 422]),
    ]
}
