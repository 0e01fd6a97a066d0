//! A remote, which checks that only one gateway writes to it.

use super::losses::Losses;

/// One period in which a node is the gateway.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Writer {
    pub node: u32,
    pub won_at: u64,
}

/// How long a gateway may still write after its successor has begun to.
#[derive(Clone, Copy, Debug)]
pub enum Overlap {
    Never,
    /// For plays in which meta declares nodes dead that reach the home.
    OneLease,
}

pub struct Remote {
    pub losses: Losses,
    overlap_ms: u64,
    /// The oldest first.
    first_writes: Vec<Write>,
    last_write: Option<Write>,
}

#[derive(Clone, Copy)]
struct Write {
    writer: Writer,
    at: u64,
}

impl Remote {
    pub fn new(overlap: Overlap, node_silent_ms: u64) -> Remote {
        let overlap_ms = match overlap {
            Overlap::Never => 0,
            // The check does not ask the lease for its length, or a lease that is too long would pass.
            Overlap::OneLease => node_silent_ms * 3 / 5,
        };
        Remote { losses: Losses::default(), overlap_ms, first_writes: Vec::new(), last_write: None }
    }

    pub fn receive(&mut self, writer: Writer, now: u64) {
        let write = Write { writer, at: now };
        self.last_write = Some(write);

        let Some(place) = self.first_writes.iter().position(|first| first.writer == writer) else {
            if self.overlap_ms == 0 {
                self.losses.note_opened(writer);
            }
            return self.first_writes.push(write);
        };
        if let Some(successor) = self.first_writes.get(place + 1) {
            assert!(
                now < successor.at + self.overlap_ms,
                "one gateway: node {} writes at {now} ms, but node {} has taken over at {} ms",
                writer.node,
                successor.writer.node,
                successor.at
            );
        }
    }

    /// The node that has written at this very time.
    pub fn writer_at(&self, now: u64) -> Option<u32> {
        self.last_write.filter(|write| write.at == now).map(|write| write.writer.node)
    }
}
