//! The server and the client over a real socket, with a node in memory behind them.
#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    unreachable_pub,
    reason = "a test fails by panicking, and its helpers are shared by its modules alone"
)]

mod access;
mod admin;
mod chain;
mod connections;
mod encodings;
mod explorer;
mod failover;
mod faults;
mod headers;
mod limits;
mod listing;
mod methods;
mod prepare;
mod protocol;
mod proxies;
mod refusals;
mod sites;
mod slow_readers;
mod socket;
mod subscriber;
mod subscriptions;
mod support;
mod tokens;
mod websocket;
