//! The free space on the disk of the data directory.
