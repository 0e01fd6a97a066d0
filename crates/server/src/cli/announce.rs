//! `conclave announce`: sends a message from the server to many accounts.

use conclave_daemon::admin::call::{CliError, connect};
use conclave_daemon::admin::operations::announcements::{AnnouncementReport, SendAnnouncement};

use crate::args::WithNode;

pub fn run(WithNode { request, node }: WithNode<SendAnnouncement>) -> Result<String, CliError> {
    // The command chooses the id, so that it can name it even if the node dies.
    let id = request.id_or_random();
    let incomplete = |why: String| CliError::NotNow(format!("{why}; to reach the rest, repeat the command with --id {id:?}"));
    let request = SendAnnouncement { id: Some(id.clone()), ..request };

    let AnnouncementReport { recipients, taken, .. } = match connect(&node)?.obtain(&request) {
        Err(CliError::Client(cause)) => return Err(incomplete(cause.to_string())),
        response => response?,
    };

    let report = format!("the announcement has reached {taken} of {recipients} accounts");
    if taken < recipients {
        return Err(incomplete(report));
    }
    Ok(report + "\n")
}
