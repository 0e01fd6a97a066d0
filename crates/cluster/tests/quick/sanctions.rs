//! What the gateway does with the stanzas of an address under a sanction.

use conclave_accounts::RemoteStanza;
use conclave_cluster::gateway::bans::inwards;
use conclave_xmpp::BareJid;
use conclave_xmpp::access::{DomainLists, Sanctions};

use crate::bench::finds;

/// A banned sender is also stopped as the author. An unlisted one is not, so only it shows the check of the sender.
#[test]
fn the_gateway_stops_a_sender_whose_domain_is_not_allowed() {
    finds("banned-sender-passes", "eve@other", || {
        let domains = DomainLists::new(&[BareJid::from_stored("partner")], &[], &[]);
        let sanctions = Sanctions { domains, ..Sanctions::default() };

        for (sender, passes) in [("bob@partner", true), ("eve@other", false)] {
            let text = format!("<message from='{sender}/r' to='ann@h' type='chat'><body>hi</body></message>");
            let mut stanza = RemoteStanza::from_text(text.as_bytes()).unwrap();
            assert_eq!(inwards(&sanctions, &mut stanza).is_ok(), passes, "{sender}");
        }
    });
}
