//! A client whose machine or network is gone says nothing. TCP finds that out only while bytes are on their way to it, so the server sends some; otherwise a
//! ghost would stay in the room.
//!
//! The system of a hung client acknowledges those bytes. So after a longer silence the server sends a ping, which the client itself has to answer.

use std::io;
use std::time::Duration;

use conclave_xmpp::{BareJid, Element, Encoded, StanzaName, StanzaWriter, ns};
use socket2::SockRef;
use tokio::net::TcpStream;
use tokio::time::Instant;

/// Bytes that stay unacknowledged for so long end the connection. A phone that changes networks is back sooner. Linux by itself would wait about 15 minutes, in
/// which the others in the room talk to an absent person.
pub const UNACKNOWLEDGED_MAX: Duration = Duration::from_secs(60);

/// After so long a silence of the client the server sends a blank (RFC 6120 §4.6.1), which the client's system has to acknowledge. Sooner would wake sleeping
/// phones for nothing.
///
/// A keepalive of TCP would not do: with [`UNACKNOWLEDGED_MAX`] set, Linux ends the connection when a single keepalive is lost, while it repeats a lost blank.
pub(crate) const BLANK_AFTER: Duration = Duration::from_secs(120);

/// The same for WebSocket, where the blank is a ping frame: nginx cuts a connection after a quiet minute.
pub(crate) const WEB_BLANK_AFTER: Duration = Duration::from_secs(45);

pub(super) fn bound_it(tcp: &TcpStream) -> io::Result<()> {
    // Other systems have no such bound; they are for trials.
    #[cfg(target_os = "linux")]
    SockRef::from(tcp).set_tcp_user_timeout(Some(UNACKNOWLEDGED_MAX))?;
    Ok(())
}

/// When the server pings a silent client.
#[derive(Clone, Copy, Debug)]
pub struct Pings {
    /// The silence before a ping.
    pub after: Duration,
    /// How long the client may stay silent after it. Any byte counts as an answer.
    pub answer_max: Duration,
}

impl Pings {
    /// Behind a proxy, TCP tells nothing about the client. So a web client is given up after two pings: the frame, and one of XMPP.
    pub(crate) fn over_web(self) -> Pings {
        Pings { after: self.after.min(2 * WEB_BLANK_AFTER), answer_max: self.answer_max.min(WEB_BLANK_AFTER) }
    }
}

/// A step of the server against the silence of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Measure {
    Blank,
    Ping,
    GiveUp,
}

/// The present silence of a client.
pub(super) struct Silence {
    began: Instant,
    /// When the client got its last blank.
    pub blank: Option<Instant>,
    /// When the client got a ping.
    pub ping: Option<Instant>,
}

impl Silence {
    pub fn since(began: Instant) -> Silence {
        Silence { began, blank: None, ping: None }
    }

    /// The next step and its time, if the client stays silent.
    pub fn next(&self, blank_after: Duration, pings: Option<Pings>) -> (Instant, Measure) {
        let blank = self.blank.unwrap_or(self.began) + blank_after;
        let other = pings.map(|pings| match self.ping {
            None => (self.began + pings.after, Measure::Ping),
            Some(ping) => (ping + pings.answer_max, Measure::GiveUp),
        });
        other.filter(|(at, _)| *at <= blank).unwrap_or((blank, Measure::Blank))
    }
}

/// XEP-0199 §4.1.
pub(super) fn ping(domain: &BareJid, number: u64) -> Encoded {
    StanzaWriter::new(StanzaName::Iq)
        .attribute("from", domain.as_str())
        .attribute("id", &format!("ping-{number:x}"))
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
