//! Connections that wait for events count against a limit of their own, so that they lock no other call out.

use std::sync::Mutex;

use conclave_node::listeners::descriptors::{Descriptor, Purpose};
use conclave_node::locks::Locked;
use conclave_streams::slots::{ConnectionSlot, ConnectionSlots};

use super::problem::Problem;

/// The maximum number of connections of one listener that wait for events. Each holds file descriptors, and at times a page.
pub const WAITING_READERS_MAX: usize = 1024;

/// Counts one connection of the HTTP API, until this value is dropped.
pub struct ApiSlot(Mutex<Counted>);

struct Counted {
    _slot: ConnectionSlot,
    /// A connection has two descriptors. The node's reserve covers the second only for the few that are not readers.
    reader_descriptor: Option<Descriptor>,
}

impl ApiSlot {
    pub fn new(slot: ConnectionSlot) -> ApiSlot {
        ApiSlot(Mutex::new(Counted { _slot: slot, reader_descriptor: None }))
    }

    /// Counts the connection among `readers` for the rest of its life, and frees its former slot.
    pub fn move_to(&self, readers: &ConnectionSlots) -> Result<(), Problem> {
        let mut counted = self.0.locked();
        if counted.reader_descriptor.is_none() {
            let slot = readers.take().and_then(|of_all| readers.take_for(of_all, None)).map_err(|_| too_many())?;
            let descriptor = Descriptor::take(Purpose::Api).ok_or_else(too_many)?;
            *counted = Counted { _slot: slot, reader_descriptor: Some(descriptor) };
        }
        Ok(())
    }
}

fn too_many() -> Problem {
    let text = format!(
        "too many readers wait for events: this node takes {WAITING_READERS_MAX}, or fewer if its open file limit is low; use \
         another node, or omit `wait`"
    );
    // An open connection would keep a slot that other calls need.
    Problem::later(text).with("connection", "close".to_owned())
}

#[test]
fn a_reader_frees_its_slot_and_one_too_many_is_refused() {
    let [ordinary, readers] = [(); 2].map(|()| ConnectionSlots::new(1, 0));
    let connect = || ApiSlot::new(ordinary.take_for(ordinary.take().unwrap(), None).unwrap());

    let first = connect();
    assert_eq!([first.move_to(&readers), first.move_to(&readers)], [Ok(()), Ok(())]);

    let second = connect();
    assert_eq!(second.move_to(&readers), Err(too_many()));
    drop(first);
    assert_eq!(second.move_to(&readers), Ok(()));
}
