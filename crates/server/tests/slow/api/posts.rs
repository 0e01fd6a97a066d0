//! Callers that hang up. The node judges them by how long their calls may have waited.

use std::io::{Write, read_to_string};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use conclave_testkit::within;
use rustix::process::Signal;

use crate::common::api::{Api, with_room};

/// Sends a request for the room, and closes the sending side.
fn half_close(api: &Api, token: &str, verb: &str) -> TcpStream {
    let mut caller = TcpStream::connect(&api.address).unwrap();
    write!(caller, "{verb} /v1/rooms/inn HTTP/1.1\r\nHost: localhost\r\n{token}\r\n\r\n").unwrap();
    caller.shutdown(Shutdown::Write).unwrap();
    caller
}

fn status_of(caller: TcpStream) -> u16 {
    read_to_string(caller).unwrap()[9..12].parse().unwrap()
}

#[test]
fn a_client_may_close_its_sending_side_after_a_change() {
    let (api, token) = with_room();

    // A busy machine can delay a call, which then gets 503.
    within(Duration::from_secs(60), "the deletion", || (status_of(half_close(&api, &token, "DELETE")) == 204).then_some(()));
    assert_eq!(api.ask("GET /v1/rooms/inn", &[&token], b"").status, 404);
}

#[test]
fn a_thawed_node_begins_no_change_whose_caller_has_hung_up() {
    const FREEZE: Duration = Duration::from_secs(2);
    let (api, token) = with_room();

    api.node.signal(Signal::STOP);
    std::thread::sleep(FREEZE);
    let callers = ["DELETE", "GET"].map(|verb| half_close(&api, &token, verb));
    api.node.signal(Signal::CONT);

    assert_eq!(callers.map(status_of), [503, 200]);
    assert_eq!(api.ask("DELETE /v1/rooms/inn", &[&token], b"").status, 204, "a caller that stays is served");
}
