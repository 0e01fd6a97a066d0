//! Clients of the real program send markers, which wait for a beat.

use crate::common::resumption::{enable, resume, resumed};
use crate::common::{DevServer, RawClient};

const REQUEST: &str = "<r xmlns='urn:xmpp:sm:3'/>";
const TEXT: &str = "<message type='chat' to='user2@localhost/desk'><body>the end</body></message>";

fn marker(id: usize) -> String {
    format!("<message type='chat' to='user2@localhost/desk'><displayed xmlns='urn:xmpp:chat-markers:0' id='m{id}'/></message>")
}

fn markers_before_the_text(desk: &mut RawClient) -> Vec<usize> {
    let heard = desk.until("the end");
    heard.split("markers:0' id='m").skip(1).map(|rest| rest.split_once('\'').unwrap().0.parse().unwrap()).collect()
}

#[test]
fn more_markers_than_may_be_unanswered_arrive_in_order_before_the_next_message() {
    let server = DevServer::start();
    let mut desk = server.bind("user2", "desk");
    let mut phone = server.bind("user", "phone");
    enable(&mut phone);

    phone.ask(&(marker(0) + REQUEST), " h='1'/>");
    phone.send(&(1..70).map(marker).collect::<String>());
    phone.ask(&format!("{TEXT}{REQUEST}"), " h='71'/>");

    assert_eq!(markers_before_the_text(&mut desk), Vec::from_iter(0..70));
}

#[test]
fn a_marker_arrives_once_if_its_sender_resumes_or_closes_at_once() {
    let server = DevServer::start();
    let mut desk = server.bind("user2", "desk");
    let mut phone = server.bind("user", "phone");
    let token = enable(&mut phone);

    phone.send(&marker(0));
    phone = resume(&server, "user", &token, 0);
    let handled = resumed(&mut phone);

    phone.send(&(handled..2).map(marker).collect::<String>());
    phone.ask("</stream:stream>", "</stream:stream>");
    let mut tablet = server.bind("user", "tablet");
    tablet.send(TEXT);

    assert_eq!(markers_before_the_text(&mut desk), [0, 1]);
}
