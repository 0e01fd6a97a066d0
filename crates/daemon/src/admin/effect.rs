//! What a change of access has done, for the caller and for the audit trail.

use std::fmt::Display;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What a request has done.
#[derive(Clone, Serialize, Deserialize, JsonSchema, PartialEq, Eq, Debug, Default)]
#[schemars(title = "Effect")]
pub struct Effect {
    /// True if everything was as requested already
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unchanged: bool,
    /// What the request has replaced or counted, for people
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// What else the caller must know, for people
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

impl Effect {
    pub fn unchanged() -> Effect {
        Effect::unless(true)
    }

    /// A change that needs no detail, unless everything `was_so` already.
    pub fn unless(was_so: bool) -> Effect {
        Effect { unchanged: was_so, ..Effect::default() }
    }

    pub fn replaced(former: impl Display) -> Effect {
        Effect { detail: Some(format!("before: {former}")), ..Effect::default() }
    }

    pub fn with_notes(mut self, notes: impl IntoIterator<Item = String>) -> Effect {
        self.notes.extend(notes);
        self
    }

    pub fn is_empty(&self) -> bool {
        *self == Effect::default()
    }

    /// Continues the sentence that describes the request.
    pub fn after(&self, sentence: &str) -> String {
        match &self.detail {
            _ if self.unchanged => format!("{sentence}; nothing changed"),
            Some(detail) => format!("{sentence}; {detail}"),
            None => sentence.to_owned(),
        }
    }
}
