//! The audit trail across crashes and outages, and the tokens from before it.

use std::io::BufReader;
use std::net::TcpStream;
use std::path::Path;

use conclave_preload::Clock;
use conclave_testkit::fixtures::unpack_all;
use conclave_testkit::{Execute, Serving, WITHOUT_TLS, within};

use crate::common::api::{JSON, Said, address, ask};
use crate::common::{CONCLAVE, LIMIT};

const WITH_API: &str = "api = ['127.0.0.1:0']\n";

/// The recording of feature level 19.
const OLD_RELEASE: &str = "5c0d26c4";

/// All permissions of that level.
const OLD_RIGHTS: &str = "rooms,messages,accounts,cluster,archive,moderate,events,groups,operate,settings,announce";

fn call(node: &Serving, token: &str, request: &str, body: &str) -> Said {
    let stream = TcpStream::connect(address(&node.await_said("HTTP API on http://"))).unwrap();
    ask(&mut BufReader::new(stream), request, &[&format!("Authorization: Bearer {}", token.trim()), JSON], body.as_bytes())
}

fn run(node: &Serving, words: &str) -> String {
    CONCLAVE.run(&node.dir, &Vec::from_iter(words.split(' '))).success()
}

#[track_caller]
fn await_one_row(node: &Serving, text: &str) {
    let trail = within(LIMIT, text, || Some(run(node, "audit")).filter(|trail| trail.contains(text)));
    assert_eq!(trail.matches(text).count(), 1, "{trail}");
}

#[test]
fn rows_outlive_a_crash_an_outage_a_stop_and_a_restore() {
    let mut cluster = CONCLAVE.cluster(3, &format!("shards = 1\n{WITH_API}"));
    run(cluster.node(1), "user admin root");
    let login = call(cluster.node(1), "", "POST /v1/login", r#"{"name": "root", "password": "secret"}"#).json();
    let admin = login["token"].as_str().unwrap();

    // The crash can lose the outcome, but not the row.
    assert_eq!(call(cluster.node(1), admin, "POST /v1/rooms", r#"{"name": "inn"}"#).status, 201);
    cluster.crash([1]);
    await_one_row(cluster.node(2), r#"root@localhost at node 1: create the room inn (create_room name="inn")"#);

    // Without a majority, a node still handles an admin's call, and shows the rows that it has.
    cluster.crash([3]);
    assert_eq!(call(cluster.node(2), admin, "DELETE /v1/nodes/9/drain", "").status, 404);
    await_one_row(cluster.node(2), "create_room");
    cluster.start([1, 3]);
    await_one_row(cluster.node(3), "at node 2: undrain node 9 (undrain_node node=9): refused");

    // The second row waits for the pause after the first.
    run(cluster.node(3), "user add ann");
    run(cluster.node(3), "user add bob");
    cluster.stop([3]);
    await_one_row(cluster.node(1), r#"add the account "bob": done"#);

    let trail = run(cluster.node(1), "audit");
    let backup = cluster.root().join("site.backup");
    run(cluster.node(1), &format!("backup create {}", backup.display()));
    await_one_row(cluster.node(1), "begin a backup");

    let dir = tempfile::tempdir().unwrap();
    assert!(run(&restore(&backup, dir.path()), "audit").starts_with(&trail));
}

#[test]
fn each_destroyed_idle_room_has_its_row() {
    const TWO_DAYS_MS: i64 = 2 * 24 * 3_600_000;

    let dir = tempfile::tempdir().unwrap();
    let clock = Clock::new(&dir.path().join("clock")).unwrap();
    let settings = format!("shards = 1\n{WITH_API}{WITHOUT_TLS}");
    let node = CONCLAVE.spawn_serve_with(dir.path(), &settings, |command| clock.preload(command)).listening();
    let token = run(&node, "token add bot --may rooms");
    run(&node, "room create attic");
    run(&node, "room create cellar");

    clock.set(TWO_DAYS_MS, 0).unwrap();
    within(LIMIT, "the rooms are idle", || {
        run(&node, "cluster repair-time --accept-clocks");
        run(&node, "room idle 1").contains("cellar").then_some(())
    });

    assert_eq!(call(&node, &token, "DELETE /v1/rooms?idle_days=1", "").status, 200);
    await_one_row(&node, r#"(destroy_room room="attic@conference.localhost"): done"#);
    await_one_row(&node, r#"(destroy_room room="cellar@conference.localhost"): done"#);
}

#[test]
fn an_upgrade_opens_no_new_call_to_an_old_token() {
    let release = unpack_all(Path::new("tests/released")).find(|release| release.commit == OLD_RELEASE).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let node = restore(&release.path().join("nodes1.backup"), dir.path());

    // The recording has tokens too, but not their secrets.
    let old = run(&node, &format!("token add old --may {OLD_RIGHTS}"));
    let tokens = run(&node, "token list");
    assert!(!tokens.contains("names") && !tokens.contains("audit"), "{tokens}");

    run(&node, "cluster upgrade");
    assert_eq!(run(&node, "token list"), tokens);
    await_one_row(&node, "raise the feature level: done");

    let new = run(&node, &format!("token add new --may {OLD_RIGHTS},names,audit,bans,reports,files"));
    for (request, body) in [
        ("PUT /v1/accounts/editor/name", r#"{"full_name": "Edda Lovelace"}"#),
        ("GET /v1/accounts/editor/name", ""),
        ("GET /v1/names", ""),
        ("POST /v1/invitations", r#"{"name": "ada", "full_name": "Ada Lovelace"}"#),
        ("GET /v1/audit", ""),
        ("PUT /v1/bans/a@example.net", "{}"),
        ("GET /v1/bans", ""),
        ("DELETE /v1/bans/a@example.net", ""),
    ] {
        assert_eq!(call(&node, &old, request, body).status, 403, "{request}");
        assert!(call(&node, &new, request, body).status < 300, "{request}");
    }

    // The site has no `reports_to`, and no such file.
    for (request, body) in [("GET /v1/reports", ""), ("POST /v1/files/deletions", r#"{"url": "https://localhost/files/a"}"#)] {
        assert_eq!(call(&node, &old, request, body).status, 403, "{request}");
        assert_ne!(call(&node, &new, request, body).status, 403, "{request}");
    }

    for path in ["accounts", "accounts/editor/suspension", "invitations", "groups/1"] {
        let said = call(&node, &old, &format!("GET /v1/{path}"), "");
        assert!(said.status == 200 && !said.body.contains("Lovelace"), "{path}: {said:?}");
    }
}

fn restore(backup: &Path, dir: &Path) -> Serving {
    CONCLAVE.at(&dir.join("data"), &["backup", "restore"]).arg(backup).execute().success();
    CONCLAVE.serve(dir, &format!("{WITH_API}{WITHOUT_TLS}"))
}
