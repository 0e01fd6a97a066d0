use std::fs::{self, File};
use std::os::unix::fs::symlink;

use tempfile::TempDir;

use super::folder::{BYTES_MAX, ENTRIES_MAX, REQUIRED};
use super::*;

fn folder_with(more: &[&str]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for name in REQUIRED.iter().chain(more) {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, name).unwrap();
    }
    dir
}

#[track_caller]
fn assert_refused(dir: &TempDir, expected: &str) {
    let refusal = folder::read(dir.path()).err().unwrap().to_string();
    assert!(refusal.contains(expected), "{refusal}");
}

#[test]
fn links_dot_files_maps_and_unknown_types_are_skipped() {
    let dir = folder_with(&["a/b/de.js", "de.js.map", ".hidden.js", ".git/x.json", "index.html", "key.pem", "README"]);
    symlink("key.pem", dir.path().join("link.js")).unwrap();
    symlink("a", dir.path().join("linked")).unwrap();

    let assets = folder::read(dir.path()).unwrap();
    assert_eq!(Vec::from_iter(assets.keys()), ["a/b/de.js", "converse.min.css", "converse.min.js"]);
    assert_eq!(assets["a/b/de.js"].plain.body, "a/b/de.js");
    assert_ne!(assets["a/b/de.js"].plain.tag, assets["converse.min.js"].plain.tag);
}

#[tokio::test]
async fn a_file_is_compressed_once_and_only_if_it_shrinks() {
    let asset = Asset::new(JAVASCRIPT, "long".repeat(100).into());
    let (first, second) = tokio::join!(asset.representation(true), asset.representation(true));
    let later = asset.representation(true).await;
    assert!(first.is_gzip);
    assert_eq!([second.body.as_ptr(), later.body.as_ptr()], [first.body.as_ptr(); 2]);

    assert!(!Asset::new(JAVASCRIPT, "short".into()).representation(true).await.is_gzip);
}

#[test]
fn a_wrong_folder_is_refused() {
    let dir = folder_with(&[]);
    let large = dir.path().join("large.js");
    File::create(&large).unwrap().set_len(BYTES_MAX + 1).unwrap();
    assert_refused(&dir, "more than 64 MiB");

    fs::remove_file(large).unwrap();
    fs::remove_file(dir.path().join("converse.min.js")).unwrap();
    assert_refused(&dir, "no regular file converse.min.js");

    for number in 0..ENTRIES_MAX {
        File::create(dir.path().join(number.to_string())).unwrap();
    }
    assert_refused(&dir, "more than 2000 files");
}

#[test]
fn the_policy_names_only_the_hosts_of_the_service() {
    let addresses = PublicAddresses { host: "node:5281", web_url: "https://chat", files_url: "https://up:1/a/files" };
    let policy = page::policy(&addresses, Some("wss://socket?a;b"));

    assert!(policy.contains("; script-src 'wasm-unsafe-eval' node:5281/chat/ https://chat/chat/;"), "{policy}");
    assert!(policy.contains("; connect-src 'self' https://up:1 wss://socket;"), "{policy}");
}

#[test]
fn no_address_widens_the_policy() {
    let policy = |text: &str| page::policy(&PublicAddresses { host: text, web_url: text, files_url: text }, Some(text));
    for text in ["*", "https://*.org", "a b", "a;script-src", "a,b", "'self'", "a\r\nX: y"] {
        assert_eq!(policy(text), policy(""), "{text}");
    }
}

#[test]
fn settings_stay_text_in_the_page() {
    let html = page::html("a", "b", Some("wss://c/?\"<&"));
    assert!(html.contains(r#"data-domain="a" data-rooms-domain="b" data-websocket-url="wss://c/?&quot;&lt;&amp;""#), "{html}");
}
