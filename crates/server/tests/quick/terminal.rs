//! Text from users reaches a terminal as text, and secrets are read as other systems write them.

use std::io::Write;
use std::path::Path;
use std::process::Stdio;

use conclave_testkit::Finished;
use serde_json::Value;

use crate::common::{CONCLAVE, Reach, small};

/// What XML allows: a line break, a carriage return, the one-character CSI, and a right-to-left override.
const FORGED: &str = "spam\n2026-01-01 forged\r\u{9b}2J\u{202e}";
const ESCAPED: &str = r"spam\n2026-01-01 forged\r\u{9b}2J\u{202e}";

/// Returns whether the command succeeded, and all that it printed.
fn typed(dir: &Path, words: &[&str], input: &[u8]) -> (bool, String) {
    let mut process =
        CONCLAVE.at(dir, words).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A command that fails early reads nothing.
    let _ = process.stdin.take().unwrap().write_all(input);
    Finished::from(process.wait_with_output().unwrap()).outcome()
}

#[test]
fn what_an_owner_wrote_forges_no_line_and_moves_no_cursor() {
    let dir = tempfile::tempdir().unwrap();
    let node = small::serve(dir.path(), "password_iterations = 4096\n");
    assert!(typed(&node.dir, &["user", "add", "romeo", "--password-file", "/dev/stdin"], b"password").0);
    let mut owner = node.bind("romeo", "phone");
    owner.create_room("garden", "Romeo");
    let reason = FORGED.replace('\r', "&#13;");
    owner.send(&format!(
        "<iq type='set' id='b' to='garden@conference.localhost'><query xmlns='http://jabber.org/protocol/muc#admin'>\
         <item jid='tybalt@localhost' affiliation='outcast'><reason>{reason}</reason></item></query></iq>"
    ));
    owner.until("type='result'/>");
    assert!(typed(&node.dir, &["room", "set", "garden", &format!("roomdesc={FORGED}")], b"").0);

    for words in [
        &["room", "audit", "garden"][..],
        &["room", "affiliations", "garden"],
        &["room", "set", "garden"],
        &["room", "set", "garden", &format!("{FORGED}=1")],
        &["user", "check", FORGED, "--password-file", "/dev/stdin"],
    ] {
        let (_, said) = typed(&node.dir, words, b"password");
        assert!(said.contains(ESCAPED) && !said.contains(['\r', '\u{9b}', '\u{202e}']), "{words:?}: {said:?}");
    }
    assert!(!node.said().contains("\n2026-01-01 forged"), "{}", node.said());
    let (_, json) = typed(&node.dir, &["room", "audit", "garden", "--json"], b"");
    let audit: Vec<Value> = serde_json::from_str(&json).unwrap();
    assert_eq!(audit.last().unwrap()["reason"], FORGED);
}

#[test]
fn a_password_or_a_token_from_windows_works_or_its_encoding_is_named() {
    let dir = tempfile::tempdir().unwrap();
    let node = small::serve(dir.path(), "password_iterations = 4096\n");
    let utf16 = |text: &str| format!("\u{feff}{text}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let user = |verb, password: &[u8]| typed(&node.dir, &["user", verb, "romeo", "--password-file", "-"], password);
    assert_eq!(user("add", &utf16("café")), (true, "romeo@localhost added\n".to_owned()));
    assert!(user("check", "café".as_bytes()).0);
    let (done, said) = user("passwd", b"caf\xe9\r\n");
    assert!(!done && said.contains("Windows-1252") && said.contains("save it as UTF-8"), "{said}");

    let (_, token) = typed(&node.dir, &["cluster", "invite", "127.0.0.1:1"], b"");
    let marked = format!("\u{feff}{}\r\n", token.trim());
    let file = dir.path().join("token");
    std::fs::write(&file, &marked).unwrap();
    for (name, words, input) in [
        ("file", &["cluster", "join", "--token-file", file.to_str().unwrap()][..], Vec::new()),
        ("pipe", &["cluster", "join", "--token-file", "-"], utf16(token.trim())),
        ("argument", &["cluster", "join", &marked], Vec::new()),
    ] {
        let (done, said) = typed(&dir.path().join(name), words, &input);
        assert!(done && said.contains("is node 2 now"), "{name}: {said}");
    }
}
