//! The bytes of one vectored write to a client.

use std::cell::Cell;
use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, Bytes};
use conclave_xmpp::backlog::{Amount, Outgoing};
use conclave_xmpp::web_socket::{Framing, message_head};
use tokio::io::{AsyncWrite, AsyncWriteExt};

/// How many bytes at the start of a vectored write are copied into one buffer. A stanza consists of three small slices, and
/// copying them is faster than passing each to the kernel.
///
/// Stanzas beyond this limit stay shared with their other receivers. A slow client therefore costs little memory.
const COPIED_BYTES_MAX: usize = 16 * 1024;

/// The maximum number of slices in one vectored write. Linux allows 1024.
const SLICES_MAX: usize = 1020;

/// A batch is full at this size. Larger batches are no faster. They would also delay a close, because the stream must finish
/// writing its batch first.
const BATCH_BYTES_MAX: usize = 128 * 1024;

thread_local! {
    /// A buffer into which batches copy their bytes. Each thread reuses one, because allocating it costs more than filling it.
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

#[derive(Debug)]
pub struct WriteBatch {
    /// A buffer into which small stanzas are copied. It is the first slice of the vectored write.
    copied: Vec<u8>,
    copied_written: usize,
    slices: VecDeque<Bytes>,
    pub(super) amount: Amount,
}

impl WriteBatch {
    pub(super) fn new() -> WriteBatch {
        let mut copied = SPARE.take();
        copied.clear();
        copied.reserve(COPIED_BYTES_MAX);
        WriteBatch { copied, copied_written: 0, slices: VecDeque::new(), amount: Amount::default() }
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
            Outgoing::Stanza(stanza) => match framing {
                Framing::Stream => self.push_parts(stanza.name.head(), to, &stanza.rest),
                Framing::Web => self.push_parts(message_head(stanza.name.head(), stanza.len_with(to.len())), to, &stanza.rest),
            },
        }
    }

    fn push_parts(&mut self, head: impl AsRef<[u8]> + Into<Bytes>, to: &Bytes, rest: &Bytes) {
        if self.slices.is_empty() && self.amount.bytes <= COPIED_BYTES_MAX {
            self.copied.extend_from_slice(head.as_ref());
            self.copied.extend_from_slice(to);
            self.copied.extend_from_slice(rest);
        } else {
            self.slices.extend([head.into(), to.clone(), rest.clone()]);
        }
    }

    pub(super) fn push_framed(&mut self, bytes: Bytes) {
        self.slices.push_back(bytes);
    }

    fn unwritten(&self) -> impl Iterator<Item = &[u8]> {
        let copied = Some(&self.copied[self.copied_written..]).filter(|copied| !copied.is_empty());
        copied.into_iter().chain(self.slices.iter().map(|bytes| &bytes[..]))
    }

    /// Writes the unwritten part of the batch. Cancel-safe: the next call continues where this one stopped.
    pub async fn write<W: AsyncWrite + Unpin>(&mut self, io: &mut W) -> std::io::Result<()> {
        while self.unwritten().next().is_some() {
            let written = match self.slices.is_empty() {
                true => io.write(&self.copied[self.copied_written..]).await?,
                false => io.write_vectored(&self.unwritten().take(SLICES_MAX).map(IoSlice::new).collect::<Vec<_>>()).await?,
            };
            if written == 0 {
                return Err(std::io::ErrorKind::WriteZero.into());
            }
            self.advance(written);
        }
        io.flush().await
    }

    fn advance(&mut self, mut written: usize) {
        let of_copied = written.min(self.copied.len() - self.copied_written);
        self.copied_written += of_copied;
        written -= of_copied;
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

impl Drop for WriteBatch {
    fn drop(&mut self) {
        // Keep the buffer for this thread's next batch. `try_with` fails only while the thread exits.
        let _ = SPARE.try_with(|spare| spare.set(std::mem::take(&mut self.copied)));
    }
}

#[cfg(test)]
mod tests {
    use conclave_xmpp::{StanzaName, StanzaWriter};

    use super::*;

    #[test]
    fn a_write_that_stops_anywhere_goes_on_there() {
        let stanza = StanzaWriter::new(StanzaName::Iq).attribute("id", "12").finish();
        let whole = b"<iq to='a@b' id='12'/><a/><iq to='a@b' id='12'/>";
        for at in 0..=whole.len() {
            let mut batch = WriteBatch::new();
            for outgoing in [Outgoing::Stanza(stanza.clone()), Outgoing::Whole("<a/>".into()), Outgoing::Stanza(stanza.clone())] {
                batch.push(&outgoing, &"a@b".into(), Framing::Stream);
            }
            batch.advance(at);
            assert_eq!(batch.unwritten().flatten().copied().collect::<Vec<u8>>(), whole[at..]);
        }
    }
}
