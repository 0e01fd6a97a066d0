//! The bytes of one vectored write to a client.

use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, Bytes};
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::web_socket::{Framing, message_head};
use tokio::io::{AsyncWrite, AsyncWriteExt};

/// So many bytes at the start of a write are copied into one slice, because the system takes longer for three small slices than for
/// the copy. The rest stays shared, so that a client that does not read holds little memory of its own.
const COPIED_BYTES_MAX: usize = 16 * 1024;

/// Slices of one write, at most (Linux takes 1024).
const SLICES_MAX: usize = 1020;

/// Bytes after which a batch is full. A larger one gains nothing, and the connection has to finish it before it can end the stream.
const BATCH_BYTES_MAX: usize = 128 * 1024;

/// Slices that go out in as few writes as possible.
#[derive(Debug, Default)]
pub struct Batch {
    /// The first slice, while the batch is filled.
    copied: Vec<u8>,
    slices: VecDeque<Bytes>,
    /// Its stanzas.
    pub(super) amount: Amount,
}

impl Batch {
    /// An empty batch, for which so many bytes wait.
    pub(super) fn with_room(bytes: usize) -> Batch {
        Batch { copied: Vec::with_capacity(bytes.min(COPIED_BYTES_MAX)), ..Batch::default() }
    }

    pub(super) fn is_full(&self) -> bool {
        self.amount.bytes >= BATCH_BYTES_MAX || self.slices.len() + 3 > SLICES_MAX
    }

    pub(super) fn push(&mut self, outgoing: &Outgoing, to: &Bytes, framing: Framing) {
        self.amount.stanzas += 1;
        self.amount.bytes += outgoing.len_with(to.len());
        match outgoing {
            Outgoing::Whole(bytes) | Outgoing::Copy(bytes) => self.push_framed(match framing {
                Framing::Stream => bytes.clone(),
                Framing::Web => message_head(bytes, bytes.len()).into(),
            }),
            Outgoing::Stanza(stanza) => {
                let head = match framing {
                    Framing::Stream => Bytes::from_static(stanza.name.head()),
                    Framing::Web => message_head(stanza.name.head(), stanza.len_with(to.len())).into(),
                };
                if self.slices.is_empty() && self.amount.bytes <= COPIED_BYTES_MAX {
                    [&head, to, &stanza.rest].into_iter().for_each(|part| self.copied.extend_from_slice(part));
                } else {
                    self.slices.extend([head, to.clone(), stanza.rest.clone()]);
                }
            }
        }
    }

    /// Adds bytes as they are.
    pub(super) fn push_framed(&mut self, bytes: Bytes) {
        self.slices.push_back(bytes);
    }

    /// Nothing more is added.
    pub(super) fn finish(mut self) -> Batch {
        if !self.copied.is_empty() {
            self.slices.push_front(std::mem::take(&mut self.copied).into());
        }
        self
    }

    /// Writes the rest. A cancelled write can be continued.
    pub async fn write<W: AsyncWrite + Unpin>(&mut self, io: &mut W) -> std::io::Result<()> {
        while !self.slices.is_empty() {
            let written = {
                let mut slices = Vec::with_capacity(self.slices.len().min(SLICES_MAX));
                slices.extend(self.slices.iter().take(SLICES_MAX).map(|bytes| IoSlice::new(bytes)));
                io.write_vectored(&slices).await?
            };
            if written == 0 {
                return Err(std::io::ErrorKind::WriteZero.into());
            }
            self.advance(written);
        }
        io.flush().await
    }

    fn advance(&mut self, mut written: usize) {
        while let Some(first) = self.slices.front_mut() {
            if written < first.len() {
                first.advance(written);
                return;
            }
            written -= first.len();
            self.slices.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;

    #[test]
    fn a_write_that_stops_anywhere_goes_on_there() {
        let stanza = StanzaWriter::new(StanzaName::Iq).attribute("id", "12").finish();
        let whole = b"<a/><iq to='a@b' id='12'/>";
        for at in 0..=whole.len() {
            let mut batch = Batch::default();
            for outgoing in [Outgoing::Whole("<a/>".into()), Outgoing::Stanza(stanza.clone())] {
                batch.push(&outgoing, &"a@b".into(), Framing::Stream);
            }
            let mut batch = batch.finish();
            batch.advance(at);
            assert_eq!(batch.slices.iter().flatten().copied().collect::<Vec<u8>>(), whole[at..]);
        }
    }
}
