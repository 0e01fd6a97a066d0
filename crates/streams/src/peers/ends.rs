//! Tells the receiver how each authenticated stream has ended, also if the stream is aborted.

use std::sync::Arc;

use conclave_xmpp::BareJid;
use conclave_xmpp::peer::End;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::Receiver;
use super::streams::Gate;

/// Who has opened a stream.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    Incoming,
    Outgoing,
}

/// Calls [`Receiver::opened`] when it is made, and [`Receiver::ended`] when it is dropped.
pub(super) struct EndReport {
    receiver: Option<Arc<dyn Receiver>>,
    remote: BareJid,
    direction: Direction,
    end: End,
    _open: TaskTrackerToken,
}

impl EndReport {
    pub fn new(gate: &Gate, remote: &BareJid, direction: Direction) -> EndReport {
        let receiver = gate.receiver();
        receiver.iter().for_each(|receiver| receiver.opened(remote, direction));

        EndReport {
            receiver,
            remote: remote.clone(),
            direction,
            end: End::Broken("this node aborted the stream".to_owned()),
            _open: gate.end_reports.token(),
        }
    }

    pub fn send(mut self, end: &End) {
        self.end = end.clone();
    }
}

impl Drop for EndReport {
    fn drop(&mut self) {
        if let Some(receiver) = &self.receiver {
            receiver.ended(&self.remote, self.direction, &self.end);
        }
    }
}
