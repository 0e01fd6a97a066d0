//! Serves the data of old feature levels, which stays in an account until it is delivered or replaced.

mod offline_list;
mod vcard_photos;

pub use offline_list::Untaken;
pub(crate) use vcard_photos::{drop_photo, has_photo};
