//! Verifies logins with an LDAP directory or an issuer of tokens.
//!
//! The crate says who a person is, and knows nothing of accounts. It caches no password, and no error quotes a password or a token.
//! Its HTTP client also serves the calls to an application's backend and to an ACME CA.

mod addresses;
mod claims;
mod discovery;
mod endpoint;
mod failover;
mod gate;
mod http;
mod issuer;
mod keys;
mod kind;
mod ldap;
mod pinning;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
mod setup;
mod signatures;
#[cfg(test)]
mod tests;

use conclave_config::Settings;

pub use claims::Bearer;
pub use endpoint::{Endpoint, EndpointSettings, HttpResponse, NoResponse, retry_after};
pub use http::{body as read_body, builder_for as http_client, explain as explain_http, secure_url};
pub use issuer::{Issuer, is_jwt};
pub use ldap::{Claim, Directory, NameHolder, Person, Presence, Round, Sought, check_filter};
pub use setup::{LiveFile, authorities, tls as client_tls};

/// The maximum length of a source's id for a person (OpenID Connect Core §2). Every node keeps it in memory.
pub const SUBJECT_BYTES_MAX: usize = 255;

/// Why a login fails. The reason is for the operator; it would tell a client which names exist.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LoginError {
    #[error("{0}")]
    Refused(String),
    /// The source has verified the person, but the account takes no logins.
    #[error("{0}")]
    Disabled(String),
    /// The source gave no verdict.
    #[error("{0}")]
    TryLater(String),
}

impl LoginError {
    pub fn refused(reason: impl ToString) -> LoginError {
        LoginError::Refused(reason.to_string())
    }
}

/// The outside sources of a node.
pub struct Sources {
    pub directory: Option<Directory>,
    pub issuer: Option<Issuer>,
}

impl Sources {
    /// Checks the settings and their files, and connects nowhere. The error names the setting.
    pub fn load(settings: &Settings) -> Result<Sources, String> {
        let directory = (!settings.ldap_urls.is_empty()).then(|| Directory::load(settings)).transpose()?;
        let issuer = settings.token_issuer.as_deref().map(|name| Issuer::load(name, settings)).transpose()?;
        Ok(Sources { directory, issuer })
    }

    /// Contacts each server once. Returns a sentence about each part that works or fails.
    pub async fn probe(&self) -> Vec<Result<String, String>> {
        let mut findings = Vec::new();
        if let Some(issuer) = &self.issuer {
            findings.extend(issuer.probe().await);
        }
        if let Some(directory) = &self.directory {
            findings.extend(directory.probe().await);
        }
        findings
    }
}
