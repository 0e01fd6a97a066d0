//! The duties of meta's leader: it begins attempts when they are due, asks the CA when to renew, and warns the admins.

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use conclave_meta::{AcmeNames, UnixSeconds};
use conclave_node::membership::MetaError;
use conclave_node::{Node, ticks};
use conclave_raft::Leader;
use tokio::time::{Instant, sleep_until};
use tracing::info;

use super::attempt::Attempt;
use super::ca::{Ca, identifier};
use super::error::{AcmeError, without_panic};
use super::notices::Notices;
use super::{Record, names};

/// How often the leader checks the schedule. An operator may be waiting for the attempt.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The bounds of the pause between two requests for the renewal window (RFC 9773 §4.3.2). After an error, it is the longer one.
const WINDOW_PAUSE_MIN: Duration = Duration::from_secs(60);
const WINDOW_PAUSE_MAX: Duration = Duration::from_secs(6 * 3600);

struct Duties<'a> {
    node: &'a Node,
    ca: &'a Ca,
    next_window_request: Instant,
}

/// Does the duties whenever this node leads meta.
pub(crate) async fn follow(node: &Node, ca: &Ca) {
    let group = node.cluster.meta_group();
    let mut leader = group.leader();
    let mut duties = Duties { node, ca, next_window_request: Instant::now() };
    let mut notices = Notices::default();

    loop {
        let leads = matches!(leader.seen(), Leader::Us(_));
        tokio::select! {
            () = duties.lead(), if leads => {}
            () = notices.follow(node), if leads => {}
            changed = leader.changed() => if changed.is_none() { return },
        }
    }
}

impl Duties<'_> {
    async fn lead(&mut self) {
        loop {
            if let Err(cause) = self.check().await {
                info!("meta has not confirmed a step for the certificate: {cause}");
            }
            sleep_until(ticks::next(CHECK_EVERY)).await;
        }
    }

    fn names(&self) -> AcmeNames {
        let meta = self.node.cluster.meta().borrow().clone();
        names(&self.node.settings, &meta)
    }

    async fn check(&mut self) -> Result<(), MetaError> {
        let names = self.names();
        let mut record = Record::read(&self.node.cluster);
        if record.state.is_attempt_due(&names, ticks::unix_seconds()) {
            self.next_window_request = Instant::now();
            return Attempt { ca: self.ca, names: &names, record }.run().await;
        }

        // The operator has taken back the name that failed.
        if record.state.failure.is_some() && !record.state.needs_order(&names.wanted, ticks::unix_seconds()) {
            record.commit(|acme| acme.failure = None).await?;
        }

        if Instant::now() >= self.next_window_request && !record.state.needs_renewal(ticks::unix_seconds()) {
            self.next_window_request = Instant::now() + WINDOW_PAUSE_MIN;
            let pause = match without_panic(follow_window(self.ca, record)).await {
                Ok(pause) => pause.clamp(WINDOW_PAUSE_MIN, WINDOW_PAUSE_MAX),
                Err(AcmeError::Interrupted(cause)) => return Err(cause),
                Err(error) => {
                    info!("cannot ask the CA when to renew the certificate, so the planned time stays: {error}");
                    WINDOW_PAUSE_MAX
                }
            };
            self.next_window_request = Instant::now() + pause;
        }
        Ok(())
    }
}

/// Moves the renewal into the window that the CA suggests. Returns how long that answer holds.
async fn follow_window(ca: &Ca, mut record: Record<'_>) -> Result<Duration, AcmeError> {
    let (Some(account), Some(mut certificate)) = (record.state.account.clone(), record.state.certificate.clone()) else {
        return Ok(WINDOW_PAUSE_MAX);
    };
    let Some(identifier) = identifier(&certificate) else { return Ok(WINDOW_PAUSE_MAX) };
    let (info, pause) = match ca.open(&account).await?.renewal_info(&identifier).await {
        Err(instant_acme::Error::Unsupported(_)) => return Ok(WINDOW_PAUSE_MAX),
        answer => answer?,
    };

    let window = [info.suggested_window.start, info.suggested_window.end];
    let [start, end] = window.map(|time| u64::try_from(time.unix_timestamp()).unwrap_or(0));
    certificate.follow_window(UnixSeconds(start)..UnixSeconds(end), RandomState::new().hash_one(start));

    record.commit(|acme| acme.certificate = Some(certificate)).await?;
    Ok(pause)
}
