//! The node's part of `conclave import` and `conclave export`. Every request may be repeated.

mod accounts;
mod messages;
mod rooms;

pub(super) use accounts::with_retries;
pub use accounts::{AccountImport, ExportAccount, FindUnusedImports, ImportAccount, LoginSource, Merge, UnusedImports};
pub use messages::{DirectBatch, DirectImport, ImportDirectMessages};
pub use rooms::{
    ExportRoom, GetImportSettings, ImportMessages, ImportRoom, ImportSettings, ImportStep, PartEnd, RoomImport, RoomLimits,
    shortened,
};
