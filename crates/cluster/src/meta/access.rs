//! Who may administer or join the service: API tokens, console logins, and invitations.

mod account_invitations;
mod actor;
mod api_tokens;
mod console_admins;
mod console_logins;
mod issuers;
mod lockouts;

pub use account_invitations::{
    AccountInvitation, InvitationDigest, InvitationId, InvitationKind, InvitationUse, PendingInvitation,
};
pub use actor::Actor;
pub use api_tokens::{ApiRight, ApiToken, TOKENS_MAX};
pub use console_admins::ConsoleRequest;
pub use console_logins::{CheckedLogin, ConsoleLogin, LoginDigest};
pub use issuers::Issuer;
pub use lockouts::Lockout;
