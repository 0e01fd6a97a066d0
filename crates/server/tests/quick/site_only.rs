//! The settings that close rooms: to other servers, and to a former admin.

use conclave_testkit::{STEP_LIMIT, within};

use crate::common::peer::{ROOM, join};
use crate::common::{CONCLAVE, DevServer, components};

const EVE: &str = "eve@bridge.localhost/pc";

#[test]
fn closing_the_site_unseats_a_stranger_and_opening_it_counts_the_rooms() {
    let (server, address) = components::start(&[]);
    let set = |key, value| CONCLAVE.run(&server.dev.node_dir(1), &["settings", "set", key, value]);
    let mut user = server.bind("user", "desk");
    user.create_room("hall", "User");
    let mut bridge = components::connect(address);
    bridge.seat(EVE, "Eve");

    set("site_only_rooms", "true").success();
    user.until(&format!("from='{ROOM}/Eve' type='unavailable'"));
    bridge.until("code='322'");
    bridge.ask(&join(EVE, "Eve"), "<registration-required");

    for (name, option) in [("closed", "membersonly=1"), ("ours", "siteonly=yes"), ("open", "siteonly=no")] {
        server.dev.on(1, &["room", "create", name, option]);
    }
    let (is_set, said) = set("site_only_rooms", "false").outcome();
    assert!(is_set && said.contains("federation opens 2 rooms"), "{said}");

    let too_many: String = (0..65).map(|number| format!("d{number}.example ")).collect();
    for (key, value, cause) in [
        ("site_domains", "ann@example.net", "an account"),
        ("site_domains", "*.example.net", "not one domain"),
        ("site_domains", "conference.localhost", "`service_domain`"),
        ("site_domains", "bücher.example xn--bcher-kva.example", "listed twice"),
        ("site_domains", &too_many, "65 domains"),
        ("room_defaults", "siteonly=no", "`site_only_rooms`"),
    ] {
        let said = CONCLAVE.run(&server.dev.node_dir(1), &["settings", "set", key, value]).failure();
        assert!(said.contains(cause), "{said}");
    }
}

#[test]
fn an_admins_visit_to_a_private_room_leaves_a_row_and_ends_with_its_rights() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 1, &[]);
    let run = |words: &[&str]| CONCLAVE.run(&server.dev.node_dir(1), words).success();
    run(&["room", "create", "vault", "membersonly=1"]);

    let mut admin = server.bind("admin", "desk");
    admin.enter("vault", "Boss");
    let is_visit = |row: &str| row.contains("admin@localhost") && row.contains("join") && row.contains("vault");
    within(STEP_LIMIT, "the audit row", || run(&["audit"]).lines().any(is_visit).then_some(()));

    run(&["settings", "set", "admins", "user@localhost"]);
    admin.until("code='307'");
}
