//! A node takes the calls of its peers as soon as Raft runs, before the parts exist that answer them.

use std::sync::{Arc, OnceLock, Weak};

use tonic::Status;

/// The part of a node that a gRPC service needs. Until the gate is opened, calls fail with `UNAVAILABLE`.
pub struct StartGate<T>(OnceLock<T>);

impl<T> Default for StartGate<T> {
    fn default() -> StartGate<T> {
        StartGate(OnceLock::new())
    }
}

impl<T> StartGate<T> {
    /// Only the first call has an effect.
    pub fn open(&self, part: T) {
        self.0.get_or_init(|| part);
    }

    pub fn get(&self) -> Result<&T, Status> {
        self.0.get().ok_or_else(starting)
    }
}

impl<T> StartGate<Weak<T>> {
    /// Also fails after the part was dropped.
    pub fn upgrade(&self) -> Result<Arc<T>, Status> {
        self.get()?.upgrade().ok_or_else(shutting_down)
    }
}

/// The reply to a call that the node cannot answer yet.
pub(crate) fn starting() -> Status {
    Status::unavailable("the node is starting")
}

/// The reply to a call whose part has been dropped.
pub(crate) fn shutting_down() -> Status {
    Status::unavailable("the node is shutting down")
}

#[cfg(test)]
mod tests {
    use tonic::Code;

    use super::*;

    #[test]
    fn a_service_is_unavailable_before_its_part_exists_and_after_it_is_dropped() {
        let gate: StartGate<Weak<u32>> = StartGate::default();
        assert_eq!(gate.upgrade().unwrap_err().code(), Code::Unavailable);

        let part = Arc::new(7);
        gate.open(Arc::downgrade(&part));
        assert_eq!(*gate.upgrade().unwrap(), 7);

        drop(part);
        assert_eq!(gate.upgrade().unwrap_err().code(), Code::Unavailable);
    }
}
