//! The accounts, and what meta remembers of deleted ones.

mod account_requests;
mod deleted_accounts;
mod first_logins;
mod resets;
mod token_deletions;

pub use deleted_accounts::{Deletion, OpenDeletions};
pub use first_logins::FirstLogin;
pub use resets::OwnChange;
pub(crate) use token_deletions::TokenDeletions;
