//! Detects dead clients, which would otherwise stay in their rooms. TCP notices a lost machine or network only while bytes are in
//! flight, so the server sends keepalives.
//!
//! The kernel of a hung client still acknowledges keepalives. So after a longer silence the server sends a ping, which the client
//! itself must answer.

use std::io;
use std::time::Duration;

use conclave_xmpp::{BareJid, Element, Encoded, StanzaName, StanzaWriter, ns};
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::time::Instant;

/// How long sent bytes may wait for a TCP acknowledgement before the connection ends. This gives a phone time to change networks.
/// With Linux's default, other occupants would talk to an absent user for about 15 minutes.
pub const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(60);

/// After this much silence the server sends a whitespace keepalive (RFC 6120 §4.6.1), which the client's TCP must acknowledge. A
/// shorter time would wake sleeping phones needlessly.
///
/// TCP keepalives are unsuitable: with [`UNACKNOWLEDGED_MAX`] set, Linux ends the connection after one lost keepalive packet.
/// Lost whitespace is retransmitted.
pub(crate) const BLANK_AFTER: Duration = Duration::from_secs(120);

/// How long a WebSocket client may be silent before it gets a WebSocket ping as a keepalive. This is shorter than `BLANK_AFTER`,
/// because nginx closes a connection that is idle for a minute.
pub(crate) const WEB_BLANK_AFTER: Duration = Duration::from_secs(45);

pub(super) fn bound_it(tcp: &TcpStream) -> io::Result<()> {
    // Only Linux has `TCP_USER_TIMEOUT`. Other systems are supported only for trying the server out.
    #[cfg(target_os = "linux")]
    SockRef::from(tcp).set_tcp_user_timeout(Some(UNACKNOWLEDGED_MAX))?;
    Ok(())
}

#[derive(Clone, Copy, Debug)]
pub struct Pings {
    /// How long a client may be silent before the server pings it.
    pub after: Duration,
    /// How long the client has to answer a ping. Any byte counts as an answer.
    pub answer_max: Duration,
}

impl Pings {
    /// Shortens the timeouts for WebSocket. Web clients are often behind a proxy, so TCP acknowledgements do not prove that they
    /// are alive. A silent client gets a WebSocket ping, then an XMPP ping, and is then dropped.
    pub(crate) fn over_web(self) -> Pings {
        Pings { after: self.after.min(2 * WEB_BLANK_AFTER), answer_max: self.answer_max.min(WEB_BLANK_AFTER) }
    }
}

/// What the server does next about a silent client: send a keepalive, send a ping, or drop the connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Measure {
    Blank,
    Ping,
    GiveUp,
}

pub(super) struct Silence {
    began: Instant,
    pub blank: Option<Instant>,
    pub ping: Option<Instant>,
}

impl Silence {
    pub fn since(began: Instant) -> Silence {
        Silence { began, blank: None, ping: None }
    }

    /// When and how the server acts next if the client stays silent. `blank_after` is the keepalive interval.
    pub fn next(&self, blank_after: Duration, pings: Option<Pings>) -> (Instant, Measure) {
        let blank = self.blank.unwrap_or(self.began) + blank_after;
        let other = pings.map(|pings| match self.ping {
            None => (self.began + pings.after, Measure::Ping),
            Some(ping) => (ping + pings.answer_max, Measure::GiveUp),
        });
        other.filter(|(at, _)| *at <= blank).unwrap_or((blank, Measure::Blank))
    }
}

/// A ping from the server to a client or a peer (XEP-0199 §4.1, §4.3).
pub(crate) fn ping(domain: &BareJid, id: &str) -> Encoded {
    StanzaWriter::new(StanzaName::Iq)
        .attribute("from", domain.as_str())
        .attribute("id", id)
        .attribute("type", "get")
        .element(&Element::new("ping", ns::PING))
        .finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blanks_do_not_put_off_the_ping_and_a_late_ping_has_its_whole_time() {
        let began = Instant::now();
        let at = |seconds| began + Duration::from_secs(seconds);
        let pings = Some(Pings { after: Duration::from_secs(300), answer_max: Duration::from_secs(30) });
        let mut silence = Silence::since(began);
        assert_eq!(silence.next(BLANK_AFTER, pings), (at(120), Measure::Blank));
        silence.blank = Some(at(240));
        assert_eq!(silence.next(BLANK_AFTER, pings), (at(300), Measure::Ping));
        assert_eq!(silence.next(BLANK_AFTER, None), (at(360), Measure::Blank));
        silence.ping = Some(at(320));
        assert_eq!(silence.next(BLANK_AFTER, pings), (at(350), Measure::GiveUp));
    }
}
