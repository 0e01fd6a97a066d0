//! The operator's part in the traffic `phones`: it adds the accounts, and turns uploads on.

use std::time::Duration;

use tokio::sync::watch;
use tokio::task::block_in_place;

use super::{ARRIVED_MAX, QUIET_MAX};
use crate::arena::Arena;
use crate::judge::Phase;
use crate::judge::checkers::i31_sleeping_phones::PUSHED_WITHIN;
use crate::traffic::phones::http::FILES_URL;
use crate::traffic::phones::{CHOSEN_PASSWORD, PASSWORD_CHANGER, Phones, SLEEPERS};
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
        arena.add_accounts(&[&SLEEPERS[..], &[PASSWORD_CHANGER]].concat())?;
        give_chosen_password(arena)
    })?;
    let phones = Phones::begin(seed, arena, recorder.clone(), phase)?;
    phones.arrived(ARRIVED_MAX).await?;
    Ok(phones)
}

fn give_chosen_password(arena: &Arena) -> Result<(), String> {
    let file = tempfile::NamedTempFile::new().map_err(|cause| cause.to_string())?;
    std::fs::write(&file, CHOSEN_PASSWORD).map_err(|cause| cause.to_string())?;

    let words = ["user", "passwd", PASSWORD_CHANGER, "--password-file", &file.path().to_string_lossy()];
    arena.by_any(None, |node| arena.tell(node, &words)).map(drop)
}
