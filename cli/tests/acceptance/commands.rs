//! The client commands, with good and bad input.

mod check;
mod habits;
pub(crate) mod import;
mod input_files;
mod mistakes;
mod readable;
mod untrusted;
