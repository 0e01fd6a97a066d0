//! The responses below `/chat`, with a folder that stands in for Converse.js.

use conclave_testkit::{Execute, STEP_LIMIT, WITHOUT_TLS, net};

use crate::common::{CONCLAVE, between, files};

#[test]
fn a_node_serves_the_chat_from_memory_and_links_rooms_to_it() {
    let dir = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    for name in ["converse.min.js", "converse.min.css"] {
        std::fs::write(folder.path().join(name), "content").unwrap();
    }
    let node = files::serve(dir.path(), &format!("web_chat_dir = {:?}\nweb_url = \"https://chat\"\n", folder.path()), &[]);
    drop(folder);

    let ask = |line: &str, fields: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: node:1\r\nConnection: close\r\n{fields}");
        net::request(files::web(&node), &head, Some(STEP_LIMIT))
    };
    for (line, status, part) in [
        ("GET /chat/", 200, "data-domain=\"localhost\""),
        ("GET /chat/?a=b", 200, "'wasm-unsafe-eval' node:1/chat/ https://chat/chat/;"),
        ("GET /chat", 302, "Location: chat/\r\n"),
        ("GET /chat/converse.min.js", 200, "\r\n\r\ncontent"),
        ("GET /chat/converse.min.css", 200, "Policy: default-src 'none'; sandbox\r\n"),
        ("GET /chat/../conclave.toml", 404, "no such file"),
        ("GET /chatter", 404, "/xmpp-websocket"),
        ("PUT /chat/converse.min.js", 405, "Allow: GET, HEAD\r\n"),
    ] {
        let response = ask(line, "");
        assert!(response.starts_with(&format!("HTTP/1.1 {status} ")) && response.contains(part), "{line}: {response}");
    }

    let head = ask("HEAD /chat/", "");
    assert!(head.ends_with("\r\n\r\n"), "{head}");
    let cached = ask("GET /chat/", &format!("If-None-Match: {}\r\n", between(&head, "Etag: ", "\r")));
    assert!(cached.starts_with("HTTP/1.1 304 ") && cached.contains("script-src") && cached.ends_with("\r\n\r\n"), "{cached}");

    let mut user = files::uploader(&node);
    user.create_room("hall", "Nick");
    let query =
        "<iq type='get' id='i' to='hall@conference.localhost'><query xmlns='http://jabber.org/protocol/disco#info'/></iq>";
    user.ask(query, "https://chat/chat/#room=hall@conference.localhost");
    user.until("</iq>");

    CONCLAVE.run(&node.dir, &["settings", "set", "web_chat", "https://other/{room}"]).success();
    conclave_testkit::within(STEP_LIMIT, "the new link", || {
        user.ask(query, "</iq>").contains("https://other/hall@").then_some(())
    });
}

#[test]
fn a_folder_without_converse_fails_the_check_and_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("conclave.toml");
    std::fs::write(&file, format!("dir = \"data\"\nweb_chat_dir = {:?}\n{WITHOUT_TLS}", dir.path())).unwrap();

    for (flags, expected) in [
        ("--check", "`web_chat_dir` needs `websocket`"),
        ("--check --websocket 127.0.0.1:0", "no regular file converse.min.js"),
        ("--websocket 127.0.0.1:0", "no regular file converse.min.js"),
    ] {
        let said = CONCLAVE.command(&["serve", "--config"]).arg(&file).args(flags.split(' ')).execute().failure();
        assert!(said.contains(expected), "{flags}: {said}");
    }
}
