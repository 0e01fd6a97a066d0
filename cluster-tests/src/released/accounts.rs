//! The data of accounts that a recording has from feature level 10 on. `released/README.md` lists it.

use conclave_xmpp::{Element, ns};

use crate::judge::{List, Request};
use crate::traffic::client::{ClusterClient, SERVER, is_error};
use crate::traffic::contacts::writing::text_of;

/// The list, the key and the name of each item of `user`.
const ITEMS: [(List, &str, &str); 5] = [
    (List::Roster, "user2@localhost", "Bruno"),
    (List::Blocklist, "user3@localhost", ""),
    (List::Bookmarks, "library@conference.localhost", "The Library"),
    (List::Notes, "first", "A note"),
    (List::Keys, "first", "A key"),
];

/// The private XML and the archive preferences of `user`.
const SETTINGS: [&str; 2] = [
    "<query xmlns='jabber:iq:private'><shelf xmlns='urn:example:shelf'>Poetry</shelf></query>",
    "<prefs xmlns='urn:xmpp:mam:2' default='always'><always/><never><jid>user4@localhost</jid></never></prefs>",
];

/// `ada` is a session of `user`, and `bruno` one of `user2`. Neither is available.
pub(super) async fn furnish(ada: &mut ClusterClient, bruno: &mut ClusterClient) {
    let info = ada.ask(SERVER, "get", &format!("<query xmlns='{}'/>", ns::DISCO_INFO)).await;
    if !info.children().flat_map(Element::children).any(|feature| feature.attribute("var") == Some(ns::CARBONS)) {
        return;
    }
    for (list, key, name) in ITEMS {
        ada.send(&text_of("item", &Request::Write { list, key: key.to_owned(), value: Some(name.to_owned()) })).await;
        let answer = ada.until("the answer", |stanza| stanza.attribute("id") == Some("item")).await;
        assert!(!is_error(&answer), "{list:?} refuses {key}: {answer}");
    }
    for payload in SETTINGS {
        ada.ask("user@localhost", "set", payload).await;
    }
    ada.send("<presence type='subscribed' to='user2@localhost'/>").await;
    ada.send("<presence type='subscribe' to='user2@localhost'/>").await;
    ada.send("<message type='chat' to='user2@localhost' id='due'><body>Your book is due.</body></message>").await;
    let hint = format!("<no-permanent-store xmlns='{}'/>", ns::HINTS);
    ada.send(&format!("<message type='chat' to='admin@localhost' id='burn'><body>Burn this.</body>{hint}</message>")).await;
    // Its result shows that the approval is logged.
    ada.ask("user@localhost", "get", &format!("<query xmlns='{}'/>", ns::ROSTER)).await;
    bruno.send("<presence type='subscribe' to='user@localhost'/>").await;
    // This goes through both outboxes, behind all the stanzas above.
    let subscribe =
        format!("<pubsub xmlns='{}'><subscribe node='urn:example:notes' jid='user2@localhost'/></pubsub>", ns::PUBSUB);
    bruno.ask("user@localhost", "set", &subscribe).await;
}
