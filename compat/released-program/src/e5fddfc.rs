//! The items that release 0.1.2 added.

mod contract;
mod ledger;
mod light;
mod node;
mod planner;
mod proofs;
mod rpc;
mod rpc_server;
mod testnet;
mod types;
mod wasm;
