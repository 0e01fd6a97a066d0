//! Converse.js as the nodes serve it, in a real browser.

mod delivery;
mod history;
mod lists;
mod logins;
mod names;
mod omemo;
mod reading;
mod references;
mod rooms;
mod search;
mod tab;
mod typing;

use std::process::Command;

use conclave_testkit::{Execute, send_signal};
use rustix::process::Signal;
use serde_json::json;

use crate::chromium::Chromium;
use crate::common::{DevServer, RawClient, between, files};

pub const PROBE: &str = include_str!("web_chat_probe.js");

const INPUT: &str = "converse-muc .chat-textarea";

/// The folder with Converse.js. The first call downloads it.
pub fn converse() -> String {
    Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../.ci/converse")).execute().success().trim().to_owned()
}

#[test]
fn the_chat_works_under_its_policy_and_outlives_its_node() {
    let mut page = Chromium::start();
    let server = DevServer::with_limits(3, &[("CONCLAVE_WEB_CHAT_DIR", &converse()), ("CONCLAVE_SHARDS", "3")]);
    let mut phone = RawClient::after(server.dev.address(2, "c2s"), 4, "user", "phone");
    let mut witness = RawClient::after(server.dev.address(2, "c2s"), 4, "user2", "desk");
    witness.create_room("hall", "Witness");
    bookmark(&mut phone, "hall");

    // The port of the uploads leads to the first living node.
    let host = between(&phone.slot(1, "image/png").unwrap().url, "http://", "/");
    page.open(&format!("http://{host}/chat"), PROBE);
    page.fill("Username", "user");
    page.fill("Password", "password\n");
    page.until(&format!("one('{INPUT}')"));

    // The keys come from WebAssembly, and the emoji from a file.
    page.until("sent.some((frame) => frame.includes('<signedPreKeyPublic'))");
    page.enter(INPUT, "hello :tada:");
    witness.until("hello 🎉");
    page.eval("attachPicture()");
    page.until("one('img.chat-image').naturalWidth === 300");

    send_signal(server.pid, Signal::KILL);
    witness.say("hall", "during the failover");
    page.until("resumptions === 1 && copies('during the failover') === 1");

    // No chat with the witness is open, so Converse would not find the direct message in an archive.
    page.eval("socket.onmessage = ({ data }) => data.includes('missed') && socket.close()");
    witness.send("<message type='chat' id='m' to='user@localhost'><body>missed</body></message>");
    page.until("resumptions === 2 && one('.open-chat[data-jid^=user2]')");
    bookmark(&mut phone, "annex");
    page.until("one('[data-room-jid^=annex]')");

    page.until(&format!("one('{INPUT}')"));
    page.enter(INPUT, "still here");
    let heard = witness.until("still here");
    assert!(!heard.contains("type='unavailable'"), "{heard}");

    assert_eq!(page.eval("blocked.filter((url) => !url.includes('/media/logos/'))"), json!([]));
}

fn bookmark(client: &mut RawClient, room: &str) {
    let item =
        format!("<item id='{room}@conference.localhost'><conference xmlns='urn:xmpp:bookmarks:1' autojoin='true'/></item>");
    let publish = format!("<publish node='urn:xmpp:bookmarks:1'>{item}</publish>");
    let request = format!("<iq type='set' id='b'><pubsub xmlns='http://jabber.org/protocol/pubsub'>{publish}</pubsub></iq>");
    client.ask(&request, "type='result'");
}

#[test]
fn an_upload_cannot_run_in_the_origin_of_the_chat() {
    const SCRIPT: &str = "self.localStorage?.setItem('ran', 'yes')";
    let html = format!("<!doctype html><script>{SCRIPT}</script>");
    let svg = format!("<svg xmlns='http://www.w3.org/2000/svg'><script>{SCRIPT}</script></svg>");

    let dir = tempfile::tempdir().unwrap();
    let node = files::serve(dir.path(), &format!("web_chat_dir = {:?}\n", converse()), &[]);
    let web = files::web(&node);
    let mut uploader = files::uploader(&node);
    let mut upload = |media_type: &str, content: &str| {
        let slot = uploader.slot(content.len(), media_type).unwrap();
        slot.put(web, content.as_bytes()).is(201, "");
        slot.url.replacen("localhost", &web.to_string(), 1)
    };

    let mut page = Chromium::start();
    page.call("Page.setDownloadBehavior", json!({ "behavior": "deny" }));
    page.open("about:blank", PROBE);

    for (media_type, content) in [("text/html", &html), ("image/svg+xml", &svg), ("video/svg+xml", &svg)] {
        let navigation = page.call("Page.navigate", json!({ "url": upload(media_type, content) }));
        assert_eq!(navigation["errorText"], "net::ERR_ABORTED", "{media_type} must be a download");
    }
    for media_type in ["text/plain", "image/png"] {
        page.open(&upload(media_type, &html), "");
        page.until(&format!("document.contentType === '{media_type}' && document.readyState === 'complete'"));
        assert_eq!(page.eval("window.origin"), "null", "{media_type} must be in a sandbox");
    }

    // The first page has no policy, so only the upload's own headers protect it.
    let scripts = ["text/javascript", "text/plain"].map(|media_type| upload(media_type, SCRIPT));
    for (path, has_policy) in [("/.well-known/host-meta.json", false), ("/chat/", true)] {
        page.open(&format!("http://{web}{path}"), "");
        page.until(&format!("location.pathname === '{path}' && document.readyState === 'complete'"));
        page.eval(&format!("{}.forEach(loadAsScript)", json!(scripts)));
        page.until(&format!("refusals === 4 && blocked.includes('{}') === {has_policy}", scripts[0]));
    }

    assert_eq!(page.eval("'ran' in localStorage"), false);
}
