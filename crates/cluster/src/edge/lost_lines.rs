//! Keeps the lines of remote rooms from passing one that has timed out. The home would move a seat's cursor past the lost line, and
//! no repair would fetch it.
//!
//! So a gateway's session loses all its waiting lines together. The gateway then refuses further lines until the home has the
//! [report of the gap](crate::gateway::gaps).

use std::collections::BTreeMap;

use conclave_accounts::features::remote_rooms::moves_cursor;
use conclave_xmpp::StanzaError;

use super::{Edge, EdgeOutput, Sessions, give_up};
use crate::delivery::request::{Request, RequestKind};

/// The gateway has this long to notice a timeout. The edge refuses the lines that were on their way to it meanwhile.
const NOTICE_MS_MAX: u64 = 1000;

#[derive(Debug, Default)]
pub(super) struct LostLines {
    /// By the id of the session.
    refused_until: BTreeMap<u64, u64>,
}

impl<H: Clone> Edge<H> {
    /// Gives up the session's other lines if `request`, which has timed out, is a line.
    pub(super) fn give_up_later_lines(
        &mut self,
        request: &Request,
        now: u64,
        sessions: &impl Sessions<Handle = H>,
        out: &mut Vec<EdgeOutput>,
    ) {
        if !is_line(&request.kind) {
            return;
        }

        self.lost_lines.refused_until.retain(|_, until| *until > now);
        self.lost_lines.refused_until.insert(request.session.id, now + NOTICE_MS_MAX);

        for later in self.take_waiting(request.session.id, u64::MAX, is_line) {
            give_up(&later, &after_lost_line(), sessions, out);
        }
    }

    /// Gives up a new request if it is a line that follows a lost one. Returns whether it has done so.
    pub(super) fn refuses_line(
        &self,
        request: &Request,
        now: u64,
        sessions: &impl Sessions<Handle = H>,
        out: &mut Vec<EdgeOutput>,
    ) -> bool {
        let is_refused =
            self.lost_lines.refused_until.get(&request.session.id).is_some_and(|until| *until > now) && is_line(&request.kind);
        if is_refused {
            give_up(request, &after_lost_line(), sessions, out);
        }
        is_refused
    }
}

fn is_line(kind: &RequestKind) -> bool {
    matches!(kind, RequestKind::Remote(remote) if moves_cursor(&remote.stanza))
}

fn after_lost_line() -> StanzaError {
    StanzaError::wait("the account's servers are currently unreachable; an earlier message has timed out")
}
