//! Checks how a test fails with a planted bug.

use std::panic::{UnwindSafe, catch_unwind};

/// Asserts that `test` panics with a message that contains one of `symptoms`. Another panic, such as the timeout of a start, would
/// not prove that the test finds its bug.
#[track_caller]
pub fn assert_fails_with(symptoms: &[&str], test: impl FnOnce() + UnwindSafe) {
    let Err(payload) = catch_unwind(test) else { panic!("the test passed, but must fail with one of {symptoms:?}") };

    let message = match payload.downcast_ref::<String>() {
        Some(formatted) => formatted.as_str(),
        None => payload.downcast_ref::<&str>().copied().unwrap_or_default(),
    };
    let is_expected = symptoms.iter().any(|symptom| message.contains(symptom));
    assert!(is_expected, "the test failed, but not with one of {symptoms:?}: {message}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "the test failed, but not with")]
    fn another_panic_is_no_proof() {
        assert_fails_with(&["a message is lost"], || panic!("node 1 did not start"));
    }

    #[test]
    #[should_panic(expected = "the test passed")]
    fn a_test_that_passes_is_no_proof() {
        assert_fails_with(&["a message is lost"], || ());
    }
}
