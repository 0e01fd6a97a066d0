//! The life of the room `garden`, from its creation to its end.

use super::page::Section;
use super::site::Site;
use crate::common::{Reach, ask_to_join, join};

const MACHINE: usize = 1;

pub fn create(site: &mut Site, section: &Section) {
    let script = section.script("room create").with("romeo", "user").with("juliet", "user2").with("example.org", "localhost");
    site.run(MACHINE, &script);
}

pub fn moderate(site: &mut Site, section: &Section) {
    let mut occupant = site.cluster.node(MACHINE).bind("user2", "manual");
    occupant.enter("garden", "Tybalt");

    let printed = site.run(MACHINE, &section.script("room kick").with("tybalt@example.org", "user2@localhost"));
    occupant.until("role='visitor'");
    occupant.until("code='307'");
    assert!(printed.contains("outcast"), "{printed}");
}

/// The site has no other server, so a local account writes the spam.
pub fn clean_up(site: &mut Site, section: &Section) {
    site.cluster.run(MACHINE, "user add spam").success();
    let mut spammer = site.cluster.node(MACHINE).bind("spam", "manual");
    site.cluster.run(MACHINE, "room affiliate garden spam@localhost member").success();
    spammer.enter("garden", "Deals");
    spammer.say("garden", "Cheap pills");

    assert!(site.run(MACHINE, &section.script("room messages")).contains("spam@localhost"));
    site.run(MACHINE, &section.script("ban add"));

    let printed = site.run(MACHINE, &section.script("room purge").with("example.net", "localhost"));
    assert!(printed.contains("Cheap pills"), "{printed}");
    assert!(spammer.archive("garden").iter().all(|(_, text)| !text.contains("pills")));
}

pub fn post(site: &mut Site, section: &Section) {
    let mut owner = site.cluster.node(MACHINE).bind("user", "posts");
    owner.enter("garden", "Romeo");

    site.run(MACHINE, &section.script("room say").with("juliet@example.org", "user2@localhost"));
    for part in ["/Gardener'", "urn:xmpp:json:0", "<subject>Roses", "/Juliet'", "Good night!"] {
        owner.until(part);
    }
}

pub fn answer_requests(site: &mut Site, section: &Section) {
    site.cluster.run(MACHINE, "room create hall joinrequests=1").success();
    let [mut approved, mut declined] = ["anselm", "placentio"].map(|name| {
        site.cluster.run(MACHINE, &format!("user add {name}")).success();
        let mut applicant = site.cluster.node(MACHINE).bind(name, "manual");
        applicant.ask("<presence/>", "<presence");
        applicant.ask(&ask_to_join(None, name, "a guest of the house"), "type='result'");
        applicant
    });

    let script = section.script("room requests").with("garden", "hall");
    let printed = site.run(MACHINE, &script.with("paris@example.org", "anselm").with("tybalt@example.org", "placentio"));

    assert!(printed.contains("a guest of the house"), "{printed}");
    approved.until("code='101'");
    declined.until("was declined");
}

pub fn hide_past(site: &mut Site, section: &Section) {
    site.cluster.run(MACHINE, "room create board").success();
    site.run(MACHINE, &section.script("room set"));

    site.cluster.run(MACHINE, "room say board Before").success();
    site.cluster.run(MACHINE, "room affiliate board anselm member").success();
    site.cluster.run(MACHINE, "room say board After").success();

    let read = site.cluster.node(MACHINE).bind("anselm", "past").archive("board");
    assert_eq!(Vec::from_iter(read.iter().map(|(_, text)| text.as_str())), ["After"]);
}

pub fn set_defaults(site: &mut Site, section: &Section) {
    site.run(MACHINE, &section.script("room_defaults"));
}

pub fn admit_guests(site: &mut Site, section: &Section) {
    site.run(MACHINE, &section.script("guests").with("lobby", "garden"));
}

pub fn limit(site: &mut Site, section: &Section) {
    site.run(1, &section.script("room set"));

    let options = site.run(1, "conclave room set garden");
    assert!(options.contains("10000"), "{options}");
}

pub fn destroy(site: &mut Site, section: &Section) {
    site.run(MACHINE, &section.script("room destroy"));
    site.client(MACHINE).ask(&join("garden", "Ada"), "<gone");
}

pub fn undo(site: &mut Site, section: &Section) {
    let said = site.run(MACHINE, &section.script("trash undo garden"));
    assert!(said.contains(": destroyed at ") && said.contains(" is back"), "{said}");
}
