//! The shared ban list that a recording has from feature level 20 on. A component is its source.

use std::error::Error;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::{fs, thread};

use conclave_daemon::admin::client::AdminClient;
use conclave_daemon::admin::operations::upkeep::GetStatus;
use conclave_scansion::stream::{Incoming, IncomingStream};
use conclave_testkit::net;
use conclave_xmpp::component::handshake;
use conclave_xmpp::{Element, ns};
use sha2::{Digest, Sha256};

use super::admin::{await_output, run};
use crate::arena::side_ports::COMPONENT_SECRET;
use crate::arena::wait::START_LIMIT;

const SOURCE: &str = "lists.localhost";
const LISTED: &str = "spammer@example.net";

/// Lets the nodes of `dev` admit the source, by a file in `dir`.
pub(super) fn admit_source(dir: &Path, dev: &mut Command) -> Result<(), String> {
    let path = dir.join("components");
    dev.env("CONCLAVE_COMPONENTS_FILE", &path).env("CONCLAVE_COMPONENT_LISTEN", "127.0.0.1:0");
    fs::write(&path, format!("{SOURCE} {COMPONENT_SECRET}\n")).map_err(|error| format!("{}: {error}", path.display()))
}

/// Returns when the cluster has stored the list.
pub(super) fn follow(program: &Path, node: &Path) -> Result<(), Box<dyn Error>> {
    let status = AdminClient::connect(node)?.obtain(&GetStatus {})?;
    let mut stream = TcpStream::connect(status.addresses.component.as_slice())?;
    stream.set_read_timeout(Some(START_LIMIT))?;

    let header = format!("<stream:stream xmlns='{}' xmlns:stream='{}' to='{SOURCE}'>", ns::COMPONENT, ns::STREAM);
    let opened = net::talk(&mut stream, &header, "'>");
    let id = opened.split_once(" id='").and_then(|(_, rest)| rest.split('\'').next()).ok_or("the stream has no id")?;
    let accepted = net::talk(&mut stream, &format!("<handshake>{}</handshake>", handshake(id, COMPONENT_SECRET)), "<handshake");
    thread::spawn(move || serve(stream, &accepted));

    let list = format!("{SOURCE}/bans");
    run(program, node, &["settings", "set", "ban_lists", &list])?;
    await_output(program, node, &["ban", "show", LISTED], &list)?;
    Ok(())
}

/// Answers requests until the stream ends. The first may be in `received`.
fn serve(mut stream: TcpStream, received: &str) -> io::Result<()> {
    let mut incoming = IncomingStream::of_script();
    incoming.push(received.as_bytes());

    let mut buffer = [0; 4096];
    loop {
        match incoming.read().map_err(io::Error::other)? {
            Some(Incoming::Stanza(stanza)) => stream.write_all(answer(&stanza).unwrap_or_default().as_bytes())?,
            Some(Incoming::Opened) => {}
            Some(_) => return Ok(()),
            None => match stream.read(&mut buffer)? {
                0 => return Ok(()),
                length => incoming.push(&buffer[..length]),
            },
        }
    }
}

fn answer(request: &Element) -> Option<String> {
    let id = request.attribute("id")?;
    let from = request.attribute("from")?;

    let hash = hex::encode(Sha256::digest(LISTED));
    let list = format!("<pubsub xmlns='{}'><items node='bans'><item id='{hash}'/></items></pubsub>", ns::PUBSUB);
    let wants_items = request.children().any(|payload| payload.child("items", ns::PUBSUB).is_some());
    let payload = if wants_items { list.as_str() } else { "" };

    Some(format!("<iq type='result' id='{id}' from='{SOURCE}' to='{from}'>{payload}</iq>"))
}
