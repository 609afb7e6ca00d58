//! What release 0.1.1 added.

mod consensus;
mod export;
mod input;
mod ledger;
mod light;
mod node;
mod p2p;
mod replica;
mod rpc;
mod storage;
mod types;
