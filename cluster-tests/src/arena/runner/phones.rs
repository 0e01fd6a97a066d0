//! The operator's part in the traffic `phones`: it adds the accounts, and turns uploads on.

use std::time::Duration;

use tokio::sync::watch;
use tokio::task::block_in_place;

use super::{ARRIVED_MAX, QUIET_MAX};
use crate::arena::Arena;
use crate::judge::Phase;
use crate::judge::checkers::i31_sleeping_phones::PUSHED_WITHIN;
use crate::traffic::phones::http::FILES_URL;
use crate::traffic::phones::{PASSWORD_CHANGER, Phones, SLEEPERS};
use crate::traffic::recorder::Recorder;

/// The apps finish within this time after the last fault, even if a phone waits in vain for its push.
pub(super) const FINISHED_MAX: Duration = PUSHED_WITHIN.saturating_add(QUIET_MAX);

/// Returns when all apps wait for the faults.
pub(super) async fn begin(
    seed: u64,
    arena: &Arena,
    recorder: &Recorder,
    phase: watch::Receiver<Phase>,
) -> Result<Phones, String> {
    block_in_place(|| {
        arena.by_any(None, |node| arena.tell(node, &["settings", "set", "files_url", FILES_URL]))?;
        arena.add_accounts(&[&SLEEPERS[..], &[PASSWORD_CHANGER]].concat())
    })?;
    let phones = Phones::begin(seed, arena, recorder.clone(), phase)?;
    phones.arrived(ARRIVED_MAX).await?;
    Ok(phones)
}
