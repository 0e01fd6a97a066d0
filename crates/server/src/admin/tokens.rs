//! The tokens with which programs use the HTTP API.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use conclave_cluster::meta::{ApiToken, MetaRequest};
use conclave_node::{Node, seed};
use serde::{Deserialize, Serialize};
use tracing::info;

use super::listener::{later, unavailable};
use super::{Answer, Ask, Reason};

/// With this a token begins, so that programs that look for secrets in files recognise it.
const PREFIX: &str = "conclave_";

/// A token, without its secret.
#[derive(Clone, Serialize, Deserialize, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TokenLine {
    /// Its name.
    pub name: String,
    /// What its holder may do.
    pub may: Vec<String>,
    /// Until when it holds, in seconds since 1970.
    pub until: u64,
}

pub(super) async fn answer(ask: Ask, node: &Node) -> Answer {
    match ask {
        Ask::TokenAdd { name, may, days } => add(node, name, &may, days).await,
        Ask::TokenDel { name } => {
            let request = MetaRequest::DeleteApiToken { name: name.clone() };
            later(Box::pin(decided(node, request)), |()| {
                info!(token = name, "API token deleted");
                Answer::TokenDeleted { name }
            })
            .await
        }
        Ask::TokenList => Answer::Tokens { tokens: node.cluster.meta().borrow().api_tokens().iter().map(line).collect() },
        _ => unavailable("not a token request".to_owned()),
    }
}

/// Seconds since 1970.
pub(crate) fn now() -> u64 {
    conclave_node::ticks::wall_clock().0 / 1000
}

async fn add(node: &Node, name: String, may: &[String], days: u32) -> Answer {
    let secret = format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(seed::fresh()));
    let made = ApiToken::check_name(&name).and_then(|()| ApiToken::new(&secret, may, days, now()));
    let token = match made {
        Ok(token) => token,
        Err(text) => return Answer::Refused { reason: Reason::Invalid, text },
    };
    let request = MetaRequest::AddApiToken { name: name.clone(), token };
    later(Box::pin(decided(node, request)), |()| {
        info!(token = name, may = may.join(","), days, "API token created");
        Answer::TokenMade { token: secret }
    })
    .await
}

async fn decided(node: &Node, request: MetaRequest) -> Result<(), String> {
    node.cluster.ask(request).await.map(|_| ()).map_err(|error| error.to_string())
}

fn line((name, token): (&String, &ApiToken)) -> TokenLine {
    let may = token.may.iter().map(|right| right.name().to_owned()).collect();
    TokenLine { name: name.clone(), may, until: token.until }
}
