//! The push service of the apps (XEP-0357), as a component (XEP-0114). The node of a registration is the full JID of its phone.

use std::convert::Infallible;

use conclave_xmpp::component::handshake;
use conclave_xmpp::{Element, ns};
use tokio::net::TcpStream;
use tokio::time::{Duration, Instant, timeout};

use super::xml_stream::XmlStream;
use super::{Actor, Attempt};
use crate::arena::side_ports::{COMPONENT, COMPONENT_SECRET};
use crate::judge::PhoneEvent;
use crate::traffic::client::SERVER;

/// After this silence the service pings the server, to notice a frozen or partitioned gateway.
const PING_AFTER: Duration = Duration::from_secs(1);

pub(super) async fn serve(mut actor: Actor) {
    loop {
        let ended = serve_stream(&mut actor).await;
        actor.tolerate(ended).await;
    }
}

async fn serve_stream(actor: &mut Actor) -> Attempt<Infallible> {
    let node = actor.any_node()?;
    let mut stream = XmlStream::new(TcpStream::connect(node.component).await?);
    let header = format!("<stream:stream xmlns='{}' xmlns:stream='{}' to='{COMPONENT}'>", ns::COMPONENT, ns::STREAM);
    let id = stream.open(&header).await?;
    stream.exchange(&format!("<handshake>{}</handshake>", handshake(&id, COMPONENT_SECRET))).await?;
    let ping = format!("<iq type='get' id='ping' from='{COMPONENT}' to='{SERVER}'><ping xmlns='{}'/></iq>", ns::PING);
    loop {
        let stanza = match timeout(PING_AFTER, stream.element()).await {
            Ok(read) => read?,
            Err(_) => stream.exchange(&ping).await?,
        };
        if let Some(phone) = pushed_phone(&stanza) {
            actor.note(node.node, PhoneEvent::Pushed { phone: phone.to_owned() });
            actor.shared.pushes.send_modify(|pushes| _ = pushes.insert(phone.to_owned(), Instant::now()));
        }
        if let [Some("get" | "set"), Some(id), Some(from)] = ["type", "id", "from"].map(|name| stanza.attribute(name)) {
            stream.write(&format!("<iq type='result' id='{id}' from='{COMPONENT}' to='{from}'/>")).await?;
        }
    }
}

fn pushed_phone(stanza: &Element) -> Option<&str> {
    stanza.child("pubsub", ns::PUBSUB)?.child("publish", ns::PUBSUB)?.attribute("node")
}
