//! Wrong clocks.
