//! JSON-RPC 2.0 on any transport: requests, their dispatch, answers and protocol errors.

pub(super) mod answer;
pub(super) mod dispatch;
pub(super) mod fault;
pub(super) mod request;
