//! What the tests share: networks of real processes, commands, load and waits.

#[macro_use]
mod engines;

pub(crate) mod command;
mod conditions;
pub(crate) mod http;
pub(crate) mod load;
pub(crate) mod network;
pub(crate) mod seed;
pub(crate) mod slots;
pub(crate) mod traffic;
pub(crate) mod wait;
