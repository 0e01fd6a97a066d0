//! The requests of stream management (XEP-0198).

use super::{DevServer, RawClient};

pub fn attribute(text: &str, name: &str) -> String {
    let (_, rest) = text.split_once(&format!(" {name}='")).unwrap_or_else(|| panic!("no {name} in {text}"));
    rest.split_once('\'').unwrap().0.to_owned()
}

/// Returns the token.
pub fn enable(client: &mut RawClient) -> String {
    client.ask("<enable xmlns='urn:xmpp:sm:3' resume='true'/>", "<enabled");
    attribute(&client.until("/>"), "id")
}

pub fn resume(server: &DevServer, user: &str, token: &str, has: usize) -> RawClient {
    let mut client = server.log_in(user);
    client.send(&format!("<resume xmlns='urn:xmpp:sm:3' previd='{token}' h='{has}'/>"));
    client
}

/// How many stanzas the server has handled.
#[track_caller]
pub fn resumed(client: &mut RawClient) -> usize {
    client.until("<resumed");
    attribute(&client.until("/>"), "h").parse().unwrap()
}
