//! The longest stanza that a remote takes. Most remotes announce no limit, and end the stream for a stanza above it. The gateway
//! learns the limit from that.

/// The gateway writes no longer stanza. Prosody ends a stream for one above 512 KiB.
const STANZA_BYTES_MAX: usize = 500 * 1024;

/// Every server must take stanzas of this size (RFC 6120 §13.12).
const STANZA_BYTES_MIN: usize = 10_000;

/// A learnt limit expires, because the remote's operator may raise it.
const LEARNT_FOR_MS: u64 = 600_000;

/// Each refusal after this many lowers the limit by a further eighth. Otherwise a user could break the stream once for each byte.
const EXACT_REFUSALS_MAX: u32 = 8;

/// A remote's limit in bytes, as far as the gateway knows it when a stream begins.
#[derive(Clone, Copy, Debug)]
pub enum KnownLimit {
    /// The remote has announced it (XEP-0478).
    Announced(usize),
    /// The operator has set it. It may be too high, so the gateway still learns from a refusal.
    Configured(usize),
}

/// What the gateway knows of one remote's limit. Sizes are bytes, and times are monotonic milliseconds.
#[derive(Debug, Default)]
pub(super) struct SizeLimit {
    known: Option<KnownLimit>,
    /// The longest stanza that the remote has confirmed on this stream.
    confirmed: usize,
    learnt: Option<Learnt>,
}

#[derive(Clone, Copy, Debug)]
struct Learnt {
    max: usize,
    until: u64,
    refusals: u32,
}

impl SizeLimit {
    pub fn begin_stream(&mut self, known: Option<KnownLimit>) {
        self.known = known;
        self.confirmed = 0;
    }

    /// The gateway does not write a longer stanza.
    pub fn max(&self, now: u64) -> usize {
        let learnt = self.learnt(now).map_or(usize::MAX, |learnt| learnt.max);
        let max = match self.known {
            Some(KnownLimit::Announced(bytes)) => bytes,
            Some(KnownLimit::Configured(bytes)) => bytes.min(learnt),
            None => learnt,
        };

        max.min(STANZA_BYTES_MAX)
    }

    /// A longer stanza may end the stream.
    pub fn safe(&self) -> usize {
        let promised = match self.known {
            Some(KnownLimit::Announced(bytes)) => bytes,
            Some(KnownLimit::Configured(_)) | None => STANZA_BYTES_MIN,
        };

        promised.max(self.confirmed)
    }

    pub fn note_confirmed(&mut self, bytes: usize) {
        self.confirmed = self.confirmed.max(bytes);
    }

    pub fn note_refused(&mut self, bytes: usize, now: u64) {
        debug_assert!(bytes > self.safe(), "{bytes} bytes are known to be safe");

        let refusals = self.learnt(now).map_or(0, |learnt| learnt.refusals) + 1;
        let margin = if refusals > EXACT_REFUSALS_MAX { bytes / 8 } else { 1 };
        let max = (bytes - margin).max(self.safe());
        self.learnt = Some(Learnt { max, until: now + LEARNT_FOR_MS, refusals });
    }

    fn learnt(&self, now: u64) -> Option<Learnt> {
        self.learnt.filter(|learnt| now < learnt.until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ever_shorter_stanzas_break_few_streams_and_the_limit_expires() {
        let mut limit = SizeLimit::default();
        let mut breaks = 0;
        while limit.max(0) > 65_536 {
            limit.note_refused(limit.max(0), 0);
            breaks += 1;
        }

        assert_eq!(breaks, 24);
        assert!(limit.max(LEARNT_FOR_MS - 1) > 65_536 * 7 / 8);
        assert_eq!(limit.max(LEARNT_FOR_MS), STANZA_BYTES_MAX);
    }
}
