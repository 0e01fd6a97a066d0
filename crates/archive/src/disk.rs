//! This crate's file operations. Tests record them here, and simulate a power loss after each one.

use std::cell::Cell;
use std::fs;
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};

use crate::damage::Damage;

#[cfg(test)]
use crate::tests::power::{FileStep, note};

/// The unit in which file systems allocate and free space.
pub const BLOCK_BYTES: u64 = 4096;

thread_local! {
    static READS: Cell<u64> = const { Cell::new(0) };
}

/// Returns and resets the number of this thread's reads at an offset, so that tests can measure work without a clock.
pub fn take_reads() -> u64 {
    READS.take()
}

/// An open file that knows its path, so that errors can name it.
#[derive(Debug)]
pub struct File {
    pub path: PathBuf,
    file: fs::File,
}

impl File {
    /// Creates or truncates the file.
    pub fn create(path: &Path) -> io::Result<Self> {
        let file = fs::File::options().read(true).write(true).create(true).truncate(true).open(path);
        let file = file.map_err(Damage::failed("create", path, 0))?;
        #[cfg(test)]
        note(FileStep::Create(path.to_owned()));
        Ok(Self { path: path.to_owned(), file })
    }

    pub fn open(path: &Path) -> io::Result<Self> {
        let file = fs::File::open(path).map_err(Damage::failed("open", path, 0))?;
        Ok(Self { path: path.to_owned(), file })
    }

    pub fn open_to_write(path: &Path) -> io::Result<Self> {
        let file = fs::File::options().read(true).write(true).open(path).map_err(Damage::failed("open", path, 0))?;
        Ok(Self { path: path.to_owned(), file })
    }

    pub fn write(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset).map_err(Damage::failed("write to", &self.path, offset))?;
        #[cfg(test)]
        note(FileStep::Write(self.path.clone(), offset, bytes.to_vec()));
        Ok(())
    }

    /// Zeroes a range, and frees its blocks if the file system can punch holes.
    pub fn zero(&self, offset: u64, length: usize) -> io::Result<()> {
        if (length as u64) < BLOCK_BYTES || !punch_hole(&self.file, offset, length as u64) {
            return self.write(&vec![0; length], offset);
        }
        #[cfg(test)]
        note(FileStep::Write(self.path.clone(), offset, vec![0; length]));
        Ok(())
    }

    /// Whether this offset lies in a hole. False if the file system cannot report holes.
    pub fn is_hole(&self, offset: u64) -> bool {
        rustix::fs::seek(&self.file, rustix::fs::SeekFrom::Hole(offset)) == Ok(offset)
    }

    /// Waits until the file's content and length are on disk.
    pub fn sync(&self) -> io::Result<()> {
        self.file.sync_data().map_err(Damage::failed("sync", &self.path, 0))?;
        #[cfg(test)]
        note(FileStep::Sync(self.path.clone()));
        Ok(())
    }

    pub fn cut(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length).map_err(Damage::failed("cut", &self.path, 0))?;
        #[cfg(test)]
        note(FileStep::Cut(self.path.clone(), length));
        Ok(())
    }

    pub fn length(&self) -> io::Result<u64> {
        Ok(self.file.metadata().map_err(Damage::failed("read the length of", &self.path, 0))?.len())
    }

    /// Reads `length` bytes, or fewer at the end of the file.
    pub fn read(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        let read = self.read_into(offset, &mut bytes)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    /// Fills `bytes`, or only its start at the end of the file. Returns the number of bytes read.
    pub fn read_into(&self, offset: u64, bytes: &mut [u8]) -> io::Result<usize> {
        READS.set(READS.get() + 1);

        let mut read = 0;
        while read < bytes.len() {
            match self.file.read_at(&mut bytes[read..], offset + read as u64) {
                Ok(0) => break,
                Ok(more) => read += more,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(Damage::failed("read", &self.path, offset)(error)),
            }
        }
        Ok(read)
    }
}

/// Creates the directory and its parents, and syncs their directory entries.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    if dir.is_dir() {
        return Ok(());
    }
    let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    create_dir(parent)?;
    fs::create_dir(dir).map_err(Damage::failed("create", dir, 0))?;
    sync_dir(parent)
}

/// Writes a file atomically, by renaming a synced temporary file. The caller syncs the directory.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let unfinished = crate::names::unfinished(path);
    let file = File::create(&unfinished)?;
    file.write(bytes, 0)?;
    file.sync()?;
    rename(&unfinished, path)
}

pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to).map_err(Damage::failed("rename", from, 0))?;
    #[cfg(test)]
    note(FileStep::Rename(from.to_owned(), to.to_owned()));
    Ok(())
}

/// Removes the file; a missing file is not an error.
pub fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        removed => removed.map_err(Damage::failed("remove", path, 0))?,
    }
    #[cfg(test)]
    note(FileStep::Remove(path.to_owned()));
    Ok(())
}

/// Waits until the directory's created, renamed and removed entries are on disk.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    fs::File::open(dir).and_then(|dir| dir.sync_all()).map_err(Damage::failed("sync", dir, 0))?;
    #[cfg(test)]
    note(FileStep::SyncDir);
    Ok(())
}

#[cfg(target_os = "linux")]
fn punch_hole(file: &fs::File, offset: u64, length: u64) -> bool {
    use rustix::fs::{FallocateFlags, fallocate};
    fallocate(file, FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE, offset, length).is_ok()
}

#[cfg(not(target_os = "linux"))]
fn punch_hole(_: &fs::File, _: u64, _: u64) -> bool {
    false
}

/// Appends a fetched chunk to the local copy of a segment. `offset` is the copy's current length. Blocks of zeros become holes.
pub fn write_sparse(file: &fs::File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.set_len(offset + bytes.len() as u64)?;
    let blocks = bytes.chunks(BLOCK_BYTES as usize).zip((offset..).step_by(BLOCK_BYTES as usize));
    blocks.filter(|(block, _)| !is_zero(block)).try_for_each(|(block, at)| file.write_all_at(block, at))
}

pub fn is_zero(bytes: &[u8]) -> bool {
    static ZEROS: [u8; BLOCK_BYTES as usize] = [0; BLOCK_BYTES as usize];
    bytes.chunks(ZEROS.len()).all(|block| *block == ZEROS[..block.len()])
}

/// The allocated bytes of a file; 0 if the file is missing. Blocks that XFS preallocates past the end are not counted.
pub fn allocated(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| (file.blocks() * 512).min(file.len().next_multiple_of(BLOCK_BYTES)))
}

/// The length of a file; 0 if the file is missing.
pub fn length(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| file.len())
}

/// Reads at most `max` bytes of a file that may be damaged. A missing file is empty, and an unreadable block reads as zeros.
pub fn read_readable(path: &Path, offset: u64, max: usize) -> io::Result<Vec<u8>> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) => return Damage::lasting(error).map(|_| Vec::new()),
    };
    let length = max.min(usize::try_from(file.length()?.saturating_sub(offset)).unwrap_or(usize::MAX));
    if let Ok(bytes) = file.read(offset, length) {
        return Ok(bytes);
    }

    let mut bytes = vec![0; length];
    for (block, at) in bytes.chunks_mut(BLOCK_BYTES as usize).zip((offset..).step_by(BLOCK_BYTES as usize)) {
        let read = file.read(at, block.len()).or_else(|error| Damage::lasting(error).map(|_| Vec::new()))?;
        block[..read.len()].copy_from_slice(&read);
    }
    Ok(bytes)
}
