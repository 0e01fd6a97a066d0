//! Bounds a list of errors, so that a refusal stays short however wrong the input is.

/// The first errors of an input, and the number of the others.
#[derive(Debug)]
pub struct ErrorList<T> {
    first: Vec<T>,
    max: usize,
    omitted: usize,
}

impl<T> ErrorList<T> {
    /// A list that keeps at most `max` errors.
    pub fn new(max: usize) -> ErrorList<T> {
        ErrorList { first: Vec::new(), max, omitted: 0 }
    }

    pub fn push(&mut self, error: T) {
        self.push_with(|| error);
    }

    /// Calls `describe` only if the list keeps the error.
    pub fn push_with(&mut self, describe: impl FnOnce() -> T) {
        if self.first.len() < self.max {
            self.first.push(describe());
        } else {
            self.omitted += 1;
        }
    }

    pub fn is_empty(&self) -> bool {
        self.first.is_empty() && self.omitted == 0
    }

    /// The words that end the list, such as `and 3 more`. `None` if it has all errors.
    pub fn remainder(&self) -> Option<String> {
        (self.omitted > 0).then(|| format!("and {} more", self.omitted))
    }

    pub fn into_first(self) -> Vec<T> {
        self.first
    }
}

impl<T> Extend<T> for ErrorList<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, errors: I) {
        errors.into_iter().for_each(|error| self.push(error));
    }
}
