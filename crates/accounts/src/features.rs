//! The features of an account, one file each.

pub mod vcard;
