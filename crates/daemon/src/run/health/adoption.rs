//! Delays the first readiness of a restarted node while a peer adopts sessions. A rolling update restarts the next node once this
//! one is ready. That could be the adopting peer, which has the only copy of those sessions.
//!
//! The check fails only before the node's first readiness, and for at most `WAIT_MAX`. It ends sooner if that peer is not
//! ready itself. The node accepts clients meanwhile.

use std::sync::Mutex;
use std::time::Duration;

use conclave_node::locks::Locked;
use conclave_raft::NodeId;
use tokio::time::{Instant, sleep, timeout};

use crate::admin::node_states::readiness::Adopter;

/// Readiness follows the end of the adoption within this time.
const ASK_EVERY: Duration = Duration::from_millis(200);

/// Counts from the node's registration. A stalled adoption must not cost the cluster a node, so a very long one outlasts the wait.
const WAIT_MAX: Duration = Duration::from_secs(15);

/// How long the node retries without a clear answer. This outlasts a failover, in which the adopter can fail its own check.
const UNCLEAR_MAX: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct AdoptionCheck(Mutex<Stage>);

#[derive(Clone, Copy, Default)]
enum Stage {
    #[default]
    Asking,
    WaitingFor(NodeId),
    Over,
}

impl AdoptionCheck {
    /// Polls `find` until no peer adopts sessions, or a limit expires. The check then passes for ever.
    pub async fn follow<Answer: Future<Output = Adopter>>(&self, find: impl Fn() -> Answer) {
        let polling = async {
            let mut last_clear = Instant::now();
            loop {
                match find().await {
                    Adopter::Ready(adopter) => {
                        *self.0.locked() = Stage::WaitingFor(adopter);
                        last_clear = Instant::now();
                    }
                    Adopter::Unclear if last_clear.elapsed() < UNCLEAR_MAX => {}
                    Adopter::Unclear | Adopter::Absent => return,
                }
                sleep(ASK_EVERY).await;
            }
        };

        // A timeout ends the wait too.
        let _ = timeout(WAIT_MAX, polling).await;
        *self.0.locked() = Stage::Over;
    }

    pub fn judge(&self) -> Result<(), String> {
        let why = match *self.0.locked() {
            Stage::Asking => "this node asks its peers whether they are adopting sessions".to_owned(),
            Stage::WaitingFor(adopter) => format!("node {} is still adopting sessions", adopter.0),
            Stage::Over => return Ok(()),
        };

        // deploy/proxy/haproxy.cfg matches "drained", and then keeps the connections that this node has.
        Err(format!("{why}, so no node should be stopped or drained yet"))
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::ready;

    use super::*;

    const READY: Adopter = Adopter::Ready(NodeId(2));

    /// Follows `answers`, of which the last one repeats. Returns the time that it takes, and the check's reason before each poll.
    async fn follow(answers: &[Adopter]) -> (Duration, Vec<String>) {
        let check = AdoptionCheck::default();
        let reasons = RefCell::new(Vec::new());
        let find = || {
            let mut reasons = reasons.borrow_mut();
            let answer = answers[reasons.len().min(answers.len() - 1)];
            reasons.push(check.judge().unwrap_err());
            ready(answer)
        };

        let began = Instant::now();
        check.follow(find).await;
        assert_eq!(check.judge(), Ok(()));
        (began.elapsed(), reasons.take())
    }

    #[tokio::test(start_paused = true)]
    async fn the_check_fails_until_no_peer_adopts_sessions_although_answers_are_missed() {
        let (_, reasons) = follow(&[Adopter::Unclear, READY, Adopter::Unclear, Adopter::Absent]).await;

        assert_eq!(reasons.len(), 4);
        assert!(reasons[3].starts_with("node 2 is still adopting"), "{reasons:?}");
        assert!(reasons.iter().all(|reason| reason.contains("drained")), "HAProxy would disconnect the node's clients");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_adoption_or_a_silent_peer_delays_readiness_only_up_to_its_limit() {
        for (answers, expected) in [
            (&[Adopter::Absent][..], Duration::ZERO),
            (&[READY], WAIT_MAX),
            (&[Adopter::Unclear], UNCLEAR_MAX),
            (&[READY, READY, Adopter::Unclear], ASK_EVERY + UNCLEAR_MAX),
        ] {
            let (took, _) = follow(answers).await;
            assert_eq!(took, expected, "{answers:?}");
        }
    }
}
