//! Limits the lists of conversations that one account gets from this node. Each costs up to 250 reads of archives.

use conclave_xmpp::StanzaError;

/// Enough for a list after each activity notice of a busy room.
const PER_MINUTE_MAX: usize = 30;

const MINUTE_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct ListLimit {
    is_listing: bool,
    /// When the lists of the last minute began, in milliseconds.
    began: Vec<u64>,
}

impl ListLimit {
    pub fn begin(&mut self, now: u64) -> Result<(), StanzaError> {
        if self.is_listing {
            return Err(StanzaError::wait("another list for your account is in progress; try again"));
        }
        self.began.retain(|began| now < began + MINUTE_MS);
        if self.began.len() >= PER_MINUTE_MAX {
            return Err(StanzaError::wait(format!("an account gets at most {PER_MINUTE_MAX} lists a minute; try again later")));
        }

        self.began.push(now);
        self.is_listing = true;
        Ok(())
    }

    pub fn end(&mut self) {
        self.is_listing = false;
    }

    pub fn is_rested(&self, now: u64) -> bool {
        self.began.last().is_none_or(|began| now >= began + MINUTE_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_account_gets_one_list_at_a_time_and_thirty_a_minute() {
        let mut limit = ListLimit::default();
        for now in 0..30 {
            limit.begin(now).unwrap();
            assert!(limit.begin(now).is_err());
            limit.end();
        }

        assert!(limit.begin(MINUTE_MS - 1).is_err());
        assert!(!limit.is_rested(MINUTE_MS));
        assert!(limit.begin(MINUTE_MS).is_ok());
    }
}
