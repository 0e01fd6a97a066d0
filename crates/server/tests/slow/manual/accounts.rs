//! The commands for accounts.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use conclave_xmpp::FullJid;

use super::content::{DIRECT_MESSAGE, user_shard};
use super::page::Section;
use super::site::{META, Site};
use crate::common::account::use_link;
use crate::common::{RawClient, Reach};

/// Takes the place of the prompt for a password.
const SET_PASSWORD: &str = "export CONCLAVE_PASSWORD=password\n";

pub fn add(site: &mut Site, section: &Section) {
    let script = section.script("user add").with("romeo", "mercutio");
    site.run(1, &format!("{SET_PASSWORD}{}", &*script));
    site.cluster.node(1).bind("mercutio", "desk");
}

pub fn invite(site: &mut Site, section: &Section) {
    let printed = site.run(1, &section.script("user invite").with("juliet", "rosaline"));
    follow_last_link(site, &printed, "first password");
}

pub fn reset(site: &mut Site, section: &Section) {
    let printed = site.run(1, &section.script("user reset").with("juliet", "rosaline"));
    follow_last_link(site, &printed, "second password");
}

pub fn lock_out(site: &mut Site, section: &Section) {
    let printed = site.run(1, &section.script("user lockout").with("juliet", "rosaline"));
    follow_last_link(site, &printed, "third password");
}

pub fn invite_many(site: &mut Site, section: &Section) {
    let home = site.cluster[1].home.clone();
    fs::write(home.join("staff.csv"), &section.examples[0]).unwrap();
    site.run(1, "conclave group create Staff\nconclave group create Sales");

    site.run(1, &section.script("--from"));
    assert_eq!(fs::read_to_string(home.join("links.csv")).unwrap().matches("/join#").count(), 2);
}

fn follow_last_link(site: &mut Site, printed: &str, password: &str) {
    let link = printed.lines().rfind(|line| line.contains("/join#")).unwrap();
    let c2s = site.cluster.node(1).status().addresses.c2s[0];
    use_link(RawClient::after(c2s, 1, "nobody", "unbound"), link, "rosaline", password);
    RawClient::logging_in(c2s, 4, &FullJid::parse("rosaline@localhost/desk").unwrap(), password);
}

pub fn suspend(site: &mut Site, section: &Section) {
    let printed = site.run(1, &section.script("user suspend").with("romeo", "mercutio"));
    assert!(printed.contains("suspended since") && printed.contains("on leave until May"), "{printed}");
}

pub fn delete(site: &mut Site, section: &Section) {
    let mut client = site.cluster.node(1).bind("mercutio", "phone");
    let script = section.script("user passwd").with("NAME", "mercutio");
    site.run(1, &format!("{SET_PASSWORD}{}", &*script));
    client.until("</stream:stream>");

    for (command, is_listed) in [("user del", false), ("trash undo", true)] {
        site.run(1, &section.script(command).with("NAME", "mercutio"));
        assert_eq!(site.run(1, "conclave user list").contains("mercutio"), is_listed, "{command}");
    }
    site.run(1, "conclave user del mercutio --now");
}

pub fn import(site: &mut Site, section: &Section) {
    let machine = site.non_voters(META).pop().unwrap_or(1);
    let table = section.examples[0].replace("example.org", "localhost");
    fs::write(site.cluster[machine].home.join("staff.csv"), &table).unwrap();
    site.run(machine, &section.script("user import"));

    let c2s = site.cluster.node(machine).status().addresses.c2s[0];
    for row in table.lines().skip(1) {
        let (name, password) = row.split_once(',').unwrap();
        let jid = FullJid::parse(&format!("{}@localhost/desk", name.trim_end_matches("@localhost"))).unwrap();
        RawClient::logging_in(c2s, 4, &jid, password.trim_matches('"'));
    }
}

pub fn close_direct_messages(site: &mut Site, section: &Section) {
    site.run(1, &section.script("direct_messages"));
    let message = "<message type='chat' to='user2@localhost'><body>Call me</body></message>";
    site.cluster.node(1).bind("user", "direct").ask(message, "<not-allowed");

    site.run(1, "conclave settings set direct_messages true\nconclave settings set room_creation anyone");
}

/// Exports an account at a node that has no replica of it.
pub fn export(site: &mut Site, section: &Section) {
    let machine = site.non_voters(Some(user_shard())).pop().unwrap_or(1);
    site.run(machine, &section.script("user export").with("romeo", "user"));

    let path = site.cluster[machine].home.join("user.xml");
    assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);

    let document = fs::read_to_string(path).unwrap();
    for part in ["nurse@localhost", "tybalt@localhost", "<FN>Juliet</FN>", DIRECT_MESSAGE, "</server-data>"] {
        assert!(document.contains(part), "the export lacks {part}");
    }
}
