//! The stack of a stanza's unclosed elements.

use std::ops::Range;

use super::fault::Fault;

/// The byte ranges of the open elements' names within the stanza, outermost first.
#[derive(Default)]
pub(super) struct OpenElements {
    names: Vec<Range<usize>>,
}

impl OpenElements {
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Pushes an element. `name` is the byte range of its name within the stanza.
    pub fn open(&mut self, name: Range<usize>, depth_max: usize) -> Result<(), Fault> {
        if self.names.len() >= depth_max {
            return Err(Fault::limit(format!("elements are nested more than {depth_max} deep (`depth_max`)")));
        }
        self.names.push(name);
        Ok(())
    }

    /// Pops the innermost element. Fails if its name differs from the end tag's `name`. `item` holds the stanza's bytes.
    pub fn close(&mut self, item: &[u8], name: &str) -> Result<(), Fault> {
        match self.names.pop() {
            Some(open) if item[open.clone()] == *name.as_bytes() => Ok(()),
            _ => Err(Fault::malformed(0, "mismatched end tag")),
        }
    }

    /// Empties the stack, and frees most of its memory.
    pub fn clear(&mut self) {
        self.names.clear();
        self.names.shrink_to(8);
    }

    #[cfg(test)]
    pub fn capacity(&self) -> usize {
        self.names.capacity() * size_of::<Range<usize>>()
    }
}
