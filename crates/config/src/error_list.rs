//! Bounds a list of errors, so that a refusal stays short however wrong the input is.

use std::fmt::Display;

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

    /// The first `max` of these errors.
    pub fn of(max: usize, errors: impl IntoIterator<Item = T>) -> ErrorList<T> {
        let mut list = ErrorList::new(max);
        list.extend(errors);
        list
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

    /// How many errors the list has only counted.
    pub fn omitted(&self) -> usize {
        self.omitted
    }

    /// The words that end the list, such as `and 3 more`. `None` if it has all errors.
    pub fn remainder(&self) -> Option<String> {
        (self.omitted > 0).then(|| format!("and {} more", self.omitted))
    }

    pub fn into_first(self) -> Vec<T> {
        self.first
    }
}

impl<T: Display> ErrorList<T> {
    /// The errors that the list has kept, followed by its [remainder](ErrorList::remainder).
    pub fn join(&self, separator: &str) -> String {
        let texts: Vec<String> = self.first.iter().map(T::to_string).chain(self.remainder()).collect();
        texts.join(separator)
    }
}

impl<T> Extend<T> for ErrorList<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, errors: I) {
        errors.into_iter().for_each(|error| self.push(error));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joined_list_counts_only_the_errors_beyond_its_limit() {
        assert_eq!(ErrorList::of(2, ["a", "b"]).join(", "), "a, b");
        assert_eq!(ErrorList::of(2, ["a", "b", "c"]).join(", "), "a, b, and 1 more");
    }
}
