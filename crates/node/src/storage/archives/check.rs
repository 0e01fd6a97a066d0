//! Reads every byte of an archive, to find damage before a query does. The writer thread only confirms what looks damaged.

use conclave_archive::{Archive, Checked};
use conclave_raft::fatal::explained;
use tokio::task::spawn_blocking;
use tracing::error;

use super::files::Files;
use super::replica::why;
use super::{Archives, STOPPED};

/// A check can pause after this many bytes. A message may wait for the core meanwhile, so they must take less than a commit.
const PIECE_BYTES: u64 = 256 * 1024;

impl Archives {
    /// Checks all segments of a shard, and returns the names of the damaged ones. Their repair starts by itself. Awaits
    /// `after_piece` with the size of each piece that it has read.
    ///
    /// # Errors
    /// The archive is not open, or a read failed for another cause than damage.
    pub async fn check<F: Future<Output = ()>>(
        &self,
        shard: u16,
        mut after_piece: impl FnMut(u64) -> F,
    ) -> Result<Vec<String>, String> {
        let mut damaged = Vec::new();
        for segment in self.with_archive(shard, Archive::all_segments).await.map_err(why)? {
            if self.check_segment(shard, segment.name.clone(), &mut after_piece).await? {
                damaged.push(segment.name);
            }
        }
        Ok(damaged)
    }

    /// Returns whether the segment is damaged.
    pub(super) async fn check_segment<F: Future<Output = ()>>(
        &self,
        shard: u16,
        name: String,
        after_piece: &mut impl FnMut(u64) -> F,
    ) -> Result<bool, String> {
        let reader = self.with_archive(shard, Archive::reader).await.map_err(why)?;
        let segment = name.clone();
        let mut next = spawn_blocking(move || reader.check(&segment)).await.map_err(|_| STOPPED)?;

        while let Some(mut check) = next {
            let (checked, check) = spawn_blocking(move || (check.step(PIECE_BYTES), check)).await.map_err(|_| STOPPED)?;
            match checked {
                Checked::Bytes(bytes) => after_piece(bytes).await,
                Checked::Intact => return Ok(false),
                Checked::Suspect => break,
            }
            next = Some(check);
        }
        self.ask(move |files| files.confirm_damage(shard, &name)).await.ok_or(STOPPED)?
    }
}

impl Files {
    fn confirm_damage(&mut self, shard: u16, name: &str) -> Result<bool, String> {
        let archive = self.shards.get_mut(&shard).ok_or(STOPPED)?;
        let Err(damage) = archive.verify(name) else { return Ok(false) };

        match archive.all_segments().iter().find(|segment| segment.name == name) {
            Some(segment) if segment.is_damaged => {
                error!(name: "archive_damaged", shard, "an archive is damaged: {}", explained(&damage));
                Ok(true)
            }
            Some(_) => Err(explained(&damage).to_string()),
            // It has expired meanwhile.
            None => Ok(false),
        }
    }
}
