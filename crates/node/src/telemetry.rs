//! What a node reports about itself: its log, its metrics and its alarms.

pub mod about;
pub mod alarms;
pub mod dependencies;
pub mod logging;
pub mod memory;
pub mod metrics;
pub mod push_services;
pub mod stop_wait;
