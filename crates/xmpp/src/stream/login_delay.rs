//! A stream withholds the result of a password check until the [brake](crate::sasl::Brake) admits it.

use super::{Action, Question, Stage, Stream};
use crate::sasl::{Failure, FailureCondition};

const TOO_MANY_FAILURES: Failure = Failure {
    condition: FailureCondition::TemporaryAuthFailure,
    text: Some("too many logins have failed from this address or for this account; try again in five minutes"),
};

impl Stream {
    /// Makes the stream emit [`Action::Admit`] after each password check.
    #[must_use]
    pub fn with_brake(mut self) -> Stream {
        self.negotiation.iter_mut().for_each(|negotiation| negotiation.has_brake = true);
        self
    }

    /// Answers [`Action::Admit`]. A client that is not admitted is told to try later, whatever its password was.
    pub fn admitted(&mut self, is_admitted: bool, out: &mut Vec<Action>) {
        if self.stage == Stage::Waiting(Question::Admit)
            && let Some(result) = self.negotiation.as_mut().and_then(|negotiation| negotiation.withheld.take())
        {
            self.stage = Stage::Elements;
            let told = self.take_step(if is_admitted { result } else { Err(TOO_MANY_FAILURES) }, out);
            self.go_on(told, out);
        }
    }
}
