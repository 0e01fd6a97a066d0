//! A room behind a host, with one remote occupant.

use conclave_testkit::Dev;

use super::RawClient;
use super::peer::Host;

pub const ANN: &str = "ann@localhost/desk";

pub const UNLOCKED: (&str, &str) = ("CONCLAVE_ROOM_LOCK_SECONDS_MAX", "0");

/// Ann is in the room, and the host has confirmed everything.
pub fn hall(nodes: &str, settings: &[(&str, &str)]) -> (Host, Dev, RawClient) {
    let host = Host::listen();
    let dev = host.start(nodes, &[&[UNLOCKED], settings].concat());
    let mut stream = host.accept();
    stream.seat(ANN, "Ann");
    stream.confirm();
    (host, dev, stream)
}
