//! A program written against the Rust API of each release: 0.1.0 at the top, and later additions in a module
//! named after the release's commit.
//!
//! **Do not edit a released module.** If it stops compiling or passing, a change has broken programs that use Witan:
//! restore the old item and add a new one beside it. See "The released Rust API" in CONTRIBUTING.md.
//!
//! The modules named after crates pin signatures, field types and traits at compile time. `scenario` runs.
#![cfg(test)]
#![allow(deprecated, reason = "deprecated items must keep working")]
#![allow(dead_code, reason = "most items only have to compile")]
#![allow(unreachable_patterns, reason = "enums may gain variants, so every match has a wildcard arm")]
#![allow(clippy::type_complexity, reason = "signatures are spelled out")]

/// Pins a struct that programs build: exactly these fields, with these types.
macro_rules! built {
    ($name:ty { $($field:ident: $type:ty),* $(,)? }) => {
        const _: fn($($type),*) -> $name = |$($field),*| {
            type Literal = $name;
            Literal { $($field),* }
        };
    };
}

/// Pins a struct that programs only read: at least these fields, with these types.
macro_rules! read {
    ($name:ty { $($field:ident: $type:ty),* $(,)? }) => {
        const _: fn($name) -> ($($type,)*) = |value| ($(value.$field,)*);
    };
}

/// Pins the types of functions and of tuple constructors.
macro_rules! signatures {
    ($($function:expr => $type:ty;)*) => {
        $(const _: $type = $function;)*
    };
}

mod consensus;
mod ledger;
mod light;
mod node;
mod p2p;
mod replica;
mod rpc;
mod rpc_server;
mod scenario;
mod storage;
mod testnet;
mod types;

mod c0e00f1;
mod e5fddfc;
