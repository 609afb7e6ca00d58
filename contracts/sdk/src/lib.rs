//! Write and test Witan contracts in Rust.
//!
//! A method is a function whose arguments and result are [borsh](https://borsh.io) values. [`export!`] makes it callable,
//! and [`testing::Host`] runs it under `cargo test`.
//!
//! ```
//! use witan_contract::{Account, Map, Result, ensure, env, errors, export, testing::Host};
//!
//! errors! {
//!     pub enum NameError {
//!         Taken = 1,
//!     }
//! }
//!
//! const OWNERS: Map<String, Account> = Map::new(b"o");
//!
//! fn register(name: String) -> Result {
//!     ensure(OWNERS.get(&name).is_none(), NameError::Taken)?;
//!     OWNERS.set(&name, &env::signer());
//!     Ok(())
//! }
//!
//! export!(register);
//!
//! # fn main() {
//! let (mut host, alice) = (Host::new(), Account([1; 32]));
//! let names = host.deploy(alice, CONTRACT, &()).unwrap();
//! host.call(alice, names, "register", &"alice").unwrap();
//! assert_eq!(host.call(alice, names, "register", &"alice"), Err(NameError::Taken.into()));
//! # }
//! ```
//!
//! Contracts are `#![no_std]` by default, which keeps them small: this crate supplies the allocator and the panic handler.
//! Enable the feature `std` if the contract or a dependency uses the standard library.

#![no_std]
#![deny(unsafe_code, unused_must_use)]
#![warn(missing_docs, unreachable_pub, rust_2018_idioms)]
#![warn(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::too_many_lines
)]
#![warn(clippy::missing_errors_doc, clippy::missing_panics_doc, clippy::allow_attributes_without_reason)]

extern crate alloc;
#[cfg(any(feature = "std", not(target_arch = "wasm32")))]
extern crate std;

mod codec;
pub mod env;
mod error;
#[doc(hidden)]
pub mod export;
#[doc(hidden)]
pub mod names;
mod op;
#[cfg(all(target_arch = "wasm32", not(feature = "std")))]
#[expect(unsafe_code, reason = "an allocator hands out raw memory")]
mod runtime;
mod storage;
#[cfg(target_arch = "wasm32")]
#[expect(unsafe_code, reason = "the ledger's functions take pointers")]
mod sys;
#[cfg(not(target_arch = "wasm32"))]
pub mod testing;

#[cfg(not(target_arch = "wasm32"))]
use testing::sys;

pub use codec::{Account, Raw};
pub use error::{Error, Result, ensure};
pub use op::{Call, Op};
pub use storage::{Item, Map};
