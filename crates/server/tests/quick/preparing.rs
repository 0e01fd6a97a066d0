//! `conclave prepare`.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use conclave_config::CertificateFiles;
use conclave_streams::tls::Tls;
use conclave_testkit::{Execute, Finished};

use crate::common::CONCLAVE;

fn prepare(dir: &Path, words: &[&str]) -> Finished {
    CONCLAVE.command(&["prepare"]).args(words).current_dir(dir).env("CONCLAVE_DOMAIN", "Bücher.example").execute()
}

#[test]
fn the_files_are_made_once() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, made) = (dir.path(), dir.path().join("new"));
    assert!(prepare(dir, &["new", "--domain", "a@b"]).failure().contains("expected a domain") && !made.exists());
    assert_eq!(prepare(dir, &["new"]).success(), "created new/secret\ncreated new/fullchain.pem\ncreated new/key.pem\n");
    let tls = Tls::load(&CertificateFiles { certificate: made.join("fullchain.pem"), key: made.join("key.pem") }).unwrap();
    assert!(["", "conference.", "upload."].iter().all(|prefix| tls.is_for(&format!("{prefix}xn--bcher-kva.example"))));
    let found = |name: &str| made.join(name).metadata().unwrap();
    assert_eq!((["secret", "key.pem"].map(|name| found(name).mode() & 0o777), found("secret").len()), ([0o600; 2], 65));

    let state = || [".", "secret", "fullchain.pem", "key.pem"].map(found).map(|it| (it.ino(), it.ctime(), it.ctime_nsec()));
    let before = state();
    assert_eq!(prepare(dir, &["new"]).success(), "kept new/secret\nkept new/fullchain.pem\nkept new/key.pem\n");
    assert!(prepare(dir, &["new", "--domain", "other.example"]).success().contains("other.example; delete it and key.pem"));
    assert_eq!(state(), before);
}

#[test]
fn half_a_pair_is_an_error_unless_a_run_was_interrupted() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let rename = |from: &str, to: &str| fs::rename(dir.join(from), dir.join(to)).unwrap();
    fs::write(dir.join(".key.pem.part"), "torn").unwrap();
    prepare(dir, &["."]).success();
    prepare(dir, &["other"]).success();
    let pair = || ["fullchain.pem", "key.pem"].map(|name| fs::read(dir.join(name)).unwrap());
    let before = pair();
    rename("key.pem", "away");
    assert!(prepare(dir, &["."]).failure().contains("has fullchain.pem, but no key.pem"));
    rename("away", "key.pem");
    rename("fullchain.pem", "away");
    rename("other/fullchain.pem", ".fullchain.pem.part");
    assert!(prepare(dir, &["."]).failure().contains("has key.pem, but no fullchain.pem"));
    rename("away", ".fullchain.pem.part");
    prepare(dir, &["."]).success();
    assert_eq!(pair(), before);
}

#[test]
fn the_files_of_an_earlier_setup_are_linked_and_the_links_stay() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    assert!(!prepare(dir, &["old/tls", "--adopt", "absent"]).success().contains("link"));
    fs::rename(dir.join("old/tls/secret"), dir.join("old/cluster-secret")).unwrap();
    prepare(dir, &["new", "--adopt", "old"]).success();
    fs::remove_dir_all(dir.join("old")).unwrap();
    prepare(dir, &["new", "--adopt", "old"]).success();
    for (name, target) in [("secret", "cluster-secret"), ("fullchain.pem", "tls/fullchain.pem"), ("key.pem", "tls/key.pem")] {
        assert_eq!(dir.join("new").join(name).read_link().unwrap(), dir.canonicalize().unwrap().join("old").join(target));
    }
}
