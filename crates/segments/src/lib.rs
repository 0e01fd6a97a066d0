//! Segments: append-only files of checksummed records, called *disk frames*. A disk frame is valid only in the segment for which
//! it was written, so a reader can distinguish it from bytes left by a crash or a failing disk.
//!
//! This crate writes, syncs and reads the files. The caller decides what the disk frames mean.
//!
//! The crate keeps invariant I3 of `docs/reference/guarantees.md`: a synced disk frame is either read back or reported as
//! damaged.

pub mod error;
pub mod frame;
#[cfg(not(debug_assertions))]
mod planted;
#[cfg(debug_assertions)]
pub mod planted;
pub mod segment;

pub use error::SegmentError;
pub use frame::{Binding, DiskFrame, FrameKind};
pub use segment::{BadHeader, Header, Segment};
