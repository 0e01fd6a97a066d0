//! Operations on the tokens of the HTTP API.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use clap::Args;
use conclave_meta::{ApiToken, MetaRequest};
use conclave_node::{seed, ticks};
use serde::{Deserialize, Serialize};
use tracing::info;

use super::in_time;
use crate::admin::cluster_of_node::ask;
use crate::admin::{AdminContext, AdminError, AdminResult, Audit, NewToken, Operation, Query};

/// Every token begins with this, so that secret scanners recognise it.
const PREFIX: &str = "conclave_";

/// An API token as it is listed, without its secret.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TokenRow {
    pub name: String,
    /// The names of the token's permissions.
    pub may: Vec<String>,
    /// When the token expires, in Unix seconds.
    pub until: u64,
}

#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenAdd {
    /// A name for the program that will use it, such as billing
    pub name: String,
    /// Comma-separated permissions: rooms, messages, accounts, cluster, archive, moderate, events, groups, operate, settings,
    /// announce, names, audit, bans, reports, files
    #[arg(long, value_name = "RIGHTS", required = true, value_delimiter = ',')]
    pub may: Vec<String>,
    /// The number of days until the token expires
    #[arg(long, value_name = "DAYS", default_value_t = 90, value_parser = clap::value_parser!(u32).range(1..=3650))]
    pub days: u32,
}

impl Operation for TokenAdd {
    fn audit(&self) -> Audit {
        Audit::Always(format!("add the token {:?} for {}", self.name, self.may.join(", ")))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<NewToken> {
        let TokenAdd { name, may, days } = self;
        let secret = new_secret();
        let token = ApiToken::check_name(&name)
            .and_then(|()| ApiToken::new(&secret, &may, days, ticks::unix_seconds()))
            .map_err(AdminError::invalid)?;

        in_time(ask(context.node(), MetaRequest::AddApiToken { name: name.clone(), token })).await?;
        info!(token = name, may = may.join(","), days, "API token created");
        Ok(NewToken { token: secret })
    }
}

#[derive(Args, Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenDel {
    /// The name of the token
    pub name: String,
}

#[derive(Serialize, Deserialize, Debug)]
pub struct TokenDeleted {
    pub name: String,
}

impl Operation for TokenDel {
    fn audit(&self) -> Audit {
        Audit::Always(format!("delete the token {:?}", self.name))
    }

    async fn run(self, context: &AdminContext<'_>) -> AdminResult<TokenDeleted> {
        in_time(ask(context.node(), MetaRequest::DeleteApiToken { name: self.name.clone() })).await?;
        info!(token = self.name, "API token deleted");
        Ok(TokenDeleted { name: self.name })
    }
}

#[derive(Serialize, Deserialize, Debug)]
pub struct TokenRows {
    pub tokens: Vec<TokenRow>,
}

/// Lists all API tokens, sorted by name.
#[derive(Serialize, Deserialize)]
pub struct TokenList {}

impl Query for TokenList {
    async fn read(self, context: &AdminContext<'_>) -> AdminResult<TokenRows> {
        let row = |(name, token): (&String, &ApiToken)| {
            let may = token.may.iter().map(|right| right.name().to_owned()).collect();
            TokenRow { name: name.clone(), may, until: token.until.0 }
        };
        Ok(TokenRows { tokens: context.node().cluster.meta().borrow().api_tokens().iter().map(row).collect() })
    }
}

pub(crate) fn new_secret() -> String {
    format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(seed::fresh()))
}
