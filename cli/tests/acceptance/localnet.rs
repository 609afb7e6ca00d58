//! The commands that manage local networks.

mod copied_network;
mod dev;
mod lifecycle;
mod local_networks;
mod shell;
