//! Syncs a file of the benchmark's own beside the servers' data. A long sync shows that a stall came from the disk.

use std::io;
use std::os::unix::fs::FileExt;
use std::thread::sleep;
use std::time::{Duration, Instant};

use tokio::task::spawn_blocking;

use crate::Result;

/// A stall that matters lasts longer than this. More syncs would slow down those of the servers.
const PAUSE: Duration = Duration::from_millis(50);

/// The longest sync from now until `end`.
pub async fn longest_sync_until(end: Instant) -> Result<Duration> {
    Ok(spawn_blocking(move || probe(end)).await??)
}

fn probe(end: Instant) -> io::Result<Duration> {
    let file = tempfile::tempfile()?;
    let mut longest = Duration::ZERO;

    while Instant::now() + PAUSE < end {
        let began = Instant::now();
        file.write_all_at(&[1; 512], 0)?;
        file.sync_data()?;
        longest = longest.max(began.elapsed());

        sleep(PAUSE);
    }
    Ok(longest)
}
