//! `conclave token`: creates, lists and deletes the tokens of the HTTP API.

use clap::Subcommand;
use conclave_daemon::admin::NewToken;
use conclave_daemon::admin::call::{CliError, obtain};
use conclave_daemon::admin::cluster::day;
use conclave_daemon::admin::operations::tokens::{TokenAdd, TokenDel, TokenDeleted, TokenList, TokenRow, TokenRows};
use conclave_daemon::terminal;
use conclave_node::ticks;
use serde::Serialize;

use crate::args::{AsJson, NodeArgs};
use crate::cli::listing;

/// An API token, as the command's JSON output lists it.
#[derive(Serialize)]
struct Listed<'a> {
    #[serde(flatten)]
    line: &'a TokenRow,
    has_run_out: bool,
}

#[derive(Subcommand, Debug)]
pub enum TokenCommand {
    /// Create a token and print it; it cannot be shown again
    Add(TokenAdd),
    /// List the tokens, without their secrets
    List(AsJson),
    /// Delete a token, which revokes it on all nodes
    Del(TokenDel),
}

pub fn run(NodeArgs { command, node }: &NodeArgs<TokenCommand>) -> Result<String, CliError> {
    Ok(match command {
        TokenCommand::Add(request) => {
            let may = request.may.iter().map(|right| right.trim().to_owned()).collect();
            let ask = TokenAdd { may, ..request.clone() };
            let NewToken { token } = obtain(node, &ask)?;
            // Print only the token, so that scripts can use the output without parsing it.
            token + "\n"
        }
        TokenCommand::List(form) => {
            let TokenRows { tokens } = obtain(node, &TokenList {})?;
            let now = ticks::unix_seconds().0;
            if form.json { json(&tokens, now)? } else { for_people(&tokens, now) }
        }
        TokenCommand::Del(request) => {
            let TokenDeleted { name } = obtain(node, request)?;
            terminal::line(&format!("{name} deleted"))
        }
    })
}

fn json(tokens: &[TokenRow], now: u64) -> Result<String, CliError> {
    let listed: Vec<Listed<'_>> = tokens.iter().map(|line| Listed { line, has_run_out: now >= line.until }).collect();
    listing::json(&listed)
}

/// Formats one line per token, as in `billing: rooms, accounts; expires on 2027-03-23`.
fn for_people(tokens: &[TokenRow], now: u64) -> String {
    let line = |line: &TokenRow| {
        let holds = if now >= line.until { "expired on" } else { "expires on" };
        terminal::line(&format!("{}: {}; {holds} {}", line.name, line.may.join(", "), day(line.until)))
    };
    tokens.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_that_have_run_out_are_marked() {
        let token = |name: &str, until| TokenRow { name: name.to_owned(), may: vec!["rooms".to_owned()], until };
        let tokens = [token("new", 1_800_000_000), token("old", 1_700_000_000)];
        let said = for_people(&tokens, 1_700_000_000);
        assert_eq!(said, "new: rooms; expires on 2027-01-15\nold: rooms; expired on 2023-11-14\n");
        let said: serde_json::Value = serde_json::from_str(&json(&tokens, 1_700_000_000).unwrap()).unwrap();
        assert_eq!(said[0]["has_run_out"], false);
        assert_eq!(said[1], serde_json::json!({"name": "old", "may": ["rooms"], "until": 1_700_000_000, "has_run_out": true}));
    }
}
