//! Clients that ask for much at once and read slowly.
