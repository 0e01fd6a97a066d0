//! tokio-xmpp over STARTTLS. The library connects again and resumes by itself.

use std::env;
use std::error::Error;

use futures_util::StreamExt;
use tokio::io::{AsyncBufReadExt, BufReader, stdin};
use tokio_xmpp::connect::DnsConfig;
use tokio_xmpp::jid::{BareJid, Jid};
use tokio_xmpp::parsers::message::{Lang, Message};
use tokio_xmpp::parsers::muc::Muc;
use tokio_xmpp::parsers::presence::Presence;
use tokio_xmpp::xmlstream::Timeouts;
use tokio_xmpp::{Client, Event, Stanza};

// With several threads, tokio-xmpp 6.0.0 sometimes misses a wake-up and stalls.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    env_logger::Builder::new().parse_filters("tokio_xmpp=debug,tokio_xmpp::xmlstream::capture=trace").init();
    let room = BareJid::new(&env::var("ROOM")?)?;
    let seat = room.with_resource_str(&env::var("NICK")?)?;
    let address = DnsConfig::addr(&format!("127.0.0.1:{}", env::var("PORT")?));
    let mut client = Client::new_starttls(Jid::new(&env::var("JID")?)?, env::var("PASSWORD")?, address, Timeouts::default());
    let mut lines = BufReader::new(stdin()).lines();
    loop {
        tokio::select! {
            line = lines.next_line() => {
                let Some(text) = line? else { return Ok(()) };
                let message = Message::groupchat(Jid::from(room.clone())).with_body(Lang::new(), text.clone());
                client.send_stanza(message.into()).await?;
                println!("said {text}");
            }
            event = client.next() => match event.ok_or("the client has ended")? {
                Event::Online { resumed: true, .. } => println!("resumed"),
                Event::Online { resumed: false, .. } => {
                    println!("bound");
                    client.send_stanza(Presence::available().with_to(seat.clone()).with_payload(Muc::new()).into()).await?;
                }
                Event::Stanza(Stanza::Message(message)) => message.bodies.values().for_each(|text| println!("heard {text}")),
                Event::Stanza(_) => {}
                Event::Disconnected(cause) => return Err(cause.into()),
            },
        }
    }
}
