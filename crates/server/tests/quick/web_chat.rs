//! The responses below `/chat`, with a folder that stands in for Converse.js.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};

use conclave_testkit::{Execute, STEP_LIMIT, WITHOUT_TLS, net};
use flate2::read::GzDecoder;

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

/// Returns the head of the response, and a reader of its body.
fn get_script(address: SocketAddr, fields: &str) -> (String, BufReader<TcpStream>) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(STEP_LIMIT)).unwrap();
    write!(stream, "GET /chat/converse.min.js HTTP/1.1\r\nHost: node\r\nConnection: close\r\n{fields}\r\n").unwrap();

    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while reader.read_line(&mut head).unwrap() > "\r\n".len() {}
    (head, reader)
}

#[test]
fn a_client_that_accepts_gzip_gets_it_under_a_tag_of_its_own() {
    let dir = tempfile::tempdir().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let script = "content ".repeat(1000);
    for name in ["converse.min.js", "converse.min.css"] {
        std::fs::write(folder.path().join(name), &script).unwrap();
    }
    let node = files::serve(dir.path(), &format!("web_chat_dir = {:?}\n", folder.path()), &[]);
    let web = files::web(&node);
    let (plain_head, _) = get_script(web, "");

    for (accepted, is_gzip) in [
        ("gzip, deflate, br, zstd", true),
        ("br, GZIP ; Q=0.5", true),
        ("*", true),
        ("", false),
        ("br", false),
        ("*, gzip;q=0.000", false),
        ("gzip;q=0.5, identity", false),
        ("gzip;q=much", false),
    ] {
        let field = format!("Accept-Encoding: {accepted}\r\n");
        let (head, body) = get_script(web, &field);
        assert_eq!(head.contains("Content-Encoding: gzip\r\n"), is_gzip, "{accepted}: {head}");
        let text = if is_gzip { io::read_to_string(GzDecoder::new(body)) } else { io::read_to_string(body) };
        assert_eq!(text.unwrap(), script);

        for (cached, is_current) in [(&head, true), (&plain_head, !is_gzip)] {
            let (head, _) = get_script(web, &format!("{field}If-None-Match: {}\r\n", between(cached, "Etag: ", "\r")));
            assert_eq!(head.starts_with("HTTP/1.1 304 "), is_current, "{accepted}: {head}");
            assert!(head.contains("Vary: Accept-Encoding\r\n"), "{head}");
        }
    }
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
