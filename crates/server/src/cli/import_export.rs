//! Moves a site in or out, through a folder: `accounts/` has files of XEP-0227, and `rooms/` one file for each room.

pub mod account_file;
mod account_import;
mod account_survey;
pub mod account_table;
mod archive_import;
pub mod export;
mod fetch;
pub(super) mod folder;
mod group_import;
pub mod import;
mod include;
mod links;
mod message_import;
mod missing_accounts;
pub(super) mod progress;
pub(super) mod report;
pub mod room_file;
mod room_import;
mod sources;
pub mod user_import;

use std::sync::{Mutex, Once};
use std::time::Duration;

use conclave_cluster::unsaved::BUSY_TEXT;
use conclave_daemon::admin::call::{CliError, connect, obtain};
use conclave_daemon::admin::operations::import_export::{GetImportSettings, ImportSettings};
use conclave_daemon::admin::{Reason, Refusal, SocketRequest};
use conclave_daemon::args::WhichNode;
use conclave_node::locks::Locked;

use crate::complaint::complain;

/// How many requests are under way. That is half of the connections of the admin socket, so other commands still work.
const WORKERS: usize = 4;

/// The retry delay after a home has answered busy. It is long, because each retry repeats all of the node's work.
const BUSY_PAUSE: Duration = Duration::from_millis(500);

/// After this wait for one request, the operator is told why. A stalled store has raised its alarm by then.
const BUSY_NOTICE_AFTER: Duration = Duration::from_secs(30);
const BUSY_NOTICE: &str = "still waiting for a state store; look for the alarm `checkpoint_slow` on the nodes";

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
pub(super) fn ask<R: SocketRequest>(node: &WhichNode, request: &R) -> Result<R::Output, Failure> {
    // All workers share one notice.
    static NOTICE: Once = Once::new();

    ask_with(node, request, std::thread::sleep, || NOTICE.call_once(|| complain(&BUSY_NOTICE)))
}

/// Calls `notify` before each retry once the pauses add up to [`BUSY_NOTICE_AFTER`].
fn ask_with<R: SocketRequest>(
    node: &WhichNode,
    request: &R,
    sleep: fn(Duration),
    mut notify: impl FnMut(),
) -> Result<R::Output, Failure> {
    let mut waited = Duration::ZERO;
    loop {
        let response = connect(node)?.ask(request).map_err(CliError::from)?;
        match response {
            Err(Refusal::Refused { reason: Reason::Unavailable, text }) if text.ends_with(BUSY_TEXT) => {
                sleep(BUSY_PAUSE);
                waited += BUSY_PAUSE;
                if waited >= BUSY_NOTICE_AFTER {
                    notify();
                }
            }
            Err(Refusal::Refused { reason: Reason::Unavailable, text }) => return Err(CliError::Refused(text).into()),
            response => return response.map_err(|refusal| refusal.to_string().into()),
        }
    }
}

fn terms(node: &WhichNode) -> Result<ImportSettings, CliError> {
    Ok(ImportSettings { asked_at: conclave_node::ticks::wall_clock(), ..obtain(node, &GetImportSettings {})? })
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
    use conclave_daemon::admin::AdminError;
    use conclave_daemon::admin::room_actions::NotDone;
    use conclave_xmpp::{BareJid, Condition};

    use super::*;
    use crate::scripted_node;

    #[test]
    fn a_request_is_repeated_only_while_its_home_is_busy_and_a_long_wait_is_reported() {
        let busy = || NotDone::Refused { condition: Condition::ResourceConstraint, text: BUSY_TEXT.to_owned() };
        let errors = (0..60).map(move |_| busy().refusal(&BareJid::parse("r@c").unwrap()));
        let errors = Mutex::new(errors.chain([AdminError::unavailable("no home")]));
        let dir = tempfile::tempdir().unwrap();
        scripted_node::serve(dir.path(), move |_| {
            let response = errors.locked().next().unwrap().encode();
            Box::pin(async move { response })
        });

        let node = WhichNode { dir: Some(dir.path().to_owned()), config: None };
        let mut notices = 0;
        let answer = ask_with(&node, &GetImportSettings {}, |_| {}, || notices += 1);
        assert_eq!(notices, 1);
        assert!(matches!(answer, Err(Failure::Fatal(CliError::Refused(text))) if text == "no home"));
    }
}
