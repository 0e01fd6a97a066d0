//! The lines of the admin socket. A request names its kind in the field `ask`, and a response in `answer`.

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Serialize};

use super::startup::Starting;
use super::{ANSWER_BYTES_MAX, AdminError, Reason, Request};

/// A request or a response as JSON, without its line feed.
pub type Line = serde_json::Result<String>;

/// The node's response to the request `R`.
pub type Response<R> = Result<<R as Request>::Output, Refusal>;

/// The responses that take the place of an output.
#[derive(Serialize, Deserialize, Debug, thiserror::Error)]
#[serde(tag = "answer", rename_all = "snake_case")]
pub enum Refusal {
    /// The request failed. `reason` is for programs, and `text` for people.
    #[error("{text}")]
    Refused { reason: Reason, text: String },
    /// The node has no status, because it has not yet registered with meta.
    #[error("{0}")]
    Starting(Box<Starting>),
}

impl Refusal {
    pub(crate) fn encode(&self) -> Line {
        serde_json::to_string(self)
    }
}

impl AdminError {
    pub fn encode(self) -> Line {
        Refusal::Refused { reason: self.reason, text: self.text }.encode()
    }
}

/// A request that the admin socket takes.
pub trait SocketRequest: Request<Output: Serialize + DeserializeOwned> + Serialize {
    const ASK: &str;
    /// `None` if the output is an enum that writes the field itself.
    const ANSWER: Option<&str> = None;
    const ANSWER_BYTES_MAX: usize = ANSWER_BYTES_MAX;

    fn encode(&self) -> Line {
        serde_json::to_string(&Tagged { ask: Some(Self::ASK), answer: None, fields: self })
    }

    fn encode_output(output: Self::Output) -> Line {
        let line = serde_json::to_string(&Tagged { ask: None, answer: Self::ANSWER, fields: output })?;
        debug_assert!(line.len() < Self::ANSWER_BYTES_MAX);
        Ok(line)
    }

    fn decode_response(line: &str) -> serde_json::Result<Response<Self>> {
        match answer_of(line)?.as_str() {
            "refused" | "starting" => serde_json::from_str(line).map(Err),
            found if Self::ANSWER.is_none_or(|expected| found == expected) => serde_json::from_str(line).map(Ok),
            found => Err(Error::custom(format!("{found:?} is no answer to {:?}", Self::ASK))),
        }
    }
}

#[derive(Serialize)]
struct Tagged<T> {
    #[serde(skip_serializing_if = "Option::is_none")]
    ask: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    answer: Option<&'static str>,
    #[serde(flatten)]
    fields: T,
}

#[derive(Deserialize)]
struct AnswerTag {
    answer: String,
}

/// A node writes the field first, so a response of megabytes need not be parsed for it.
fn answer_of(line: &str) -> serde_json::Result<String> {
    match line.strip_prefix(r#"{"answer":""#).and_then(|rest| rest.split_once('"')) {
        Some((answer, _)) => Ok(answer.to_owned()),
        None => serde_json::from_str::<AnswerTag>(line).map(|tag| tag.answer),
    }
}

/// Pairs each request with its output, and generates the enum that the node parses, with its dispatch. A row reads
/// `"ask": request => output as "answer"`. `max` raises the size limit of the response. The listener serves a `streamed` request.
macro_rules! requests {
    (@answer streamed $request:ident, $target:ident) => {
        Box::pin(async { AdminError::unavailable("only the listener of the admin socket serves this request").encode() })
    };
    (@answer $request:ident, $target:ident) => {
        Box::pin(super::listener::answer($request, $target))
    };
    ($($(#[$mode:ident])? $ask:literal: $module:ident::$name:ident => $output:ty $(as $answer:literal)? $(, max $max:expr)?;)*) => {
        $(
            impl super::Request for $module::$name {
                type Output = $output;
            }

            impl super::SocketRequest for $module::$name {
                const ASK: &str = $ask;
                $(const ANSWER: Option<&str> = Some($answer);)?
                $(const ANSWER_BYTES_MAX: usize = $max;)?
            }
        )*

        /// Any request of the admin socket. It has no `Debug`, because it may contain a password.
        #[derive(serde::Deserialize)]
        #[serde(tag = "ask")]
        pub enum AdminRequest {
            $(#[serde(rename = $ask)] $name($module::$name),)*
        }

        impl AdminRequest {
            pub fn answer(self, target: &dyn super::Target) -> futures_util::future::BoxFuture<'_, protocol::Line> {
                match self {
                    $(Self::$name(_request) => protocol::requests!(@answer $($mode)? _request, target),)*
                }
            }

            #[cfg(test)]
            pub(super) const NAMES: &[&str] = &[$($ask),*];

            #[cfg(test)]
            pub(super) fn encode_again(&self, response: &str) -> [String; 2] {
                match self {
                    $(Self::$name(request) => super::tests::encode_again(request, response),)*
                }
            }
        }
    };
}

pub(super) use requests;
