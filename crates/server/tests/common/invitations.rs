//! The requests of inviters and invitees.

use super::account::preauth;
use super::{DevServer, RawClient};

pub fn command(inviter: &mut RawClient, name: &str, form: &str) -> String {
    let command = format!("<command xmlns='http://jabber.org/protocol/commands' node='urn:xmpp:invite#{name}'>{form}</command>");
    inviter.ask(&format!("<iq type='set' id='c' to='localhost'>{command}</iq>"), "</iq>")
}

/// A client at `node` that has presented the token, and got the `expected` answer.
#[track_caller]
pub fn present(server: &DevServer, node: usize, token: &str, expected: &str) -> RawClient {
    let mut client = RawClient::after(server.dev.address(node, "c2s"), 1, "nobody", "unbound");
    client.ask(&preauth(token, ""), expected);
    client
}
