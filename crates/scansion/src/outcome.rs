//! How a play of a script ended.

use std::time::Duration;

use conclave_client::ConnectionError;
use conclave_xmpp::Element;

use crate::expect::Matching;
use crate::extra::ExtraStanza;
use crate::ledger::Arrivals;
use crate::script::{Script, ScriptStep};

/// A script that was played. `Display` writes the report.
#[derive(Debug)]
pub struct PlayOutcome {
    pub script: Script,
    /// Whether stanzas beyond the script counted as failures.
    pub exact: bool,
    pub matching: Matching,
    /// Everything that the clients received.
    pub ledger: Arrivals,
    /// The first thing that went wrong, if anything did.
    pub failure: Option<ScriptFailure>,
}

impl PlayOutcome {
    /// Whether the server did all that the script expects.
    pub fn passed(&self) -> bool {
        self.failure.is_none()
    }
}

/// Where a script failed, and why.
#[derive(Debug)]
pub struct ScriptFailure {
    /// The index of the step. `None` if every step was played.
    pub step: Option<usize>,
    /// The line in the script; 0 if every step was played.
    pub line: usize,
    pub reason: FailureReason,
}

#[derive(Debug, thiserror::Error)]
pub enum FailureReason {
    /// The connection between a client and the server failed.
    #[error(transparent)]
    Connection(#[from] ConnectionError),
    /// The server bound another address than the one that the script uses for this client.
    #[error("the server bound `{bound}`, but the script expects `{wished}`")]
    OtherAddress { bound: String, wished: String },
    /// The script connects a client twice.
    #[error("the client is already connected")]
    OnlineAlready,
    /// The step needs a client that is connected.
    #[error("the client is not connected")]
    NotOnline,
    #[error("the expected stanza did not arrive")]
    NotReceived {
        /// The line of the expected stanza.
        line: usize,
        expected: Box<Element>,
        waited: Duration,
        /// The error that ended the connection before the time was over, if there was one.
        closed: Option<ConnectionError>,
    },
    /// A stanza came during `receives: nothing`.
    #[error("a stanza arrived, but none was expected")]
    NotSilent,
    /// The hook failed, or never ran.
    #[error("{0}")]
    Hook(String),
    /// A fault of the script could not be injected or ended.
    #[error("{0}")]
    Cluster(String),
    #[error("{client} could not resume the session: {cause}")]
    NotResumed { client: String, cause: ConnectionError },
    /// The server sends without end.
    #[error("more than {0} stanzas arrived")]
    Flood(usize),
    /// `--exact`: an entity did not answer the ping that shows that all its stanzas have come.
    #[error("{client} pinged {to} to flush pending stanzas, and got no answer")]
    NotDrained { client: String, to: String },
    /// `--exact`: stanzas that no line expects, or lines of the `.extra` file for which no stanza came.
    #[error("{unexpected} unexpected stanzas arrived, {} entries of the .extra file were not used", stale.len())]
    NotExact {
        /// How many stanzas no line expects.
        unexpected: usize,
        /// The entries for which no stanza came.
        stale: Vec<ExtraStanza>,
    },
}

impl ScriptFailure {
    pub(crate) fn at(index: usize, step: &ScriptStep, reason: FailureReason) -> ScriptFailure {
        let line = if let FailureReason::NotReceived { line, .. } = reason { line } else { step.line };
        ScriptFailure { step: Some(index), line, reason }
    }

    pub(crate) fn at_the_end(reason: FailureReason) -> ScriptFailure {
        ScriptFailure { step: None, line: 0, reason }
    }
}
