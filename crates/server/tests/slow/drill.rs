//! `conclave drill`, with scripts and on a running cluster.

mod live;

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Command;

use conclave_testkit::Execute;
use serde_json::Value;
use tempfile::TempDir;

use crate::common::CONCLAVE;

const TALK: &str = include_str!("../../../../deploy/drills/talk.scs");

fn workspace() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// A drill of `script.scs` in a new directory, which also has `site.toml`.
fn drill_of(script: &str, settings: &str) -> (TempDir, Command) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("script.scs"), script).unwrap();
    std::fs::write(dir.path().join("site.toml"), format!("shards = 1\n{settings}")).unwrap();

    let mut command = CONCLAVE.command(&["drill", "script.scs", "--settings", "site.toml", "--logs", "logs"]);
    command.current_dir(dir.path());
    (dir, command)
}

/// The first `steps` steps of the example.
fn beginning(steps: usize) -> String {
    let next = TALK.match_indices("\nRomeo ").nth(steps).unwrap().0;
    TALK[..next].to_owned()
}

#[test]
fn the_examples_pass_as_the_readme_shows() {
    let printed = CONCLAVE.command(&["drill", "deploy/drills"]).current_dir(workspace()).execute().success();

    let readme = std::fs::read_to_string(workspace().join("README.md")).unwrap();
    assert!(readme.contains(&format!("```text\n{printed}```")), "{printed}");
}

#[test]
fn a_wrong_script_or_setting_starts_no_node() {
    let table = [
        (TALK.replace("Juliet connects", "Juliet arrives"), "", "script.scs:24: unknown action `arrives`"),
        (TALK.replace("Juliet connects", ""), "", "script.scs:25: Juliet is not connected"),
        (TALK.to_owned(), "room_creation = \"friends\"", "site.toml:2:17"),
    ];
    for (script, settings, expected) in table {
        let (dir, mut drill) = drill_of(&script, settings);
        let complaint = drill.execute().failure();
        assert!(complaint.contains(expected), "{complaint}");
        assert!(!dir.path().join("logs").exists());
    }
}

/// With this setting, Romeo cannot create the room.
#[test]
fn a_failure_begins_with_its_step_and_reaches_the_json_and_the_junit_file() {
    let (dir, mut drill) = drill_of(TALK, "room_creation = \"admins\"");
    let finished = drill.args(["--timeout", "2", "--json", "--junit", "junit.xml"]).execute();

    let json: Value = serde_json::from_str(&finished.stdout).unwrap();
    let text = finished.failure();
    assert!(text.starts_with("FAILED script.scs:22: step 4: `Romeo receives:`\n"), "{text}");
    for part in ["expected:\n    <iq type='result' id='open'/>", "<not-allowed", "logs are in logs\n", "0 passed, 1 failed"] {
        assert!(text.contains(part), "no {part:?} in {text}");
    }

    assert_eq!((&json["passed"], &json["cases"][0]["name"]), (&false.into(), &"without a fault".into()));
    let read = |file: &str| std::fs::read_to_string(dir.path().join(file)).unwrap();
    assert!(read("junit.xml").contains("<failure message='script.scs:22: step 4"));
    assert!(read("logs/script/node3.log").contains("== script.scs, without a fault"));
}

#[test]
fn a_refusal_does_not_pass_for_the_own_presence() {
    let script = beginning(2) + "\nRomeo receives:\n    <presence from='garden@rooms.example.org/Romeo'/>\n";
    let (_dir, mut drill) = drill_of(&script, "room_creation = \"admins\"");

    let (has_passed, printed) = drill.execute().outcome();
    assert!(!has_passed && printed.contains("step 3") && printed.contains("but an error came"), "{printed}");
}

#[test]
fn throwaway_nodes_leave_the_site_of_the_settings_and_of_the_environment_alone() {
    let (site, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let address = listener.local_addr().unwrap();
    let settings = format!(
        "domain = 'site.example'\ndir = '{}'\nc2s = ['{address}']\nseeds = ['{address}']\nldap_urls = ['ldap://{address}']\n\
         certificate = 'missing.pem'\nbackend_url = 'http://{address}'\n[limits]\nhistory_max = 5",
        site.path().display()
    );

    let (_dir, mut drill) = drill_of(&beginning(1), &settings);
    drill.env("CONCLAVE_API", address.to_string()).env("CONCLAVE_FILES_S3", format!("http://{address}"));
    let printed = drill.execute().success();

    let ignored = "ignored in site.toml: backend_url, c2s, certificate, dir, domain, ldap_urls, seeds\n";
    assert!(printed.starts_with(ignored), "{printed}");
    assert_eq!(std::fs::read_dir(site.path()).unwrap().count(), 0);
    listener.set_nonblocking(true).unwrap();
    assert!(listener.accept().is_err());
}

/// In a reused cluster, the join would not create the room.
#[test]
fn a_script_that_leaves_a_room_gets_a_new_cluster_for_each_play() {
    let created = "\nRomeo receives:\n    <presence><x xmlns='http://jabber.org/protocol/muc#user' scansion:strict='false'>\
                   <status code='201'/></x></presence>\n";
    let (_dir, mut drill) = drill_of(&(beginning(3) + created), "room_defaults = ['persistentroom=1']");

    let printed = drill.execute().success();
    assert!(printed.ends_with("5 passed, 0 failed\n"), "{printed}");
}
