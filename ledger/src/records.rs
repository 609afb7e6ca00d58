//! Records: a group's own state under reserved keys, which the state root covers.

pub use crate::model::records::Record;
pub use crate::tables::reading::{in_doubt, open_transactions, transactions as reading};
