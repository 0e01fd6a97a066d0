//! Runs `conclave import fetch` against a scripted server.

use std::fs;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use conclave_testkit::{Execute, Finished};
use conclave_xmpp::{Parser, XmlEvent, ns};

use super::{CONCLAVE, between};

pub const ROOM: &str = "garden@conference.localhost";

/// The scripted server answers an element by the first rule whose text occurs in it. `$ID` stands for the element's id.
pub type Rules = Vec<(&'static str, String)>;

pub fn fetch(dir: &Path, at: SocketAddr, list: impl AsRef<[u8]>, flags: &[&str]) -> Finished {
    fs::write(dir.join("list"), list).unwrap();
    let words = ["import", "fetch", "--at", &at.to_string(), "--as", "admin@localhost", "--rooms", "list", "."];
    CONCLAVE.command(&words).args(flags).current_dir(dir).env("CONCLAVE_PASSWORD", "password").execute()
}

/// The text of all files of rooms, temporary ones too.
pub fn files(dir: &Path) -> String {
    let paths = Vec::from_iter(fs::read_dir(dir.join("rooms")).unwrap().map(|entry| entry.unwrap().path()));
    assert!(paths.iter().all(|path| path.metadata().unwrap().permissions().mode() & 0o777 == 0o600));
    paths.iter().map(|path| fs::read_to_string(path).unwrap()).collect()
}

pub fn ids(dir: &Path) -> String {
    files(dir).split("<result ").skip(1).map(|result| between(result, "id='", "'")).collect()
}

#[track_caller]
pub fn assert_fails(Finished { status, stdout, stderr }: Finished, words: &[&str]) {
    let said = stdout + &stderr;
    assert!(status.code() == Some(1) && words.iter().all(|word| said.contains(word)), "{status}, expected {words:?} in: {said}");
}

pub fn result(payload: &str) -> String {
    format!("<iq type='result' id='$ID' from='{ROOM}'>{payload}</iq>")
}

pub fn error(stanza: &str, condition: &str) -> String {
    format!(
        "<{stanza} type='error' id='$ID' from='{ROOM}'><error><{condition} xmlns='{}'/></error></{stanza}>",
        ns::STANZA_ERRORS
    )
}

/// One archived message for each character, all of the same second.
pub fn messages(ids: &str) -> String {
    let inner =
        "<forwarded xmlns='urn:xmpp:forward:0'><delay xmlns='urn:xmpp:delay' stamp='2020-01-01T00:00:07.5Z'/></forwarded>";
    let message =
        |id| format!("<message from='{ROOM}'><result xmlns='{}' queryid='$ID' id='{id}'>{inner}</result></message>", ns::MAM);
    ids.chars().map(message).collect()
}

pub fn page(ids: &str, is_last: bool) -> String {
    messages(ids) + &result(&format!("<fin xmlns='{}' complete='{is_last}'/>", ns::MAM))
}

pub fn subject(text: &str) -> String {
    format!("<message type='groupchat' from='{ROOM}/Mira'><subject>{text}</subject></message>")
}

/// A server for one connection. Apart from `rules`, it has a room with the messages a, b and c.
pub fn scripted(mut rules: Rules) -> SocketAddr {
    rules.extend([
        ("<auth", format!("<success xmlns='{}'/>", ns::SASL)),
        (ns::DISCO_INFO, result("")),
        (ns::MUC_OWNER, result(&format!("<query xmlns='{}'><x xmlns='jabber:x:data'/></query>", ns::MUC_OWNER))),
        (ns::MUC_ADMIN, result(&format!("<query xmlns='{}'/>", ns::MUC_ADMIN))),
        (ns::VCARD, error("iq", "service-unavailable")),
        ("<history", subject("Tomatoes")),
        ("<after>b", page("c", true)),
        (ns::MAM, page("ab", false)),
        ("", String::new()),
    ]);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || serve(listener.accept().unwrap().0, &rules));
    address
}

fn serve(mut socket: TcpStream, rules: &Rules) {
    let (mut parser, mut bytes) = (Parser::new(conclave_client::LIMITS), [0; 4096]);
    let features = format!("<s:features><mechanisms xmlns='{}'><mechanism>PLAIN</mechanism></mechanisms></s:features>", ns::SASL);
    let header = format!("<stream:stream xmlns='jabber:client' xmlns:stream='{0}' xmlns:s='{0}'>{features}", ns::STREAM);
    while let Ok(count @ 1..) = socket.read(&mut bytes) {
        parser.push(&bytes[..count]);
        while let Some(event) = parser.next().unwrap() {
            let answer = match event {
                XmlEvent::StreamOpen(_) => header.clone(),
                XmlEvent::StreamClose => return,
                XmlEvent::Element(bind) if bind.child("bind", ns::BIND).is_some() => {
                    let resource = between(&bind.to_string(), "<resource>", "<");
                    result(&format!("<bind xmlns='{}'><jid>admin@localhost/{resource}</jid></bind>", ns::BIND))
                }
                XmlEvent::Element(element) => {
                    let (_, answer) = rules.iter().find(|(text, _)| element.to_string().contains(text)).unwrap();
                    answer.replace("$ID", element.attribute("id").unwrap_or_default())
                }
            };
            if answer.starts_with("<success") {
                parser.restart();
            }
            let _ = socket.write_all(answer.as_bytes());
        }
    }
}
