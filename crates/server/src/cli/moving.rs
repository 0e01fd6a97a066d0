//! Moves a site in or out, through a folder: `accounts/` has files of XEP-0227, and `rooms/` one file for each room.

pub mod account_file;
mod account_import;
mod account_survey;
pub mod account_table;
pub mod export;
mod fetch;
mod folder;
pub mod import;
mod include;
mod progress;
pub(super) mod report;
pub mod room_file;
mod room_import;
pub mod user_import;

use std::sync::Mutex;
use std::time::Duration;

use conclave_cluster::unsaved::BUSY_TEXT;
use conclave_node::locks::Locked;

use crate::admin::call::{CliError, connect, obtain};
use crate::admin::operations::room_moves::ImportTerms;
use crate::admin::{AdminRequest, AdminResponse, Reason};
use crate::args::WhichNode;

/// How many requests are under way. That is half of the connections of the admin socket, so other commands still work.
const WORKERS: usize = 4;

/// The retry delay after a home has answered busy. It is long, because each retry repeats all of the node's work.
const BUSY_PAUSE: Duration = Duration::from_millis(500);

/// Why one file, room or account has failed.
#[derive(Debug)]
pub(super) enum Failure {
    /// The others can still succeed.
    Refused(String),
    /// The others would fail too.
    Fatal(CliError),
}

impl From<String> for Failure {
    fn from(text: String) -> Failure {
        Failure::Refused(text)
    }
}

impl From<CliError> for Failure {
    fn from(error: CliError) -> Failure {
        Failure::Fatal(error)
    }
}

/// Repeats the request for as long as its home is busy, so a slow state store only slows an import down.
fn ask(node: &WhichNode, request: &AdminRequest) -> Result<AdminResponse, Failure> {
    loop {
        let response = connect(node)?.ask(request).map_err(CliError::from)?;
        match response {
            AdminResponse::Refused { reason: Reason::Unavailable, text } if text.ends_with(BUSY_TEXT) => {
                std::thread::sleep(BUSY_PAUSE)
            }
            AdminResponse::Refused { reason: Reason::Unavailable, text } => return Err(CliError::Refused(text).into()),
            AdminResponse::Refused { text, .. } => return Err(text.into()),
            response => return Ok(response),
        }
    }
}

fn terms(node: &WhichNode) -> Result<ImportTerms, CliError> {
    let AdminResponse::ImportTerms(terms) = obtain(node, &AdminRequest::ImportTerms)? else { return Err(CliError::strange()) };
    Ok(terms)
}

/// Runs `work` for each job on [`WORKERS`] threads. After an error, no further job begins.
fn in_parallel<T>(jobs: impl Iterator<Item = T> + Send, work: impl Fn(T) -> Result<(), CliError> + Sync) -> Result<(), CliError> {
    let jobs = Mutex::new(Ok(jobs));
    let next = || jobs.locked().as_mut().ok()?.next();
    std::thread::scope(|scope| {
        for _ in 0..WORKERS {
            scope.spawn(|| std::iter::from_fn(next).try_for_each(&work).unwrap_or_else(|error| *jobs.locked() = Err(error)));
        }
    });
    jobs.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner).map(drop)
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::{BareJid, Condition};

    use super::*;
    use crate::admin::room_actions::NotDone;
    use crate::admin::{AdminError, scripted_node};

    #[test]
    fn a_request_is_repeated_only_while_its_home_is_busy() {
        let busy = NotDone::Refused { condition: Condition::ResourceConstraint, text: BUSY_TEXT.to_owned() };
        let errors = [busy.refusal(&BareJid::parse("r@c").unwrap()), AdminError::unavailable("no home")];
        let errors = Mutex::new(errors.into_iter());
        let dir = tempfile::tempdir().unwrap();
        scripted_node::serve(dir.path(), move |_| {
            let response = AdminResponse::from(errors.locked().next().unwrap());
            Box::pin(async move { response })
        });

        let node = WhichNode { dir: Some(dir.path().to_owned()), config: None };
        let answer = ask(&node, &AdminRequest::ImportTerms);
        assert!(matches!(answer, Err(Failure::Fatal(CliError::Refused(text))) if text == "no home"));
    }
}
