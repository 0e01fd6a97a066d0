//! How far one decision has taken an item or its holder. All times are hours since the start of the run.

/// The default of `undo_hours`.
pub const UNDO_HOURS: u64 = 72;

/// A run also takes real time, so the model is sure of an erasure only this long after it is due.
pub const MARGIN_HOURS: u64 = 1;

/// The decision, as a finding words it.
pub type Cause = &'static str;

/// Of several decisions about one copy, the greatest fate counts. Of several copies of one item, the least one does.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Fate {
    Kept,
    /// The product promises nothing.
    Unknown,
    Waiting(Cause),
    Erased(Cause),
}

#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub enum Standing {
    #[default]
    Kept,
    Unknown,
    Waiting(Wait),
    Erased(Cause),
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Wait {
    pub cause: Cause,
    /// Before this hour, an undo must bring everything back.
    pub safe_until: u64,
    /// From this hour on, nothing may be left. `None` while no erasure is scheduled.
    pub gone_by: Option<u64>,
}

impl Wait {
    pub fn since(hour: u64, cause: Cause) -> Wait {
        Wait { cause, safe_until: hour + UNDO_HOURS, gone_by: Some(hour + UNDO_HOURS + MARGIN_HOURS) }
    }

    pub fn endless(cause: Cause) -> Wait {
        Wait { cause, safe_until: u64::MAX, gone_by: None }
    }
}

impl Standing {
    pub fn fate(self) -> Fate {
        match self {
            Standing::Kept => Fate::Kept,
            Standing::Unknown => Fate::Unknown,
            Standing::Waiting(wait) => Fate::Waiting(wait.cause),
            Standing::Erased(cause) => Fate::Erased(cause),
        }
    }

    /// The fate in a place that also has what waits, such as a backup.
    pub fn stored_fate(self, hour: u64) -> Fate {
        match self {
            Standing::Waiting(wait) if hour < wait.safe_until => Fate::Kept,
            Standing::Waiting(_) => Fate::Unknown,
            other => other.fate(),
        }
    }

    pub fn is_waiting(self) -> bool {
        matches!(self, Standing::Waiting(_))
    }

    /// A repeated decision keeps the first deadline.
    pub fn hide(&mut self, wait: Wait) {
        match self {
            Standing::Kept => *self = Standing::Waiting(wait),
            Standing::Unknown => *self = Standing::Waiting(Wait { safe_until: 0, ..wait }),
            Standing::Waiting(_) | Standing::Erased(_) => {}
        }
    }

    /// Takes the decision back. What was overdue may be gone already.
    pub fn lift(&mut self, hour: u64) {
        if let Standing::Waiting(wait) = self {
            *self = if hour < wait.safe_until { Standing::Kept } else { Standing::Unknown };
        }
    }

    /// From now on, the data may be gone.
    pub fn doubt(&mut self) {
        match self {
            Standing::Kept => *self = Standing::Unknown,
            Standing::Waiting(wait) => wait.safe_until = 0,
            Standing::Unknown | Standing::Erased(_) => {}
        }
    }

    pub fn erase(&mut self, cause: Cause) {
        if !matches!(self, Standing::Erased(_)) {
            *self = Standing::Erased(cause);
        }
    }

    pub fn erase_if_due(&mut self, hour: u64) {
        if let Standing::Waiting(wait) = *self
            && wait.gone_by.is_some_and(|gone_by| gone_by <= hour)
        {
            self.erase(wait.cause);
        }
    }

    /// A restore begins each wait anew. It cannot bring back what was overdue when the backup was made.
    pub fn wait_anew(&mut self, backed_up: u64, restored: u64) {
        let Standing::Waiting(wait) = self else { return };
        let anew = Wait::since(restored, wait.cause);

        if backed_up < wait.safe_until {
            wait.safe_until = wait.safe_until.max(anew.safe_until);
        }
        wait.gone_by = wait.gone_by.and(anew.gone_by);
    }
}
