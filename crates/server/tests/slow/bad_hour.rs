//! Commands on a cluster that is in trouble.
