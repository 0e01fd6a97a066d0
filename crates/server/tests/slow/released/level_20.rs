//! What the recordings have from feature level 20 on.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;

use conclave_meta::UnixSeconds;
use conclave_testkit::within;
use conclave_xmpp::BareJid;
use serde_json::Value;

use super::{check_answer, check_refused_login, meta_of, pubsub};
use crate::common::account::request;
use crate::common::{CONCLAVE, LIMIT, RawClient};

/// The file in a recorded directory with the output of `conclave certificate status --json`.
pub const CERTIFICATE_STATUS: &str = "certificate.json";

pub fn check(c2s: SocketAddr, node: &Path, is_restored: bool) {
    // Backups have no certificate, and a restore ends the invitations.
    if !is_restored {
        check_certificate(node);
        check_invited_name(node);
    }
    check_names(c2s, node);
    check_moderation(node);
    check_refused_login(c2s, "binder", "<not-authorized");
    check_feed_only_messages(c2s, node);
    check_member_through_domain(node);
}

fn run(node: &Path, command: &str) -> String {
    CONCLAVE.admin(node).run(command).success()
}

fn check_certificate(node: &Path) {
    let then: Value = serde_json::from_slice(&fs::read(node.with_file_name(CERTIFICATE_STATUS)).unwrap()).unwrap();
    let now: Value = serde_json::from_str(&run(node, "certificate status --json")).unwrap();

    for field in ["names", "expires_at"] {
        assert_eq!(now[field], then[field], "the certificate's {field}");
    }
}

fn check_invited_name(node: &Path) {
    let meta = meta_of(node);
    let scribe = BareJid::parse("scribe@localhost").ok();
    let invited = meta.pending_invitations(UnixSeconds(0)).find(|pending| pending.invitation.account == scribe).unwrap();
    assert_eq!(invited.invitation.full_name.as_ref().unwrap().to_string(), "Sam Scribe");
}

fn check_names(c2s: SocketAddr, node: &Path) {
    assert_eq!(run(node, "user names"), "editor@localhost: Ann Lee\nprinter@localhost: Ann Lee; nick: Ann Lee (printer)\n");

    let bookmarks = pubsub("<items node='urn:xmpp:bookmarks:1'/>");
    let mut printer = RawClient::after(c2s, 4, "printer", "names");
    check_answer(&mut printer, "get", "<query xmlns='jabber:iq:roster'/>", "name='Ann Lee'");
    check_answer(&mut printer, "get", &bookmarks, ">Ann Lee (printer)</nick>");

    // A new name replaces the nick only if the account has kept the record that the group gave it.
    run(node, "user name printer Pia");
    within(LIMIT, "the new nick", || request(&mut printer, "get", &bookmarks).contains(">Pia</nick>").then_some(()));
}

fn check_moderation(node: &Path) {
    for (command, expected) in [
        ("ban show tybalt@example.net", "by admin socket: duels"),
        ("ban show paris@example.net", "is not banned"),
        ("ban show spammer@example.net", "lists.localhost/bans"),
        ("reports", "He sells swords."),
        ("audit --contains tybalt", "admin socket at node 1: ban \"tybalt@example.net\": done"),
        ("token list", "desk: names, audit, bans, reports, files;"),
        ("settings set activity_notices false", "it was \"true\""),
    ] {
        let output = run(node, command);
        assert!(output.contains(expected), "{command}: {output}");
    }
}

fn check_feed_only_messages(c2s: SocketAddr, node: &Path) {
    let events = run(node, "events --after oldest --no-follow --json");
    assert!(events.contains("Off the record.") && events.contains("message.retracted"), "{events}");

    // The archive has the tombstone, but neither the purge's notice nor the message with the hint.
    let query = "<iq type='set' id='all' to='porch@conference.localhost'><query xmlns='urn:xmpp:mam:2'/></iq>";
    let archive = RawClient::after(c2s, 4, "user", "porch").ask(query, "</iq>");
    assert_eq!(archive.matches("<forwarded").count(), 1, "{archive}");
    assert!(archive.contains("<retracted") && !archive.contains("Cheap pills"), "{archive}");
}

/// A registration without its mark would outlast the membership of its domain.
fn check_member_through_domain(node: &Path) {
    let before = run(node, "room affiliations porch");
    assert!(before.contains("editor@localhost: member"), "{before}");

    run(node, "room affiliate porch localhost none");
    assert_eq!(run(node, "room affiliations porch"), "user@localhost: owner\n");
}
