//! `conclave setup --converse` downloads from a mock of the makers' releases.

use std::fs;
use std::io::Write;
use std::net::TcpListener;
use std::path::Path;
use std::thread;

use conclave_testkit::{Execute, Finished, net};

use crate::common::{CONCLAVE, between};
use crate::web_chat::converse;

#[test]
fn a_download_follows_a_redirect_and_replaces_an_interrupted_one() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join(".converse.part/half")).unwrap();

    let url = serve(vec![response("302 Found\r\nLocation: /elsewhere", b""), response("200 OK", &archive())]);
    install(&url, dir.path()).success();

    let folder = dir.path().join("converse");
    let script = |folder: &Path| fs::read(folder.join("converse.min.js")).unwrap();
    assert!(script(&folder) == script(Path::new(&converse())));
    assert!(folder.join("LICENSE").exists());
    assert!(!folder.join("half").exists());
    assert!(install(&url, dir.path()).success().starts_with("kept "));
}

#[test]
fn a_failed_download_names_its_cause_and_leaves_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let mut altered = archive();
    altered[1_000] ^= 1;

    for (answer, cause) in [
        (response("200 OK", &altered), "has the SHA-256 hash"),
        (response("200 OK", &altered.repeat(2)), "has more than"),
        (response("200 OK", &altered)[..500].to_vec(), "end of file"),
        (response("404 Not Found", b""), "status 404"),
    ] {
        let url = serve(vec![answer]);
        let said = install(&url, dir.path()).failure();
        assert!(said.contains(&url) && said.contains(cause) && said.contains("--converse FILE"), "{said}");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}

#[test]
fn a_folder_with_other_files_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let other = dir.path().join("converse/other");
    fs::create_dir_all(&other).unwrap();

    assert!(install("unread.tgz", dir.path()).failure().contains("has other files"));
    assert!(other.exists());
}

#[test]
fn another_version_is_replaced_and_set_aside() {
    let dir = tempfile::tempdir().unwrap();
    let script = dir.path().join("converse/converse.min.js");
    fs::create_dir(dir.path().join("converse")).unwrap();
    fs::write(&script, "older").unwrap();

    install("missing.tgz", dir.path()).failure();
    assert_eq!(fs::read(&script).unwrap(), b"older");

    let said = install(&serve(vec![response("200 OK", &archive())]), dir.path()).success();
    let aside = between(&said, "another version to ", ";");
    assert_eq!(fs::read(Path::new(&aside).join("converse.min.js")).unwrap(), b"older");
    assert!(install("missing.tgz", dir.path()).success().starts_with("kept "));
}

/// Without variables, the command uses no proxy.
fn install(source: &str, dir: &Path) -> Finished {
    CONCLAVE.command(&["setup", "--converse", source, "--web-chat-dir"]).arg(dir.join("converse")).env_clear().execute()
}

fn archive() -> Vec<u8> {
    fs::read(Path::new(&converse()).with_file_name("converse.js-14.0.0.tgz")).unwrap()
}

fn response(status: &str, body: &[u8]) -> Vec<u8> {
    let head = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n", body.len());
    [head.as_bytes(), body].concat()
}

/// Answers one connection with each response, and returns the URL.
fn serve(responses: Vec<Vec<u8>>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/converse.tgz", listener.local_addr().unwrap());

    thread::spawn(move || {
        for response in responses {
            let (mut stream, _) = listener.accept().unwrap();
            net::read_message(&stream).unwrap();
            // The command hangs up on a body that is too large.
            let _ = stream.write_all(&response);
        }
    });
    url
}
