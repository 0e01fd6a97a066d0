//! How many events the forwarder posts at once.
//!
//! A status rarely tells whether a page is too large, too slow, or has one bad event. Smaller pages help in each case: in the
//! last, the events before the bad one get through, and the log can name it.

use conclave_daemon::admin::LIST_MAX;

pub(super) struct PageSize {
    pub limit: usize,
    /// Whether a post has failed for an unknown reason since the last success. One such failure may be chance.
    is_failing: bool,
}

impl PageSize {
    pub fn new() -> PageSize {
        PageSize { limit: LIST_MAX, is_failing: false }
    }

    /// Adapts the limit to the answer to a page of `events`. `status` is `None` after a timeout or a broken connection.
    pub fn adapt(&mut self, events: usize, status: Option<u16>) {
        match status {
            Some(200..=299) => {
                self.limit = (self.limit + self.limit.div_ceil(8)).min(LIST_MAX);
                self.is_failing = false;
            }
            // Smaller pages would need even more requests.
            Some(429) => {}
            None | Some(408 | 413 | 504) => self.limit = events.div_ceil(2),
            Some(_) if self.is_failing => self.limit = events.div_ceil(2),
            Some(_) => self.is_failing = true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits<const N: usize>(statuses: [Option<u16>; N]) -> [usize; N] {
        let mut size = PageSize::new();
        statuses.map(|status| {
            size.adapt(size.limit, status);
            size.limit
        })
    }

    #[test]
    fn a_page_that_is_too_slow_or_too_large_shrinks_at_once() {
        for status in [None, Some(408), Some(413), Some(504)] {
            assert_eq!(limits([status, Some(204), status]), [100, 113, 57]);
        }
    }

    #[test]
    fn a_page_that_keeps_failing_shrinks_to_one_event() {
        for status in [400, 403, 500, 502, 503, 524] {
            assert_eq!(limits([Some(status); 10]), [200, 100, 50, 25, 13, 7, 4, 2, 1, 1]);
        }
    }

    #[test]
    fn a_rate_limit_and_single_failures_shrink_no_page() {
        assert_eq!(limits([429, 429, 429, 500, 200, 500].map(Some)), [200; 6]);
    }
}
