//! What uses the disk.
