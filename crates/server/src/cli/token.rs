//! `conclave token`: makes, lists and deletes the tokens of the HTTP API.

use std::io::Write;

use conclave_xmpp::Timestamp;
use serde::Serialize;

use crate::admin::asking::{AskError, connect};
use crate::admin::tokens::{TokenLine, now};
use crate::admin::{Answer, Ask};
use crate::args::{Token, TokenCommand};
use crate::{listing, terminal};

/// A token as JSON.
#[derive(Serialize)]
struct Listed<'a> {
    #[serde(flatten)]
    line: &'a TokenLine,
    has_run_out: bool,
}

/// Carries out a command, and prints the result.
pub fn run(asked: &Token, out: &mut impl Write) -> Result<(), AskError> {
    let mut client = connect(&asked.node)?;
    let text = match &asked.command {
        TokenCommand::Add { name, may, days } => {
            let may = may.iter().map(|right| right.trim().to_owned()).collect();
            let ask = Ask::TokenAdd { name: name.clone(), may, days: *days };
            let Answer::TokenMade { token } = client.obtain(&ask)? else { return Err(AskError::strange()) };
            // Nothing else is printed, so that scripts can take the output as it is.
            token + "\n"
        }
        TokenCommand::List(form) => {
            let Answer::Tokens { tokens } = client.obtain(&Ask::TokenList)? else { return Err(AskError::strange()) };
            if form.json { json(&tokens, now())? } else { for_people(&tokens, now()) }
        }
        TokenCommand::Del { name } => {
            let ask = Ask::TokenDel { name: name.clone() };
            let Answer::TokenDeleted { name } = client.obtain(&ask)? else { return Err(AskError::strange()) };
            terminal::line(&format!("{name} deleted"))
        }
    };
    out.write_all(text.as_bytes()).map_err(AskError::Output)
}

fn json(tokens: &[TokenLine], now: u64) -> Result<String, AskError> {
    let listed: Vec<Listed<'_>> = tokens.iter().map(|line| Listed { line, has_run_out: now >= line.until }).collect();
    listing::json(&listed)
}

/// `billing: rooms, accounts; expires on 2027-03-23`
fn for_people(tokens: &[TokenLine], now: u64) -> String {
    let line = |line: &TokenLine| {
        let end = Timestamp(line.until.saturating_mul(1000)).to_string();
        let day = end.split('T').next().unwrap_or_default();
        let holds = if now >= line.until { "expired on" } else { "expires on" };
        terminal::line(&format!("{}: {}; {holds} {day}", line.name, line.may.join(", ")))
    };
    tokens.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_that_have_run_out_are_marked() {
        let token = |name: &str, until| TokenLine { name: name.to_owned(), may: vec!["rooms".to_owned()], until };
        let tokens = [token("new", 1_800_000_000), token("old", 1_700_000_000)];
        let said = for_people(&tokens, 1_700_000_000);
        assert_eq!(said, "new: rooms; expires on 2027-01-15\nold: rooms; expired on 2023-11-14\n");
        let said: serde_json::Value = serde_json::from_str(&json(&tokens, 1_700_000_000).unwrap()).unwrap();
        assert_eq!(said[0]["has_run_out"], false);
        assert_eq!(said[1], serde_json::json!({"name": "old", "may": ["rooms"], "until": 1_700_000_000, "has_run_out": true}));
    }
}
