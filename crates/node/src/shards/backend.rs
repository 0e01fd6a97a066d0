//! How the homes of this node reach the backend that guards rooms. The server supplies the HTTP client.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

pub use conclave_muc::consent::{NoVerdict, Question, Verdict};

pub type PendingVerdict = Pin<Box<dyn Future<Output = Result<Verdict, NoVerdict>> + Send>>;

/// Sends questions to the backend. `ShardContext::asker` is `None` on a node that has none, whose homes then refuse.
pub trait Asker: Send + Sync {
    /// Asks once, and gives the backend `timeout`. The future must end right after that, because the question holds one of the
    /// home's places until then.
    fn ask(&self, question: Question, timeout: Duration) -> PendingVerdict;
}
