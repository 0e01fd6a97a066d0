//! Guessed passwords.
