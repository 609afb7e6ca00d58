//! The lowest layer: values, slots, record keys, the configuration, channel messages, and the rules of each protocol
//! version. It has no state of its own.

pub mod clock;
pub(crate) mod configuration;
pub(crate) mod effects;
pub mod error;
pub(crate) mod faults;
pub(crate) mod messages;
pub(crate) mod records;
pub(crate) mod rules;
pub(crate) mod runs;
pub(crate) mod shared_map;
pub mod slots;
pub(crate) mod transaction;
pub mod value;
