//! Answers HTTP-01 challenges (RFC 8555 §8.3): on `acme_listen`, and on `websocket` for a CA that follows a redirect.

use std::time::Duration;

use conclave_node::membership::Cluster;
use hyper::StatusCode;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

const PREFIX: &str = "/.well-known/acme-challenge/";

/// The pause between two questions to meta's leader. Anybody can ask for unknown tokens.
const CONFIRM_PAUSE: Duration = Duration::from_secs(1);

pub struct Challenges {
    cluster: Cluster,
    /// When the last question to meta's leader began. Held during a question.
    asked_at: Mutex<Option<Instant>>,
}

pub struct Answer {
    pub status: StatusCode,
    pub text: String,
}

impl Challenges {
    pub fn new(cluster: Cluster) -> Challenges {
        Challenges { cluster, asked_at: Mutex::default() }
    }

    /// The response to a request for `path`; `None` if that is not the path of a challenge.
    pub async fn answer(&self, path: &str) -> Option<Answer> {
        let token = path.strip_prefix(PREFIX)?;
        if self.key_authorization(token).is_none() {
            self.catch_up().await;
        }

        Some(match self.key_authorization(token) {
            Some(text) => Answer { status: StatusCode::OK, text },
            None => Answer { status: StatusCode::NOT_FOUND, text: "this cluster has no such challenge\n".to_owned() },
        })
    }

    fn key_authorization(&self, token: &str) -> Option<String> {
        self.cluster.meta().borrow().acme().order.as_ref()?.challenges.get(token).cloned()
    }

    /// The CA can be faster than this node's replica of meta. One question serves all requests from before it began.
    async fn catch_up(&self) {
        let arrived_at = Instant::now();
        let mut asked_at = self.asked_at.lock().await;
        match *asked_at {
            Some(last) if last > arrived_at => return,
            Some(last) => sleep_until(last + CONFIRM_PAUSE).await,
            None => {}
        }

        *asked_at = Some(Instant::now());
        self.cluster.confirmed_meta().await;
    }
}
