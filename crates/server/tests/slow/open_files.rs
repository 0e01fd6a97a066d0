//! A node that is short of file descriptors.
