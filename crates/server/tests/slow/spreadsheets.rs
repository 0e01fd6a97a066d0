//! The largest spreadsheet of invitations, with a command that is killed halfway.

use std::collections::BTreeSet;
use std::fs;

use conclave_meta::{ApiToken, InvitationId};
use conclave_testkit::{Execute, KillOnDrop, STEP_LIMIT, within};
use serde_json::Value;

use crate::common::{CONCLAVE, DevServer, FEW_SHARDS, between};

const PEOPLE: usize = 500;

#[test]
fn repeating_an_interrupted_run_leaves_each_person_one_link_and_ends_no_saved_one() {
    let server = DevServer::start_in(tempfile::tempdir().unwrap(), 3, FEW_SHARDS);
    server.dev.on(1, &["group", "create", "Staff", "--member", "user"]);

    let home = tempfile::tempdir().unwrap();
    let rows: Vec<String> = (0..PEOPLE).map(|number| format!("p{number},Person {number},Staff,p{number}@example.com")).collect();
    fs::write(home.path().join("staff.csv"), format!("login name,full name,groups,mail\n{}", rows.join("\n"))).unwrap();
    let saved = || fs::read_to_string(home.path().join("links.csv")).unwrap_or_default();
    let invite_at = |node| {
        let mut command = CONCLAVE.at(&server.dev.node_dir(node), &["user", "invite", "--from", "staff.csv"]);
        command.current_dir(home.path());
        command
    };

    let running = KillOnDrop(invite_at(1).spawn().unwrap());
    within(STEP_LIMIT, "the first links", || (saved().lines().count() > 20).then_some(()));
    drop(running);
    let before = saved();
    assert!(before.lines().count() < PEOPLE, "the command has ended before the kill");

    let said = invite_at(2).execute().success();
    assert!(said.contains("\"Staff\" takes only 499 of 500 people"), "{said}");
    // The kill loses at most the link that was under way, and the repeat names it.
    assert_eq!(saved().lines().skip(1).count() + usize::from(said.contains("1 skipped")), PEOPLE, "{said}");

    invite_at(3).arg("--renew").execute().success();
    let after = saved();
    assert!(after.starts_with(&before));

    let id_in = |row: &str| InvitationId::of(&ApiToken::digest_of(&between(row, "/join#", "\""))).to_string();
    let ids: BTreeSet<String> = after.lines().skip(1).map(id_in).collect();
    let open: Vec<Value> = serde_json::from_str(&server.dev.on(3, &["user", "invitations", "--json"])).unwrap();
    let open = open.iter().filter(|line| line["account"].is_string()).map(|line| line["id"].as_str().unwrap().to_owned());
    assert_eq!(ids.len(), PEOPLE);
    assert_eq!(ids, open.collect::<BTreeSet<_>>());
}
