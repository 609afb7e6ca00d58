//! Request handlers for clients, the node's operator, and peers that query a group they do not host.

pub(crate) mod admin;
pub(crate) mod backend;
pub(crate) mod epoch_view;
pub(crate) mod gauges;
pub(crate) mod peer_queries;
pub(crate) mod readiness_log;
pub(crate) mod rejoin;
pub(crate) mod space_watch;
