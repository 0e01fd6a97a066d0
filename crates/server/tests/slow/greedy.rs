//! An account that takes all that it can.
