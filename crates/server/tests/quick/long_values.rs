//! Strings and lists that are too long.
